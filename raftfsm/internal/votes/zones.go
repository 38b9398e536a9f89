package votes

import "slices"

// zoneMates returns how many other voters stay in the zone of a member. A member without a zone is alone in one.
func zoneMates(members []Member, m Member) int {
	return Count(members, func(other Member) bool {
		return other.Stays() && other.Node != m.Node && other.Zone == m.Zone && m.Zone != ""
	})
}

// CrowdsZone reports whether a member is one of several voters whose zone has most of the votes.
func CrowdsZone(members []Member, m Member) bool {
	mates := zoneMates(members, m)
	return m.Stays() && mates > 0 && mates >= Count(members, func(m Member) bool { return m.Voter })/2
}

// relievesZone reports whether a spare member should get a vote from a zone that has most of them. Its own zone
// must then have fewer than that one has now. So the moves end, and until the other vote is taken, the cluster
// survives the loss of every zone whose loss it has survived before.
func relievesZone(members []Member, spare Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool {
		return m.Managed && !m.Self && CrowdsZone(members, m) && zoneMates(members, spare) < zoneMates(members, m)
	})
}
