package votes

import (
	"slices"
	"time"
)

// Member is what the leader knows about a member of its cluster.
type Member struct {
	Node      string
	Zone      string // "" if it has none
	Self      bool   // it is the leader
	Voter     bool
	Managed   bool // the leader decides whether it votes
	Ephemeral bool // it does not come back after it has ended
	Stopping  bool // its stop has begun: it drains, and may be killed at any moment
	Leaving   bool // it is closing
	Present   bool // the leader has heard from it a moment ago
	// Confirmed reports whether the leader has also heard from the member since the last node began to stop or to
	// close. Nodes often go together, and a killed node must not count for the majority that the others leave behind.
	Confirmed bool
	Dead      bool          // it has been silent for long
	Fit       bool          // it renews its lease, and is up to date
	FitFor    time.Duration // how long it has been fit without a break
}

// Stays reports whether a member is a voter that is present, and neither stops nor closes.
func (m Member) Stays() bool { return m.Voter && m.keepsRunning() }

// StillVotes reports whether a member is a voter that is present and not closing. It may be draining.
func (m Member) StillVotes() bool { return m.Voter && m.isOpen() }

// MayGetVote reports whether a member could take over a vote, now or when it has caught up. A stopping member
// can do so only if it comes back with its disk after a kill.
func (m Member) MayGetVote() bool {
	if m.Stopping && m.Ephemeral {
		return false
	}
	return m.Managed && !m.Voter && m.isOpen()
}

// IsSpare reports whether a member could take over a vote now.
func (m Member) IsSpare() bool { return m.MayGetVote() && m.Fit }

// isReadySpare reports whether a member is a spare that is confirmed, and does not stop.
func (m Member) isReadySpare() bool { return m.IsSpare() && m.Confirmed && !m.Stopping }

// isOpen reports whether a member is present, and not closing.
func (m Member) isOpen() bool { return m.Present && !m.Leaving }

// keepsRunning reports whether a member is present, and neither stops nor closes.
func (m Member) keepsRunning() bool { return m.isOpen() && !m.Stopping }

func (m Member) isVoter() bool { return m.Voter }

// WithLastResort returns the members unchanged if any member that votes, or may vote, keeps running. Otherwise it
// returns them as if none were stopping: nodes that all stop together need a majority for their results and for the
// last backup.
func WithLastResort(members []Member) []Member {
	for _, m := range members {
		if (m.Voter || m.Managed) && m.keepsRunning() {
			return members
		}
	}
	return WithoutStops(members)
}

// WithoutStops returns a copy of the members in which none is stopping.
func WithoutStops(members []Member) []Member {
	members = slices.Clone(members)
	for i := range members {
		members[i].Stopping = false
	}
	return members
}

// Count returns how many members match.
func Count(members []Member, matches func(Member) bool) (n int) {
	for _, m := range members {
		if matches(m) {
			n++
		}
	}
	return n
}
