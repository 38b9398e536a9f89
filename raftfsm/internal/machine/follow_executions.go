package machine

import (
	"strconv"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// recordEnds records ends in a follower's ledger. If a record would become too large, it undoes
// that and ignores the ends, so that the other followers get theirs.
func (e *entry) recordEnds(f *follower, ends []*store.Parent) error {
	defer e.tx.Keep()
	before := e.savepoint()
	err := e.countEnds(f, ends)
	if tooBig(err) {
		return e.undo(before)
	}
	return err
}

// countEnds counts each end in exactly one record of the follower.
func (e *entry) countEnds(f *follower, ends []*store.Parent) error {
	s, err := e.loadJob(f.job)
	if err != nil || s.job == nil || s.job.Generation != f.Generation {
		return err
	}
	if s.st.Paused {
		if err := e.countPaused(s, ends); err != nil {
			return err
		}
		return e.saveJob(s)
	}
	var shallow []*store.Parent
	for _, p := range ends {
		if p.Depth < store.DepthMax {
			shallow = append(shallow, p)
		} else if err := e.skipEnds(s, []*store.Parent{p}, store.Reason_REASON_DEPTH); err != nil {
			return err
		}
	}
	if f.Follow.GetEach() {
		err = e.followEach(s, shallow)
	} else if len(shallow) > 0 {
		err = e.collectEnds(s, shallow)
	}
	if err != nil {
		return err
	}
	return e.saveJob(s)
}

// countPaused counts ends in the record of the pause. That record has only their number.
func (e *entry) countPaused(s *jobState, ends []*store.Parent) error {
	var x *store.Execution
	if s.st.PausedEnds != "" {
		var err error
		if x, err = e.tx.Execution(s.id, s.st.PausedEnds); err != nil {
			return err
		}
	}
	if x == nil {
		s.st.PausedEnds = followKey(ends[0])
		return e.skipEnds(s, ends, store.Reason_REASON_PAUSED)
	}
	x.Parents, x.EndedAt = x.Parents+uint64(len(ends)), e.now
	e.reportRange(s.id, s.st.PausedEnds, x, uint64(len(ends)))
	return e.tx.PutExecution(s.id, s.st.PausedEnds, x)
}

// skipEnds records that the job does not run after these ends.
func (e *entry) skipEnds(s *jobState, ends []*store.Parent, reason store.Reason) error {
	exec, x := followKey(ends[0]), e.newFollowing(s, ends[0])
	x.Status, x.Version, x.CreatedAt = store.Status_STATUS_PENDING, s.job.Version, e.now
	if reason == store.Reason_REASON_PAUSED {
		x.Parents = uint64(len(ends))
	} else if err := e.addParents(s, exec, x, ends); err != nil {
		return err
	}
	s.st.Rows++
	e.report(command.ExecutionCreated, s.id, exec, x)
	return e.writeEnd(s, exec, x, store.Status_STATUS_SKIPPED, reason)
}

// collectEnds has the job run once for these ends. They join the execution that already waits to
// start for earlier ones, if there is one.
func (e *entry) collectEnds(s *jobState, ends []*store.Parent) error {
	if exec := s.st.Collecting; exec != "" {
		x, err := e.tx.Execution(s.id, exec)
		if err != nil {
			return err
		}
		if canJoin(x) {
			if err := e.addParents(s, exec, x, ends); err != nil {
				return err
			}
			return e.tx.PutExecution(s.id, exec, x)
		}
	}
	s.st.Collecting = followKey(ends[0])
	return e.followEnds(s, ends, e.newFollowing(s, ends[0]))
}

// followEach has the job run once for each of these ends, one after the other.
func (e *entry) followEach(s *jobState, ends []*store.Parent) error {
	for _, p := range ends {
		x := e.newFollowing(s, p)
		if s.job.Definition.Overlap != store.Overlap_OVERLAP_ALLOW_ALL {
			x.HasOverlap, x.Overlap = true, store.Overlap_OVERLAP_QUEUE
		}
		if err := e.followEnds(s, []*store.Parent{p}, x); err != nil {
			return err
		}
	}
	return nil
}

// followEnds creates the execution x, which follows these ends.
func (e *entry) followEnds(s *jobState, ends []*store.Parent, x *store.Execution) error {
	exec := followKey(ends[0])
	if err := e.addParents(s, exec, x, ends); err != nil {
		return err
	}
	return e.createExecution(s, exec, x)
}

// canJoin reports whether further ends can join an execution, because it has not started.
func canJoin(x *store.Execution) bool {
	return x.GetStatus() == store.Status_STATUS_PENDING && x.Wait != store.Wait_WAIT_ASSIGNED && x.Attempts == 0
}

// newFollowing returns an execution that follows an end.
func (e *entry) newFollowing(s *jobState, first *store.Parent) *store.Execution {
	return &store.Execution{Generation: s.job.Generation, Due: first.EndedAt, ReadyAt: e.now, Origin: store.Origin_ORIGIN_FOLLOW}
}

// followKey returns the key of the execution whose first parent this is.
func followKey(first *store.Parent) string {
	return store.ExecutionKey(first.EndedAt, store.Origin_ORIGIN_FOLLOW, strconv.FormatUint(first.Sequence, 36))
}

// addParents adds ends to those that an execution follows. The caller saves the execution.
func (e *entry) addParents(s *jobState, exec string, x *store.Execution, ends []*store.Parent) error {
	for _, p := range ends {
		x.Parents++
		x.Depth = max(x.Depth, p.Depth+1)
		if err := e.tx.PutParent(s.id, exec, x.Parents, p); err != nil {
			return err
		}
	}
	return nil
}

// removeParents removes the parents of an execution whose record is about to be removed. It begins
// with the newest, and reports whether none is left. budget is how many may still be removed.
func (e *entry) removeParents(s *jobState, one ledgerRecord, budget *int) (all bool, err error) {
	x := one.x
	if x.Parents == 0 || x.Reason == store.Reason_REASON_PAUSED {
		return true, nil
	}
	for ; x.Parents > 0; x.Parents-- {
		if *budget == 0 {
			return false, e.tx.PutExecution(s.id, one.exec, x)
		}
		*budget--
		if err := e.tx.DeleteParent(s.id, one.exec, x.Parents); err != nil {
			return false, err
		}
	}
	return true, nil
}
