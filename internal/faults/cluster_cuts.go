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

// waysOf lists which connections a cut of some kind interrupts, each with its direction. with is
// the other node if a pair is separated.
func waysOf(kind, node, with string, names []string) (ways []way) {
	for _, a := range names {
		for _, b := range names {
			switch {
			case a == b:
			case kind == cutAll, kind == cutAlone && (a == node || b == node), kind == cutDeaf && b == node, kind == cutMute && a == node,
				kind == cutPair && (a == node && b == with || a == with && b == node):
				ways = append(ways, way{a, b})
			}
		}
	}
	return ways
}

// severed is what became of the nodes while the network was cut.
type severed struct {
	cut, heal  event
	kept       int           // attempts that the node began, or went on to begin, while it was alone
	last       time.Duration // after the cut
	untilStart time.Duration // until the first start committed after the cut by those who have a majority; 0: none
	wrong      []string
}

// findCuts finds every time in the journal at which the network was cut, and checks what happened
// then.
func findCuts(k *checker, lease time.Duration) (all []*severed) {
	for i, e := range k.journal {
		if e.Kind != "cut" {
			continue
		}
		to := slices.IndexFunc(k.journal[i:], func(h event) bool { return h.Kind == "heal" })
		if to < 0 {
			continue
		}
		s := &severed{cut: e, heal: k.journal[i+to]}
		s.checkStarts(k, lease)
		all = append(all, s)
	}
	return all
}

// checkStarts checks which attempts started during a cut. A node that was cut off may not start
// anything after its lease has expired, nor anything that was committed after the cut. The others
// must start something.
func (s *severed) checkStarts(k *checker, lease time.Duration) {
	firstNewToken := k.firstTokenAfter(s.cut.T)
	for _, e := range k.journal[s.cut.pos:s.heal.pos] {
		if e.Kind != "start" {
			continue
		}
		since := time.Duration(e.Mono - s.cut.Mono)
		switch alone := s.cut.Text == cutAll || s.cut.Text != cutPair && e.Node == s.cut.Node; {
		case !alone && e.Token >= firstNewToken && s.untilStart == 0:
			s.untilStart = since
		case !alone:
		case since > lease:
			s.wrong = append(s.wrong, fmt.Sprintf("started %v after the cut, beyond its lease: %s", since, e))
		case e.Token >= firstNewToken && s.cut.Text != cutMute: // a mute one hears what the others commit
			s.wrong = append(s.wrong, fmt.Sprintf("started what was committed after the cut: %s", e))
		default:
			s.kept, s.last = s.kept+1, since
		}
	}
	if s.cut.Text != cutAll && s.untilStart == 0 && time.Duration(s.heal.Mono-s.cut.Mono) > lease+resolveLimit {
		s.wrong = append(s.wrong, "the majority started nothing")
	}
}

// firstTokenAfter returns the lowest fencing token of the executions created after t, or
// math.MaxUint64. Tokens grow with the log, so all from this one on were committed after t.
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

func (s *severed) String() string {
	who := s.cut.Node
	if who == "" {
		who = "everybody"
	}
	return fmt.Sprintf("%s %s for %v: %d starts there, the last after %v; the others' first one committed after the cut: %v",
		who, s.cut.Text, time.Duration(s.heal.Mono-s.cut.Mono).Round(time.Millisecond), s.kept, s.last.Round(time.Millisecond),
		s.untilStart.Round(time.Millisecond))
}

// cutFigures describes all cuts in a few figures, for the log of the test.
func cutFigures(all []*severed) string {
	leaderCut, otherCut, kinds := []time.Duration{}, []time.Duration{}, map[string]int{}
	for _, s := range all {
		kinds[s.cut.Text]++
		switch {
		case s.untilStart == 0:
		case strings.Contains(s.cut.Op, "leader"):
			leaderCut = append(leaderCut, s.untilStart)
		default:
			otherCut = append(otherCut, s.untilStart)
		}
	}
	return fmt.Sprintf("cuts: %v\nthe leader cut off, to the first start committed after it: %s\nanother one: %s", kinds, distribution(leaderCut), distribution(otherCut))
}
