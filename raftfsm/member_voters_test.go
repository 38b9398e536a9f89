package raftfsm

import (
	"slices"
	"testing"
	"time"
)

// A new leader knows at once which members are fit for a vote, from the last report of the previous leader.
func TestNewLeaderKnowsWhoIsFit(t *testing.T) {
	inCluster(t, "a b c", inMemory, func(t *testing.T, c *trio) {
		c.raise()
		old := c.leader()
		followers := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool { return name == old })
		next := c.nodes[followers[0]]
		for _, name := range []string{followers[1], next.id} {
			if err := c.nodes[name].Beat(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.nodes[old].TransferLeadershipTo(next.id); err != nil {
			t.Fatal(err)
		}
		eventually(t, next.IsLeader)
		if !next.isFit(followers[1]) {
			t.Error("a member that has just renewed its lease is not fit")
		}
		time.Sleep(2 * time.Second)
		if next.isFit(followers[1]) {
			t.Error("it stays fit without a renewal")
		}
	})
}

// A closing node may ask all members whether it may go, even a member whose Raft has not started.
func TestOpeningNodeLetsNobodyDepart(t *testing.T) {
	opening := &Node{}
	opening.seats.lock = make(chan struct{}, 1)
	if code, _ := newRPCServer(opening).answerDeparture("b"); code != replyTryAgain {
		t.Errorf("the answer is %d", code)
	}
}

// A new leader counts a silent member as present, because that member has had no time to answer. Only a recent
// request confirms that the member is alive.
func TestOldCallConfirmsNoMember(t *testing.T) {
	n := &Node{id: "leader", cfg: Config{Cluster: &Cluster{}}, renewals: newRenewals(), leadership: &leadership{}}
	n.renewals.noteRequest("other")
	called := n.renewals.lastRequest("other")
	for elected, want := range map[time.Time]bool{called: true, called.Add(time.Hour): false} {
		n.leadership.leadsSince.Store(&elected)
		if present, confirmed := n.presenceOf("other", elected); !present || confirmed != want {
			t.Errorf("%v after its call: present %v, confirmed %v", elected.Sub(called), present, confirmed)
		}
	}
}
