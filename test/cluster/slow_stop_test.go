package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The leader has confirmed the result, and is lost before it tells its followers of the commit.
func TestStopDoesNotWaitToApplyWhatIsCommitted(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Start(numbered("n", 3)...)
		names := leaderFirst(f.Cluster, numbered("n", 3))
		returned := make(chan struct{})
		err := f.Nodes[names[1]].Handle("long", func(context.Context, chronos.Execution) error {
			defer close(returned)
			time.Sleep(time.Second)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		f.MustPut(chronos.Job{ID: "long", Handler: "long"})
		if _, err := f.LeaderNode().Trigger(t.Context(), "long", chronos.TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		wait := beginStops(f.Cluster, 0, names[1])
		<-returned
		synctest.Wait()
		f.Net.Isolate("addr-" + names[1])
		began := time.Now()
		wait()
		if took := time.Since(began); took > 1500*time.Millisecond || strings.Contains(f.Log(names[1]), "cannot commit") {
			t.Errorf("the stop took %v:\n%s", took, f.Log(names[1]))
		}
		wantSuccesses(t, f.LeaderNode(), 1)
	})
}

func TestLeaderAnnouncesItsLastCommitBeforeItCloses(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) {
			inMemory(o)
			o.Cluster.Worker = o.Node == "w"
			o.Cluster.Replicas = 1
		}
		f.Open("a")
		f.Open("w")
		put := make(chan error)
		go func() {
			_, err := f.Nodes["w"].Put(t.Context(), eachSecond)
			put <- err
		}()
		synctest.Wait()
		f.Stop("a")
		if err := <-put; err != nil {
			t.Error(err)
		}
	})
}

func TestStopDoesNotWaitForPeersThatAreGone(t *testing.T) {
	rig.PromptFollowers(t)
	for _, gone := range [][]string{{"n0", "n1"}, {"n0", "n2", "n3"}} { // those with attempts, or the majority
		rig.InCluster(t, numbered("n", 5), func(t *testing.T, c *rig.Cluster) {
			beginStops(c, 0, "n2", "n3", "n4")()
			startLongAttempts(t, c, time.Hour)
			c.Run("n4")
			others := beginStops(c, 0, "n0", "n1")
			defer others()
			time.Sleep(200 * time.Millisecond)
			wait := beginStops(c, time.Second, "n4")
			for _, name := range gone {
				c.Net.Die("addr-" + name)
			}
			began := time.Now()
			wait()
			if took := time.Since(began); took < time.Millisecond || took > 1200*time.Millisecond {
				t.Errorf("without %v, the stop took %v more", gone, took)
			}
		})
	}
}

// A node that closes while it is cut off cannot say so. The others must not leave the last backup to it.
func TestLastBackupIsNotLeftToANodeThatIsGone(t *testing.T) {
	for cutOff, want := range map[bool]int{false: 0, true: 1} {
		rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
			store := backup.Dir(t.TempDir())
			f.Adjust = func(o *chronos.Options) {
				inMemory(o)
				o.Backups = &chronos.Backups{Store: store, Interval: time.Hour}
			}
			f.Start(numbered("n", 3)...)
			f.MustPut(eachSecond)
			time.Sleep(2 * time.Minute)
			names := leaderFirst(f.Cluster, numbered("n", 3))
			before, _ := backups.List(t.Context(), store)
			if cutOff {
				f.Net.Isolate("addr-" + names[1])
			}
			f.Stop(names[2])
			if after, err := backups.List(t.Context(), store); err != nil || len(after)-len(before) != want {
				t.Errorf("cut off: %v; the backups were %v, and are %v (%v)", cutOff, before, after, err)
			}
		})
	}
}

// The release of its lock waits to be committed, as a result would.
func TestNodeThatHasLostItsLeaseStopsSoon(t *testing.T) {
	rig.InCluster(t, numbered("n", 3), func(t *testing.T, c *rig.Cluster) {
		node := c.Follower()
		lock, err := c.Nodes[node].Lock(t.Context(), "l")
		if err != nil {
			t.Fatal(err)
		}
		c.Net.Isolate("addr-" + node)
		if err := lock.Unlock(t.Context()); !errors.Is(err, chronos.ErrUncertain) {
			t.Fatalf("Unlock: %v", err)
		}
		time.Sleep(20 * time.Second)
		began := time.Now()
		c.Close(node)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("the stop took %v", took)
		}
	})
}

// Without a leader nobody ends the node's session, so its results may still count afterwards.
func TestLongDrainKeepsItsResultsThroughAnOutage(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) {
			inMemory(o)
			o.DrainTimeout = time.Minute
		}
		names := numbered("n", 3)
		f.Start(names...)
		startLongAttempts(t, f.Cluster, 4*time.Second)
		node := leaderFirst(f.Cluster, names)[1]
		wait := beginStops(f.Cluster, time.Second, node)
		for _, name := range names {
			f.Net.Isolate("addr-" + name)
		}
		time.Sleep(6 * time.Second)
		for _, name := range names {
			f.Net.Join("addr-" + name)
		}
		wait()
		if log := f.Log(node); !strings.Contains(log, "canceling local attempts") || strings.Contains(log, "cannot commit results while stopping") {
			t.Errorf("the node must lose its lease, and keep trying to commit:\n%s", log)
		}
		time.Sleep(3 * time.Second)
		succeeded := chronos.Query{Job: "long", Status: []chronos.Status{chronos.StatusSucceeded}}
		for x, err := range f.LeaderNode().Executions(t.Context(), succeeded) {
			if err == nil && x.Node == node {
				return
			}
		}
		t.Errorf("the success on %s is not in the history:\n%s", node, f.Log(node))
	})
}

func TestNodeThatRejoinsDuringItsStopStaysWhileItsVoteIsNeeded(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) {
			inMemory(o)
			o.DrainTimeout = time.Minute
		}
		f.Start(numbered("n", 3)...)
		names := leaderFirst(f.Cluster, numbered("n", 3))
		node := names[1]
		err := f.Nodes[node].Handle("deaf", func(context.Context, chronos.Execution) error {
			time.Sleep(12 * time.Second) // makes the stop outlast the outage
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		f.MustPut(chronos.Job{ID: "deaf", Handler: "deaf"})
		if _, err := f.LeaderNode().Trigger(t.Context(), "deaf", chronos.TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		startLongAttempts(t, f.Cluster, 30*time.Second)
		began := time.Now()
		f.Net.Isolate("addr-" + node)
		time.Sleep(4500 * time.Millisecond)
		wait := beginStops(f.Cluster, 100*time.Millisecond, node)
		f.Net.Join("addr-" + node)
		time.Sleep(6 * time.Second)
		others := beginStops(f.Cluster, 0, names[0], names[2])
		defer others()
		wait()
		if took := time.Since(began); took < 29*time.Second {
			t.Errorf("the node left after %v, before the others had their results:\n%s", took, f.Log(node))
		}
	})
}
