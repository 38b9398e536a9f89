package agent

import (
	"time"
)

// Between starved nodes, the answer to a renewal takes longer than the usual lease allows. A node then commits a longer
// lease in its session. It relies only on what is committed, because every later leader knows that.

const (
	// starvedLag is the least wait for a processor that counts as starving, however short the usual lease is.
	starvedLag = 500 * time.Millisecond
	// lagsPerLease lets the holder's part of a lease cover five waits for a processor: four for a renewal and its answer,
	// and one until the next renewal.
	lagsPerLease = 8
)

// presentLength returns the lease that every leader grants this node.
func (l *lease) presentLength() time.Duration {
	return max(l.length(), time.Duration(l.lengthened.Load()))
}

// lengthFor returns the lease that a lag needs, 0 if the usual one is enough or must not grow.
func (l *lease) lengthFor(lag time.Duration) time.Duration {
	needed := lag * lagsPerLease
	if lag < starvedLag || needed <= l.length() || l.a.cfg.Cluster.FixedLease {
		return 0
	}
	return needed
}

// wantedLength returns the lease for this node's session, 0 for the usual one. It is a multiple of the usual one, so
// that it seldom changes. It does not shrink while the answers would be too slow for that.
func (l *lease) wantedLength() time.Duration {
	_, lag := l.a.node.Lag()
	wanted := (l.lengthFor(lag) + l.length() - 1).Truncate(l.length())
	if time.Since(l.a.LastContact()) > max(wanted, l.length())/3 {
		return max(wanted, time.Duration(l.lengthened.Load()))
	}
	return wanted
}

// needsOtherLength reports whether the session may have another lease than this node wants.
func (l *lease) needsOtherLength() bool {
	return l.lengthInDoubt.Load() || l.wantedLength() != time.Duration(l.lengthened.Load())
}

// requestLength returns the lease for a session that is about to be proposed. A shorter one counts at once, because
// the leader may know it before this node has an answer. The caller holds the session lock.
func (l *lease) requestLength() time.Duration {
	wanted := l.wantedLength()
	if had := l.lengthened.Load(); had != int64(wanted) {
		l.lengthened.Store(min(had, int64(wanted)))
		l.lengthInDoubt.Store(true)
	}
	return wanted
}

// grantLength notes that the log has accepted a requested lease. The caller holds the session lock.
func (l *lease) grantLength(length time.Duration) {
	l.lengthened.Store(int64(length))
	l.lengthInDoubt.Store(false)
}

// starvesUnannounced reports whether this node needs a longer lease for its own lag than the leaders know of.
func (l *lease) starvesUnannounced() bool {
	own, _ := l.a.node.Lag()
	return l.lengthFor(own) > l.presentLength()
}

// starvedReprieveEnd returns until when a node keeps its attempts while it commits a longer lease, which takes longer
// than the usual one lasts. Only its present lag counts, so the reprieve ends soon after it has a processor again.
func (l *lease) starvedReprieveEnd() time.Time {
	own, _ := l.a.node.Lag()
	return l.lastAnswered.Load().Add(l.lengthFor(own) * holderTenths / 10)
}
