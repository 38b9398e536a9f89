package machine

import (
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

// endEntry carries out the last steps of an entry. Executions that start can end others, because
// their start deadline has passed.
func (e *entry) endEntry() error {
	if e.now == 0 && command.LevelOf(e.applied) >= command.Level4 { // all commands had their answers before
		e.now = e.applied.LogTime
	}
	for {
		if err := e.notifyFollowers(); err != nil {
			return err
		}
		if err := e.startQueued(); err != nil {
			return err
		}
		if len(e.ends) == 0 {
			return nil
		}
	}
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
