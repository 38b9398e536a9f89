package raftfsm

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// inCluster runs a test with nodes that have formed a cluster, and have five jobs. A node "w" is a worker.
func inCluster(t *testing.T, names string, change func(*Config), test func(t *testing.T, c *trio)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		all := strings.Fields(names)
		c := newTrio(t, all...)
		c.names, c.worker, c.change = slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name == "w" }), "w", change
		c.start(c.names...)
		defer c.close()
		if slices.Contains(all, "w") {
			c.names = all
			c.start("w")
		}
		fill(t, c.nodes["a"], 0, 5)
		c.same()
		test(t, c)
	})
}

func inMemory(cfg *Config) { cfg.InMemory, cfg.Dir = true, "" }

// lose ends nodes, and waits until the others have noticed.
func (c *trio) lose(names ...string) {
	for _, name := range names {
		c.wires.Isolate(c.addrs[name])
	}
	c.stop(names...)
	for _, name := range names {
		c.wires.Join(c.addrs[name])
	}
	time.Sleep(2 * time.Second)
}

// leaveBehind commits the jobs 5 to 9 without some nodes, and loses others before those can catch up.
func (c *trio) leaveBehind(behind []string, lost ...string) {
	for _, name := range behind {
		c.wires.Isolate(c.addrs[name])
	}
	time.Sleep(2 * time.Second)
	fill(c.t, c.nodes[c.leader()], 5, 10)
	time.Sleep(100 * time.Millisecond)
	c.lose(lost...)
	for _, name := range behind {
		c.wires.Join(c.addrs[name])
	}
}

func (c *trio) plan(at string) RecoveryPlan {
	c.t.Helper()
	plan, err := c.nodes[at].PlanRecovery(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return plan
}

func (c *trio) recover(at string) RecoveryPlan {
	c.t.Helper()
	plan := c.plan(at)
	done, err := c.nodes[at].Recover(c.t.Context(), plan.Epoch, "ann")
	if err != nil || done.Leader != plan.Leader || !slices.Equal(done.Survivors, plan.Survivors) {
		c.t.Fatalf("%+v instead of %+v: %v", done, plan, err)
	}
	return plan
}

// wantOneCluster checks that all open nodes have the same state with so many jobs, and these voters.
func (c *trio) wantOneCluster(count int, voters ...string) {
	c.t.Helper()
	time.Sleep(6 * time.Second)
	c.same()
	for name, n := range c.nodes {
		c.wantVoters(name, voters...)
		if got := jobs(c.t, n); got != count || n.Err() != nil {
			c.t.Errorf("%s has %d jobs of %d; %v", name, got, count, n.Err())
		}
	}
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if !errors.Is(err, ErrRefused) || errors.Is(err, ErrUncertain) || !strings.Contains(err.Error(), text) {
		t.Errorf("%v, want a refusal with %q", err, text)
	}
}

// The lost nodes are replaced under their names, while the survivor runs. They wait until it has recovered.
func TestRecoverOneOfThree(t *testing.T) {
	for name, change := range map[string]func(*Config){"on disk": func(*Config) {}, "in memory": inMemory} {
		for snapshots := range 3 {
			t.Run(fmt.Sprint(name, snapshots), func(t *testing.T) {
				if snapshots == 1 || (snapshots == 0 && name == "in memory") {
					testlong.SkipUnlessAsked(t)
				}
				inCluster(t, "a b c", func(cfg *Config) { change(cfg); cfg.StartTimeout = time.Minute }, func(t *testing.T, c *trio) {
					count := 5
					for range snapshots {
						fill(t, c.nodes["a"], count, count+trailingLogs)
						count += trailingLogs
						c.snapshotAll()
					}
					c.lose("b", "c")
					survivor := c.nodes["a"]
					c.dirs["b"] = t.TempDir()
					opened := c.startLater("b")
					plan, err := survivor.PlanRecovery(t.Context())
					if err != nil || !maps.Equal(plan.Lost, map[string]string{"b": lostBecause[isEmpty], "c": lostBecause[isSilent]}) {
						t.Errorf("%+v: %v", plan, err)
					}
					if _, err := survivor.Recover(t.Context(), plan.Epoch, "ann"); err != nil {
						t.Error(err)
					}
					opened()
					c.wantOneCluster(count, "a", "b")
					if term := survivor.Status().Term; term>>32 != 1 {
						t.Errorf("term %d is not one of the epoch's", term)
					}
					if name == "on disk" {
						c.refused("c", ErrLeftBehind)
						c.stop("a", "b")
						c.start("a", "b")
						c.wantOneCluster(count, "a", "b")
					}
				})
			})
		}
	}
}

// In an election, two shorter logs would be a majority of the survivors.
func TestRecoverKeepsTheMostCompleteLog(t *testing.T) {
	inCluster(t, "a b c d e f g", inMemory, func(t *testing.T, c *trio) {
		c.leaveBehind([]string{"a", "b"}, "d", "e", "f", "g")
		if plan := c.recover("a"); plan.Leader != "c" {
			t.Errorf("%+v", plan)
		}
		c.wantOneCluster(10, "a", "b", "c")

		c.lose("a", "c")
		c.recover("b")
		c.wantOneCluster(10, "b")
	})
}

func TestRecoverRefusesWhileAMajorityAnswers(t *testing.T) {
	inCluster(t, "a b c w", inMemory, func(t *testing.T, c *trio) {
		c.lose("c")
		for _, at := range []string{"a", "w"} {
			_, err := c.nodes[at].PlanRecovery(t.Context())
			wantRefusal(t, err, "a majority of the voters answers")
		}

		// The only voter that the worker reaches has a leader.
		leader := c.leader()
		follower := c.otherThan(leader, "c")
		c.wires.Cut("addr-w", c.addrs[leader])
		c.wires.Cut(c.addrs[leader], "addr-w")
		time.Sleep(2 * time.Second)
		fill(t, c.nodes[follower], 5, 6)
		_, err := c.nodes["w"].PlanRecovery(t.Context())
		wantRefusal(t, err, "needs no recovery")
		c.wires.Mend("addr-w", c.addrs[leader])
		c.wires.Mend(c.addrs[leader], "addr-w")
		c.wantOneCluster(6, "a", "b", "c")
	})
}

// A confirmation is for one plan.
func TestRecoverRefusesAnotherPlan(t *testing.T) {
	inCluster(t, "a b c d e", func(cfg *Config) { cfg.StartTimeout = time.Minute }, func(t *testing.T, c *trio) {
		c.lose("b", "c", "d", "e")
		alone := c.plan("a")
		_, err := c.nodes["a"].Recover(t.Context(), "yes", "ann")
		wantRefusal(t, err, `"a" survives;`)
		opened := c.startLater("b")
		for _, epoch := range []string{alone.Epoch, "yes"} {
			_, err := c.nodes["a"].Recover(t.Context(), epoch, "ann")
			wantRefusal(t, err, `"a", "b" survive`)
		}
		c.recover("a")
		opened()
		c.wantOneCluster(5, "a", "b")
	})
}

// A leader goes on for a moment after it has lost its majority. In a young cluster, it may write the identity into a seat then.
func TestRecoverPlanOutlastsTheLastChangeOfTheLeader(t *testing.T) {
	inCluster(t, "a b c", inMemory, func(t *testing.T, c *trio) {
		leader := c.leader()
		n := c.nodes[leader]
		writeIdentity := func(member raft.Server) raft.Future {
			seat := storage.SeatOf(member)
			seat.Identity = "young"
			return n.raft.AddVoter(member.ID, seat.Address(), 0, time.Second)
		}
		members := n.configuration().Servers
		for _, member := range members[1:] {
			if err := writeIdentity(member).Error(); err != nil {
				t.Fatal(err)
			}
		}
		c.wires.Isolate(c.addrs[leader])
		time.AfterFunc(time.Millisecond, func() { writeIdentity(members[0]) })
		plan := c.plan(leader)
		if got := storage.IdentityOf(n.configuration()); got != "young" {
			t.Fatalf("the identity is %q after the plan", got)
		}
		if _, err := n.Recover(t.Context(), plan.Epoch, "ann"); err != nil {
			t.Error(err)
		}
	})
}

func TestRecoverTwiceAtOnce(t *testing.T) {
	for _, apart := range []time.Duration{0, 2100 * time.Millisecond} {
		t.Run(apart.String(), func(t *testing.T) {
			inCluster(t, "a b c d e", inMemory, func(t *testing.T, c *trio) {
				c.lose("c", "d", "e")
				plan := c.plan("b")
				var requests sync.WaitGroup
				for _, n := range c.nodes {
					requests.Go(func() { // a caller sees no more than an election
						for !n.isInEpoch(plan.Epoch) {
							if _, err := n.Propose(t.Context(), []*Command{barrier()}); err != nil && !errors.Is(err, ErrNoLeader) {
								t.Errorf("meanwhile: %v", err)
								return
							}
						}
					})
				}
				for _, at := range []string{"a", "a", "b", "b", "a", "b"} {
					requests.Go(func() {
						if _, err := c.nodes[at].Recover(t.Context(), plan.Epoch, at); err != nil {
							t.Errorf("at %s: %v", at, err)
						}
					})
					time.Sleep(apart)
				}
				requests.Wait()
				c.wantOneCluster(5, "a", "b")
				if !c.nodes["b"].isInEpoch(plan.Epoch) {
					t.Error("the cluster was recovered again")
				}
			})
		})
	}
}

// a and b do not reach each other. Each plans a cluster with c, which knows better.
func TestRecoverNeverSplitsTheSurvivors(t *testing.T) {
	inCluster(t, "a b c d e f", func(cfg *Config) { inMemory(cfg); cfg.Cluster.Lease = 3 * time.Second }, func(t *testing.T, c *trio) {
		c.lose("d", "e", "f")
		cut := func(how func(from, to string), x, y string) {
			how(c.addrs[x], c.addrs[y])
			how(c.addrs[y], c.addrs[x])
		}
		cut(c.wires.Cut, "a", "b")
		_, err := c.nodes["a"].Recover(t.Context(), c.plan("a").Epoch, "ann")
		wantRefusal(t, err, `node "b" would be given up, and answers node "c"`)

		// a has agreed to that plan, and to no other for a while.
		cut(c.wires.Mend, "a", "b")
		_, err = c.nodes["b"].Recover(t.Context(), c.plan("b").Epoch, "bob")
		wantRefusal(t, err, `node "a" has just agreed to another recovery`)
		time.Sleep(6 * time.Second)
		c.recover("b")
		c.wantOneCluster(5, "a", "b", "c")
	})
}

// A survivor that was cut off is given up like a lost node.
func TestRecoverStopsANodeThatWasOnlyCutOff(t *testing.T) {
	inCluster(t, "a b c", inMemory, func(t *testing.T, c *trio) {
		c.wires.Isolate("addr-b")
		c.lose("c")
		c.recover("a")
		term := c.nodes["a"].Status().Term
		c.wires.Join("addr-b")
		if _, err := c.nodes["b"].PlanRecovery(t.Context()); !errors.Is(err, ErrRefused) && !errors.Is(err, ErrLeftBehind) {
			t.Errorf("b would be a second cluster: %v", err)
		}
		time.Sleep(15 * time.Second)
		if err := c.nodes["b"].Err(); !errors.Is(err, ErrLeftBehind) || !strings.Contains(err.Error(), "empty directory") {
			t.Errorf("b: %v", err)
		}
		_, err := c.nodes["b"].PlanRecovery(t.Context())
		if !errors.Is(err, ErrLeftBehind) {
			t.Errorf("a recovery at b: %v", err)
		}
		c.stop("b")
		c.wantOneCluster(5, "a")
		if c.nodes["a"].Status().Term != term {
			t.Error("b has caused an election")
		}
	})
}

// Two working clusters are for a person to choose from.
func TestRecoverDoesNotStopAMajority(t *testing.T) {
	inCluster(t, "a b c", inMemory, func(t *testing.T, c *trio) {
		c.wires.Isolate("addr-a")
		time.Sleep(2 * time.Second)
		c.recover("a")
		c.wires.Join("addr-a")
		time.Sleep(20 * time.Second)
		fill(t, c.nodes["b"], 5, 6)
		if got := jobs(t, c.nodes["a"]); got != 5 {
			t.Errorf("the clusters mix: %d jobs", got)
		}
	})
}

// Either survivor is killed at each step, and starts again.
func TestRecoverKilledAtEachStep(t *testing.T) {
	for _, victim := range []string{"a", "b"} {
		for _, step := range []string{"written", "committed", "term lifted", "log tidied", "tidying snapshots"} {
			t.Run(victim+" "+step, func(t *testing.T) {
				if step != "committed" && step != "written" { // the others are those of a peers file
					testlong.SkipUnlessAsked(t)
				}
				var left atomic.Pointer[string] // the directory as the kill has left it
				var tries atomic.Int32
				killed := func(cfg *Config) {
					cfg.StartTimeout = 12 * time.Second
					cfg.AtStep = func(at string) error {
						if cfg.ID != victim || at != step || left.Load() != nil && *left.Load() == cfg.Dir {
							return nil
						}
						if tries.Add(1) > 5 {
							t.Error("it tries again without a pause")
						}
						if left.Load() == nil {
							dir := copyDir(t, cfg.Dir)
							left.Store(&dir)
						}
						return errors.New("killed")
					}
				}
				inCluster(t, "a b c d", killed, func(t *testing.T, c *trio) {
					c.snapshotAll()
					fill(t, c.nodes["a"], 5, 10)
					c.same()
					c.lose("c", "d")
					other := c.nodes[map[string]string{"a": "b", "b": "a"}[victim]]
					epoch := c.plan("b").Epoch
					if _, err := c.nodes["b"].Recover(t.Context(), epoch, "ann"); !errors.Is(err, ErrUncertain) {
						t.Fatalf("after the failure: %v", err)
					}
					if halfway := step != "written"; halfway != (c.nodes[victim].Err() != nil) {
						t.Errorf("after the failure: %v", c.nodes[victim].Err())
					}
					c.stop(victim)
					c.dirs[victim] = *left.Load()
					opened := c.startLater(victim)
					if victim == "a" && step == "written" { // the recovery was not decided yet
						if _, err := other.Recover(t.Context(), epoch, "ann"); err != nil {
							t.Error(err)
						}
					}
					opened()
					c.wantOneCluster(10, "a", "b")
				})
			})
		}
	}
}

// b agrees, misses the beginning of the epoch, and goes on with the old cluster.
func TestRecoverPledgeIsVoidAfterTheLogHasChanged(t *testing.T) {
	var c *trio
	cutOff := func(cfg *Config) {
		cfg.AtStep = func(string) error {
			c.wires.Isolate("addr-a")
			return nil
		}
	}
	inCluster(t, "a b c d e", cutOff, func(t *testing.T, cluster *trio) {
		c = cluster
		c.lose("c", "d", "e")
		c.recover("a")
		c.start("c", "d")
		fill(t, c.nodes["b"], 5, 6)
		c.lose("c", "d")
		c.wires.Join("addr-a")
		time.Sleep(15 * time.Second)
		if err := c.nodes["b"].Err(); !errors.Is(err, ErrLeftBehind) {
			t.Errorf("b: %v", err)
		}
	})
}

func TestRecoverOnAFullDisk(t *testing.T) {
	var full atomic.Bool
	inCluster(t, "a b c d", func(cfg *Config) {
		node := cfg.ID
		cfg.Guard = store.GuardOptions{Reserve: -1, Free: func(string) (free, total uint64, err error) {
			if node == "b" && full.Load() {
				return 0, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}}
	}, func(t *testing.T, c *trio) {
		full.Store(true)
		c.lose("c", "d")
		_, err := c.nodes["a"].Recover(t.Context(), c.plan("a").Epoch, "ann")
		wantRefusal(t, err, `node "b": disk full`)
		full.Store(false)
		time.Sleep(2 * time.Second)
		c.recover("a")
		c.wantOneCluster(5, "a", "b")
	})
}

func TestRecoverWaitsForANodeThatIsOpening(t *testing.T) {
	var slow atomic.Bool
	inCluster(t, "a b c d", func(cfg *Config) {
		cfg.StartTimeout = time.Minute
		cfg.Guard.Free = func(string) (free, total uint64, err error) {
			if cfg.ID == "b" && slow.Swap(false) {
				time.Sleep(5 * time.Second)
			}
			return 1 << 40, 1 << 40, nil
		}
	}, func(t *testing.T, c *trio) {
		c.lose("b", "c", "d")
		slow.Store(true)
		opened := c.startLater("b")
		_, err := c.nodes["a"].PlanRecovery(t.Context())
		wantRefusal(t, err, `node "b" is starting`)
		time.Sleep(4 * time.Second)
		c.recover("a")
		opened()
		c.wantOneCluster(5, "a", "b")
	})
}

// What a survivor checks itself, because the plan may be outdated when it arrives.
func TestRecoverPledgeChecksThePlan(t *testing.T) {
	inCluster(t, "a b c", inMemory, func(t *testing.T, c *trio) {
		n := c.nodes["a"]
		request := func(members raft.Configuration, missing uint64) pledgeRequest {
			last, _ := n.dir.LastEntry()
			last.Index -= missing
			return pledgeRequest{Members: members, Last: last}
		}
		next := storage.RecoveredMembers(n.configuration(), "b", storage.Position{}, []string{"a", "b"}, nil)
		wantRefusal(t, n.pledge(t.Context(), request(next, 0)), "has a leader")
		c.lose("b", "c")
		wantRefusal(t, n.pledge(t.Context(), request(next, 1)), "has changed meanwhile")
		wantRefusal(t, n.pledge(t.Context(), request(n.configuration(), 0)), "has changed meanwhile")
		if err := n.pledge(t.Context(), request(next, 0)); err != nil {
			t.Error(err)
		}
	})
}

// Close waits for the files to be replaced, and leaves no Raft running.
func TestRecoverWhileTheNodeCloses(t *testing.T) {
	replacing := func(*Config) {}
	inCluster(t, "a b c", func(cfg *Config) {
		cfg.AtStep = func(string) error {
			replacing(cfg)
			return nil
		}
	}, func(t *testing.T, c *trio) {
		c.lose("b", "c")
		n, closed := c.nodes["a"], make(chan error)
		replacing = func(*Config) {
			replacing = func(*Config) {}
			go func() { closed <- n.Close() }()
			time.Sleep(time.Second)
		}
		if _, err := n.Recover(t.Context(), c.plan("a").Epoch, "ann"); !errors.Is(err, ErrClosed) {
			t.Errorf("Recover: %v", err)
		}
		if err := <-closed; err != nil {
			t.Error(err)
		}
		if err := n.raft.replace(nil, nil); !errors.Is(err, ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
		c.start("a")
		c.wantOneCluster(5, "a")
	})
}

// startLater starts a node that may have to wait for a recovery, and returns the function that waits for it.
func (c *trio) startLater(name string) (await func()) {
	cfg, opened := c.config(name), make(chan *Node, 1)
	go func() {
		n, err := OpenNode(cfg)
		if err != nil {
			c.t.Errorf("open %s: %v", name, err)
		}
		opened <- n
	}()
	synctest.Wait()
	return func() {
		if n := <-opened; n != nil {
			c.nodes[name] = n
		}
	}
}
