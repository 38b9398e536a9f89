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
	node, zone         string
	self, voter        bool
	managed, ephemeral bool
	stopping           bool // its stop has begun: it drains, and may be killed at any moment
	leaving            bool // it is closing
	present            bool // it was heard from a moment ago
	// confirmed reports whether it was also heard from since the last node began to stop or to close. Nodes often go
	// together, and one that was killed must not count for the majority that the others leave behind.
	confirmed bool
	dead      bool          // it has been silent for long
	fit       bool          // it renews its lease, and is up to date
	fitFor    time.Duration // without a break
}

// runsOn reports whether a member is there, and will be for all that is known.
func (m standing) runsOn() bool { return m.present && !m.stopping && !m.leaving }

// stays reports whether a member is a voter that the cluster can count on.
func (m standing) stays() bool { return m.voter && m.runsOn() }

// stillVotes reports whether a member is a voter that stays, or that only drains so far.
func (m standing) stillVotes() bool { return m.voter && m.present && !m.leaving }

// mayGetVote reports whether a member could take over a vote, now or soon. One that stops can if it comes back
// with its disk after a kill.
func (m standing) mayGetVote() bool {
	return m.managed && !m.voter && m.present && !m.leaving && !(m.stopping && m.ephemeral)
}

// withLastResort lets stopping members count as running if no other member could vote. When all nodes stop
// together, they so keep their votes for their results and for the last backup.
func withLastResort(members []standing) []standing {
	if slices.ContainsFunc(members, func(m standing) bool { return (m.voter || m.managed) && m.runsOn() }) {
		return members
	}
	return withoutStops(members)
}

// withoutStops returns the members as if none were draining.
func withoutStops(members []standing) []standing {
	members = slices.Clone(members)
	for i := range members {
		members[i].stopping = false
	}
	return members
}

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
	isSpare := func(m standing) bool { return m.mayGetVote() && m.fit }
	isStable := func(m standing) bool { return isSpare(m) && !m.stopping && m.fitFor >= stableAfter }
	mates := map[string]int{}
	for _, m := range members {
		mates[m.node] = zoneMates(members, m)
	}
	members = slices.SortedFunc(slices.Values(members), func(a, b standing) int { // the best voter first
		return cmp.Or(
			falseFirst(!a.present || a.leaving, !b.present || b.leaving), falseFirst(a.stopping, b.stopping),
			cmp.Compare(mates[a.node], mates[b.node]),
			falseFirst(a.fitFor < stableAfter, b.fitFor < stableAfter), falseFirst(a.ephemeral, b.ephemeral),
			cmp.Compare(b.fitFor, a.fitFor), cmp.Compare(a.node, b.node))
	})
	exists := func(matches func(standing) bool) bool { return slices.ContainsFunc(members, matches) }
	voters := count(members, func(m standing) bool { return m.voter })
	staying, stillVoting := count(members, standing.stays), count(members, standing.stillVotes)
	// One more voter in a sound, odd number only raises the majority: a second voter that crashes stops the
	// first. So that takes two stable members. In any other case, one more voter can only help.
	urgent := staying < voters || voters%2 == 0
	twoAreStable := count(members, isStable) >= 2
	// The only voter does not wait for that: its own loss would stop the cluster meanwhile.
	if voters == 1 && count(members, func(m standing) bool { return isSpare(m) && m.confirmed && !m.stopping }) >= 2 {
		urgent = true
	}
	// An ephemeral voter gives up its vote without a successor when it closes. It does so while it drains if a
	// kill would take the majority with it.
	killEndsMajority := staying > 0 && staying <= voters/2
	dropsVote := func(m standing) bool { return m.voter && m.ephemeral && (m.leaving || m.stopping && killEndsMajority) }
	// It waits while a member could take the vote over.
	awaitsSpare := staying < wanted && exists(func(m standing) bool { return isSpare(m) && !m.confirmed })
	// Votes move between zones only while nothing else is amiss.
	isSound := voters == wanted && count(members, func(m standing) bool { return m.stays() && m.confirmed }) == voters

	rules := []struct {
		action  seatAction
		applies func(standing) bool
	}{
		{demote, func(m standing) bool {
			return m.managed && m.voter && !m.stays() && voters > wanted && (!m.stillVotes() || stillVoting > wanted)
		}},
		{promote, func(m standing) bool {
			return staying < wanted && !m.stopping && m.confirmed && (urgent && isSpare(m) || twoAreStable && isStable(m))
		}},
		{promote, func(m standing) bool { // one that stops replaces only a voter that has gone, and only if no other can
			return stillVoting < min(wanted, voters) && m.stopping && m.confirmed && isSpare(m) &&
				!exists(func(other standing) bool { return other.mayGetVote() && !other.stopping })
		}},
		{demote, func(m standing) bool { return m.managed && m.voter && !m.present && exists(dropsVote) }},
		{dismiss, func(m standing) bool { return m.ephemeral && (m.dead || m.leaving && (!m.voter || !awaitsSpare)) }},
		{demote, func(m standing) bool { return dropsVote(m) && !awaitsSpare }},
		{demote, func(m standing) bool { return m.managed && m.voter && staying > wanted }},
		{promote, func(m standing) bool { // the rule above then takes a vote from the crowded zone
			return isSound && isStable(m) && m.confirmed && m.fitFor >= 2*stableAfter && relievesZone(members, m)
		}},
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
