package raftfsm

import (
	"testing"
	"time"
)

// Only refusals without a long pause and without another answer in between count as one streak.
func TestRefusalStreaks(t *testing.T) {
	// Each attempt comes 100 ms after the one before: r refused, m made, . unclear, a space none.
	for attempts, want := range map[string]time.Duration{
		"r":            0,
		"rrrrrrrrrrr":  time.Second,
		"rrrrrmrrrrr":  400 * time.Millisecond,
		"rrrrr.rrrrr":  400 * time.Millisecond,
		"r   r":        400 * time.Millisecond,
		"r    r":       0,
		"rrrrrrrrrrrm": 0,
		"rrrrrRR":      100 * time.Millisecond, // R: another incarnation
	} {
		var s refusalStreaks
		got := time.Duration(0)
		for i, a := range attempts {
			at, incarnation := time.Unix(0, 0).Add(time.Duration(i)*ContactEvery), uint64(1)
			switch a {
			case 'R':
				incarnation = 2
				fallthrough
			case 'r':
				got = s.note("a", incarnation, ContactRefused, at)
			case 'm':
				got = s.note("a", incarnation, ContactMade, at)
			case '.':
				got = s.note("a", incarnation, ContactUnclear, at)
			}
		}
		if got != want {
			t.Errorf("%q: refused for %v, want %v", attempts, got, want)
		}
	}
}
