package machine

import (
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// When an execution ends, the jobs that follow it are notified at the end of the log entry. One
// entry can end a thousand executions, and one execution can have any number of followers. What
// exceeds the limits is kept as records (ends/), and later entries continue, oldest first.

// These limit how much an entry does to notify followers.
const (
	notifiedMax      = 2_000
	notifiedBytesMax = 256 << 10
)

// endBytesMax limits the record of an end. An output that does not fit is left out.
const endBytesMax = store.MaxRecord / 2

// noteEnd remembers that an execution has ended, if a job follows it. An execution that never ran
// has no end. One that is run again has another end.
func (e *entry) noteEnd(s *jobState, exec string, x *store.Execution) error {
	if len(e.m.followers.current) == 0 || x.Attempts <= x.Redriven {
		return nil
	}
	labels, err := e.labelsOf(s)
	if err != nil {
		return err
	}
	end := &store.End{Labels: labels, Parent: &store.Parent{
		Job: s.id, Execution: exec, Status: x.Status, Reason: x.Reason, Error: x.Error, Output: x.Output, Truncated: x.Truncated,
		EndedAt: x.EndedAt, Depth: x.Depth, Sequence: e.applied.Sequence + 1,
	}}
	if nobody := e.m.followers.each(end, func(*follower) bool { return false }); nobody {
		return nil
	}
	if p := end.Parent; proto.Size(end) > endBytesMax {
		p.Output, p.Truncated, p.Error = nil, true, clip(p.Error, errorKept)
	}
	end.Parent.Sequence = e.nextToken()
	e.ends = append(e.ends, end)
	return nil
}

// labelsOf returns the labels of a job. A deleted job has those of its last definition.
func (e *entry) labelsOf(s *jobState) ([]*store.Label, error) {
	if s.job != nil || s.rec == nil {
		return s.job.GetDefinition().GetLabels(), nil
	}
	v, err := e.tx.Version(s.id, s.rec.Version-1)
	return v.GetDefinition().GetLabels(), err
}

// notification collects the ends for each follower, so that an entry changes each of them once.
type notification struct {
	e    *entry
	news map[*follower][]*store.Parent
}

// notifyFollowers has jobs run after the executions that they follow. Ends that earlier entries
// have left come first. What exceeds the limits waits for the next entry.
func (e *entry) notifyFollowers() error {
	if e.m.firstEnd == 0 && len(e.ends) == 0 {
		return e.forgetFollowers()
	}
	t := &notification{e: e, news: map[*follower][]*store.Parent{}}
	if err := t.collect(); err != nil {
		return err
	}
	for _, f := range sortedFollowers(t.news) {
		if err := e.recordEnds(f, t.news[f]); err != nil {
			return err
		}
	}
	if e.m.firstEnd != 0 {
		return nil
	}
	return e.forgetFollowers()
}

// collect goes through the ends, and keeps records of those that not all followers know yet.
func (t *notification) collect() error {
	e := t.e
	var done []uint64
	var rest []*store.End
	if e.m.firstEnd != 0 {
		err := e.tx.Ends(e.m.firstEnd, func(end *store.End) (bool, error) {
			if !t.notifyAll(end) {
				rest = append(rest, end)
				return false, nil
			}
			done = append(done, end.Parent.GetSequence())
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	for _, end := range e.ends {
		if len(rest) > 0 || !t.notifyAll(end) {
			rest = append(rest, end)
		}
	}
	e.ends, e.m.firstEnd = nil, 0
	for _, sequence := range done {
		if err := e.tx.DeleteEnd(sequence); err != nil {
			return err
		}
	}
	for _, end := range rest {
		if err := e.tx.PutEnd(end); tooBig(err) {
			continue // its job has more labels than can be stored here, which only a forged one has
		} else if err != nil {
			return err
		}
		if e.eff.More = true; e.m.firstEnd == 0 {
			e.m.firstEnd = end.Parent.Sequence
		}
	}
	return nil
}

// notifyAll collects an end for its followers, and reports whether none is left.
func (t *notification) notifyAll(end *store.End) bool {
	if t.atLimit() {
		return false
	}
	t.e.notified++
	size := proto.Size(end.Parent)
	return t.e.m.followers.each(end, func(f *follower) bool {
		if t.atLimit() {
			return false
		}
		if t.news[f] == nil || f.Follow.GetEach() {
			t.e.touched++
		}
		t.news[f] = append(t.news[f], end.Parent)
		t.e.notified++
		t.e.notifiedBytes += size
		end.After = f.job
		return true
	})
}

// atLimit reports whether the entry must leave further followers to the next one. Half of what an
// entry may touch is for queued executions.
func (t *notification) atLimit() bool {
	e := t.e
	return e.notified >= notifiedMax || e.notifiedBytes >= notifiedBytesMax || e.touched >= touchedMax/2 || e.touchedBytes >= touchedBytesMax/2
}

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
