package raftfsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

const votersDefault = 3

func (c *Cluster) voters() int { return cmp.Or(c.Voters, votersDefault) }

// traits returns what the leader must know of this node's options. With only a list of peers, every node
// but a worker votes, whatever their number.
func (c *Cluster) traits() (t storage.Traits) {
	if !c.Worker && (c.discovers() || c.Voters > 0 || c.Ephemeral) {
		t += storage.Managed
	}
	if c.Ephemeral {
		t += storage.Ephemeral
	}
	return t
}

// With a lease of 5 s, which is renewed twice a second, a member is absent after 1.5 s of silence and dead
// after 10 s. It is stable when it has been fit for 2 s.
func (c *Cluster) absentAfter() time.Duration { return c.lease() * 3 / 10 }
func (c *Cluster) deadAfter() time.Duration   { return c.lease() * 2 }
func (c *Cluster) stableAfter() time.Duration { return c.lease() * 4 / 10 }

// seatKeeper is what a leader remembers about the members. Only a function that changeSeats calls uses it.
type seatKeeper struct {
	lock       chan struct{} // held while the list of members changes
	term       uint64
	fitSince   map[string]time.Time
	departures map[string]departure
}

// departure says that a node is closing.
type departure struct {
	began, lastAsked time.Time
	gone             bool // it was told that it may close
}

// changeSeats calls change when no other change of the members is under way.
func (n *Node) changeSeats(change func() error) error {
	select {
	case n.seats.lock <- struct{}{}:
	case <-n.closing:
		return ErrClosed
	}
	defer func() { <-n.seats.lock }()
	if term := n.raft.CurrentTerm(); term != n.seats.term {
		n.seats.term, n.seats.fitSince, n.seats.departures = term, map[string]time.Time{}, map[string]departure{}
	}
	return change()
}

// writeSeat adds a member, or changes its seat. It takes no vote away.
func (n *Node) writeSeat(seat storage.Seat, suffrage raft.ServerSuffrage) error {
	add := n.raft.AddNonvoter
	if suffrage == raft.Voter {
		add = n.raft.AddVoter
	}
	if t, ok := n.trans.(*transport); ok {
		defer t.changeAddress(raft.ServerID(seat.Node), seat.Address(), n.cfg.Cluster.heartbeat())()
	}
	return <-n.askRaft(func() raft.Future { return add(raft.ServerID(seat.Node), seat.Address(), 0, n.cfg.EntryTimeout) })
}

// seatOf returns the seat of a member.
func (n *Node) seatOf(node string) (seat storage.Seat, member bool) {
	for _, s := range n.configuration().Servers {
		if string(s.ID) == node {
			return storage.SeatOf(s), true
		}
	}
	return seat, false
}

// keepSeats looks after the list of members while this node leads, and after its own seat while it follows.
func (n *Node) keepSeats() {
	const checksPerLease = 20
	tick := time.NewTicker(n.cfg.Cluster.lease() / checksPerLease)
	defer tick.Stop()
	for ticks := 1; ; ticks++ {
		select {
		case <-tick.C:
		case <-n.closing:
			return
		}
		if n.IsLeader() {
			if err := cmp.Or(n.spreadIdentity(), n.changeSeats(n.adjustSeats)); err != nil {
				n.log.Debug("chronos: cannot change the members; retrying", "error", err)
			}
		}
		if ticks%checksPerLease == 0 && !n.leaving.Load() {
			n.announceTraits()
		}
	}
}

// adjustSeats takes all steps that nextSeatChange asks for. The caller holds the lock of the seats.
func (n *Node) adjustSeats() error {
	c := n.cfg.Cluster
	hasTraits := func(s raft.Server) bool { return storage.SeatOf(s).Traits != "" }
	for slices.ContainsFunc(n.configuration().Servers, hasTraits) {
		members := n.standings()
		change := nextSeatChange(members, c.voters(), c.stableAfter())
		if change.action == noAction {
			break
		}
		if err := n.changeSeat(change); err != nil {
			return fmt.Errorf("node %q: %w", change.node, err)
		}
	}
	return nil
}

// changeSeat commits one step, and logs it.
func (n *Node) changeSeat(c seatChange) (err error) {
	switch c.action {
	case promote:
		seat, _ := n.seatOf(c.node)
		if err = n.writeSeat(seat, raft.Voter); err == nil {
			n.log.Info("chronos: gave a member a vote", "node", c.node)
		}
	case demote:
		err = <-n.askRaft(func() raft.Future { return n.raft.DemoteVoter(raft.ServerID(c.node), 0, n.cfg.EntryTimeout) })
		if err == nil {
			n.log.Info("chronos: took the vote of a member", "node", c.node)
		}
	case dismiss:
		if err = n.removeLocked(c.node); err == nil {
			n.log.Info("chronos: removed an ephemeral member", "node", c.node)
		}
	}
	return err
}

// standings returns what this leader knows about each member, nothing if it does not lead. The caller holds
// the lock of the seats.
func (n *Node) standings() (members []standing) {
	c, k := n.cfg.Cluster, &n.seats
	contacts, now := n.memberContacts()
	maps.DeleteFunc(k.departures, func(node string, d departure) bool {
		return !n.isMember(node) || n.renewals.lastRenewalOfNode(node).After(d.lastAsked) // it has started again
	})
	maps.DeleteFunc(k.fitSince, func(node string, _ time.Time) bool { return !n.isMember(node) })
	var lastDeparture time.Time
	for _, d := range k.departures {
		lastDeparture = later(lastDeparture, d.began)
	}
	for _, contact := range contacts {
		seat, _ := n.seatOf(contact.node)
		d, leaving := k.departures[contact.node]
		m := standing{
			node: contact.node, self: contact.node == n.id, voter: contact.voter, leaving: leaving,
			managed: seat.Traits.Has(storage.Managed), ephemeral: seat.Traits.Has(storage.Ephemeral),
			dead: now.Sub(contact.heard) >= c.deadAfter(),
		}
		// Raft notices only after many seconds that a machine does not answer, so its heartbeats do not count.
		renewed := n.renewals.lastRenewalOfNode(m.node)
		heard := later(renewed, n.renewals.lastCall(m.node))
		m.present = m.self || !d.gone && now.Sub(later(heard, *n.leadership.leadsSince.Load())) < c.absentAfter()
		m.confirmed = m.self || m.present && heard.After(lastDeparture) && now.Sub(heard) < c.absentAfter()
		if m.fit = now.Sub(renewed) < c.absentAfter() && n.isUpToDate(m.node); !m.fit {
			delete(k.fitSince, m.node)
		} else if since, ok := k.fitSince[m.node]; ok {
			m.fitFor = now.Sub(since)
		} else {
			k.fitSince[m.node] = now
		}
		members = append(members, m)
	}
	return members
}

// isUpToDate reports whether a follower has this leader's state, or had it a moment ago.
func (n *Node) isUpToDate(node string) bool {
	if n.Level() < Level2 { // renewals do not say
		return true
	}
	report := n.followerReport(node)
	return !report.Differs && time.Duration(report.Delay) < n.cfg.Cluster.absentAfter()
}
