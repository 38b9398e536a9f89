package votes

import (
	"cmp"
	"slices"
	"time"
)

// Action is what a Change does to a member.
type Action int

// The actions.
const (
	NoAction Action = iota
	Promote         // give it a vote
	Demote          // take its vote
	Dismiss         // remove it from the cluster
)

// Change is one step. The zero value changes nothing.
type Change struct {
	Action Action
	Node   string
}

// Next returns the next step toward the wanted number of voters. A member is stable when it has been fit for
// stableAfter.
func Next(members []Member, wanted int, stableAfter time.Duration) Change {
	change, _ := newCluster(members, wanted, stableAfter).next()
	return change
}

// KeepsMajority reports whether more than half of the voters are confirmed after a change.
func KeepsMajority(members []Member, c Change) bool {
	votes := func(m Member) bool {
		if m.Node == c.Node {
			return c.Action == Promote
		}
		return m.Voter
	}
	confirmed := Count(members, func(m Member) bool { return votes(m) && m.Confirmed })
	return confirmed > Count(members, votes)/2
}

// cluster is the input of the rules.
type cluster struct {
	members     []Member // the best voter first
	wanted      int
	stableAfter time.Duration

	voters       int // all members with a vote
	stillVoting  int // the voters that are present and not closing
	staying      int // the voters that are present, and neither stop nor close
	stableSpares int
	readySpares  int
}

func newCluster(members []Member, wanted int, stableAfter time.Duration) *cluster {
	c := &cluster{
		members:     bestVoterFirst(members, stableAfter),
		wanted:      wanted,
		stableAfter: stableAfter,
		voters:      Count(members, Member.isVoter),
		stillVoting: Count(members, Member.StillVotes),
		staying:     Count(members, Member.Stays),
		readySpares: Count(members, Member.isReadySpare),
	}
	c.stableSpares = Count(members, c.isStableSpare)
	return c
}

// next returns the change of the first rule that applies, and the name of that rule. If a rule applies to several
// members, the best of them gets a vote, or the worst loses it.
func (c *cluster) next() (change Change, ruleName string) {
	for _, rule := range rules {
		order := slices.All(c.members)
		if rule.action != Promote {
			order = slices.Backward(c.members)
		}
		for _, m := range order {
			change = Change{Action: rule.action, Node: m.Node}
			if !m.Self && rule.applies(c, m) && KeepsMajority(c.members, change) {
				return change, rule.name
			}
		}
	}
	return Change{}, ""
}

// has reports whether any member matches.
func (c *cluster) has(matches func(Member) bool) bool { return slices.ContainsFunc(c.members, matches) }

// bestVoterFirst returns a copy of the members, sorted by how well each would serve as a voter.
func bestVoterFirst(members []Member, stableAfter time.Duration) []Member {
	inZone := map[string]int{}
	for _, m := range members {
		inZone[m.Node] = otherVotersInZone(members, m)
	}
	return slices.SortedFunc(slices.Values(members), func(a, b Member) int {
		return cmp.Or(
			trueFirst(a.isOpen(), b.isOpen()),
			trueFirst(!a.Stopping, !b.Stopping),
			cmp.Compare(inZone[a.Node], inZone[b.Node]), // the zone with fewer votes
			trueFirst(a.FitFor >= stableAfter, b.FitFor >= stableAfter),
			trueFirst(!a.Ephemeral, !b.Ephemeral),
			cmp.Compare(b.FitFor, a.FitFor), // fit for longer
			cmp.Compare(a.Node, b.Node),
		)
	})
}

// trueFirst compares two booleans so that true sorts before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
