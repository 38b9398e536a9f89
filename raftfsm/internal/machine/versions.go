package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pruneVersions removes old versions of a job's definition, as many as one entry may. It keeps the newest
// ones, those that were in force recently, and those that unfinished executions have used. more reports
// whether there is more to remove.
func (e *entry) pruneVersions(s *jobState, c *command.Prune) (more bool, err error) {
	if c.KeepVersions == 0 || s.job == nil || s.job.Version <= c.KeepVersions || command.LevelOf(e.applied) < command.Level4 {
		return false, nil
	}
	if command.TooBusyForVersions(s.st) { // a later command removes the versions
		return false, nil
	}
	used, err := e.usedVersions(s)
	if err != nil {
		return false, err
	}
	newest, before := s.job.Version-c.KeepVersions, uint64(0)
	var old []uint64
	err = e.tx.Versions(s.id, s.st.VersionsFrom, func(n uint64, v *store.Version) (bool, error) {
		if before != 0 {
			if v.At >= c.ReplacedBefore {
				return false, nil
			}
			if !used[before] {
				old = append(old, before)
			}
		}
		before, s.st.VersionsFrom = n, n
		more = len(old) == command.SweepMax
		return !more && n <= newest, nil
	})
	for _, n := range old {
		if err == nil {
			err = e.tx.DeleteVersion(s.id, n)
		}
	}
	return more, err
}

// usedVersions returns the versions that the unfinished executions of a job have used. Those that wait for
// their turn or their time have used none: they start with the newest one.
func (e *entry) usedVersions(s *jobState) (map[uint64]bool, error) {
	used := map[uint64]bool{}
	_, err := e.listUnfinished(s, func(x *store.Execution) bool {
		used[x.Version] = true
		for _, a := range x.History {
			used[a.Version] = true
		}
		return false
	})
	return used, err
}
