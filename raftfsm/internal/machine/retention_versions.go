package machine

import (
	"math"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pruneVersions removes old versions of a job's definition, as many as one entry may. It keeps the
// newest ones, those that were in force recently, and those that unfinished executions have used. more
// reports whether there is more to remove. Releases below feature level 4 keep all versions.
func (e *entry) pruneVersions(job *jobState, c *command.Prune) (more bool, err error) {
	if c.KeepVersions == 0 || !job.exists() || job.version() <= c.KeepVersions || e.belowLevel(command.Level4) {
		return false, nil
	}
	if command.TooBusyForVersions(job.state) { // too many executions to read; a later command removes the versions
		return false, nil
	}
	used, err := e.usedVersions(job)
	if err != nil {
		return false, err
	}
	old, resumeAt, err := e.selectOldVersions(job, c, used)
	job.state.PruneVersionsFrom = resumeAt // versions skipped as used are seen again only after an edit
	for _, n := range old {
		if err == nil {
			err = e.tx.DeleteVersion(job.id, n)
		}
	}
	return len(old) == command.MaxRecordsPerCommand, err
}

// selectOldVersions lists versions of a job that were replaced before c.ReplacedBefore, except the newest
// c.KeepVersions and those in used. Version 3 was replaced when version 4 was written, so the scan decides
// on each when it reads the next. resumeAt is the first version that it has not decided on.
func (e *entry) selectOldVersions(job *jobState, c *command.Prune, used map[uint64]bool) (old []uint64, resumeAt uint64, err error) {
	lastRemovable := job.version() - c.KeepVersions
	resumeAt = job.state.PruneVersionsFrom
	previous := uint64(0)
	err = e.tx.Versions(job.id, resumeAt, func(n uint64, successor *store.Version) (bool, error) {
		if previous != 0 {
			if replacedAt := successor.At; replacedAt >= c.ReplacedBefore {
				return false, nil
			}
			if !used[previous] {
				old = append(old, previous)
			}
		}
		previous, resumeAt = n, n
		return n <= lastRemovable && len(old) < command.MaxRecordsPerCommand, nil
	})
	return old, resumeAt, err
}

// usedVersions returns the versions of a job's definition that its active and buffered executions use, or
// used in earlier attempts. Retention must keep them.
func (e *entry) usedVersions(job *jobState) (map[uint64]bool, error) {
	used := map[uint64]bool{}
	err := e.eachActiveOrBuffered(job, math.MaxInt, func(_ string, x *store.Execution) bool {
		used[x.Version] = true
		for _, a := range x.History {
			used[a.Version] = true
		}
		return true
	})
	return used, err
}
