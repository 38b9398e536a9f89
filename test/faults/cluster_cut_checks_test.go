package faults

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// How a network can be cut: the text of a "cut" in the journal, which also names
// the node that is alone.
const (
	cutAlone = "alone" // a node and all others hear nothing of each other
	cutDeaf  = "deaf"  // a node hears nobody, and is heard
	cutMute  = "mute"  // a node is not heard, and hears
	cutPair  = "pair"  // a node and the leader hear nothing of each other; the third one hears both
	cutAll   = "all"   // nobody hears anybody
)

// blockedDirections lists the directions between the named nodes that a kind of network partition blocks. node
// is the one that is cut off; for cutPair it is cut off only from peer.
func blockedDirections(kind, node, peer string, names []string) (blocked []direction) {
	for _, from := range names {
		for _, to := range names {
			switch {
			case from == to:
			case kind == cutAll,
				kind == cutAlone && (from == node || to == node),
				kind == cutDeaf && to == node,   // it cannot receive
				kind == cutMute && from == node, // it cannot send
				kind == cutPair && (from == node && to == peer || from == peer && to == node):
				blocked = append(blocked, direction{from, to})
			}
		}
	}
	return blocked
}

// partition is what became of the nodes while the network was cut.
type partition struct {
	cut, heal         event
	isolatedStarts    int           // attempts that the node began, or went on to begin, while it was alone
	lastIsolatedStart time.Duration // after the cut
	untilNewWork      time.Duration // until the first start committed after the cut by those who have a majority; 0: none
	violations        []string
}

// findPartitions returns the network partitions in the event log of a test, each from a "cut" event to
// the next "heal". It checks which attempts started during each, and stores any violations in the
// result.
func findPartitions(k *checker, lease time.Duration) (all []*partition) {
	for i, e := range k.journal {
		if e.Kind != "cut" {
			continue
		}
		healOffset := slices.IndexFunc(k.journal[i:], func(h event) bool { return h.Kind == "heal" })
		if healOffset < 0 {
			continue
		}
		s := &partition{cut: e, heal: k.journal[i+healOffset]}
		s.checkStarts(k, lease)
		all = append(all, s)
	}
	return all
}

// checkStarts checks the attempts that started during a network partition. A node without a
// majority may start nothing after its lease has expired, nor anything committed after the cut. The
// majority must start new work if the partition lasts long enough.
func (s *partition) checkStarts(k *checker, lease time.Duration) {
	kind := s.cut.Text
	firstNewToken := k.firstTokenAfter(s.cut.T) // from this fencing token on, work is newer than the cut
	for _, e := range k.journal[s.cut.pos:s.heal.pos] {
		if e.Kind != "start" {
			continue
		}
		sinceCut := time.Duration(e.Mono - s.cut.Mono)
		// If only a pair is separated, both still reach the third node.
		isolated := kind == cutAll || kind != cutPair && e.Node == s.cut.Node
		switch {
		case !isolated && e.Token >= firstNewToken && s.untilNewWork == 0:
			s.untilNewWork = sinceCut
		case !isolated:
		case sinceCut > lease:
			s.violations = append(s.violations, fmt.Sprintf("started %v after the cut, beyond its lease: %s", sinceCut, e))
		case e.Token >= firstNewToken && kind != cutMute: // a node that only cannot send still learns of commits
			s.violations = append(s.violations, fmt.Sprintf("started what was committed after the cut: %s", e))
		default: // legal: older work, or a mute node, within the lease
			s.isolatedStarts, s.lastIsolatedStart = s.isolatedStarts+1, sinceCut
		}
	}
	if kind != cutAll && s.untilNewWork == 0 && time.Duration(s.heal.Mono-s.cut.Mono) > lease+recoveryLimit {
		s.violations = append(s.violations, "the majority started nothing")
	}
}

// firstTokenAfter returns the lowest fencing token among the executions created after the time t,
// or math.MaxUint64 if there is none. Tokens grow with the Raft log, so any attempt with this token
// or a higher one was committed after t.
func (k *checker) firstTokenAfter(t int64) uint64 {
	first := uint64(math.MaxUint64)
	for _, j := range k.dump.Jobs {
		for _, r := range j.Rows {
			if r.Created > t && len(r.Tokens) > 0 {
				first = min(first, r.Tokens[0])
			}
		}
	}
	return first
}

// String describes a network partition for the test log: which node was cut off, how and for how
// long, what it still started, and how soon the other nodes started new work.
func (s *partition) String() string {
	who := s.cut.Node
	if who == "" {
		who = "everybody"
	}
	return fmt.Sprintf("%s %s for %v: %d starts there, the last after %v; the others' first one committed after the cut: %v",
		who, s.cut.Text, time.Duration(s.heal.Mono-s.cut.Mono).Round(time.Millisecond), s.isolatedStarts, s.lastIsolatedStart.Round(time.Millisecond),
		s.untilNewWork.Round(time.Millisecond))
}

// summarizePartitions summarizes the network partitions of a test for its log. It counts them by kind, and
// shows how long the majority of the nodes took to start new work, separately for partitions that
// cut off the leader and for the rest.
func summarizePartitions(partitions []*partition) string {
	leaderDelays, otherDelays, kinds := []time.Duration{}, []time.Duration{}, map[string]int{}
	for _, s := range partitions {
		kind, roleOfCutNode := s.cut.Text, s.cut.Op
		kinds[kind]++
		switch {
		case s.untilNewWork == 0: // no new work started during it, so there is no delay to show
		case strings.Contains(roleOfCutNode, "leader"):
			leaderDelays = append(leaderDelays, s.untilNewWork)
		default:
			otherDelays = append(otherDelays, s.untilNewWork)
		}
	}
	return fmt.Sprintf("cuts: %v\nthe leader cut off, to the first start committed after it: %s\nanother one: %s", kinds, distribution(leaderDelays), distribution(otherDelays))
}
