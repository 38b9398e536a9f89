package jobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// eachWriteCall runs a subtest for each call that writes.
func eachWriteCall(t *testing.T, test func(t *testing.T, c writeCall)) {
	for _, c := range writeCalls {
		t.Run(c.name, func(t *testing.T) { test(t, c) })
	}
}

// undisturbed makes a call on a fixture of its own. It returns the state afterwards, and how many log
// entries the call took.
func undisturbed(r *rig.Node, c writeCall) (after string, entries uint64) {
	s := r.Scheduler
	if c.blank {
		var err error
		s, err = chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
		r.Must(err)
		defer func() { r.Must(s.Close()) }()
	}
	f := newFixture(r.T, s, "undisturbed", c)
	before, first := f.state(), s.Status().AppliedIndex
	r.Must(c.call(r.Ctx, f))
	entries = s.Status().AppliedIndex - first
	if after = f.state(); after == before {
		r.T.Fatalf("the call changes nothing that the test can see:\n%s", before)
	}
	return after, entries
}

// wantUnchangedOrUncertain checks the promise of every failed call: it has changed nothing and will not,
// unless its error matches ErrUncertain.
func wantUnchangedOrUncertain(f *fixture, before string, err error) {
	f.t.Helper()
	if got := f.state(); got != before && !errors.Is(err, chronos.ErrUncertain) {
		f.t.Errorf("%s: the call failed with %q, but changed\n%sto\n%s", f.name, err, before, got)
	}
}

// endingContext is canceled at the moment when somebody looks at it for the n-th time.
type endingContext struct {
	context.Context
	cancel func()
	left   atomic.Int64
}

func endingAt(parent context.Context, n int) *endingContext {
	c := &endingContext{}
	c.Context, c.cancel = context.WithCancel(parent)
	c.left.Store(int64(n))
	return c
}

func (c *endingContext) look() context.Context {
	if c.left.Add(-1) == 0 {
		c.cancel()
	}
	return c.Context
}

func (c *endingContext) Err() error            { return c.look().Err() }
func (c *endingContext) Done() <-chan struct{} { return c.look().Done() }

func TestWriteWhoseContextEnds(t *testing.T) {
	t.Parallel()
	eachWriteCall(t, func(t *testing.T, c writeCall) {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			want, _ := undisturbed(r, c)
			for step, reached := 1, true; reached; step++ {
				f := newFixture(r.T, r.Scheduler, fmt.Sprint("step-", step), c)
				before, ctx := f.state(), endingAt(r.Ctx, step)
				err := c.call(ctx, f)
				reached = ctx.left.Load() <= 0
				time.Sleep(time.Second) // what continues in the background ends
				switch {
				case err == nil && step == 1:
					r.T.Error("the call ignores its context")
				case err == nil && f.state() != want:
					r.T.Errorf("step %d: the call succeeded and left\n%swant\n%s", step, f.state(), want)
				case err != nil && !errors.Is(err, context.Canceled):
					r.T.Errorf("step %d: %v", step, err)
				case err != nil:
					wantUnchangedOrUncertain(f, before, err)
				}
				if c.blank && f.state() != before {
					return // the scheduler is not blank any more
				}
			}
		})
	})
}

// wantAllFail makes every call while a fault lasts, and looks at the state when it is over.
func wantAllFail(t *testing.T, s *chronos.Scheduler, want error, beginFault, endFault func()) {
	var fixtures []*fixture
	var states []string
	for _, c := range writeCalls {
		f := newFixture(t, s, strings.ReplaceAll(c.name, " ", "-"), c)
		fixtures, states = append(fixtures, f), append(states, f.state())
	}
	beginFault()
	errs := make([]error, len(writeCalls))
	for i, c := range writeCalls {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // Declare waits for a leader
		errs[i] = c.call(ctx, fixtures[i])
		cancel()
	}
	endFault()
	for i, err := range errs {
		if errors.Is(err, chronos.ErrFenced) && fixtures[i].lock != nil {
			continue // the lock has ended with the node's lease
		}
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", writeCalls[i].name, err, want)
		}
		wantUnchangedOrUncertain(fixtures[i], states[i], err)
	}
}

func TestWriteWithoutLeader(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		node := c.Follower()
		wantAllFail(t, c.Nodes[node], chronos.ErrNoLeader, func() {
			c.Net.Isolate("addr-" + node)
			time.Sleep(10 * time.Second)
		}, func() {
			c.Net.Join("addr-" + node)
			time.Sleep(30 * time.Second)
		})
	})
}

func TestWriteOnFullDisk(t *testing.T) {
	t.Parallel()
	full, node := rig.FullDisks(t), "one"
	rig.OnDisk(t, chronos.Options{Node: node}, func(r *rig.Node) {
		wantAllFail(r.T, r.Scheduler, chronos.ErrDiskFull, func() {
			full.Store(&node)
			time.Sleep(10 * time.Second)
		}, func() {
			full.Store(nil)
			time.Sleep(10 * time.Second)
		})
	})
}

// No call raises the feature level without a need, because that ends the time in which a user can go back to the
// previous release.
func TestWriteKeepsTheLevel(t *testing.T) {
	t.Parallel()
	eachWriteCall(t, func(t *testing.T, c writeCall) {
		rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, _ *rig.NextRelease) {
			r.Must(c.call(r.Ctx, newFixture(r.T, r.Scheduler, "accepted", c)))
			if got := r.Status().Level; got != int(raftfsm.Level) {
				r.T.Errorf("level %d", got)
			}
		})
	})
}

// wantRefusalsKeepTheLevel makes each call that is refused while it needs the next level.
func wantRefusalsKeepTheLevel(t *testing.T, s *chronos.Scheduler, next *rig.NextRelease) {
	f := newFixture(t, s, "refused", writeCall{})
	next.Require("Future")
	defer next.Require("")
	before := f.state()
	for _, c := range writeCalls {
		if c.refused == nil {
			continue
		}
		if err := c.refused(f.ctx, f); !errors.Is(err, c.refusal) {
			t.Errorf("%s: %v, want %v", c.name, err, c.refusal)
		}
		if got, level := f.state(), s.Status().Level; got != before || level != int(raftfsm.Level) {
			t.Fatalf("%s was refused, and left level %d and\n%s", c.name, level, got)
		}
	}
}

func TestRefusedWriteKeepsTheLevel(t *testing.T) {
	t.Parallel()
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, next *rig.NextRelease) { wantRefusalsKeepTheLevel(r.T, r.Scheduler, next) })
}

// Only the node that takes a call rehearses its command, so a trace of that would make it diverge.
func TestRehearsalLeavesNoTrace(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c"}
	next := rig.PlayNext(t)
	rig.InCluster(t, names, func(t *testing.T, c *rig.Cluster) {
		for _, name := range names {
			c.Close(name)
			next.Install(name)
			c.Open(name)
		}
		time.Sleep(5 * time.Second)
		s := c.Nodes[c.Follower()]
		wantRefusalsKeepTheLevel(t, s, next)
		f := newFixture(t, s, "accepted", writeCall{})
		next.Require("TriggerRequest.Future")
		f.trigger(chronos.TriggerRequest{At: nextWeek})
		time.Sleep(5 * time.Second) // the members compare their states
		for name, node := range c.Nodes {
			job, err := node.Get(f.ctx, f.id("job"))
			if status := node.Status(); err != nil || job.State.Triggers != 1 || status.Err != nil || status.Level != int(rig.NextLevel) {
				t.Errorf("%s: %d triggers (%v) at level %d; stopped by %v", name, job.State.Triggers, err, status.Level, status.Err)
			}
		}
	})
}

func TestWriteThatNeedsTheNextLevelOnFullDisk(t *testing.T) {
	t.Parallel()
	full, node := rig.FullDisks(t), "one"
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, next *rig.NextRelease) {
		f := newFixture(r.T, r.Scheduler, "full", writeCall{})
		next.Require("PauseOptions.Future")
		full.Store(&node)
		defer full.Store(nil)
		time.Sleep(10 * time.Second)
		if err := f.PauseWith(r.Ctx, f.id("job"), chronos.PauseOptions{Until: nextWeek}); !errors.Is(err, chronos.ErrDiskFull) || r.Status().Level != int(raftfsm.Level) {
			r.T.Errorf("%v at level %d", err, r.Status().Level)
		}
	})
}

func TestWriteThatAMemberDoesNotKnow(t *testing.T) {
	t.Parallel()
	next := rig.PlayNext(t)
	rig.InMemory(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		f := newFixture(r.T, r.Scheduler, "older", writeCall{})
		next.Require("Future")
		before := f.state()
		for _, c := range writeCalls {
			if c.refused == nil || c.blank { // a scheduler with jobs refuses a Restore first
				continue
			}
			if err := c.call(r.Ctx, f); !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), fmt.Sprint("needs feature level ", rig.NextLevel)) {
				r.T.Errorf("%s: %v", c.name, err)
			}
			if got := f.state(); got != before {
				r.T.Fatalf("%s left\n%s", c.name, got)
			}
		}
	})
}

// If the log does not answer in time, a command is proposed again, and both copies are applied.
func TestWriteWhoseCommandIsRepeated(t *testing.T) {
	t.Parallel()
	eachWriteCall(t, func(t *testing.T, c writeCall) {
		var slowOnce atomic.Bool
		rig.AdjustRaft(t, func(cfg *raftfsm.Config) {
			cfg.EntryTimeout = time.Second
			cfg.LogWrite = func() error {
				if slowOnce.Swap(false) {
					time.Sleep(1500 * time.Millisecond)
				}
				return nil
			}
		})
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			want, entries := undisturbed(r, c)
			f := newFixture(r.T, r.Scheduler, "repeated", c)
			first := r.Status().AppliedIndex
			slowOnce.Store(true)
			r.Must(c.call(r.Ctx, f))
			if r.Status().AppliedIndex-first <= entries {
				r.T.Errorf("no command was repeated")
			}
			if got := f.state(); got != want {
				r.T.Errorf("it left\n%swant\n%s", got, want)
			}
		})
	})
}

func TestWriteAfterClose(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		f := newFixture(r.T, r.Scheduler, "closed", writeCall{})
		r.Stop()
		for _, c := range writeCalls {
			if c.name == "Unlock" { // Close has released all locks
				continue
			}
			if err := c.call(r.Ctx, f); !errors.Is(err, chronos.ErrClosed) {
				r.T.Errorf("%s: %v", c.name, err)
			}
		}
	})
}

func TestRollbackRefusesFollowCycle(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "a", Follow: chronos.Follow{Job: "b"}})
		r.MustPut(chronos.Job{ID: "a"})
		r.MustPut(chronos.Job{ID: "b", Follow: chronos.Follow{Job: "a"}})
		_, err := r.Rollback(r.Ctx, "a", 1)
		if !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), "a follows b follows a") {
			r.T.Errorf("Rollback: %v", err)
		}
		if got := r.MustGet("a").Version; got != 2 {
			r.T.Errorf("version %d, want 2", got)
		}
	})
}
