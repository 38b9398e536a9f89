package backups

import (
	"strings"
	"testing"
	"time"
)

// Each name is of one kind of file at most, and is the one that its fields call for.
func FuzzParseOtherNames(f *testing.F) {
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	lock := lockFile{holder: holder{1 << 63, 2}, number: 3, time: at, nonce: 4, kind: lockHeld, saved: backupMark{5, 6}}.named()
	u := undo{number: 1, time: at, before: 1 << 62, toRank: 2, toIndex: 3, fromRank: 4, fromTime: at.Add(time.Hour), nonce: 5}.named()
	if got, ok := parseLockName(lock.name); !ok || got != lock {
		f.Errorf("%s is read as %+v", lock.name, got)
	}
	if got, ok := parseUndoName(u.name); !ok || got != u {
		f.Errorf("%s is read as %+v", u.name, got)
	}
	if _, ok := parseUndoName(strings.Replace(u.name, "undo-1", "undo-01", 1)); ok {
		f.Error("an undo has two names")
	}
	for _, name := range []string{lock.name, u.name} {
		f.Add(name)
		f.Add(name + claimedEnd)
		f.Add(strings.Replace(name, "-2", "-02", 1))
		f.Add(strings.Replace(name, "held", "other", 1))
	}
	f.Fuzz(func(t *testing.T, name string) {
		lock, isLock := parseLockName(name)
		u, isUndo := parseUndoName(name)
		if isLock && (lock.named().name != name || strings.Contains(name, "other")) || isUndo && u.named().name != name {
			t.Errorf("%q is read as %+v or %+v", name, lock, u)
		}
		if _, isBackup := parseName(name); (isLock || isUndo) && (isBackup || len(name) > 200) {
			t.Errorf("%q is too long, or also a backup", name)
		}
	})
}
