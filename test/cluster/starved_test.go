package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// starvedLag is the wait for a processor beside 32 computing goroutines, on a quarter of a core.
const starvedLag = 2800 * time.Millisecond

// starvable is a cluster whose nodes can be made to wait for a processor. Each runs an attempt that never ends.
type starvable struct {
	*rig.Cluster
	lags map[string]*atomic.Int64

	mu     sync.Mutex
	events []string // "canceled" and "repeated", of those attempts
}

func withStarvable(t *testing.T, test func(t *testing.T, c *starvable)) {
	t.Helper()
	withStarvableOptions(t, nil, test)
}

func withStarvableOptions(t *testing.T, change func(*chronos.Options), test func(t *testing.T, c *starvable)) {
	t.Helper()
	c := &starvable{lags: map[string]*atomic.Int64{"a": {}, "b": {}, "c": {}}}
	rig.AdjustRaft(t, func(cfg *raftfsm.Config) {
		cfg.Yield = func() { time.Sleep(time.Duration(c.lags[cfg.ID].Load())) }
	})
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		nodes := rig.NewCluster(t, "a", "b", "c")
		nodes.Change = change
		return nodes
	}, func(t *testing.T, nodes *rig.Cluster) {
		c.Cluster = nodes
		for _, name := range c.Names {
			c.runEndlessAttempt(t, name)
		}
		test(t, c)
		c.starve(0, c.Names...)
		time.Sleep(starvedLag)
	})
}

// runEndlessAttempt starts an attempt on a node, which the others can repeat.
func (c *starvable) runEndlessAttempt(t *testing.T, node string) {
	handle := func(on string) {
		if err := c.Nodes[on].Handle(node, c.waitUnlessRepeated); err != nil {
			t.Fatal(err)
		}
	}
	handle(node)
	c.MustPut(chronos.Job{ID: node, Handler: node, Timeout: time.Hour})
	if _, err := c.Nodes[node].Trigger(t.Context(), node, chronos.TriggerRequest{}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	for _, other := range c.Names {
		if other != node {
			handle(other)
		}
	}
}

func (c *starvable) waitUnlessRepeated(ctx context.Context, x chronos.Execution) error {
	event := "repeated"
	if x.Attempt == 1 {
		<-ctx.Done()
		event = "canceled"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, event)
	return ctx.Err()
}

// starve makes each message to some nodes wait, as each of their goroutines does that yields.
func (c *starvable) starve(lag time.Duration, names ...string) {
	for _, name := range names {
		c.lags[name].Store(int64(lag))
		for _, from := range c.Names {
			c.Net.DelayData("addr-"+from, "addr-"+name, lag)
		}
	}
}

// cutOff cuts a node off. Isolate would spare a connection that is being made.
func (c *starvable) cutOff(node string) {
	for _, other := range c.Names {
		c.Net.Cut("addr-"+node, "addr-"+other)
		c.Net.Cut("addr-"+other, "addr-"+node)
	}
}

// wantAfter waits, and then checks what has become of the endless attempts.
func (c *starvable) wantAfter(t *testing.T, wait time.Duration, want ...string) {
	t.Helper()
	time.Sleep(wait)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.events, want) {
		t.Errorf("after %v, attempts were %q, want %q", wait, c.events, want)
	}
}

func TestStarvedNodesKeepTheirAttemptsAndStartMore(t *testing.T) {
	t.Parallel()
	withStarvable(t, func(t *testing.T, c *starvable) {
		c.MustPut(chronos.Job{ID: "new", Handler: "h"})
		follower := c.Follower()
		c.starve(starvedLag, c.Names...)
		c.wantAfter(t, 10*time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.Nodes[follower].Trigger(ctx, "new", chronos.TriggerRequest{}); err != nil {
			t.Error(err)
		}
		c.wantAfter(t, 30*time.Second)
		if starts := c.Starts(); len(starts) != 1 {
			t.Errorf("starts of the new job: %v", starts)
		}

		c.starve(0, c.Names...)
		c.wantAfter(t, 30*time.Second)
		c.cutOff(follower)
		c.wantAfter(t, 7*time.Second, "canceled", "repeated") // the lease is the usual one again
	})
}

func TestStarvedLeaderEndsTheLeaseOfASilentNode(t *testing.T) {
	t.Parallel()
	withStarvable(t, func(t *testing.T, c *starvable) {
		follower := c.Follower()
		c.starve(starvedLag, c.Names...)
		c.wantAfter(t, 30*time.Second)
		c.cutOff(follower)
		c.wantAfter(t, time.Minute, "canceled", "repeated")
	})
}

// The leader has no lag of its own, so it knows of the longer lease only from the log.
func TestStarvedNodeCancelsItsAttemptsBeforeOthersGetThem(t *testing.T) {
	t.Parallel()
	withStarvable(t, func(t *testing.T, c *starvable) {
		follower := c.Follower()
		c.starve(starvedLag, follower)
		c.wantAfter(t, 30*time.Second)
		c.cutOff(follower)
		c.wantAfter(t, 30*time.Second, "canceled", "repeated")
	})
}

func TestEarlierStarvingDoesNotDelayTheCancellation(t *testing.T) {
	t.Parallel()
	withStarvable(t, func(t *testing.T, c *starvable) {
		follower := c.Follower()
		c.cutOff(follower)
		c.starve(1500*time.Millisecond, follower)
		time.Sleep(time.Second)
		c.starve(0, follower)
		c.wantAfter(t, 10*time.Second, "canceled", "repeated")
	})
}

// The others replace it at once, and it learns of that only when its usual lease has ended.
func TestLeaderThatStarvesAloneKeepsItsAttempts(t *testing.T) {
	t.Parallel()
	secrets := []chronos.Secret{rig.NewSecret()} // with TLS, a new connection takes several answers
	withStarvableOptions(t, func(o *chronos.Options) { o.Cluster.Secrets = secrets }, func(t *testing.T, c *starvable) {
		leader := c.Leader()
		for _, other := range c.Names { // the connections from the start do not last for good
			c.Net.Break("addr-"+leader, "addr-"+other)
		}
		c.wantAfter(t, 10*time.Second)
		c.starve(starvedLag, c.Leader())
		c.wantAfter(t, 40*time.Second)
	})
}

func TestStarvingNodeKeepsToALeaseThatIsSet(t *testing.T) {
	t.Parallel()
	withStarvableOptions(t, func(o *chronos.Options) { o.Cluster.Lease = 5 * time.Second }, func(t *testing.T, c *starvable) {
		follower := c.Follower()
		c.cutOff(follower)
		c.starve(starvedLag, follower)
		c.wantAfter(t, 7*time.Second, "canceled", "repeated")
	})
}

// The node has a processor again, but its messages still take long.
func TestLeaseStaysLongWhileAnswersAreSlow(t *testing.T) {
	t.Parallel()
	withStarvable(t, func(t *testing.T, c *starvable) {
		follower := c.Follower()
		c.starve(starvedLag, follower)
		c.wantAfter(t, 30*time.Second)
		c.starve(0, follower)
		c.Net.DelayData("addr-"+follower, "addr-"+c.Leader(), 4*time.Second)
		c.wantAfter(t, time.Minute)
	})
}

func TestStarvingNodeLosesItsLockBeforeAnotherGetsIt(t *testing.T) {
	t.Parallel()
	for name, isCutOff := range map[string]bool{"its session ends": true, "its session lasts": false} {
		t.Run(name, func(t *testing.T) {
			withStarvable(t, func(t *testing.T, c *starvable) {
				follower := c.Follower()
				first, err := c.Nodes[follower].Lock(t.Context(), "l")
				if err != nil {
					t.Fatal(err)
				}
				if isCutOff {
					c.cutOff(follower)
				}
				c.starve(starvedLag, follower)
				c.Net.DelayData("addr-"+follower, "addr-"+c.Leader(), time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if _, err := c.Nodes[c.Leader()].Lock(ctx, "l"); err != nil {
					t.Error(err)
				}
				if cause := context.Cause(first.Context()); !errors.Is(cause, chronos.ErrFenced) {
					t.Errorf("the first lock has ended with %v", cause)
				}
				if !isCutOff {
					c.wantAfter(t, 30*time.Second)
				}
			})
		})
	}
}

func TestLockThatIsGrantedAfterTheLeaseIsReleased(t *testing.T) {
	t.Parallel()
	withStarvable(t, func(t *testing.T, c *starvable) {
		follower := c.Follower()
		c.lags[follower].Store(int64(starvedLag))
		// The request arrives within its permit, and its answer after the lease. The longer lease needs two slow messages.
		from, to := "addr-"+follower, "addr-"+c.Leader()
		c.Net.DelayData(from, to, 2*time.Second)
		time.AfterFunc(time.Millisecond, func() { c.Net.DelayData(from, to, 4*time.Second) })
		time.AfterFunc(2*time.Second-time.Millisecond, func() { c.Net.DelayData(to, from, 2100*time.Millisecond) })
		time.AfterFunc(2*time.Second+time.Millisecond, func() { c.Net.DelayData(to, from, 0) })
		if _, err := c.Nodes[follower].TryLock(t.Context(), "l"); !errors.Is(err, chronos.ErrFenced) {
			t.Errorf("TryLock without a lease: %v", err)
		}
		c.wantAfter(t, 30*time.Second)
		lock, err := c.Nodes[follower].TryLock(t.Context(), "l")
		if err != nil {
			t.Fatal(err)
		}
		c.wantAfter(t, 30*time.Second)
		if cause := context.Cause(lock.Context()); cause != nil {
			t.Errorf("under the longer lease, the lock has ended with %v", cause)
		}
	})
}
