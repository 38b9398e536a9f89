package cluster

import (
	"context"
	"errors"
	"net"
	"path/filepath"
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

// wantRunsJobs checks that a node is ready, and starts attempts.
func wantRunsJobs(t *testing.T, f *rig.Fleet, node string) {
	t.Helper()
	if st := f.Nodes[node].Status(); !st.Ready || !st.Running || st.Err != nil {
		t.Fatalf("%s: ready %v, running %v, %v\n%s", node, st.Ready, st.Running, st.Err, f.Log(node))
	}
	job := chronos.Job{ID: "everywhere", Handler: "h", Schedule: chronos.Every(time.Second), Placement: chronos.Placement{EveryNode: true}}
	if _, err := f.Nodes[node].Put(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * time.Second)
	if starts := f.StartsByNode(job.ID); starts[node] == 0 {
		t.Errorf("nothing starts on %s: %v", node, starts)
	}
}

func TestEphemeralNodeRejoinsAfterItWasCutOff(t *testing.T) {
	for role, i := range map[string]int{"leader": 0, "follower": 1} {
		t.Run(role, func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				f.Adjust = ephemeral
				f.Start(numbered("n", 3)...)
				f.MustPut(eachSecond)
				time.Sleep(time.Second)
				began, cut := time.Now(), leaderFirst(f.Cluster, numbered("n", 3))[i]
				f.Net.Isolate("addr-" + cut)
				time.Sleep(15 * time.Second)
				if members, _ := f.Members(); slices.Contains(members, cut) {
					t.Fatalf("%s is still a member", cut)
				}
				f.Net.Join("addr-" + cut)
				time.Sleep(4 * time.Second)
				f.WantComplete(cut, eachSecond.ID, began, time.Now().Add(-2*time.Second))
				wantRunsJobs(t, f, cut)
				wantSettled(t, f, 3)
				wantLogged(t, f, f.Leader(), "a former member joins again")
			})
		})
	}
}

// Meanwhile all nodes that it knows are replaced, and the log that it needs is compacted.
func TestEphemeralNodeRejoinsAfterMinutes(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) {
			ephemeral(o)
			testhook.Of(o).Raft = func(c *raftfsm.Config) { c.SnapshotThreshold, c.SnapshotInterval = 16, 5*time.Second }
		}
		f.Start("a", "b", "cut")
		f.Nodes["cut"].Func("its-own", chronos.Schedule{}, func(context.Context) error { return nil })
		f.MustPut(eachSecond)
		time.Sleep(time.Second)
		f.Net.Isolate("addr-cut")
		time.Sleep(time.Minute)
		f.Start("c", "d")
		f.Stop("a", "b")
		f.MustPut(chronos.Job{ID: "new", Handler: "h"})
		time.Sleep(time.Minute)
		f.Net.Join("addr-cut")
		time.Sleep(8 * time.Second)
		wantRunsJobs(t, f, "cut")
		wantSettled(t, f, 3)
		wantLogged(t, f, "cut", "snapshot")
		for _, job := range []string{"new", "its-own"} {
			if _, err := f.Nodes["cut"].Trigger(t.Context(), job, chronos.TriggerRequest{}); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestRemovedEphemeralNodeDoesNotRejoinWithItsState(t *testing.T) {
	for name, cutOffFor := range map[string]time.Duration{"connected": 0, "cut off": time.Second, "removed for its silence before": 15 * time.Second} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				f.Adjust = func(o *chronos.Options) {
					o.Cluster.Ephemeral = true
					if o.Node != "gone" {
						inMemory(o)
					}
				}
				f.Start("a", "b", "gone")
				time.Sleep(time.Second)
				if cutOffFor > 0 {
					f.Net.Isolate("addr-gone")
					time.Sleep(cutOffFor)
				}
				err := f.Nodes["a"].RemoveMember(t.Context(), "gone")
				if noMember := cutOffFor > 10*time.Second; noMember != errors.Is(err, chronos.ErrNotFound) || !noMember && err != nil {
					t.Fatal(err)
				}
				f.Start("c", "d") // the cluster remembers longer than its nodes live
				f.Stop("a", "b")
				f.Net.Join("addr-gone")
				time.Sleep(12 * time.Second)
				if err := f.EndRun("gone"); !errors.Is(err, chronos.ErrStopped) || !strings.Contains(err.Error(), "empty directory") {
					t.Errorf("Run: %v", err)
				}
				f.Stop("gone")
				if members, _ := f.Members(); strings.Join(members, " ") != "c d" {
					t.Fatalf("members: %v", members)
				}

				f.Start("gone")
				wantSetAside(t, f, "gone")
				f.Stop("gone")
				f.Start("gone") // its new state is welcome
			})
		})
	}
}

// wantSetAside checks that a node has moved its files to quarantine once, and is a member.
func wantSetAside(t *testing.T, f *rig.Fleet, node string) {
	t.Helper()
	if logs, _ := filepath.Glob(filepath.Join(f.Dir, node, "quarantine", "*", "raft.db")); len(logs) != 1 {
		t.Errorf("the logs of %s in quarantine: %v", node, logs)
	}
	if members, _ := f.Members(); !slices.Contains(members, node) {
		t.Errorf("members: %v", members)
	}
}

func TestEphemeralNodeIsRemovedWhileItIsDown(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
		f.Start("a", "b", "gone")
		time.Sleep(time.Second)
		f.Crash("gone")
		if err := f.Nodes["a"].RemoveMember(t.Context(), "gone"); err != nil {
			t.Fatal(err)
		}
		f.Net.Join("addr-gone")
		wantNoStart(t, f, chronos.ErrConflict, "its next start", "gone")
		f.Start("gone")
		wantSetAside(t, f, "gone")
	})
}

// They may have writes that the recovered node lacks, so a person decides.
func TestEphemeralNodesKeepTheirFilesAfterARecoveryWithoutThem(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
		f.Start("a", "cut", "down")
		time.Sleep(time.Second)
		f.Net.Isolate("addr-cut")
		f.Crash("down")
		time.Sleep(10 * time.Second)
		recoverAt(t, f.Nodes["a"])
		f.Net.Join("addr-cut")
		time.Sleep(12 * time.Second)
		if err := f.EndRun("cut"); !errors.Is(err, chronos.ErrStopped) {
			t.Errorf("Run: %v", err)
		}
		f.Stop("cut")
		f.Net.Join("addr-down")
		for _, node := range []string{"cut", "down", "down"} {
			wantNoStart(t, f, chronos.ErrConflict, "recover", node)
		}
	})
}

// A node that no leader can reach asks to rejoin, although it is a member. That must not pass for good health.
func TestEphemeralVoterWithABlockedPortLosesItsVote(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		var blocked atomic.Value
		f.Adjust = func(o *chronos.Options) {
			ephemeral(o)
			dial, self := o.Cluster.Dial, "addr-"+o.Node
			o.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) {
				if to == blocked.Load() && to != self {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return dial(ctx, to)
			}
		}
		f.Start(numbered("n", 3)...)
		f.Start("spare")
		bad := leaderFirst(f.Cluster, numbered("n", 3))[2]
		time.Sleep(3 * time.Second)
		blocked.Store("addr-" + bad)
		f.Net.Drop("addr-" + bad)
		time.Sleep(15 * time.Second)
		for range 12 {
			time.Sleep(time.Second)
			if _, voters := f.Members(); len(voters) != 3 || slices.Contains(voters, bad) {
				t.Fatalf("nobody reaches %s, and the voters are %v", bad, voters)
			}
		}
	})
}
