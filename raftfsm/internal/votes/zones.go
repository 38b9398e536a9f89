package votes

import "slices"

// zoneMates returns how many other voters stay in the zone of a member. It returns 0 for a member without a zone.
func zoneMates(members []Member, m Member) int {
	return Count(members, func(other Member) bool {
		return other.Stays() && other.Node != m.Node && other.Zone == m.Zone && m.Zone != ""
	})
}

// CrowdsZone reports whether a member is one of several voters whose zone has most of the votes.
func CrowdsZone(members []Member, m Member) bool {
	mates := zoneMates(members, m)
	return m.Stays() && mates > 0 && mates >= Count(members, Member.isVoter)/2
}

// relievesZone reports whether a spare should get a vote from a zone that has most of the votes. Afterwards, the
// spare's zone must have fewer votes than the crowded zone has now. So the moves come to an end, and even in the
// middle of a move the cluster survives the loss of every zone whose loss it survived before.
func relievesZone(members []Member, spare Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool {
		return m.Managed && !m.Self && CrowdsZone(members, m) && zoneMates(members, spare) < zoneMates(members, m)
	})
}
