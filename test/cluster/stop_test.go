package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// startLongAttempts starts an attempt on each open node, which succeeds after so long.
func startLongAttempts(t *testing.T, f *rig.Cluster, takes time.Duration) {
	t.Helper()
	for _, s := range f.Nodes {
		err := s.Handle("long", func(ctx context.Context, _ chronos.Execution) error {
			select {
			case <-time.After(takes):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	f.MustPut(chronos.Job{ID: "long", Handler: "long", Placement: chronos.Placement{EveryNode: true}})
	if _, err := f.LeaderNode().Trigger(t.Context(), "long", chronos.TriggerRequest{}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond)
}

// wantSuccesses checks that so many of the long attempts have a committed success.
func wantSuccesses(t *testing.T, s *chronos.Scheduler, want int) {
	t.Helper()
	var statuses []string
	for x, err := range s.Executions(t.Context(), chronos.Query{Job: "long"}) {
		statuses = append(statuses, fmt.Sprint(x.Status, err))
	}
	if strings.Count(fmt.Sprint(statuses), fmt.Sprint(chronos.StatusSucceeded)) != want {
		t.Errorf("want %d successes: %v", want, statuses)
	}
}

// beginStops ends the contexts of Run, each after a pause. wait returns when all drains have ended.
func beginStops(c *rig.Cluster, pause time.Duration, names ...string) (wait func()) {
	var draining sync.WaitGroup
	for _, name := range names {
		draining.Go(func() { _ = c.EndRun(name) })
		time.Sleep(pause)
	}
	return draining.Wait
}

// leaderFirst returns the names with that of the leader in front.
func leaderFirst(c *rig.Cluster, names []string) []string {
	i := slices.Index(names, c.Leader())
	return slices.Concat(names[i:], names[:i])
}

func TestNodesAreKilledWhileTheyDrain(t *testing.T) {
	for name, c := range map[string]struct {
		adjust           func(*chronos.Options)
		fresh, stop      int
		pause, killAfter time.Duration
		votes            int
	}{
		"three ephemeral nodes with successors": {ephemeral, 3, 3, 0, 300 * time.Millisecond, 3},
		"one after the other":                   {ephemeral, 3, 3, 70 * time.Millisecond, 300 * time.Millisecond, 3},
		"with one successor":                    {ephemeral, 1, 3, 0, 5 * time.Second, 1},
		"two of three without successors":       {ephemeral, 0, 2, 0, 300 * time.Millisecond, 1},
		"nodes that keep their disks":           {inMemory, 3, 3, 0, 300 * time.Millisecond, 3},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				f.Adjust = c.adjust
				f.Start(numbered("old", 3)...)
				startLongAttempts(t, f.Cluster, time.Hour)
				f.Start(numbered("new", c.fresh)...)
				time.Sleep(2 * time.Second)
				stopped := leaderFirst(f.Cluster, numbered("old", 3))[:c.stop]
				wait := beginStops(f.Cluster, c.pause, stopped...)
				time.Sleep(c.killAfter)
				if _, voters := f.Members(); len(voters) != c.votes || slices.Contains(stopped, f.Leader()) {
					t.Errorf("%v drain; %v vote, and %s leads", stopped, voters, f.Leader())
				}
				for _, name := range stopped {
					f.Net.Isolate("addr-" + name)
				}
				wait()
				f.Crash(stopped...)
				f.MustPut(eachSecond)
			})
		})
	}
}

func TestResultsOfDrainingNodesAreCommittedWithoutTheirVotes(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = ephemeral
		f.Start(numbered("old", 3)...)
		startLongAttempts(t, f.Cluster, 6*time.Second)
		f.Start(numbered("new", 3)...)
		f.Stop(numbered("old", 3)...)
		wantSuccesses(t, f.LeaderNode(), 3)
		wantSettled(t, f, 3)
	})
}

// However the signals are spread, the last nodes commit all results, and only one of them has the last copy.
func TestAllNodesDrainTogether(t *testing.T) {
	rig.PromptFollowers(t)
	for _, pause := range []time.Duration{0, 200 * time.Millisecond} {
		rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
			f.Adjust = ephemeral
			names := numbered("n", 4)
			f.Start(names...)
			startLongAttempts(t, f.Cluster, 3*time.Second)
			beginStops(f.Cluster, pause, leaderFirst(f.Cluster, names)...)()
			wantSuccesses(t, f.LeaderNode(), 4)
			began := time.Now()
			f.Stop(names...)
			var log string
			for _, name := range names {
				log += f.Log(name)
			}
			if took := time.Since(began); strings.Count(log, "level=ERROR") != 1 || took > time.Second {
				t.Errorf("with pauses of %v, closing took %v:\n%s", pause, took, log)
			}
		})
	}
}

func TestNodeGetsItsVoteBackAfterItsStop(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = ephemeral
		f.Start("a", "b", "c")
		beginStops(f.Cluster, 0, "a")()
		time.Sleep(time.Second)
		wantSettled(t, f, 3) // the others are a majority, and one more vote cannot hurt

		beginStops(f.Cluster, 0, "b")()
		time.Sleep(25 * time.Second)
		wantSettled(t, f, 1)
		time.Sleep(7 * time.Second) // they go on serving
		wantSettled(t, f, 3)

		f.Run("a")
		f.Run("b")
		beginStops(f.Cluster, 0, "a", "b")()
		time.Sleep(3 * time.Second)
		wantSettled(t, f, 1)
		f.Run("a")
		f.Run("b")
		time.Sleep(time.Second)
		wantSettled(t, f, 3)
	})
}

func TestDrainingNodeIsTheLastToGetAVote(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Start("a", "b", "c")
		f.Start("drains")
		f.Start("runs")
		beginStops(f.Cluster, 0, "drains")()
		for _, step := range [][]string{{"a", "b", "c", "runs"}, {"b", "c", "drains", "runs"}} {
			f.Stop(step[0])
			if _, voters := f.Members(); !slices.Equal(voters, step[1:]) || f.Leader() == "drains" {
				t.Errorf("without %s, %v vote, and %s leads", step[0], voters, f.Leader())
			}
		}
	})
}

func TestDrainingPeerDoesNotLead(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InCluster(t, numbered("n", 3), func(t *testing.T, c *rig.Cluster) {
		startLongAttempts(t, c, 5*time.Second)
		names := leaderFirst(c, c.Names)
		wait := beginStops(c, 200*time.Millisecond, names[1], names[0])
		if c.Leader() != names[2] {
			t.Errorf("%s leads, and only %s runs", c.Leader(), names[2])
		}
		wait()
		wantSuccesses(t, c.LeaderNode(), 3)
		for _, m := range c.LeaderNode().Status().Members {
			if !m.Voter {
				t.Errorf("%s has lost its vote", m.Node)
			}
		}
	})
}

// A rollout stops the newest node last.
func TestSuccessorIsTheNewestNode(t *testing.T) {
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		for _, name := range []string{"first", "z", "m"} {
			f.Start(name)
		}
		time.Sleep(3 * time.Second)
		beginStops(f.Cluster, 200*time.Millisecond, "first")()
		if f.Leader() != "m" {
			t.Errorf("%s leads, want m", f.Leader())
		}
	})
}

// With this lease, nodes renew every 6 s, and the leader looks at them every 3 s. A stop waits for neither, also
// under a new leader. And it does not count on a node that was lost a moment before.
func TestHandOverWaitsForNoTimer(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) {
			ephemeral(o)
			o.Cluster.Lease = time.Minute
		}
		f.Start(numbered("old", 3)...)
		for _, name := range []string{"lost", "new0", "new1", "new2"} {
			f.Start(name)
			time.Sleep(7 * time.Second)
		}
		f.Net.Isolate("addr-lost")
		wantVoters := func(want ...string) {
			t.Helper()
			if _, voters := f.Members(); !slices.Equal(voters, slices.Sorted(slices.Values(want))) {
				t.Fatalf("%v vote, want %v", voters, want)
			}
		}
		old := leaderFirst(f.Cluster, numbered("old", 3))
		beginStops(f.Cluster, 600*time.Millisecond, old[1])()
		wantVoters(old[0], old[2], "new0")
		beginStops(f.Cluster, 600*time.Millisecond, old[0], old[2])()
		wantVoters("new0", "new1", "new2")

		f.Run(old[0])
		time.Sleep(200 * time.Millisecond)
		beginStops(f.Cluster, 600*time.Millisecond, leaderFirst(f.Cluster, numbered("new", 3))[1])()
		if _, voters := f.Members(); !slices.Contains(voters, old[0]) {
			t.Errorf("%s runs again, and %v vote", old[0], voters)
		}
	})
}

func TestPeerWithoutALeaderClosesAtOnce(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		c.Kill("b", "c")
		beginStops(c, 5*time.Second, "a")()
		began := time.Now()
		if c.Close("a"); time.Since(began) > time.Second {
			t.Errorf("Close took %v", time.Since(began))
		}
	})
}
