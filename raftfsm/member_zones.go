package raftfsm

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/votes"
)

// ZoneMax is the longest Cluster.Zone, in bytes.
const ZoneMax = storage.ZoneMax

// warnOfMajorityZone logs if one zone has most of the votes for longer than a rollout takes to replace a node. The
// caller holds the lock of the seats.
func (n *Node) warnOfMajorityZone(members []votes.Member) {
	warning := &n.seats.majorityZone
	warning.Patience = time.Minute
	if i := slices.IndexFunc(members, func(m votes.Member) bool { return votes.IsInMajorityZone(members, m) }); i >= 0 {
		warning.Warn(n.log, "chronos: one zone has most of the votes, so its loss stops the cluster; run nodes that may vote in three zones",
			"zone", members[i].Zone,
			"advice", "check Cluster.Zone on each node, and add nodes in other zones")
	} else {
		warning.End(n.log, "chronos: no zone has most of the votes any more")
	}
}

// Zone returns the zone of a member, "" if it has none.
func (n *Node) Zone(node string) string {
	seat, _ := n.seatOf(node)
	return seat.Zone
}
