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

// isCurrent reports whether this node may report overdue jobs. A node that has lost its leader or lags
// behind may not know of a success, so it first waits for the duration cfg.Lease. A node that was removed
// from the cluster reports nothing.
func (m *Monitor) isCurrent() bool {
	if m.cfg.Contact == nil { // no cluster
		return true
	}
	contact := m.cfg.Contact()
	return m.stale.isTrusted(contact, m.cfg.Lease) && !contact.Removed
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
	since         time.Time // zero: it has missed none
	lastSeenStale time.Time // when it was stale most recently
}

// isTrusted reports whether this node may call jobs overdue. A node that has lost its leader or lags
// behind is stale: it may not know of a success. It then stays silent for the duration lease. After that
// it reports anyway, because no other node may be left to do so.
func (s *staleness) isTrusted(contact Contact, lease time.Duration) bool {
	now := time.Now()
	hasLeader := contact.Alive && !contact.Removed
	if hasLeader && !contact.Behind {
		s.since = time.Time{}
		return true
	}
	// The wait starts over if the node may have been current in between, unnoticed.
	leaderAnsweredSince := contact.Last.After(s.since)
	behindAllAlong := hasLeader && now.Sub(s.lastSeenStale) <= lease/2 // the last call, a moment ago, found it stale, too
	if s.since.IsZero() || (leaderAnsweredSince && !behindAllAlong) {
		s.since = now
	}
	s.lastSeenStale = now
	return now.Sub(s.since) >= lease
}
