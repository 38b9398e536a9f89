package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// Dead members are removed here and not by raft-autopilot. That needs the health of all members from
// the application, which is the hard part. It also removes several members in one round, without
// checking that the others can be reached.

// votersKept is how many voters remain at least when dead members are removed. With fewer, the
// loss of one more would be the loss of the majority.
const votersKept = 3

// memberContact is when the leader last heard from a member.
type memberContact struct {
	node  string
	voter bool
	heard time.Time // from it, in any way
}

// RemoveDead removes one member that this node, as the leader, has not heard from for that long. It
// returns the name of the member, or "" if it removed none. It prefers workers. It removes none
// unless a majority of the voters was heard from within a lease, and no voter if fewer than three
// would remain.
func (n *Node) RemoveDead(after time.Duration) (dead string, err error) {
	err = n.changeSeats(func() error {
		members, now := n.memberContacts()
		dead = pickDead(members, now, after, n.cfg.Cluster.lease())
		if dead == "" {
			return nil
		}
		return n.removeLocked(dead)
	})
	return dead, err
}

// removeLocked removes a member from the configuration. The caller holds the lock of the seats.
func (n *Node) removeLocked(node string) error {
	// The seat of this member may be the only seat with the newest list of barred nodes.
	if err := n.writeBarred(storage.BarredOf(n.configuration())); err != nil {
		return err
	}
	remove := func() raft.Future { return n.raft.RemoveServer(raft.ServerID(node), 0, n.cfg.EntryTimeout) }
	if err := <-n.askRaft(remove); err != nil {
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return nil
}

// memberContacts lists for all members when this leader last heard of them. It returns none if this
// node does not lead. The silence of a member counts only from when this node began to lead,
// because before that the member reported to another leader.
func (n *Node) memberContacts() (members []memberContact, now time.Time) {
	term := n.raft.CurrentTerm()
	since := n.leadership.leadsSince.Load()
	f := n.raft.GetConfiguration()
	if !n.IsLeader() || since == nil || f.Error() != nil {
		return nil, time.Time{}
	}
	now = time.Now()
	for _, s := range f.Configuration().Servers {
		m := memberContact{node: string(s.ID), voter: s.Suffrage == raft.Voter, heard: now}
		if m.node != n.id {
			renewedLease := n.renewals.lastRenewalOfNode(m.node)
			asked := n.renewals.lastRequest(m.node)
			answeredHeartbeat := n.peers.Contact(term, s.ID).Heard // it may be unable to reach this node
			m.heard = slices.MaxFunc([]time.Time{n.listensSince(), renewedLease, asked, answeredHeartbeat}, time.Time.Compare)
		}
		members = append(members, m)
	}
	return members, now
}

// pickDead chooses a member to remove because it has been silent for at least maxSilence: members
// without a vote first, then the one that has been silent for longest. It returns "" if there is none.
func pickDead(members []memberContact, now time.Time, maxSilence, lease time.Duration) string {
	voters, liveVoters := countVoters(members, now.Add(-lease))
	if liveVoters <= voters/2 {
		return "" // this node may be the one that is cut off
	}
	var dead []memberContact
	for _, m := range members {
		canBeSpared := !m.voter || voters > votersKept
		if canBeSpared && now.Sub(m.heard) >= maxSilence {
			dead = append(dead, m)
		}
	}
	if len(dead) == 0 {
		return ""
	}
	return slices.MinFunc(dead, func(a, b memberContact) int {
		return cmp.Or(falseFirst(a.voter, b.voter), a.heard.Compare(b.heard), cmp.Compare(a.node, b.node))
	}).node
}

// countVoters returns how many members have a vote, and how many of these were heard from after a time.
func countVoters(members []memberContact, after time.Time) (voters, heard int) {
	for _, m := range members {
		if m.voter {
			voters++
			if m.heard.After(after) {
				heard++
			}
		}
	}
	return voters, heard
}

// falseFirst puts false before true.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
