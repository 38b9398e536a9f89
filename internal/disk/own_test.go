package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func dirWith(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("content"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestOwnUsage(t *testing.T) {
	own := []string{
		"raft.db", "member-since", "state/gen-000001/MANIFEST", "chronos.restore/state/LOCK", "snapshots/2-7-61000/state.bin",
		"snapshots/2-9-1798761600000.tmp/meta.json", "quarantine/20270101T000000Z-000/WHY", "quarantine/20270101T000000.000000000Z-raft.db",
	}
	dir := dirWith(t, append(own, "app.db", "state/ui.json", "snapshots/1-1-2027/door.jpg", "quarantine/spam.eml", "photos/raft.db")...)
	if got, want := OwnUsage(dir, "."), Usage(dirWith(t, own...)); got != want {
		t.Errorf("%d bytes, want %d", got, want)
	}
}

func TestScratchOfOlderRelease(t *testing.T) {
	for beside, stays := range map[string]bool{"restore/state/CURRENT": false, "restore/raft.db": true, "restore/state/ui.json": true} {
		dir := dirWith(t, "restore/state/LOCK", beside)
		if err := RemoveScratch(dir); err != nil || exists(filepath.Join(dir, "restore/state/LOCK")) != stays {
			t.Errorf("beside %s: %v", beside, err)
		}
	}
}

func TestCheckNames(t *testing.T) {
	for _, c := range []struct {
		names             []string
		isMember, refused bool
	}{
		{[]string{"overdue"}, false, true},
		{[]string{"overdue/1.pdf", "recovery.json"}, false, false},
		{[]string{"recovery.json"}, true, true},
		{[]string{"reserve", "chronos.lock"}, false, false},
		{[]string{"reserve", "raft.db"}, false, false},
		{[]string{"reserve", "state/CURRENT"}, false, false},
	} {
		if err := CheckNames(dirWith(t, c.names...), c.isMember); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
