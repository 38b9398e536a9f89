package overdue

import "time"

// Contact describes how well a node of a cluster knows what the others have done.
type Contact struct {
	Alive   bool      // it keeps its lease
	Behind  bool      // it has not applied what the leader had one renewal before
	Removed bool      // it is not a member any more
	Last    time.Time // when it made the newest lease renewal that a leader has answered
}

// looksPerLease is how often a node that is not current checks whether it is again.
const looksPerLease = 10

// isCurrent reports whether this node is current enough to report overdue jobs. Without its leader,
// or behind it, the node may have missed a success: then it waits for one lease before it trusts
// its own state. A removed node never learns of another success, so it reports nothing.
func (m *Monitor) isCurrent() bool {
	if m.cfg.Contact == nil {
		return true
	}
	c := m.cfg.Contact()
	return m.stale.isTrusted(c, m.cfg.Lease) && !c.Removed
}

// untilCurrent returns how long to wait before asking isCurrent again.
func (m *Monitor) untilCurrent() time.Duration {
	if m.cfg.Contact().Removed {
		return sleepMax // it may become a member again
	}
	return m.cfg.Lease / looksPerLease
}

// staleness records how long this node may have missed successes.
type staleness struct {
	since time.Time // zero: it has missed none
	asked time.Time // when it was stale most recently
}

// isTrusted reports whether this node may call jobs overdue. A node that has lost its leader, or is
// behind it, may have missed a success, and waits for a lease. After that it reports all the same,
// because nobody else may be there to do so.
func (s *staleness) isTrusted(c Contact, lease time.Duration) bool {
	now := time.Now()
	alive := c.Alive && !c.Removed
	if alive && !c.Behind {
		s.since = time.Time{}
		return true
	}
	// The wait starts over if the node may have been current in between, unnoticed.
	leaderAnsweredSince := c.Last.After(s.since)
	behindAllAlong := alive && now.Sub(s.asked) <= lease/2 // the last call, a moment ago, found it stale, too
	if s.since.IsZero() || leaderAnsweredSince && !behindAllAlong {
		s.since = now
	}
	s.asked = now
	return now.Sub(s.since) >= lease
}
