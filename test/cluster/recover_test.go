package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// recoverAt recovers a cluster through one node, and returns the plan.
func recoverAt(t *testing.T, s *chronos.Scheduler) chronos.Recovery {
	t.Helper()
	ctx := chronos.WithActor(t.Context(), "ann")
	plan, err := s.Recover(ctx, chronos.RecoverRequest{})
	if err != nil || plan.Done || s.Status().Ready {
		t.Fatalf("%+v: %v", plan, err)
	}
	limit := 10 * time.Second
	if plan.Leader != s.Status().Node { // that node waits for the silent ones once more
		limit += 3 * time.Second
	}
	began := time.Now()
	if done, err := s.Recover(ctx, chronos.RecoverRequest{Confirmation: plan.Confirmation}); err != nil || !done.Done || time.Since(began) > limit {
		t.Fatalf("%+v after %v: %v", done, time.Since(began), err)
	}
	return plan
}

func wantVoting(t *testing.T, s *chronos.Scheduler, want ...string) {
	t.Helper()
	var got []string
	for _, m := range s.Status().Members {
		if m.Voter {
			got = append(got, m.Node)
		}
	}
	rig.WantSame(t, "voters", got, want)
}

// Two of three ephemeral nodes are lost, and the platform starts two others, which wait.
func TestRecoverAFleet(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	for _, survivorLeads := range []bool{true, false} {
		t.Run(fmt.Sprint("the survivor has led: ", survivorLeads), func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
				f.Names = []string{"a", "b", "c"}
				f.Start(f.Names...)
				f.MustPut(
					chronos.Job{ID: "each", Handler: "h", Schedule: chronos.Every(time.Second)},
					chronos.Job{ID: "once", Handler: "h", Delivery: chronos.AtMostOnce, Overlap: chronos.OverlapAllowAll},
				)
				begin := time.Now().Truncate(time.Second).Add(time.Second)
				time.Sleep(3100 * time.Millisecond)
				survivor := map[bool]string{true: f.Leader(), false: f.Follower()}[survivorLeads]
				s := f.Nodes[survivor]
				lost := slices.DeleteFunc(slices.Clone(f.Names), func(name string) bool { return name == survivor })
				at, err := f.LeaderNode().Trigger(t.Context(), "once", chronos.TriggerRequest{At: time.Now().Add(2 * time.Second)})
				if err = errors.Join(err, s.Sync(t.Context())); err != nil {
					t.Fatal(err)
				}
				lostAt := time.Now()
				f.Crash(lost...)
				replaced := make(chan struct{})
				go func() {
					defer close(replaced)
					f.Open("x", "y")
				}()
				time.Sleep(10 * time.Second)

				plan := recoverAt(t, s)
				rig.WantSame(t, "lost nodes", slices.Sorted(maps.Keys(plan.Lost)), lost)
				if age := lostAt.Sub(plan.NewestWrite); plan.Leader != survivor || age < -time.Second || age > time.Second {
					t.Errorf("%+v", plan)
				}
				<-replaced
				f.Run("x", "h")
				f.Run("y", "h")
				time.Sleep(12 * time.Second)
				wantVoting(t, f.Nodes["x"], survivor, "x", "y")
				if x, err := s.Execution(t.Context(), at.ID); err != nil || x.Status != chronos.StatusSucceeded {
					t.Errorf("what became due meanwhile: %+v, %v", x, err)
				}
				if last := f.Starts()[len(f.Starts())-1]; time.Since(last.At) > time.Second || !s.Status().Running {
					t.Errorf("the last run: %+v", last)
				}
				if log := f.Log(survivor); !strings.Contains(log, "going on with the running survivors\" actor=ann") {
					t.Errorf("the log does not name the actor:\n%s", log)
				}

				o := f.Options(lost[0])
				if _, err := rig.New(t, o); !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "empty directory") {
					t.Errorf("a lost node comes back: %v", err)
				}
				f.List(lost[0], false)
				if log := f.Log(survivor); !strings.Contains(log, "files from before the quorum recovery") {
					t.Errorf("the log does not name the lost node:\n%s", log)
				}
				if survivorLeads { // the new Raft notices silence, too
					f.Crash("y")
					time.Sleep(12 * time.Second)
					members, _ := f.Members()
					rig.WantSame(t, "members", members, []string{survivor, "x"})
				} else {
					f.Stop(survivor)
					time.Sleep(3 * time.Second)
				}
				f.WantComplete("x", "each", begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
			})
		})
	}
}

// A worker with the most complete log leads until another node can.
func TestRecoverFromAWorker(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	alarms := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
	withWorker := func(t *testing.T, voters int, test func(t *testing.T, c *rig.Cluster)) {
		rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
			c := rig.NewCluster(t, "x", "y", "z")
			c.Change = func(o *chronos.Options) {
				if o.InMemory, o.Dir = true, ""; o.Node == "x" {
					o.Cluster.Voters = voters
				}
				if o.Node == "x" || o.Node == "w" {
					o.Logger = alarms
				}
			}
			return c
		}, func(t *testing.T, c *rig.Cluster) {
			c.Names, c.Workers["w"] = append(c.Names, "w"), true
			c.Open("w")
			c.Run("w", "h")
			test(t, c)
		})
	}
	for _, voters := range []int{0, 3} { // with 0, a node asks for its vote; otherwise the leader gives it
		t.Run(fmt.Sprint("that is ahead, with Voters ", voters), func(t *testing.T) {
			log.Reset()
			withWorker(t, voters, func(t *testing.T, c *rig.Cluster) {
				c.Net.Isolate("addr-x")
				time.Sleep(2 * time.Second)
				if _, err := c.Nodes["w"].Put(t.Context(), chronos.Job{ID: "late", Handler: "h"}); err != nil {
					t.Fatal(err)
				}
				c.Kill("y", "z")
				c.Net.Join("addr-x")
				time.Sleep(time.Second)
				if plan := recoverAt(t, c.Nodes["x"]); plan.Leader != "w" {
					t.Errorf("%+v", plan)
				}
				if _, err := c.Nodes["x"].Get(t.Context(), "late"); err != nil {
					t.Error(err)
				}
				time.Sleep(10 * time.Second)
				wantVoting(t, c.LeaderNode(), "x")
				if text := log.String(); strings.Contains(text, "ERROR") {
					t.Errorf("a survivor is taken for a lost node:\n%s", text)
				}
			})
		})
	}
	t.Run("that is level", func(t *testing.T) {
		withWorker(t, 0, func(t *testing.T, c *rig.Cluster) {
			time.Sleep(time.Second)
			c.Kill("y", "z")
			time.Sleep(time.Second)
			if plan := recoverAt(t, c.Nodes["w"]); plan.Leader != "x" {
				t.Errorf("%+v", plan)
			}
		})
	})
	t.Run("that is alone", func(t *testing.T) {
		withWorker(t, 0, func(t *testing.T, c *rig.Cluster) {
			c.Kill("x", "y", "z")
			time.Sleep(time.Second)
			recoverAt(t, c.Nodes["w"])
			c.Open("x", "y", "z")
			c.Net.Isolate("addr-w") // it loses its leadership before its vote
			time.Sleep(2 * time.Second)
			c.Net.Join("addr-w")
			time.Sleep(5 * time.Second)
			wantVoting(t, c.LeaderNode(), "x", "y", "z")
		})
	})
}

func TestRecoverWithoutNeed(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		alone, err := rig.New(t, chronos.Options{InMemory: true, Logger: rig.Quiet})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []*chronos.Scheduler{alone, c.Nodes["a"]} {
			for _, confirmation := range []string{"", "0", "1-0123456789ab"} {
				if _, err := s.Recover(t.Context(), chronos.RecoverRequest{Confirmation: confirmation}); !errors.Is(err, chronos.ErrConflict) {
					t.Errorf("with %q: %v", confirmation, err)
				}
			}
		}
		if _, err := alone.Recover(chronos.WithActor(t.Context(), strings.Repeat("a", 257)), chronos.RecoverRequest{}); !errors.Is(err, chronos.ErrInvalid) {
			t.Errorf("with a long actor: %v", err)
		}
		if err := alone.Close(); err != nil {
			t.Error(err)
		}
		if _, err := alone.Recover(t.Context(), chronos.RecoverRequest{}); !errors.Is(err, chronos.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

// Such a removal could never be committed, and the cluster would stop.
func TestRemoveMemberKeepsTheMajority(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Start("a", "b", "c")
		s, ctx := f.Nodes["a"], chronos.WithActor(t.Context(), "ann")
		want := func(ctx context.Context, node string, kind error, text string) {
			t.Helper()
			if err := s.RemoveMember(ctx, node); !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
				t.Errorf("removing %s: %v, want %v with %q", node, err, kind, text)
			}
		}
		f.Crash("c")
		for _, node := range []string{"a", "b"} {
			want(ctx, node, chronos.ErrConflict, `the silent voters "c";`)
		}
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		want(brief, "b", context.DeadlineExceeded, "")
		f.MustPut(chronos.Job{ID: "goes-on", Handler: "h"})

		began := time.Now()
		if err := s.RemoveMember(ctx, "c"); err != nil || time.Since(began) > time.Second || !strings.Contains(f.Log("a"), "removed a member on request\" node=c actor=ann") {
			t.Errorf("after %v: %v\n%s", time.Since(began), err, f.Log("a"))
		}
		f.Crash("b")
		want(ctx, "a", chronos.ErrNoLeader, "chronos recover")
	})
}
