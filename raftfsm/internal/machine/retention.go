package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// prune removes the oldest records of a job's ledger: those that ended before a time, and those
// beyond a number. It also removes old versions of the definition. If the count in its answer is
// SweepMax, there may be more to remove. A deleted job is removed as a whole once its ledger is empty.
func (e *entry) prune(c *command.Prune) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.rec == nil {
		return notFound("job", c.Job), nil
	}
	limit := command.SweepMax
	if c.Limit > 0 {
		limit = min(limit, int(c.Limit))
	}
	found, err := e.prunable(s, c, limit)
	if err != nil {
		return nil, err
	}
	moreVersions, err := e.pruneVersions(s, c)
	if err != nil {
		return nil, err
	}
	parents, companions := 2*limit, companionsMax
	for i, one := range found.out {
		if companions -= e.countCompanions(one.x); companions < 0 {
			return e.pruneLater(s, found.out[i:])
		}
		all, err := e.removeParents(s, one, &parents)
		if err != nil {
			return nil, err
		}
		if !all {
			return e.pruneLater(s, found.out[i:])
		}
		if err := e.removeRecord(s, one); err != nil {
			return nil, err
		}
	}
	res := &command.Result{Count: uint64(len(found.out)), Changed: len(found.out) > 0}
	if found.more || moreVersions { // the same command looks at the rest
		res.Count = command.SweepMax
	}
	forgotten := s.job == nil && c.Before > s.rec.UpdatedAt
	removed, others, err := e.pruneChanges(s.id, func(change *store.JobChange) bool {
		// Without a limit for their age, changes go with the versions that they refer to.
		return forgotten || change.At < c.Before || c.Before == 0 && c.KeepVersions > 0 && change.Version < s.st.VersionsFrom
	}, limit)
	if err != nil {
		return nil, err
	}
	res.Changed = res.Changed || removed > 0
	if removed == limit { // there may be more
		res.Count = command.SweepMax
	}
	if forgotten && s.st.Rows == 0 && s.st.Active == 0 && !others {
		return res, e.removeJob(s)
	}
	return res, e.saveJob(s)
}

// pruneLater leaves listed records to the same command, which its answer asks for. That has to find them
// again: those in the index by their end are there, and it has to look at the others in the ledger.
func (e *entry) pruneLater(s *jobState, rest []ledgerRecord) (*command.Result, error) {
	for _, one := range rest {
		if !one.x.Kept {
			s.lookFrom(one.exec)
		}
	}
	return &command.Result{Count: command.SweepMax, Changed: true}, e.saveJob(s)
}

// removeRecord removes a record from the ledger, with the idempotency key that refers to it.
func (e *entry) removeRecord(s *jobState, one ledgerRecord) error {
	s.st.Rows--
	if s.st.LastRange == one.exec {
		s.st.LastRange = ""
	}
	if one.x.Key != "" {
		ref, err := e.tx.TriggerKey(s.id, one.x.Key)
		if err != nil {
			return err
		}
		if ref != nil && ref.Execution == one.exec {
			if err := e.tx.DeleteTriggerKey(s.id, one.x.Key); err != nil {
				return err
			}
		}
	}
	if err := e.removeCompanions(s, one.exec, one.x); err != nil {
		return err
	}
	if err := e.forgetKept(s, one.exec, one.x); err != nil {
		return err
	}
	if err := e.unindexFailure(s.id, one.exec, one.x); err != nil {
		return err
	}
	return e.tx.DeleteExecution(s.id, one.exec)
}

// removeJob removes what is left of a deleted job. It begins with the oldest versions, as many as
// one entry may remove. The job's record comes last.
func (e *entry) removeJob(s *jobState) error {
	var versions []uint64
	err := e.tx.Versions(s.id, 0, func(n uint64, _ *store.Version) (bool, error) {
		versions = append(versions, n)
		return len(versions) <= command.SweepMax, nil
	})
	if err != nil {
		return err
	}
	for i, n := range versions {
		if i == command.SweepMax {
			return e.saveJob(s)
		}
		if err := e.tx.DeleteVersion(s.id, n); err != nil {
			return err
		}
	}
	if err := e.tx.DeleteSchedule(s.id); err != nil {
		return err
	}
	return e.tx.DeleteJob(s.id)
}
