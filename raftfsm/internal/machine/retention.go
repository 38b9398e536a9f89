package machine

import (
	"cmp"
	"math"
	"slices"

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

// Retention removes the oldest records of a ledger, and the ledger is in the order of due times. For
// a trigger that is the time of the call, which may be months before its end. So ended triggers with a
// time or an idempotency key of their own are in an index by their end. A key lasts as long as
// Retention.Age says, and its record with it, however many newer ones there are.

// keepByEnd adds a trigger that ends to the index of its job, if it belongs there.
func (e *entry) keepByEnd(s *jobState, exec string, x *store.Execution) error {
	if command.LevelOf(e.applied) < command.Level4 {
		return nil
	}
	if x.Key == "" && x.At == 0 {
		s.lookFrom(exec)
		return nil
	}
	x.Kept = true
	*s.countKept(x)++
	return e.tx.PutKept(s.id, store.KeptKindOf(x), store.TriggerEntry{At: x.EndedAt, Exec: exec})
}

// forgetKept removes a trigger from that index.
func (e *entry) forgetKept(s *jobState, exec string, x *store.Execution) error {
	if !x.Kept {
		return nil
	}
	x.Kept = false
	*s.countKept(x)--
	return e.tx.DeleteKept(s.id, store.KeptKindOf(x), store.TriggerEntry{At: x.EndedAt, Exec: exec})
}

// countKept returns the number of ended triggers of the same kind.
func (s *jobState) countKept(x *store.Execution) *uint64 {
	if store.KeptKindOf(x) == store.KeptForKey {
		return &s.st.Keyed
	}
	return &s.st.Timed
}

// lookFrom has retention look at a record that is before those it need not look at.
func (s *jobState) lookFrom(exec string) {
	if exec < s.st.LedgerFrom {
		s.st.LedgerFrom = exec
	}
}

// passedMax is how many records one command passes that are unfinished or in the index. If retention
// has passed passedMin, it remembers where it stopped. Below feature level 4, neither applies.
const (
	passedMax = 5_000
	passedMin = 100
)

// pruning lists the records that a Prune command removes.
type pruning struct {
	before int64
	excess uint64 // how many records are too many, whatever their age
	limit  int
	out    []ledgerRecord
	more   bool // there are records that the command has not looked at
}

// wants reports whether a record is old enough or one too many.
func (p *pruning) wants(end int64) bool {
	return len(p.out) < p.limit && (p.before > 0 && end < p.before || p.excess > 0)
}

func (p *pruning) take(exec string, x *store.Execution) {
	p.out = append(p.out, ledgerRecord{exec, x})
	p.excess -= min(p.excess, 1)
}

// prunable lists the records that prune removes, at most limit.
func (e *entry) prunable(s *jobState, c *command.Prune, limit int) (*pruning, error) {
	p := &pruning{before: c.Before, limit: limit}
	if err := e.takeExpiredKeys(s, p); err != nil {
		return nil, err
	}
	ended := s.st.Rows - min(s.st.Rows, s.countUnfinished())
	if c.Before > 0 { // a key lasts until then
		ended -= min(ended, s.st.Keyed)
	}
	if p.excess = 0; c.Keep > 0 && ended > c.Keep {
		p.excess = ended - c.Keep
	}
	byEnd, err := e.listKept(s, p)
	if err != nil {
		return nil, err
	}
	return p, e.takeOldest(s, p, byEnd)
}

// takeExpiredKeys takes the triggers whose idempotency keys have lasted long enough.
func (e *entry) takeExpiredKeys(s *jobState, p *pruning) error {
	if s.st.Keyed == 0 || p.before == 0 {
		return nil
	}
	var old []string
	err := e.tx.Kept(s.id, store.KeptForKey, func(t store.TriggerEntry) (bool, error) {
		if t.At >= p.before || len(old) == p.limit {
			return false, nil
		}
		old = append(old, t.Exec)
		return true, nil
	})
	for _, exec := range old {
		if err == nil {
			err = e.takeKept(s, p, exec)
		}
	}
	return err
}

func (e *entry) takeKept(s *jobState, p *pruning, exec string) error {
	x, err := e.tx.Execution(s.id, exec)
	if err == nil && x != nil && !e.isNeeded(s, exec) {
		p.take(exec, x)
	}
	return err
}

// listKept lists the other triggers in the index that may have to go, oldest end first. If age does
// not matter, keys last only as long as other records.
func (e *entry) listKept(s *jobState, p *pruning) (out []store.TriggerEntry, err error) {
	kinds := map[store.KeptKind]uint64{store.KeptByEnd: s.st.Timed}
	if p.before == 0 {
		kinds[store.KeptForKey] = s.st.Keyed
	}
	for _, kind := range []store.KeptKind{store.KeptForKey, store.KeptByEnd} {
		if kinds[kind] == 0 {
			continue
		}
		n := 0
		err := e.tx.Kept(s.id, kind, func(t store.TriggerEntry) (bool, error) {
			if n++; n > p.limit || !p.wants(t.At) {
				return false, nil
			}
			out = append(out, t)
			return true, nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(out, func(a, b store.TriggerEntry) int { return cmp.Compare(a.At, b.At) })
	return out, nil
}

// takeOldest takes the oldest records, of those in the index and of the others in the ledger.
func (e *entry) takeOldest(s *jobState, p *pruning, byEnd []store.TriggerEntry) error {
	takeUntil := func(end int64) error {
		for ; len(byEnd) > 0 && byEnd[0].At <= end && p.wants(byEnd[0].At); byEnd = byEnd[1:] {
			if err := e.takeKept(s, p, byEnd[0].Exec); err != nil {
				return err
			}
		}
		return nil
	}
	passed, from := 0, ""
	err := e.tx.Executions(s.id, s.st.LedgerFrom, func(exec string, x *store.Execution) (bool, error) {
		from = exec
		if x.Status == store.Status_STATUS_PENDING || x.Kept || e.isNeeded(s, exec) {
			passed++
			p.more = passed >= passedMax && command.LevelOf(e.applied) >= command.Level4
			return !p.more, nil
		}
		if err := takeUntil(x.EndedAt); err != nil || !p.wants(x.EndedAt) {
			return false, err
		}
		p.take(exec, x)
		return true, nil
	})
	if err != nil {
		return err
	}
	if passed >= passedMin && command.LevelOf(e.applied) >= command.Level4 {
		s.st.LedgerFrom = from
	}
	if p.more {
		return nil
	}
	return takeUntil(math.MaxInt64)
}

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
