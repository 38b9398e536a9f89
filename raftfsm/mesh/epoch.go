package mesh

import (
	"strconv"
	"strings"
)

// Epoch says how often a cluster was recovered from the loss of its majority, and by which list of
// members: "2-5f0c93a1b2c4". A cluster that was never recovered is at Unrecovered. The epoch "" is
// that of a node which has no state yet, or does not know its epoch yet. It matches every other.
//
// Members that a recovery has left behind stay at an earlier epoch permanently. Their log has
// diverged from that of the cluster, so the two must not exchange anything.
type Epoch string

// Unrecovered is the epoch in which a cluster begins.
const Unrecovered Epoch = "0"

// Relation says how another node's epoch compares to this node's.
type Relation int

// The relations.
const (
	Same  Relation = iota // or one of the two is ""
	Older                 // the other node was left behind
	Newer                 // this node was left behind
	Apart                 // both were recovered, with different lists of members
)

// Number returns how often the cluster was recovered from a lost majority: 2 for "2-5f0c93a1b2c4".
func (e Epoch) Number() uint64 {
	digits, _, _ := strings.Cut(string(e), "-")
	n, _ := strconv.ParseUint(digits, 10, 64) // anything else than a number counts as 0
	return n
}

// Compare returns whether other is from an earlier (Older) or later (Newer) recovery of the cluster
// than e. Apart means equally many recoveries, with different members. "" is unknown, and matches
// all.
func (e Epoch) Compare(other Epoch) Relation {
	switch {
	case e == "" || other == "" || e == other:
		return Same
	case other.Number() < e.Number():
		return Older
	case other.Number() > e.Number():
		return Newer
	}
	return Apart
}
