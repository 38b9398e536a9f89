package raftfsm

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A leader that ends while its disk hangs: Raft has not come to the questions whether it
// hands leadership over, and whether it still leads. Nobody waits for the answers any
// more; the bubble fails if somebody does, or Close.
func TestQuestionsWhileRaftEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		var hangs atomic.Pointer[Node]
		c.change = func(cfg *Config) {
			name := cfg.ID
			cfg.LogWrite = func() error {
				for n := hangs.Load(); n != nil && n.id == name && n.raft.State() != raft.Shutdown; {
					time.Sleep(10 * time.Millisecond)
				}
				return nil
			}
		}
		c.start("a", "b", "c")
		defer c.close()
		c.leader()
		time.Sleep(5 * time.Second) // a change of seats that is under way would hold up the transfers before they ask Raft
		lead := c.nodes[c.leader()]
		hangs.Store(lead)
		var asked sync.WaitGroup
		asked.Go(func() { _, _ = lead.Propose(t.Context(), []*Command{barrier()}) }) // nobody knows what becomes of it
		time.Sleep(100 * time.Millisecond)
		for range 2 { // one that Raft has not read, and one that finds no place any more
			if err := lead.TransferLeadership(); !errors.Is(err, ErrNoLeader) {
				t.Errorf("while the disk hangs: %v", err)
			}
		}
		beat, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := lead.Beat(beat, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a beat while the disk hangs: %v", err)
		}
		c.stop(lead.id)
		asked.Wait()
	})
}

// One that Raft does answer is answered as ever. If this fails after an update of Raft,
// look whether its questions end with it by themselves now.
func TestTransferIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.change = inMemory
		c.start("a", "b", "c")
		defer c.close()
		old, never := c.leader(), make(chan struct{})
		f := c.nodes[old].raft.LeadershipTransfer()
		if !setShutdownChannel(f, never) {
			t.Errorf("a %T cannot be told when to end", f)
		}
		if err := f.Error(); err != nil {
			t.Error(err)
		}
		f = c.nodes[old].raft.LeadershipTransfer()
		if !setShutdownChannel(f, never) || !errors.Is(f.Error(), raft.ErrNotLeader) {
			t.Errorf("who leads no more is answered %v", f.Error())
		}
	})
}

func TestLengthenedLeaseKeepsTheName(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		follower := c.other(lead.id)
		open := &Open{Node: follower, Incarnation: 1, Features: lead.Knows(), Lease: int64(15 * time.Second)}
		if _, err := lead.Propose(t.Context(), []*Command{{Body: &Command_Open{Open: open}}}); err != nil {
			t.Fatal(err)
		}
		for _, want := range []bool{true, false} {
			time.Sleep(10 * time.Second)
			if got := lead.mayHaveLease(follower); got != want {
				t.Errorf("it may have a lease: %v, want %v", got, want)
			}
		}
	})
}

func TestLeaderDoesNotCountANodeThatHasLeftIt(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		c.raise()
		time.Sleep(time.Second) // until the followers know the level
		old := c.nodes[c.leader()]
		follower := c.nodes[c.other(old.id)]
		if err := follower.Beat(t.Context(), 1); err != nil { // makes the connection
			t.Fatal(err)
		}
		old.lag.Note(starvedLag) // so that it goes on leading
		c.stop(c.otherThan(old.id, follower.id))
		c.wires.Cut(c.addrs[old.id], c.addrs[follower.id])
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = follower.BeatAtAll(ctx, 2) // no answer gets through
		arrived := old.renewals.lastArrival(follower.id, 2)
		if accepted := old.renewals.lastAccepted(follower.id, 2); arrived.IsZero() || !accepted.IsZero() {
			t.Errorf("the renewal arrived at %v, and was accepted at %v", arrived, accepted)
		}
	})
}

// After a freeze, all leases begin anew. So a starved leader that took its waits for freezes would end none.
func TestStarvingIsNoFreeze(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		c.lags[lead.id].Store(int64(2800 * time.Millisecond))
		time.Sleep(10 * time.Second)
		since := lead.listensSince()
		time.Sleep(10 * time.Second)
		if now := lead.listensSince(); !now.Equal(since) {
			t.Errorf("the leader has listened since %v, and then since %v", since, now)
		}
	})
}

func TestExpiryConcernsOneIncarnation(t *testing.T) {
	withStarvable(t, func(t *testing.T, c *starvable) {
		lead := c.nodes[c.leader()]
		follower := c.other(lead.id)
		_, err := lead.Propose(t.Context(), []*Command{
			{Body: &Command_Open{Open: &Open{Node: follower, Incarnation: 1, Features: lead.Knows()}}},
			{Body: &Command_Expire{Expire: &Expire{Node: follower, Incarnation: 1, Term: lead.raft.CurrentTerm()}}},
		})
		if err != nil || !lead.sessionExpired(follower, 1) {
			t.Fatalf("the session has not expired: %v", err)
		}
		if err := c.nodes[follower].Beat(t.Context(), 2); err != nil || !lead.mayHaveLease(follower) {
			t.Errorf("the next incarnation has no lease: %v", err)
		}
	})
}
