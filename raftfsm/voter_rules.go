package raftfsm

import (
	"cmp"
	"slices"
	"time"
)

// The leader keeps the right voters by small steps, one at a time, each chosen from the present list of
// members. So any leader continues where another has stopped. It changes only members whose options ask
// for that (managed, ephemeral), never its own seat, and never so that the voters that it hears from are
// no majority afterwards.

// standing is what the leader knows about a member.
type standing struct {
	node               string
	self, voter        bool
	managed, ephemeral bool
	leaving            bool // it is closing
	present            bool // it was heard from a moment ago
	// confirmed reports whether it was also heard from since the last node began to leave. Nodes often go
	// together, and one that was killed must not count for the majority that the others leave behind.
	confirmed bool
	dead      bool          // it has been silent for long
	fit       bool          // it renews its lease, and is up to date
	fitFor    time.Duration // without a break
}

// stays reports whether a member is a voter that the cluster can count on.
func (m standing) stays() bool { return m.voter && m.present && !m.leaving }

// mayGetVote reports whether a member could take over a vote, now or soon.
func (m standing) mayGetVote() bool { return m.managed && !m.voter && m.present && !m.leaving }

type seatAction int

const (
	noAction seatAction = iota
	promote
	demote
	dismiss // remove it from the cluster
)

// seatChange is one step.
type seatChange struct {
	action seatAction
	node   string
}

// nextSeatChange returns the next step toward the wanted number of voters. A member is stable when it has
// been fit for stableAfter.
func nextSeatChange(members []standing, wanted int, stableAfter time.Duration) seatChange {
	members = slices.SortedFunc(slices.Values(members), func(a, b standing) int { // the best voter first
		return cmp.Or(falseFirst(a.ephemeral, b.ephemeral), cmp.Compare(b.fitFor, a.fitFor), cmp.Compare(a.node, b.node))
	})
	voters := count(members, func(m standing) bool { return m.voter })
	staying := count(members, standing.stays)
	isSpare := func(m standing) bool { return m.mayGetVote() && m.fit }
	isStable := func(m standing) bool { return isSpare(m) && m.fitFor >= stableAfter }
	// One more voter in a sound, odd number only raises the majority: a second voter that crashes stops the
	// first. So that takes two stable members. In any other case, one more voter can only help.
	urgent := staying < voters || voters%2 == 0
	twoAreStable := count(members, isStable) >= 2
	voteIsDropped := slices.ContainsFunc(members, func(m standing) bool { return m.voter && m.leaving && m.ephemeral })
	// A node that leaves for good waits while a member could take its vote over.
	awaitsSpare := staying < wanted && slices.ContainsFunc(members, func(m standing) bool { return isSpare(m) && !m.confirmed })

	rules := []struct {
		action  seatAction
		applies func(standing) bool
	}{
		{demote, func(m standing) bool { return m.managed && m.voter && !m.stays() && voters > wanted }},
		{promote, func(m standing) bool {
			return staying < wanted && (urgent || twoAreStable) && isStable(m) && m.confirmed
		}},
		{promote, func(m standing) bool { return staying < wanted && urgent && isSpare(m) && m.confirmed }},
		{demote, func(m standing) bool { return m.managed && m.voter && !m.present && voteIsDropped }},
		{dismiss, func(m standing) bool { return m.ephemeral && (m.dead || m.leaving && (!m.voter || !awaitsSpare)) }},
		{demote, func(m standing) bool { return m.managed && m.voter && staying > wanted }},
	}
	for _, rule := range rules {
		order := slices.All(members)
		if rule.action != promote {
			order = slices.Backward(members)
		}
		for _, m := range order {
			if change := (seatChange{rule.action, m.node}); !m.self && rule.applies(m) && keepsMajority(members, change) {
				return change
			}
		}
	}
	return seatChange{}
}

// keepsMajority reports whether more than half of the voters are confirmed after a change.
func keepsMajority(members []standing, c seatChange) bool {
	votes := func(m standing) bool {
		if m.node == c.node {
			return c.action == promote
		}
		return m.voter
	}
	return count(members, func(m standing) bool { return votes(m) && m.confirmed }) > count(members, votes)/2
}

func count(members []standing, matches func(standing) bool) (n int) {
	for _, m := range members {
		if matches(m) {
			n++
		}
	}
	return n
}
