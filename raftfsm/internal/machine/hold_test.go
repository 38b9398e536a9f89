package machine

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

var (
	pauseSeeds   = flag.Uint64("pause-seeds", 2, "random logs of TestNothingHeldStarts")
	pauseBacklog = flag.Int("pause-backlog", 3*queueChangesPerJob, "waiting executions of TestPauseWithBacklog")
)

// disturbance returns a command that pauses, resumes or repairs, which the usual mix has too seldom.
func (s *scenario) disturbance() *command.Command {
	switch s.pick(7) {
	case 0:
		return s.pauseOrSkip()
	case 1:
		return s.resume()
	case 2:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_FreeSlot{FreeSlot: &command.FreeSlot{Job: job, Execution: exec}}}
		})
	case 3:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Now: s.now - minute, Body: &command.Command_RewindQueued{RewindQueued: &command.RewindQueued{Job: job, Execution: exec, By: minute}}}
		})
	case 4:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: job, Execution: exec, At: s.soon()}}}
		})
	case 5:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: job, Execution: exec}}}
		})
	}
	return &command.Command{Body: &command.Command_Trigger{Trigger: &command.Trigger{
		Job: s.job(), Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint("due", len(s.logs))), At: s.now,
	}}}
}

// In random logs, no attempt is assigned that a pause has to hold, and restarts change no byte.
func TestNothingHeldStarts(t *testing.T) {
	t.Parallel()
	first, everHeld := testseed.Seed(t), 0
	for seed := first; seed < first+*pauseSeeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newScenario(t, seed)
			s.jobs, s.follows, s.grouped = s.jobs[:3], true, seed%2 == 0
			s.raiseTo(command.Level)
			for range 250 {
				s.now += int64(s.pick(500)) * 1_000_000
				c := s.command()
				if s.pick(3) == 0 {
					c = s.disturbance()
				}
				if c == nil {
					continue
				}
				if c.Now == 0 {
					c.Now = s.now
				}
				s.entry(c)
				s.wantNoneHeldAssigned()
				if err := s.audit(); err != nil {
					t.Fatalf("after entry %d, %v: %v", len(s.logs), c, err)
				}
				everHeld += len(s.f.held)
			}
			sameState(t, "restarts", dump(t, s.f.st), dump(t, replayRestarting(t, memoryStore(t), s.logs)))
		})
	}
	if everHeld == 0 {
		t.Error("no pause has held anything")
	}
}

// wantNoneHeldAssigned checks the assignments of the last entry against the pauses after it.
func (s *scenario) wantNoneHeldAssigned() {
	s.t.Helper()
	for _, a := range s.last.Assigned {
		x := a.Execution
		_, st := s.state(a.Job)
		firstAttempt := x.Attempts == x.AttemptsBeforeRedrive+1
		plain := x.TriggerTime == 0 && x.Group == "" && x.Origin != store.Origin_ORIGIN_FOLLOW
		fromBeforeSelfPause := st.SelfPause != 0 && x.AcceptedInSelfPause != st.SelfPause
		if st.Paused && (st.PauseHoldsAll || fromBeforeSelfPause || firstAttempt && !plain) {
			s.t.Fatalf("entry %d assigns %s:%s during a pause", len(s.logs), a.Job, a.Exec)
		}
	}
}

// A pause and a resume move a backlog in steps, and other jobs start in the entry that triggers them.
func TestPauseWithBacklog(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		def     *store.Definition
		grouped bool
	}{
		"queue of the job": {def: &store.Definition{Handler: "h"}},
		"slot":             {def: &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL, ConcurrencyKey: "p", ConcurrencyLimit: 1}},
		"node":             {def: &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL}},
		"groups":           {def: &store.Definition{Handler: "h", ConcurrencyKey: "p", ConcurrencyLimit: 1}, grouped: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, n := newScenario(t, 1), *pauseBacklog
			s.jobs = []string{"job"}
			s.raiseTo(command.Level)
			for node, handler := range map[string]string{"a": "h", "b": "other"} {
				s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: &command.Open{
					Node: node, Incarnation: 1, Capacity: 1, Handlers: []string{handler}, Features: command.Level,
				}}})
			}
			s.putNow("job", c.def)
			s.putNow("other", &store.Definition{Handler: "other", Overlap: store.Overlap_OVERLAP_QUEUE, ConcurrencyKey: "q", ConcurrencyLimit: 1})
			keys := s.triggerDue("job", n, c.grouped)

			s.entry(&command.Command{Now: s.now, Body: &command.Command_Pause{Pause: &command.Pause{Job: "job"}}})
			s.finishAll("job")
			s.passInSteps(func() int { return s.f.held["job"] })
			if held := s.f.held["job"]; held != n-1 || len(s.live) > 0 {
				t.Fatalf("%d of %d are held, and %d run", held, n-1, len(s.live))
			}
			resume := s.resume()
			resume.Now = s.now
			s.entry(resume)
			s.passInSteps(func() int { return -s.f.held["job"] })
			for _, want := range keys[1:6] {
				if a := s.live[sortedKeys(s.live)[0]]; len(s.live) != 1 || a.Exec != want {
					t.Fatalf("%d run, such as %s instead of %s", len(s.live), a.Exec, want)
				}
				s.finishAll("job")
			}
			if err := s.audit(); err != nil {
				t.Error(err)
			}
			sameState(t, "other batches, and restarts", dump(t, s.f.st), dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(1, 1)))))
		})
	}
}

// triggerDue triggers a job n times with a time that has come, and returns the keys of the executions.
func (s *scenario) triggerDue(job string, n int, grouped bool) (keys []string) {
	var cmds []*command.Command
	for i := range n {
		s.now++
		c := &command.Trigger{Job: job, Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, ""), At: s.now}
		if grouped {
			c.Group = fmt.Sprint(i)
		}
		keys, cmds = append(keys, c.Execution), append(cmds, &command.Command{Now: s.now, Body: &command.Command_Trigger{Trigger: c}})
		if len(cmds) == 300 || i == n-1 {
			s.entry(cmds...)
			cmds = nil
		}
	}
	return keys
}

// passInSteps proposes entries while work is left. Each may advance progress only by one step, and has to
// start the job "other".
func (s *scenario) passInSteps(progress func() int) {
	s.t.Helper()
	if !s.last.More {
		s.t.Fatal("one entry has done it all")
	}
	for s.last.More {
		before := progress()
		s.now++
		s.triggerNow("other", "")
		if step := progress() - before; step > queueChangesPerJob {
			s.t.Fatalf("one entry has moved %d executions", step)
		}
		if s.finishAll("other") != 1 {
			s.t.Fatal("the other job has to wait")
		}
	}
}

// Beside a running item, the retry of another one passes a held contender only if the group has room for it.
func TestRetryPassesHeldOnlyWithRoom(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, command.Level, &store.Definition{Handler: "h", PerGroup: 3})
	b.commit(announced("a", 2, "h"))
	b.trigger(3, &command.Trigger{Group: "x"})
	retry := b.finishes(store.Status_STATUS_FAILED)[0]
	b.commit(pauseCommand(&command.Pause{}), retry)
	b.commit(b.edit(func(d *store.Definition) { d.PerGroup = 1 }), readyCommand(&command.Ready{Execution: b.oldest, ReadyAt: retry.GetFinish().RetryAt}))
	if first, last := b.record(b.oldest), b.record(b.newest); first.Wait != waitsForGroupTurn || last.Wait != waitsForResume {
		t.Errorf("the retry is {%v}, and the held one {%v}", first, last)
	}
}
