package raftfsm

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// ZoneMax is the longest Cluster.Zone, in bytes.
const ZoneMax = storage.ZoneMax

// zoneMates returns how many other voters stay in the zone of a member. A member without a zone is alone in one.
func zoneMates(members []standing, m standing) int {
	return count(members, func(other standing) bool {
		return other.stays() && other.node != m.node && other.zone == m.zone && m.zone != ""
	})
}

// crowdsZone reports whether a member is one of several voters whose zone has most of the votes.
func crowdsZone(members []standing, m standing) bool {
	mates := zoneMates(members, m)
	return m.stays() && mates > 0 && mates >= count(members, func(m standing) bool { return m.voter })/2
}

// relievesZone reports whether a spare member should get a vote from a zone that has most of them. Its own zone
// must then have fewer than that one has now. So the moves end, and until the other vote is taken, the cluster
// survives the loss of every zone whose loss it has survived before.
func relievesZone(members []standing, spare standing) bool {
	return slices.ContainsFunc(members, func(m standing) bool {
		return m.managed && !m.self && crowdsZone(members, m) && zoneMates(members, spare) < zoneMates(members, m)
	})
}

// warnOfCrowdedZone logs if one zone has most of the votes for longer than a rollout takes to replace a node. The
// caller holds the lock of the seats.
func (n *Node) warnOfCrowdedZone(members []standing) {
	crowded := &n.seats.crowdedZone
	crowded.Patience = time.Minute
	if i := slices.IndexFunc(members, func(m standing) bool { return crowdsZone(members, m) }); i >= 0 {
		crowded.Warn(n.log, "chronos: one zone has most of the votes, so its loss stops the cluster; run nodes that may vote in three zones",
			"zone", members[i].zone)
	} else {
		crowded.End(n.log, "chronos: no zone has most of the votes any more")
	}
}

// Zone returns the zone of a member, "" if it has none.
func (n *Node) Zone(node string) string {
	seat, _ := n.seatOf(node)
	return seat.Zone
}
