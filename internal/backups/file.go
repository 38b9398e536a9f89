// Package backups writes a scheduler's automatic backups to a store, verifies them and removes old ones. It owns the
// files and their lock, and does not know why a scheduler starts or stops. Package autobackup decides when to start a
// Keeper, when to restore, and whether a stop needs a last backup.
//
// A Lock makes a new scheduler wait for the last backup of its predecessor. It cannot stop a writer that was wrongly
// presumed dead. Nor can it stop a copy of a writer's directory, which looks like the original. So these rules keep two
// writers apart:
//
//   - Before a scheduler writes a backup, it commits a claim with a random ticket, and puts that ticket into
//     the file's name. A file belongs to a state if that state knows its ticket. A restored state knows the
//     tickets of its backup.
//   - A scheduler writes only if the newest file belongs to its state. That stops an old machine that starts again.
//   - The exception is a scheduler that has used the store without a break since before the writer of that
//     file began. That writer is then a copy, which stops when it sees the original's next file.
//   - After a person has recovered a cluster, the survivors claim the newest file of the lost nodes.
//   - A writer removes the files of other processes only after a grace period of an hour, in which the original can
//     write such a file, and never within an hour after its state was restored.
//
// A node without a leader cannot commit a claim, and does not know whether the others go on. Its last backup must
// rank below all that they write:
//
//   - It uses the newest claim that it has applied. Files of one claim are ordered by their position in the log.
//   - If its cluster has never claimed a backup, the file is unclaimed. It ranks above the backup from which the
//     cluster was restored, and below the cluster's first claim. It belongs to no state, so it stops no writer.
package backups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// File is a backup in a store. Its name says all that the rules need, so that a listing is enough for them.
type File struct {
	Name string
	Time time.Time // in whole seconds. The file has all that was acknowledged before
	// SetAside reports whether a scheduler has gone back to an older backup, so that a restore skips this file.
	SetAside   bool
	setAsideAt time.Time

	number uint64 // of its claim. It orders the files, whatever the clocks say
	index  uint64 // in the log. It orders the files of one claim
	ticket uint64
	since  int64  // since when its writer has owned the store without a break, in Unix milliseconds
	digest uint64 // of its content

	unclaimed bool // the file has no claim: number belongs to the previous claim, and ticket is only random
}

const (
	nameFormat = "chronos-%010d-%s-%d-%x-%x-%x"
	// The end of the name tells an unclaimed file apart. Otherwise a reader would mistake it for that of another writer.
	claimedEnd, unclaimedEnd = ".backup", ".unclaimed.backup"

	timeFormat = "20060102T150405Z"
)

// named returns f with the name that its other fields call for.
func (f File) named() File {
	f.Time = f.Time.UTC().Truncate(time.Second)
	end := claimedEnd
	if f.unclaimed {
		end = unclaimedEnd
	}
	f.Name = fmt.Sprintf(nameFormat, f.number, f.Time.Format(timeFormat), f.index, f.ticket, f.since, f.digest) + end
	return f
}

// parseName returns the backup with a name, or false if the file is something else.
func parseName(name string) (File, bool) {
	f := File{unclaimed: strings.HasSuffix(name, unclaimedEnd)}
	var at string
	if _, err := fmt.Sscanf(strings.ReplaceAll(name, "-", " "), "chronos %d %s %d %x %x %x.", &f.number, &at, &f.index, &f.ticket, &f.since, &f.digest); err != nil {
		return File{}, false
	}
	var err error
	if f.Time, err = time.Parse(timeFormat, at); err != nil {
		return File{}, false
	}
	f = f.named()
	return f, f.Name == name
}

// parseNames returns the backups among the names of files, newest first.
func parseNames(names []string) (files []File) {
	for _, name := range names {
		if f, ok := parseName(name); ok {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, compareFiles)
	setAside(files, parseUndoNames(names))
	return files
}

// compareFiles orders files by their names, newest first.
func compareFiles(a, b File) int {
	return cmp.Or(cmp.Compare(b.rank(), a.rank()), cmp.Compare(b.index, a.index), strings.Compare(b.Name, a.Name))
}

// rank returns a number that orders files by their claims. An unclaimed file ranks between the previous claim and the next.
func (f File) rank() uint64 {
	if f.unclaimed {
		return 2*f.number + 1
	}
	return 2 * f.number
}

// hasSameRank reports whether two files have the same rank. Only their positions in the log then say which is newer.
func (f File) hasSameRank(other File) bool { return f.rank() == other.rank() }

// Claim returns the claim by which a restored state counts the file as its own. An unclaimed file uses up a
// number, so that the files of the restored state rank above it.
func (f File) Claim() (number, ticket uint64) { return (f.rank() + 1) / 2, f.ticket }
