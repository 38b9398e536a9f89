package raftfsm

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// starvable is a cluster whose nodes can be made to wait for a processor.
type starvable struct {
	*trio
	lags   map[string]*atomic.Int64
	writes atomic.Int64 // to connections that a node has made
}

func withStarvable(t *testing.T, test func(t *testing.T, c *starvable)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &starvable{trio: newTrio(t, "a", "b", "c"), lags: map[string]*atomic.Int64{"a": {}, "b": {}, "c": {}}}
		c.change = func(cfg *Config) {
			inMemory(cfg)
			pacedLinks(func(string, int) { c.writes.Add(1) })(cfg)
			lag := c.lags[cfg.ID]
			cfg.CommitTimeout = 0
			cfg.Yield = func() { time.Sleep(time.Duration(lag.Load())) }
		}
		c.start(c.names...)
		defer c.close()
		time.Sleep(time.Second)
		test(t, c)
	})
}

// starve makes each message to some nodes wait, as each of their goroutines does that yields.
func (c *starvable) starve(lag time.Duration, names ...string) {
	for _, name := range names {
		c.lags[name].Store(int64(lag))
		for _, from := range c.names {
			c.wires.Delay(c.addrs[from], c.addrs[name], lag)
		}
	}
}

// wantSteadyLeader fails unless one node leads for a time, and commits.
func (c *starvable) wantSteadyLeader(d time.Duration) {
	c.t.Helper()
	lead := c.nodes[c.leader()]
	term := lead.raft.CurrentTerm()
	time.Sleep(d)
	if err := lead.catchUp(c.t.Context()); err != nil || !lead.IsLeader() || lead.raft.CurrentTerm() != term {
		c.t.Fatalf("the leader of term %d is %v in term %d: %v", term, lead.raft.State(), lead.raft.CurrentTerm(), err)
	}
}

// failover cuts the leader off, and returns how soon another node leads.
func (c *starvable) failover() time.Duration {
	old := c.leader()
	began := time.Now()
	for _, addr := range c.addrs { // a connection that is being made would survive Isolate
		c.wires.Cut(c.addrs[old], addr)
		c.wires.Cut(addr, c.addrs[old])
	}
	for ; time.Since(began) < 2*time.Minute; time.Sleep(20 * time.Millisecond) {
		for name, n := range c.nodes {
			if name != old && n.IsLeader() {
				return time.Since(began)
			}
		}
	}
	return time.Since(began)
}

const starvedLag = 1200 * time.Millisecond

func TestStarvedNodesKeepTheirLeader(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		c.starve(starvedLag, c.names...)
		c.wantSteadyLeader(40 * time.Second)
		c.starve(0, c.names...)
		c.wantSteadyLeader(25 * time.Second)
		if took := c.failover(); took > 1500*time.Millisecond {
			t.Errorf("afterwards, a failover takes %v", took)
		}
	})
}

func TestStarvedNodesReplaceADeadLeader(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		c.starve(starvedLag, c.names...)
		time.Sleep(5 * time.Second)
		if took := c.failover(); took >= 2*time.Minute {
			t.Error("nobody leads")
		}
	})
}

func TestLeaderLearnsThatItsFollowersAreStarved(t *testing.T) {
	withStarvable(t, func(_ *testing.T, c *starvable) {
		lead := c.leader()
		c.starve(starvedLag, c.names...)
		c.starve(0, lead)
		time.Sleep(30 * time.Second)
		c.wantSteadyLeader(time.Minute)
	})
}

// A starved leader stays in office while others may already count the leases anew.
func TestLeaderWithoutMajorityConfirmsNothing(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		lead.lag.Note(starvedLag)
		c.failover()
		for _, confirm := range []func(context.Context) bool{
			lead.ConfirmCurrent,
			func(ctx context.Context) bool { return lead.Beat(ctx, 1) == nil },
			func(ctx context.Context) bool { // like a worker, the node that asks adds no vote
				code, _ := lead.server.renewLease(ctx, lead.id, make([]byte, incarnationBytes))
				return code == replyDone
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			if confirmed := confirm(ctx); confirmed || !lead.IsLeader() {
				t.Errorf("confirmed: %v; in office: %v", confirmed, lead.IsLeader())
			}
			cancel()
		}
	})
}

func TestOverdueAnswerCountsFromWhenItWasDue(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		slow := c.other(lead.id)
		c.wires.Delay(c.addrs[slow], c.addrs[lead.id], 2*time.Second)
		time.Sleep(2200 * time.Millisecond)
		if age := time.Since(lead.peers.Contact(lead.raft.CurrentTerm(), raft.ServerID(slow)).Heard); age < time.Second || age > 2*time.Second {
			t.Errorf("heard %v ago", age)
		}
	})
}

func TestFreezeExcusesASilenceOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &leaderWatch{node: &Node{cfg: Config{Cluster: &Cluster{}}}, wasStalled: true}
		heard := time.Now()
		for i := range 2 {
			time.Sleep(time.Minute)
			if left := w.timeoutLeft(func() time.Time { return heard }); (left > 0) != (i == 0) {
				t.Errorf("after freeze %d, %v are left", i, left)
			}
		}
	})
}

func TestFrozenLeaderCountsLeasesAnew(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		lead.stopWatchingLag()
		time.Sleep(leaseDefault)
		if at, _, err := lead.LeaseStart(c.other(lead.id), 1); err != nil || time.Since(at) > 0 {
			t.Errorf("the lease began %v ago: %v", time.Since(at), err)
		}
	})
}

func TestIdleLeaderSendsLittleAndCommitsAtOnce(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		c.writes.Store(0)
		time.Sleep(10 * time.Second)
		if perSecond := c.writes.Load() / 10; perSecond > 26 {
			t.Errorf("%d messages a second", perSecond)
		}
		began := time.Now()
		if err := c.nodes[c.other(c.leader())].catchUp(t.Context()); err != nil || time.Since(began) > 40*time.Millisecond {
			t.Errorf("a follower's commit took %v: %v", time.Since(began), err)
		}
	})
}

func TestFailedTransferBlocksCommandsOnlyBriefly(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		gone := c.other(lead.id)
		c.wires.Isolate(c.addrs[gone])
		for _, limit := range []time.Duration{time.Second, time.Second, 0} { // the third is refused
			began := time.Now()
			if err := lead.TransferLeadershipTo(gone); err == nil || errors.Is(err, ErrClosed) {
				t.Errorf("the transfer: %v", err)
			}
			if err := lead.catchUp(t.Context()); err != nil || time.Since(began) > limit {
				t.Errorf("a commit after %v: %v", time.Since(began), err)
			}
		}
	})
}

// Raft counts a request as contact only once it has accepted the entries.
func TestNewLeaderIsNotBlamedForEarlierSilence(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.leader()
		n := c.nodes[c.other(lead)]
		c.wires.Isolate(c.addrs[n.id])
		time.Sleep(2 * time.Second)
		sendAsLeader(t, n, lead, raft.AppendEntriesRequest{Term: n.raft.CurrentTerm(), PrevLogEntry: n.raft.LastIndex() + 1})
		if !n.hasLeader() {
			t.Error("it has given up its new leader at once")
		}
	})
}

// The answers that a starved leader reads may be older than the election of its successor.
func TestStarvedLeaderRenewsNoLeaseByOldAnswers(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		const lag = 2800 * time.Millisecond
		old := c.nodes[c.leader()]
		old.lag.Note(lag)
		c.starve(lag, old.id)
		time.Sleep(110 * time.Millisecond) // for a heartbeat
		for _, to := range c.addrs {
			c.wires.Cut(c.addrs[old.id], to)
		}
		time.Sleep(old.cfg.Cluster.lostAfter() + leaseDefault*3/10)
		if old.Beat(t.Context(), 1) == nil {
			t.Error("it has renewed a lease that a successor may end first")
		}
	})
}

// The lag is remembered for a while, and until then only a later answer renews the leader's lease.
func TestNoFloodOfHeartbeatsAfterStarving(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		c.starve(time.Millisecond, c.names...)
		lead.lag.Note(3 * time.Second)
		before := c.writes.Load()
		if err := lead.Beat(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		if writes := c.writes.Load() - before; writes > 100 {
			t.Errorf("%d messages for one renewal", writes)
		}
	})
}
