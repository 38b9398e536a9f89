package backups

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// An undo is an empty marker file. It records that a scheduler has rolled back to an older backup. It sets the newer
// backups aside, even before that scheduler has written a backup. Chronos never removes it, so that a forgotten
// Backups.RestoreBefore does not roll back a second time.
type undo struct {
	name   string
	number uint64    // orders the undos
	time   time.Time // in whole seconds
	before uint64    // Unix nanoseconds of the time that was asked for

	toRank, toIndex uint64 // of the backup that was restored
	// fromRank and fromTime describe the newest backup at the time of the undo. Ranks begin again if somebody empties the
	// store, so the time keeps the undo from covering later backups.
	fromRank uint64
	fromTime time.Time

	nonce uint32 // keeps a name from being used twice
}

// named returns u with the name that its other fields call for.
func (u undo) named() undo {
	u.time = u.time.UTC().Truncate(time.Second)
	u.name = fmt.Sprintf("chronos-undo-%d-%s-%x-%d-%d-%d-%s-%x.undo",
		u.number, u.time.Format(timeFormat), u.before, u.toRank, u.toIndex, u.fromRank, u.fromTime.Format(timeFormat), u.nonce)
	return u
}

// parseUndoName returns the undo with a name, or false if the file is something else.
func parseUndoName(name string) (u undo, ok bool) {
	words, isUndo := strings.CutSuffix(name, ".undo")
	if !isUndo {
		return u, false
	}
	var at, from string
	_, err := fmt.Sscanf(strings.ReplaceAll(words, "-", " "), "chronos undo %d %s %x %d %d %d %s %x",
		&u.number, &at, &u.before, &u.toRank, &u.toIndex, &u.fromRank, &from, &u.nonce)
	var atErr, fromErr error
	u.time, atErr = time.Parse(timeFormat, at)
	u.fromTime, fromErr = time.Parse(timeFormat, from)
	u = u.named()
	return u, cmp.Or(err, atErr, fromErr) == nil && u.name == name
}

// parseUndoNames returns the undos among the names of files, newest first.
func parseUndoNames(names []string) (undos []undo) {
	for _, name := range names {
		if u, ok := parseUndoName(name); ok {
			undos = append(undos, u)
		}
	}
	slices.SortFunc(undos, func(a, b undo) int { return cmp.Or(cmp.Compare(b.number, a.number), cmp.Compare(b.name, a.name)) })
	return undos
}

// covers reports whether an undo sets a file aside: the file was already in the store, and came after the restored backup.
func (u undo) covers(f File) bool {
	isNewer := f.rank() > u.toRank || (f.rank() == u.toRank && f.index != u.toIndex)
	return isNewer && f.rank() <= u.fromRank && !f.Time.After(u.fromTime)
}

// setAside marks the files that the undos cover. It skips an undo if a later undo has returned to a backup that was
// written before the earlier undo.
func setAside(files []File, undos []undo) {
	below := uint64(math.MaxUint64)
	for _, u := range undos {
		if u.fromRank >= below {
			continue
		}
		below = u.toRank
		for i, f := range files {
			if u.covers(f) {
				files[i].SetAside = true
				files[i].setAsideAt = u.time
			}
		}
	}
}
