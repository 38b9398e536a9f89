package raftfsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/votes"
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
// after 10 s. It is stable when it has been fit (see isFit) for 2 s.
func (c *Cluster) absentAfter() time.Duration { return c.lease() * 3 / 10 }
func (c *Cluster) deadAfter() time.Duration   { return c.lease() * 2 }
func (c *Cluster) stableAfter() time.Duration { return c.lease() * 4 / 10 }

// seatKeeper is what a node remembers about its own seat and, while it leads, about those of the others. A seat is a
// member's entry in Raft's configuration.
type seatKeeper struct {
	wake       chan struct{}             // makes keepSeats check at once
	stopEnds   atomic.Pointer[time.Time] // see BeginStop; nil unless that was called
	barred     atomic.Bool               // a leader has refused to take this node back
	replaced   atomic.Bool               // another node knows a later member with this node's name
	abandoned  atomic.Bool               // the next start begins with an empty directory
	since      atomic.Pointer[uint64]    // see memberSince
	announced  announcement              // only announceSeat uses it
	rejoinedAt time.Time                 // when a leader last granted the request of tryToRejoin, which alone uses it

	// Only a function that changeSeats calls uses the rest.
	lock          chan struct{} // held while the list of members changes
	term          uint64
	fitSince      map[string]time.Time
	departures    map[string]departure
	lastDeparture time.Time // when a node last began to stop or to close
	majorityZone  logonce.Condition
	liveness      livenessCheck // the newest
}

// departure says that a node is closing.
type departure struct {
	lastAsked time.Time
	gone      bool // it was told that it may close
}

// noteDeparture notes that a node has begun to stop or to close. Others may have gone with it.
func (k *seatKeeper) noteDeparture() {
	k.lastDeparture = time.Now()
	k.liveness = livenessCheck{}
}

// wakeUp makes keepSeats check at once.
func (k *seatKeeper) wakeUp() { signal(k.wake) }

// changeSeats calls change when no other change of the members is under way.
func (n *Node) changeSeats(change func() error) error {
	select {
	case n.seats.lock <- struct{}{}:
	case <-n.closing:
		return ErrClosed
	}
	defer func() { <-n.seats.lock }()
	if term := n.raft.CurrentTerm(); term != n.seats.term {
		n.seats.term = term
		n.seats.fitSince = map[string]time.Time{}
		n.seats.departures = map[string]departure{}
		if slices.ContainsFunc(n.configuration().Servers, isStoppingServer) { // the stop began under an earlier leader
			n.seats.noteDeparture()
		}
	}
	return change()
}

// writeSeat adds a member, or changes its seat. It takes no vote away.
func (n *Node) writeSeat(seat storage.Seat, suffrage raft.ServerSuffrage) error {
	add := n.raft.AddNonvoter
	if suffrage == raft.Voter {
		add = n.raft.AddVoter
	}
	if n.peers != nil {
		endChange := n.peers.ChangeAddress(raft.ServerID(seat.Node), seat.Address(), n.cfg.Cluster.heartbeat())
		defer endChange()
	}
	return <-n.askRaft(func() raft.Future {
		added := add(raft.ServerID(seat.Node), seat.Address(), 0, n.cfg.EntryTimeout)
		n.raft.VerifyLeader() // makes Raft send the heartbeat that ends the change of the address
		return added
	})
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

// isStoppingServer reports whether the seat of a member says that its stop has begun.
func isStoppingServer(s raft.Server) bool { return storage.SeatOf(s).Traits.Has(storage.Stopping) }

// keepSeats keeps this node's own seat up to date, and also the list of members while the node leads.
func (n *Node) keepSeats() {
	const checksPerLease = 20
	every := n.cfg.Cluster.lease() / checksPerLease
	timer := time.NewTimer(0) // the start may not have announced the seat
	defer timer.Stop()
	backoff := sleep.Backoff{First: departEvery, Max: every}
	for {
		select {
		case <-timer.C:
		case <-n.seats.wake:
			backoff.Reset()
		case <-n.closing:
			return
		}
		n.mesh.DropReplaced(storage.SinceOf(n.configuration()))
		if !n.leaving.Load() && n.announceSeat() {
			timer.Reset(backoff.Next()) // no leader has granted it yet
		} else {
			timer.Reset(aligned.Until(every))
		}
		if n.IsLeader() {
			identityErr := n.spreadIdentity()
			adjustErr := n.changeSeats(n.adjustSeats)
			yieldErr := n.changeSeats(n.yieldIfStopping)
			diskErr := n.changeSeats(n.yieldIfDiskIsFull)
			if err := cmp.Or(identityErr, adjustErr, yieldErr, diskErr); err != nil {
				n.log.Debug("chronos: cannot change the members; retrying", "error", err)
			}
		}
	}
}

// adjustSeats makes the changes to Raft's configuration that votes.Next asks for. Call it only within changeSeats.
func (n *Node) adjustSeats() error {
	c := n.cfg.Cluster
	hasTraitsOrZone := func(s raft.Server) bool {
		seat := storage.SeatOf(s)
		return seat.Traits != "" || seat.Zone != ""
	}
	for slices.ContainsFunc(n.configuration().Servers, hasTraitsOrZone) {
		members := n.memberStates()
		change := votes.Next(members, c.voters(), c.stableAfter())
		if change.Action == votes.NoAction {
			n.warnOfMajorityZone(members)
			break
		}
		if err := n.changeSeat(change); err != nil {
			return fmt.Errorf("node %q: %w", change.Node, err)
		}
	}
	return nil
}

// changeSeat commits one step, and logs it.
func (n *Node) changeSeat(c votes.Change) (err error) {
	switch c.Action {
	case votes.Promote:
		seat, _ := n.seatOf(c.Node)
		err = n.writeSeat(seat, raft.Voter)
		if err == nil {
			n.log.Info("chronos: gave a member a vote", "node", c.Node)
		}
	case votes.Demote:
		err = <-n.askRaft(func() raft.Future { return n.raft.DemoteVoter(raft.ServerID(c.Node), 0, n.cfg.EntryTimeout) })
		if err == nil {
			n.log.Info("chronos: took the vote of a member", "node", c.Node)
		}
	case votes.Dismiss:
		err = n.removeLocked(c.Node)
		if err == nil {
			n.log.Info("chronos: removed an ephemeral member", "node", c.Node)
		}
	}
	return err
}

// memberStates returns what this leader knows about each member, in the order in which they have joined. It
// returns nothing if this node does not lead. The caller holds the lock of the seats.
func (n *Node) memberStates() (members []votes.Member) {
	c := n.cfg.Cluster
	k := &n.seats
	if k.liveness.at.Before(k.lastDeparture) {
		n.checkLivenessOfVoters()
	}
	contacts, now := n.memberContacts()
	maps.DeleteFunc(k.departures, func(node string, d departure) bool {
		return !n.isMember(node) || n.renewals.lastRenewalOfNode(node).After(d.lastAsked) // it has started again
	})
	maps.DeleteFunc(k.fitSince, func(node string, _ time.Time) bool { return !n.isMember(node) })
	for _, contact := range contacts {
		seat, _ := n.seatOf(contact.node)
		_, leaving := k.departures[contact.node]
		m := votes.Member{
			Node: contact.node, Zone: seat.Zone, Self: contact.node == n.id, Voter: contact.voter,
			Stopping: seat.Traits.Has(storage.Stopping), Leaving: leaving || seat.Traits.Has(storage.Closing),
			Managed: seat.Traits.Has(storage.Managed), Ephemeral: seat.Traits.Has(storage.Ephemeral),
			Dead: now.Sub(contact.heard) >= n.lag.StretchDial(c.deadAfter()) && !n.leaseLasts(contact.node, contact.heard),
		}
		m.Present, m.Confirmed = n.presenceOf(m.Node, now)
		m.Fit = n.isFit(m.Node)
		if !m.Fit {
			delete(k.fitSince, m.Node)
		} else if since, ok := k.fitSince[m.Node]; ok {
			m.FitFor = now.Sub(since)
		} else {
			k.fitSince[m.Node] = now
		}
		members = append(members, m)
	}
	return votes.WithLastResort(members)
}

// presenceOf returns votes.Member.Present and Confirmed for a member. The caller holds the lock of the seats.
func (n *Node) presenceOf(node string, now time.Time) (present, confirmed bool) {
	if node == n.id {
		return true, true
	}
	k := &n.seats
	isRecent := func(at time.Time) bool { return now.Sub(at) < n.lag.Stretch(n.cfg.Cluster.absentAfter()) }
	// Answers to heartbeats do not count, because a node that closes still gives them.
	heard := later(n.renewals.lastRenewalOfNode(node), n.renewals.lastRequest(node))
	alive, known := k.liveness.alive[node]
	failedCheck := known && !alive && !heard.After(k.liveness.at)
	if k.departures[node].gone || failedCheck {
		return false, false
	}
	silentSince := later(heard, n.listensSince()) // a new leader has not had the time to hear from it
	if !isRecent(silentSince) {
		return false, false
	}
	heardSinceDeparture := heard.After(k.lastDeparture) && isRecent(heard)
	answeredCheck := alive && isRecent(k.liveness.at)
	return true, heardSinceDeparture || answeredCheck
}

// checkLivenessOfVoters finds out which of the members that vote, or could, are alive. It waits only briefly: the
// next lease renewal confirms a member that is slow. The caller holds the lock of the seats.
func (n *Node) checkLivenessOfVoters() {
	var nodes []string
	for _, s := range n.configuration().Servers {
		if string(s.ID) != n.id && (s.Suffrage == raft.Voter || storage.SeatOf(s).Traits.Has(storage.Managed)) {
			nodes = append(nodes, string(s.ID))
		}
	}
	n.seats.liveness = n.checkLiveness(nodes, n.cfg.Cluster.heartbeat()/3)
}

// isFit reports whether a follower renews its lease and has this leader's state, or had it a moment ago. Until
// its first renewal here, the last report of the previous leader counts.
func (n *Node) isFit(node string) bool {
	recently := n.lag.Stretch(n.cfg.Cluster.absentAfter())
	report := n.followerReport(node)
	at := time.Now()
	if n.renewals.lastRenewalOfNode(node).Before(*n.leadership.leadsSince.Load()) {
		report, at = n.members.lastReportOf(node)
	}
	if report == nil || report.Silent == neverHeard || time.Since(at)+time.Duration(report.Silent) >= recently {
		return false
	}
	return !report.Differs && time.Duration(report.Delay) < recently
}
