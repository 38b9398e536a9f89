package machine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// triggering is a job whose triggers end in another order than they were made.
type triggering struct {
	*scenario
	ended map[string]*store.Execution
}

func newTriggering(t *testing.T) *triggering {
	s := &triggering{newScenario(t, 1), map[string]*store.Execution{}}
	def := &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL, Retry: &store.Retry{MaxAttempts: 1}}
	s.entry(
		&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: 1e6, Handlers: []string{"h"}, Features: command.Level}}},
		&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}},
		&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "job-0", Definition: def}}},
	)
	return s
}

// trigger makes triggers, each a second after the one before.
func (s *triggering) trigger(n int, key string, after func() int64) {
	var cmds []*command.Command
	for i := range n {
		s.now += second
		body := &command.Trigger{Job: "job-0", Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(i))}
		if key != "" {
			body.Key = fmt.Sprint(key, s.now)
		}
		if wait := after(); wait > 0 {
			body.At = s.now + wait
		}
		cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: body}})
	}
	s.entry(cmds...)
}

// finish starts the triggers that are due, and ends all that run.
func (s *triggering) finish() {
	for {
		_, st := s.state("job-0")
		if st.NextTrigger == 0 || st.NextTrigger > s.now {
			break
		}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: "job-0", ExpectAt: st.NextTrigger}}})
	}
	var cmds []*command.Command
	for _, key := range sortedKeys(s.live) {
		a := s.live[key]
		s.now++
		cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Finish{Finish: &command.Finish{
			Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Status: store.Status_STATUS_SUCCEEDED, Started: s.now, Ended: s.now,
		}}})
		s.ended[a.Exec] = &store.Execution{Key: a.Execution.Key, EndedAt: s.now}
	}
	clear(s.live)
	if len(cmds) > 0 {
		s.entry(cmds...)
	}
}

// prune repeats a Prune as the planner does, and returns the records that are left of those that ended.
func (s *triggering) prune(before int64, keep uint64) (left map[string]bool, steps int) {
	for more := true; more; steps++ {
		body := &command.Prune{Job: "job-0", Before: before, Keep: keep, Limit: 500}
		res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: body}})
		more = res[0].Count >= 500
	}
	left = map[string]bool{}
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Executions("job-0", "", func(exec string, x *store.Execution) (bool, error) {
			if x.Status != store.Status_STATUS_PENDING {
				left[exec] = true
			}
			return true, nil
		})
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return left, steps
}

// An idempotency key lasts until its record is old enough, however many newer ones there are. Of the
// others the newest by their end stay, however long they had waited.
func TestKeysLastAndOthersGoByTheirEnd(t *testing.T) {
	s := newTriggering(t)
	rnd := rand.New(rand.NewPCG(1, 2))
	some := func() int64 { return rnd.Int64N(2) * rnd.Int64N(3000) * second }
	for range 40 {
		s.trigger(25, "", some)
		s.trigger(10, "key-", some)
		s.finish()
		before, keep := s.now-1000*second, uint64(60)
		left, _ := s.prune(before, keep)
		others := 0
		for exec, x := range s.ended {
			switch old := x.EndedAt < before; {
			case x.Key != "" && old == left[exec]:
				t.Fatalf("%s with a key: old %v, kept %v", exec, old, left[exec])
			case x.Key == "" && left[exec]:
				others++
			}
			if !left[exec] {
				delete(s.ended, exec)
			}
		}
		if others > int(keep) {
			t.Fatalf("%d records without a key are left", others)
		}
		if err := s.audit(); err != nil {
			t.Fatal(err)
		}
	}
}

// Retention passes records that stay once, not at each look.
func TestRetentionPassesWaitingTriggersOnce(t *testing.T) {
	s := newTriggering(t)
	for range 30 {
		s.trigger(400, "", func() int64 { return 1e6 * second })
	}
	s.trigger(300, "", func() int64 { return 0 })
	s.finish()
	left, steps := s.prune(0, 100)
	if _, st := s.state("job-0"); len(left) != 100 || steps < 3 || st.LedgerFrom == "" || st.Triggers != 12_000 {
		t.Errorf("%d records left after %d steps, the next look begins at %q, %d triggers wait", len(left), steps, st.LedgerFrom, st.Triggers)
	}
	s.trigger(50, "", func() int64 { return 0 })
	s.finish()
	if left, steps := s.prune(0, 100); len(left) != 100 || steps != 1 {
		t.Errorf("%d records left after %d more steps", len(left), steps)
	}
	if err := s.audit(); err != nil {
		t.Error(err)
	}
}

// Below feature level 4, a Prune looks behind any number of unfinished executions, as older releases do.
func TestPruneLooksAtAllBelowLevel4(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level3}}})
	s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL})
	var last string
	for range passedMax/500 + 1 { // no node runs them
		var cmds []*command.Command
		for range 500 {
			s.now++
			last = store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, "")
			cmds = append(cmds, &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "j", Execution: last}}})
		}
		s.entry(cmds...)
	}
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: last}}})
	s.now++
	res := s.entry(&command.Command{Now: s.now, Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Before: s.now}}})[0]
	if _, st := s.state("j"); res.Count != 1 || st.Rows != passedMax+499 || st.LedgerFrom != "" {
		t.Errorf("a Prune answers with %v, and leaves %d records; the next one looks from %q", res, st.Rows, st.LedgerFrom)
	}
}
