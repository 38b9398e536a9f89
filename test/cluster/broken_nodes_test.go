package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// Node a cannot reach its database. The others take a second for each attempt, two at a time.
func TestBrokenNodeGetsNeitherRetriesNorTheQueue(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { inMemory(o); o.Concurrency = 2 }
		f.Open("a", "b", "c")
		var broken atomic.Bool
		var failed, mended atomic.Int64
		broken.Store(true)
		for name, s := range f.Nodes {
			err := s.Handle("work", func(ctx context.Context, x chronos.Execution) error {
				if name == "a" && broken.Load() {
					failed.Add(1)
					return rig.ErrBoom
				} else if name == "a" {
					mended.Add(1)
				}
				return rig.Busy(time.Second)(ctx, x)
			})
			if err != nil {
				t.Fatal(err)
			}
			f.Run(name)
		}
		f.MustPut(chronos.Job{ID: "job", Handler: "work", TriggerOverlap: chronos.OverlapAllowAll, Retry: chronos.Retry{MaxAttempts: 5, Initial: time.Second}})
		trigger := func(n int) (last chronos.Execution) {
			for range n {
				var err error
				if last, err = f.LeaderNode().Trigger(t.Context(), "job", chronos.TriggerRequest{}); err != nil {
					t.Fatal(err)
				}
			}
			return last
		}
		one := trigger(1)
		time.Sleep(5 * time.Second)
		if x, _ := f.LeaderNode().Execution(t.Context(), one.ID); x.Status != chronos.StatusSucceeded || failed.Load() != 1 {
			t.Errorf("after %d failures on the idle node: %+v", failed.Load(), x)
		}
		trigger(60)
		time.Sleep(25 * time.Second)
		for x := range f.LeaderNode().Executions(t.Context(), chronos.Query{Job: "job"}) {
			if x.Status != chronos.StatusSucceeded {
				t.Errorf("%s is %s", x.ID, x.Status)
			}
		}
		if failed.Load() > 15 {
			t.Errorf("the broken node has taken %d attempts of a queue of 60", failed.Load())
		}
		broken.Store(false)
		time.Sleep(30 * time.Second)
		trigger(6)
		if time.Sleep(time.Second); mended.Load() != 2 {
			t.Errorf("the mended node has run %d attempts of 6", mended.Load())
		}
	})
}

func TestLeaderIsElectedOnSlowDisks(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		const write = 200 * time.Millisecond // two syncs
		rig.AdjustRaft(t, func(c *raftfsm.Config) {
			c.SettingWrite = func() { time.Sleep(write) }
			c.LogWrite = func() error { time.Sleep(write); return nil }
		})
		f.Adjust = inMemory
		f.Open("a", "b", "c")
		f.Crash(f.Leader())
		time.Sleep(15 * time.Second)
		f.MustPut(eachSecond)
		if log := f.Log("a") + f.Log("b") + f.Log("c"); !strings.Contains(log, "the disk is too slow for an election") {
			t.Errorf("nothing names the disk:\n%s", log)
		}
	})
}

func TestNodeWithASlowClock(t *testing.T) {
	rig.PromptFollowers(t)
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("it leads: ", leads), func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				clocks := map[string]*testhook.Clock{"a": {}, "b": {}, "c": {}, "0": {}}
				f.Adjust = func(o *chronos.Options) {
					inMemory(o)
					testhook.Of(o).Clock = clocks[o.Node]
				}
				f.Open("a", "b", "c")
				slow := "0"
				if leads {
					slow = f.Leader()
				}
				if clocks[slow].Set(-10 * time.Minute); leads {
					time.Sleep(6 * time.Second)
				} else {
					f.Open(slow)
				}
				began := time.Now()
				if _, err := f.Nodes[slow].Put(t.Context(), eachSecond); err != nil {
					t.Fatal(err)
				}
				f.Run(slow, "h")
				time.Sleep(10 * time.Second)
				starts := f.Starts()
				for _, s := range starts {
					if s.At.Sub(s.Due).Abs() > 100*time.Millisecond {
						t.Errorf("%v has started at %v", s.Due, s.At)
					}
				}
				if records := f.Ledger(slow, "tick"); len(starts) < 9 || len(records) > 11 {
					t.Errorf("%d starts and %d due times in %v", len(starts), len(records), time.Since(began))
				}
				for _, m := range f.Nodes["b"].Status().Members {
					if want := clocks[m.Node].Ahead(); (m.ClockSkew - want).Abs() > 100*time.Millisecond {
						t.Errorf("the skew of %s is %v, want %v", m.Node, m.ClockSkew, want)
					}
				}
				wantLogged(t, f, slow, "this node's clock differs from the leader's")
			})
		})
	}
}

// A node with a wrong clock is elected, and at no moment is its time that of the cluster.
func TestElectedNodeWithAWrongClock(t *testing.T) {
	rig.PromptFollowers(t)
	for name, wrong := range map[string]time.Duration{"ahead": time.Minute, "behind": -24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				clocks := map[string]*testhook.Clock{"a": {}, "b": {}, "c": {}}
				f.Adjust = func(o *chronos.Options) {
					inMemory(o)
					testhook.Of(o).Clock = clocks[o.Node]
				}
				f.Start("a", "b", "c")
				f.MustPut(eachSecond)
				began, first := time.Now(), f.Leader()
				others := slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return name == first })
				odd, right := others[0], others[1]
				clocks[odd].Set(wrong)
				time.Sleep(2 * time.Second)
				// Only the odd one gets the newest entries, so only it can win.
				f.Net.Isolate("addr-" + right)
				if _, err := f.Nodes[first].Put(t.Context(), chronos.Job{ID: "newest", Handler: "h"}); err != nil {
					t.Fatal(err)
				}
				f.Crash(first)
				f.Net.Join("addr-" + right)
				for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
					if x, err := f.Nodes[right].Trigger(t.Context(), "newest", chronos.TriggerRequest{}); err == nil && time.Since(x.Due).Abs() > 6*time.Second {
						t.Fatalf("a trigger is dated %v at %v", x.Due, time.Now())
					}
				}
				if f.Leader() != odd {
					t.Fatalf("%s leads, want %s", f.Leader(), odd)
				}
				f.WantComplete(right, "tick", began.Add(2*time.Second), time.Now().Add(-2*time.Second))
				for _, x := range f.Ledger(right, "tick") {
					if time.Until(x.Due) > time.Second {
						t.Fatalf("%s is due at %v", x.ID, x.Due)
					}
				}

				for _, clock := range clocks { // the leader follows when the clocks that it goes by are set
					clock.Set(time.Hour)
				}
				time.Sleep(2 * time.Second)
				x, err := f.Nodes[odd].Trigger(t.Context(), "newest", chronos.TriggerRequest{})
				if err != nil || (time.Until(x.Due)-time.Hour).Abs() > time.Second {
					t.Errorf("after all clocks were set, a trigger is dated %v at %v: %v", x.Due, time.Now(), err)
				}
			})
		})
	}
}
