package raftfsm

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
	"github.com/chronos-go/chronos/store"
)

// No request can put text into a seat that changes how the rest of it is read.
func FuzzSeatRequest(f *testing.F) {
	for _, body := range []string{"", `{"traits":"m@"}`, `{"zone":"` + strings.Repeat("z", ZoneMax+1) + `"}`, `{"role":1,"zone":"#"}`} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := decodeSeatRequest(body)
		address := string(storage.Seat{Node: "a", Traits: r.Traits, Zone: r.Zone, Identity: "ID"}.Address())
		if err == nil && (len(r.Zone) > ZoneMax || strings.Count(address, "#") != 2 || strings.Contains(address, "@")) {
			t.Errorf("%q becomes %s", body, address)
		}
	})
}

func TestStoppingVoterIsNoBetterLeader(t *testing.T) {
	onlyBCanPlan := func(c *Config) {
		inMemory(c)
		c.CanPlan = func(*store.Store, string) bool { return c.ID != "a" }
	}
	inCluster(t, "a b", onlyBCanPlan, func(t *testing.T, c *trio) {
		c.raise()
		a, b := c.nodes["a"], c.nodes["b"]
		if !a.IsLeader() {
			if err := b.TransferLeadershipTo("a"); err != nil {
				t.Fatal(err)
			}
		}
		b.BeginStop(5 * time.Second)
		time.Sleep(time.Second)
		if best, err := a.VoterThatCanPlan(t.Context(), []string{"job"}), a.TransferLeadershipTo("b"); best != "" || err == nil {
			t.Errorf("%q can plan; the transfer: %v", best, err)
		}
		time.Sleep(5 * time.Second)
		if best, err := a.VoterThatCanPlan(t.Context(), []string{"job"}), a.TransferLeadershipTo("b"); best != "b" || err != nil {
			t.Errorf("after the stop, %q can plan; the transfer: %v", best, err)
		}
	})
}

func TestLeaderDatesASeatAndWritesItOnce(t *testing.T) {
	inCluster(t, "a b c", inMemory, func(t *testing.T, c *trio) {
		leader := c.nodes[c.leader()]
		committed, request := leader.raft.CommitIndex(), seatRequest{Role: joinWithoutVote, Zone: "z", Since: mesh.Joining}
		for range 3 {
			if err := leader.admit("d", request); err != nil {
				t.Fatal(err)
			}
		}
		if seat, _ := leader.seatOf("d"); seat.Since != committed || leader.raft.LastIndex() != committed+1 {
			t.Errorf("after entry %d, the seat is %+v, and the log ends at %d", committed, seat, leader.raft.LastIndex())
		}
	})
}

// The only node that runs on is not fit for a vote. The others need a leader for their results.
func TestClosingLeaderHandsOverToADrainingVoter(t *testing.T) {
	inCluster(t, "a b c", func(c *Config) { inMemory(c); c.Cluster.Ephemeral, c.Cluster.Voters = true, 3 }, func(t *testing.T, c *trio) {
		c.names = append(c.names, "d")
		c.addrs["d"] = "addr-d"
		c.start("d")
		leader := c.nodes[c.leader()]
		// The leader learns of all stops at once. Otherwise it could yield to a voter that seems to stay.
		err := leader.changeSeats(func() error {
			for _, name := range []string{"a", "b", "c"} {
				c.nodes[name].BeginStop(0)
				seat, _ := leader.seatOf(name)
				seat.Traits += storage.Stopping
				if err := leader.writeSeat(seat, raft.Voter); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		var calls sync.WaitGroup
		defer calls.Wait()
		calls.Go(func() { // in place of their agents
			for range 50 {
				for _, name := range c.names {
					leader.renewals.noteRequest(name)
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
		time.Sleep(time.Second)
		if !leader.IsLeader() {
			t.Fatal("it has yielded before it closes")
		}
		if mayBeLast := leader.Depart(3 * time.Second); mayBeLast || leader.IsLeader() {
			t.Errorf("it may have the last copy: %t; it leads: %t", mayBeLast, leader.IsLeader())
		}
	})
}

// A member with a disk still gets entries after its departure, so its Close waits for what it has proposed.
func TestDepartedMemberLearnsItsLastOutcome(t *testing.T) {
	inCluster(t, "a b c", inMemory, func(t *testing.T, c *trio) {
		leader := c.leader()
		name := c.other(leader)
		n := c.nodes[name]
		n.Depart(time.Second)
		c.wires.Delay(c.addrs[leader], c.addrs[name], 50*time.Millisecond)
		outcome := make(chan error, 1)
		go func() {
			_, err := n.Propose(t.Context(), []*Command{barrier()})
			outcome <- err
		}()
		time.Sleep(10 * time.Millisecond)
		c.stop(name)
		if <-outcome != nil {
			t.Error("the outcome is unknown")
		}
	})
}
