package votes

// rules are tried in this order. Each says whether its action applies to a member.
var rules = []struct {
	name    string // also the name of its transcript in testdata
	action  Action
	applies func(*cluster, Member) bool
}{
	{"replaced_voter", Demote, (*cluster).isReplacedVoter},
	{"needed_spare", Promote, (*cluster).isNeededSpare},
	{"needed_stopping_spare", Promote, (*cluster).isNeededStoppingSpare},
	{"absent_voter_in_the_way", Demote, (*cluster).isAbsentVoterInTheWay},
	{"ended_ephemeral", Dismiss, (*cluster).isEndedEphemeral},
	{"ending_ephemeral_voter", Demote, (*cluster).isEndingEphemeralVoter},
	{"surplus_voter", Demote, (*cluster).isSurplusVoter},
	{"spare_in_better_zone", Promote, (*cluster).isSpareInBetterZone},
}

// isReplacedVoter reports whether m is a voter that is absent, closing or draining, and the cluster has enough
// voters without it.
func (c *cluster) isReplacedVoter(m Member) bool {
	if !m.Managed || !m.Voter || m.Stays() {
		return false
	}
	if m.StillVotes() { // it only drains, so absent and closing voters do not replace it
		return c.stillVoting > c.wanted
	}
	return c.voters > c.wanted
}

// isNeededSpare reports whether m should get a vote because too few voters stay.
func (c *cluster) isNeededSpare(m Member) bool {
	if c.staying >= c.wanted || !m.isReadySpare() {
		return false
	}
	if c.staying < c.voters || c.voters%2 == 0 {
		return true // one more voter can only help
	}
	// An odd number of voters all stay. One more voter would only raise the majority: a second voter that crashes
	// stops the first. So the cluster grows only when it has two spares.
	if c.voters == 1 && c.readySpares >= 2 {
		return true // the only voter does not wait until they are stable, because its loss would stop the cluster
	}
	return c.stableSpares >= 2 && c.isStableSpare(m)
}

// isNeededStoppingSpare reports whether m should get a vote although it drains. It replaces only a voter that is
// absent or closing, and only if every other member that could do so drains, too.
func (c *cluster) isNeededStoppingSpare(m Member) bool {
	if !m.IsSpare() || !m.Stopping || !m.Confirmed {
		return false
	}
	lacksVoter := c.stillVoting < min(c.wanted, c.voters)
	hasBetter := c.has(func(other Member) bool { return other.MayGetVote() && !other.Stopping })
	return lacksVoter && !hasBetter
}

// isAbsentVoterInTheWay reports whether m is an absent voter while an ephemeral voter must drop its vote. The absent
// voter loses its vote first, or the voters that remain might have no majority.
func (c *cluster) isAbsentVoterInTheWay(m Member) bool {
	return m.Managed && m.Voter && !m.Present && c.has(c.mustDropVote)
}

// isEndedEphemeral reports whether m is an ephemeral member that is dead or closing. A closing voter remains while
// a spare may still take over its vote.
func (c *cluster) isEndedEphemeral(m Member) bool {
	switch {
	case !m.Ephemeral:
		return false
	case m.Dead:
		return true
	case m.Voter && c.awaitsSpare():
		return false
	}
	return m.Leaving
}

// isEndingEphemeralVoter reports whether m must drop its vote, and no spare is about to take the vote over.
func (c *cluster) isEndingEphemeralVoter(m Member) bool {
	return c.mustDropVote(m) && !c.awaitsSpare()
}

// isSurplusVoter reports whether m is a voter while more voters stay than are wanted.
func (c *cluster) isSurplusVoter(m Member) bool {
	return m.Managed && m.Voter && c.staying > c.wanted
}

// isSpareInBetterZone reports whether m should get a vote because another zone has most of the votes. In the next step,
// isSurplusVoter takes a vote from that zone. Votes move only while the cluster has the wanted number of voters, and
// all of them stay and are confirmed.
func (c *cluster) isSpareInBetterZone(m Member) bool {
	if !m.isReadySpare() || m.FitFor < 2*c.stableAfter {
		return false
	}
	soundVoters := Count(c.members, func(voter Member) bool { return voter.Stays() && voter.Confirmed })
	return c.voters == c.wanted && soundVoters == c.voters && improvesSpread(c.members, m)
}

// isStableSpare reports whether m is a spare that does not stop, and has been fit for long enough.
func (c *cluster) isStableSpare(m Member) bool {
	return m.IsSpare() && !m.Stopping && m.FitFor >= c.stableAfter
}

// mustDropVote reports whether m is an ephemeral voter that gives up its vote even without a successor. It does so
// when it closes, or already while it drains if a kill would take the majority with it.
func (c *cluster) mustDropVote(m Member) bool {
	if !m.Voter || !m.Ephemeral {
		return false
	}
	killEndsMajority := c.staying > 0 && c.staying <= c.voters/2
	return m.Leaving || (m.Stopping && killEndsMajority)
}

// awaitsSpare reports whether too few voters stay, and a spare could get a vote as soon as it is confirmed.
func (c *cluster) awaitsSpare() bool {
	return c.staying < c.wanted && c.has(func(m Member) bool { return m.IsSpare() && !m.Confirmed })
}
