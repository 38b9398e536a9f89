package votes

import (
	"cmp"
	"slices"
	"time"
)

// The leader keeps the right voters by small steps, one at a time, each chosen from the present list of
// members. So any leader continues where another has stopped. It changes only members whose options ask
// for that (managed, ephemeral), never its own seat, and never so that the voters that it hears from are
// no majority afterwards.

// Member is what the leader knows about a member.
type Member struct {
	Node, Zone         string
	Self, Voter        bool
	Managed, Ephemeral bool
	Stopping           bool // its stop has begun: it drains, and may be killed at any moment
	Leaving            bool // it is closing
	Present            bool // it was heard from a moment ago
	// Confirmed reports whether it was also heard from since the last node began to stop or to close. Nodes often go
	// together, and one that was killed must not count for the majority that the others leave behind.
	Confirmed bool
	Dead      bool          // it has been silent for long
	Fit       bool          // it renews its lease, and is up to date
	FitFor    time.Duration // without a break
}

// runsOn reports whether a member is there, and will be for all that is known.
func (m Member) runsOn() bool { return m.Present && !m.Stopping && !m.Leaving }

// Stays reports whether a member is a voter that the cluster can count on.
func (m Member) Stays() bool { return m.Voter && m.runsOn() }

// StillVotes reports whether a member is a voter that stays, or that only drains so far.
func (m Member) StillVotes() bool { return m.Voter && m.Present && !m.Leaving }

// MayGetVote reports whether a member could take over a vote, now or soon. One that stops can if it comes back
// with its disk after a kill.
func (m Member) MayGetVote() bool {
	return m.Managed && !m.Voter && m.Present && !m.Leaving && !(m.Stopping && m.Ephemeral)
}

// WithLastResort lets stopping members count as running if no other member could vote. When all nodes stop
// together, they so keep their votes for their results and for the last backup.
func WithLastResort(members []Member) []Member {
	if slices.ContainsFunc(members, func(m Member) bool { return (m.Voter || m.Managed) && m.runsOn() }) {
		return members
	}
	return WithoutStops(members)
}

// WithoutStops returns the members as if none were draining.
func WithoutStops(members []Member) []Member {
	members = slices.Clone(members)
	for i := range members {
		members[i].Stopping = false
	}
	return members
}

type Action int

const (
	NoAction Action = iota
	Promote
	Demote
	Dismiss // remove it from the cluster
)

// Change is one step.
type Change struct {
	Action Action
	Node   string
}

// Next returns the next step toward the wanted number of voters. A member is stable when it has
// been fit for stableAfter.
func Next(members []Member, wanted int, stableAfter time.Duration) Change {
	isSpare := func(m Member) bool { return m.MayGetVote() && m.Fit }
	isStable := func(m Member) bool { return isSpare(m) && !m.Stopping && m.FitFor >= stableAfter }
	mates := map[string]int{}
	for _, m := range members {
		mates[m.Node] = zoneMates(members, m)
	}
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { // the best voter first
		return cmp.Or(
			falseFirst(!a.Present || a.Leaving, !b.Present || b.Leaving), falseFirst(a.Stopping, b.Stopping),
			cmp.Compare(mates[a.Node], mates[b.Node]),
			falseFirst(a.FitFor < stableAfter, b.FitFor < stableAfter), falseFirst(a.Ephemeral, b.Ephemeral),
			cmp.Compare(b.FitFor, a.FitFor), cmp.Compare(a.Node, b.Node))
	})
	exists := func(matches func(Member) bool) bool { return slices.ContainsFunc(members, matches) }
	voters := Count(members, func(m Member) bool { return m.Voter })
	staying, stillVoting := Count(members, Member.Stays), Count(members, Member.StillVotes)
	// One more voter in a sound, odd number only raises the majority: a second voter that crashes stops the
	// first. So that takes two stable members. In any other case, one more voter can only help.
	urgent := staying < voters || voters%2 == 0
	twoAreStable := Count(members, isStable) >= 2
	// The only voter does not wait for that: its own loss would stop the cluster meanwhile.
	if voters == 1 && Count(members, func(m Member) bool { return isSpare(m) && m.Confirmed && !m.Stopping }) >= 2 {
		urgent = true
	}
	// An ephemeral voter gives up its vote without a successor when it closes. It does so while it drains if a
	// kill would take the majority with it.
	killEndsMajority := staying > 0 && staying <= voters/2
	dropsVote := func(m Member) bool { return m.Voter && m.Ephemeral && (m.Leaving || m.Stopping && killEndsMajority) }
	// It waits while a member could take the vote over.
	awaitsSpare := staying < wanted && exists(func(m Member) bool { return isSpare(m) && !m.Confirmed })
	// Votes move between zones only while nothing else is amiss.
	isSound := voters == wanted && Count(members, func(m Member) bool { return m.Stays() && m.Confirmed }) == voters

	rules := []struct {
		Action  Action
		applies func(Member) bool
	}{
		{Demote, func(m Member) bool {
			return m.Managed && m.Voter && !m.Stays() && voters > wanted && (!m.StillVotes() || stillVoting > wanted)
		}},
		{Promote, func(m Member) bool {
			return staying < wanted && !m.Stopping && m.Confirmed && (urgent && isSpare(m) || twoAreStable && isStable(m))
		}},
		{Promote, func(m Member) bool { // one that stops replaces only a voter that has gone, and only if no other can
			return stillVoting < min(wanted, voters) && m.Stopping && m.Confirmed && isSpare(m) &&
				!exists(func(other Member) bool { return other.MayGetVote() && !other.Stopping })
		}},
		{Demote, func(m Member) bool { return m.Managed && m.Voter && !m.Present && exists(dropsVote) }},
		{Dismiss, func(m Member) bool { return m.Ephemeral && (m.Dead || m.Leaving && (!m.Voter || !awaitsSpare)) }},
		{Demote, func(m Member) bool { return dropsVote(m) && !awaitsSpare }},
		{Demote, func(m Member) bool { return m.Managed && m.Voter && staying > wanted }},
		{Promote, func(m Member) bool { // the rule above then takes a vote from the crowded zone
			return isSound && isStable(m) && m.Confirmed && m.FitFor >= 2*stableAfter && relievesZone(members, m)
		}},
	}
	for _, rule := range rules {
		order := slices.All(members)
		if rule.Action != Promote {
			order = slices.Backward(members)
		}
		for _, m := range order {
			if change := (Change{Action: rule.Action, Node: m.Node}); !m.Self && rule.applies(m) && KeepsMajority(members, change) {
				return change
			}
		}
	}
	return Change{}
}

// KeepsMajority reports whether more than half of the voters are confirmed after a change.
func KeepsMajority(members []Member, c Change) bool {
	votes := func(m Member) bool {
		if m.Node == c.Node {
			return c.Action == Promote
		}
		return m.Voter
	}
	return Count(members, func(m Member) bool { return votes(m) && m.Confirmed }) > Count(members, votes)/2
}

func Count(members []Member, matches func(Member) bool) (n int) {
	for _, m := range members {
		if matches(m) {
			n++
		}
	}
	return n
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
