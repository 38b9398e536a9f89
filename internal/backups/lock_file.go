package backups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A lockFile is an empty file by which a process tells others what it does with the store. A store cannot replace a
// file, so each change is a new one with a higher number.
type lockFile struct {
	name string
	holder
	number uint64
	time   time.Time // in whole seconds
	nonce  uint32    // keeps a name from being used twice
	kind   lockKind
	saved  backupMark // with lockClosed, the backup that has all changes; otherwise an encoded silence
}

// A backupMark says where a backup ranks among the backups of a store.
type backupMark struct{ rank, index uint64 }

func (f File) mark() backupMark { return backupMark{f.rank(), f.index} }

func (m backupMark) isAfter(other backupMark) bool {
	return m.rank > other.rank || (m.rank == other.rank && m.index > other.index)
}

// A holder identifies a node of a scheduler by two hashes. They stay the same after a restart with the same directory.
type holder struct{ scheduler, node uint64 }

type lockKind string

const (
	lockRenewed lockKind = "renewed" // the process may write backups, and renews this file in each round
	lockHeld    lockKind = "held"    // it may write backups, and renews this file after a probe
	lockAsking  lockKind = "asking"  // a probe: it waits for the lock, and asks all holders to renew their files
	lockClosed  lockKind = "closed"  // it is closed, and a backup has all its changes
	lockUnsaved lockKind = "unsaved" // it is closed, with changes that no backup has
	lockFree    lockKind = "free"    // it holds no lock, in a store that refuses deletes
)

var lockKinds = []lockKind{lockRenewed, lockHeld, lockAsking, lockClosed, lockUnsaved, lockFree}

// holds reports whether the process may write backups, if it is alive.
func (f lockFile) holds() bool { return f.kind == lockRenewed || f.kind == lockHeld }

// named returns f with a name that encodes its other fields. A holder's new file sorts after the file that it replaces,
// so a paginated listing cannot miss both.
func (f lockFile) named() lockFile {
	f.time = f.time.UTC().Truncate(time.Second)
	f.name = fmt.Sprintf("chronos-lock-%x-%x-%010d-%s-%x-%d-%d-%s.lock",
		f.scheduler, f.node, f.number, f.time.Format(timeFormat), f.nonce, f.saved.rank, f.saved.index, f.kind)
	return f
}

// parseLockName returns the lock file with a name, or false if the file is something else.
func parseLockName(name string) (f lockFile, ok bool) {
	words, isLock := strings.CutSuffix(name, ".lock")
	if !isLock {
		return f, false
	}
	var at string
	_, err := fmt.Sscanf(strings.ReplaceAll(words, "-", " "), "chronos lock %x %x %d %s %x %d %d %s",
		&f.scheduler, &f.node, &f.number, &at, &f.nonce, &f.saved.rank, &f.saved.index, &f.kind)
	if err != nil || !slices.Contains(lockKinds, f.kind) {
		return lockFile{}, false
	}
	if f.time, err = time.Parse(timeFormat, at); err != nil {
		return lockFile{}, false
	}
	f = f.named()
	return f, f.name == name
}

// lockFiles are the lock files in a store, for each holder oldest first.
type lockFiles map[holder][]lockFile

func parseLockNames(names []string) lockFiles {
	all := lockFiles{}
	for _, name := range names {
		if f, ok := parseLockName(name); ok {
			all[f.holder] = append(all[f.holder], f)
		}
	}
	for _, files := range all {
		slices.SortFunc(files, compareLockFiles)
	}
	return all
}

// compareLockFiles orders the files of a holder, oldest first.
func compareLockFiles(a, b lockFile) int {
	return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.name, b.name))
}

// newest returns the file that says what a holder does now, the zero file if it has none.
func (all lockFiles) newest(h holder) lockFile {
	if files := all[h]; len(files) > 0 {
		return files[len(files)-1]
	}
	return lockFile{}
}

// liveLocks returns the locks of other schedulers, except those whose holder had missed its renewal at a time.
func (all lockFiles) liveLocks(self holder, at time.Time) []lockFile {
	missedRenewal := func(f lockFile) bool { return f.kind == lockRenewed && at.Sub(f.time) >= lockSilence }
	return slices.DeleteFunc(all.heldByOthers(self), missedRenewal)
}

// digestOfOthers returns a hash that changes with each new file of another scheduler.
func (all lockFiles) digestOfOthers(self holder) (digest uint64) {
	for h, files := range all {
		if h.scheduler != self.scheduler {
			digest += digestOf(files)
		}
	}
	return digest
}

// heldByOthers returns the files by which nodes of other schedulers hold the lock, unless they are abandoned.
func (all lockFiles) heldByOthers(self holder) (held []lockFile) {
	for h := range all {
		f := all.newest(h)
		if h.scheduler != self.scheduler && f.holds() && time.Since(f.time) <= lockAbandoned {
			held = append(held, f)
		}
	}
	return held
}

// probes returns all files of the kind lockAsking.
func (all lockFiles) probes() (out []lockFile) {
	for _, files := range all {
		for _, f := range files {
			if f.kind == lockAsking {
				out = append(out, f)
			}
		}
	}
	return out
}
