package votes

import "slices"

// otherVotersInZone returns how many other voters stay in the zone of a member. It returns 0 for a member without a
// zone.
func otherVotersInZone(members []Member, m Member) int {
	return Count(members, func(other Member) bool {
		return other.Stays() && other.Node != m.Node && other.Zone == m.Zone && m.Zone != ""
	})
}

// IsInMajorityZone reports whether a member is one of several voters whose zone has most of the votes.
func IsInMajorityZone(members []Member, m Member) bool {
	inZone := otherVotersInZone(members, m)
	return m.Stays() && inZone > 0 && inZone >= Count(members, Member.isVoter)/2
}

// improvesSpread reports whether a spare should get a vote from a zone that has most of the votes. Afterwards, the
// spare's zone must have fewer votes than that zone has now. So the moves come to an end, and even in the
// middle of a move the cluster survives the loss of every zone whose loss it survived before.
func improvesSpread(members []Member, spare Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool {
		return m.Managed && !m.Self && IsInMajorityZone(members, m) && otherVotersInZone(members, spare) < otherVotersInZone(members, m)
	})
}
