package machine

import (
	"fmt"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// jobState is a job with its schedule state while a command works on it.
type jobState struct {
	id  string
	rec *store.Job // nil when the ID was never used
	job *store.Job // nil when there is no such job now
	st  *store.Schedule

	unbuffering map[string]bool // buffered executions that startBuffered has yet to look at

	keep bool // a command still works on the job, so it must not be removed yet
}

// loadJob reads a job and its schedule state.
func (e *entry) loadJob(id string) (*jobState, error) {
	rec, err := e.tx.Job(id)
	if err != nil {
		return nil, err
	}
	if rec == nil { // then there is no schedule either: removeJob removes it first
		return &jobState{id: id, st: &store.Schedule{}}, e.tx.NoSchedule(id)
	}
	st, err := e.tx.Schedule(id)
	if err != nil {
		return nil, err
	}
	if st == nil {
		st = &store.Schedule{}
	}
	s := &jobState{id: id, rec: rec, st: st}
	if !rec.Deleted {
		s.job = rec
	}
	return s, nil
}

// copyRecord copies the job's record before a change, because others read the stored one.
func (s *jobState) copyRecord() {
	s.rec = proto.CloneOf(s.rec)
	if s.job != nil {
		s.job = s.rec
	}
}

// saveJob writes the schedule state of a job.
func (e *entry) saveJob(s *jobState) error {
	if s.rec == nil {
		return nil
	}
	if s.st.Queued > 0 {
		e.m.nextTurns[s.id] = true // the first in its queue may start now
	}
	s.dropPassedSkip()
	return e.tx.PutSchedule(s.id, s.st)
}

func (s *jobState) version() uint64 {
	if s.job == nil {
		return 0
	}
	return s.job.Version
}

// setNextDue sets when the schedule is due next, also in the due index.
func (e *entry) setNextDue(s *jobState, due int64) error {
	if err := e.clearNextDue(s); err != nil {
		return err
	}
	s.st.NextDue = due
	if due == 0 {
		return nil
	}
	e.reportDue(due)
	tick := store.DueEntry{At: due, Kind: store.DueTick, Job: s.id}
	if err := e.tx.NoDue(tick); err != nil { // a job has at most one tick
		return err
	}
	return e.tx.PutDue(tick)
}

// clearNextDue removes the schedule from the due index.
func (e *entry) clearNextDue(s *jobState) error {
	if s.st.NextDue == 0 {
		return nil
	}
	old := store.DueEntry{At: s.st.NextDue, Kind: store.DueTick, Job: s.id}
	s.st.NextDue = 0
	return e.tx.DeleteDue(old)
}

// nextDue returns the next due time of the schedule. For a paused job, it is the one from before
// the pause.
func (s *jobState) nextDue() int64 {
	if s.st.Paused {
		return s.st.PausedDue
	}
	return s.st.NextDue
}

// countUnfinished counts the job's executions that have not ended.
func (s *jobState) countUnfinished() uint64 { return store.Unfinished(s.st) }

// ledgerRecord is an execution with its key.
type ledgerRecord struct {
	exec string
	x    *store.Execution
}

// listUnfinished lists the unfinished executions of a job for which want returns true, except those
// in the queue of the job. It has no limit, because an overlap policy or an edit applies to all of
// them.
func (e *entry) listUnfinished(s *jobState, want func(*store.Execution) bool) (out []ledgerRecord, err error) {
	err = e.eachUnfinished(s, math.MaxInt, func(exec string, x *store.Execution) bool {
		if want(x) {
			out = append(out, ledgerRecord{exec, x})
		}
		return true
	})
	return out, err
}

// listSomeUnfinished lists the first unfinished executions of a job, up to the one for which more
// returns false, but at most as many as one entry may touch.
func (e *entry) listSomeUnfinished(s *jobState, more func(*store.Execution) bool) (out []ledgerRecord, err error) {
	err = e.eachUnfinished(s, touchedMax, func(exec string, x *store.Execution) bool {
		if !more(x) {
			return false
		}
		out = append(out, ledgerRecord{exec, x})
		return true
	})
	return out, err
}

// eachUnfinished calls fn with up to most unfinished executions of a job, except those in the
// queue of the job, until fn returns false.
func (e *entry) eachUnfinished(s *jobState, most int, fn func(exec string, x *store.Execution) bool) error {
	if s.st.Active == 0 && len(s.st.Buffer) == 0 {
		return nil
	}
	var keys []string
	err := e.tx.Active(s.id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		keys = append(keys, exec)
		return len(keys) < most, nil
	})
	if err != nil {
		return err
	}
	for _, exec := range keys {
		x, err := e.tx.Execution(s.id, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return fmt.Errorf("active execution %s:%s %w", s.id, exec, errNoRecord)
		}
		if !fn(exec, x) {
			return nil
		}
	}
	return nil
}

// putActive writes the record that an active or buffered execution has in their index. The record also
// names the previous success. So retention knows what it has to keep without reading executions.
func (e *entry) putActive(s *jobState, exec string, x *store.Execution) error {
	a := &store.Active{}
	if x.Wait == store.Wait_WAIT_ASSIGNED {
		a.Node, a.Incarnation, a.Token = x.Node, x.Incarnation, x.Token
	}
	if refersBack(x) {
		old, err := e.tx.ActiveRecord(s.id, exec)
		if err != nil {
			return err
		}
		if a.Previous = x.Previous; old.GetPrevious() == "" {
			e.m.references[ledgerKey{s.id, x.Previous}]++
		}
	}
	return e.tx.PutActive(s.id, exec, a)
}

// removeActive removes that record. Retention may then remove the previous success.
func (e *entry) removeActive(s *jobState, exec string, x *store.Execution) error {
	if !refersBack(x) {
		return e.tx.DeleteActive(s.id, exec)
	}
	old, err := e.tx.ActiveRecord(s.id, exec)
	if err != nil {
		return err
	}
	if old.GetPrevious() != "" {
		previous := ledgerKey{s.id, x.Previous}
		if e.m.references[previous]--; e.m.references[previous] == 0 {
			delete(e.m.references, previous)
		}
		if !e.isNeeded(s, x.Previous) {
			s.lookFrom(x.Previous)
		}
	}
	return e.tx.DeleteActive(s.id, exec)
}

// isActive reports whether an unfinished execution counts as active: others may have to wait for it.
func isActive(x *store.Execution) bool { return isListed(x) && x.Wait != store.Wait_WAIT_OVERLAP }

// isListed reports whether an unfinished execution is in the index of active and buffered ones.
func isListed(x *store.Execution) bool {
	return x.Wait != store.Wait_WAIT_TURN && x.Wait != store.Wait_WAIT_TRIGGER
}
