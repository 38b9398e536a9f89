package backups

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// An undo is an empty file which says that a scheduler has gone back to an older backup. It sets the newer ones aside,
// also before that scheduler has written one of its own. It is never removed, so that an option that somebody has
// forgotten does not go back a second time.
type undo struct {
	name   string
	number uint64    // orders the undos
	time   time.Time // in whole seconds
	before uint64    // Unix nanoseconds of the time that was asked for

	toRank, toIndex uint64 // of the backup that was restored
	// Of the newest backup then. The time tells its files from those of a store that was emptied, whose numbers begin again.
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

// covers reports whether a file was in the store when the scheduler went back, and is not older than its choice.
func (u undo) covers(f File) bool {
	isNewer := f.rank() > u.toRank || f.rank() == u.toRank && f.index != u.toIndex
	return isNewer && f.rank() <= u.fromRank && !f.Time.After(u.fromTime)
}

// setAside marks the files that are not among the ancestors of the newest state. An undo is void if a later one has
// returned to a backup from before it.
func setAside(files []File, undos []undo) {
	below := uint64(math.MaxUint64)
	for _, u := range undos {
		if u.fromRank >= below {
			continue
		}
		below = u.toRank
		for i, f := range files {
			if u.covers(f) {
				files[i].SetAside, files[i].setAsideAt = true, u.time
			}
		}
	}
}
