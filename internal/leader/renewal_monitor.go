package leader

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// renewalMonitor remembers which nodes have missed lease renewals. Long before the lease of such a
// node expires, the leader holds it. A held node is unschedulable: it keeps its attempts and
// receives no new ones, so that due jobs start in time on the others. A new leader also holds its
// predecessor, if the silence of that one led to the election.
//
// A node is released with its next renewal, unless it was held before. A node whose renewals keep
// coming late has to renew steadily for some time first (holdBackoff).
type renewalMonitor struct {
	looked         time.Time // when the leader last looked
	listeningSince time.Time // renewals may be missing until then because this node did not listen
	nodes          map[string]*holdBackoff
	away           map[string]time.Time // since when a node is held, or its lease has expired
	commitFailures retryLog
}

// holdBackoff makes a node wait longer each time it is held.
type holdBackoff struct {
	holds         int       // since it was last steady for long
	lastHeld      time.Time // when it was held last
	renewingSince time.Time // since when it has renewed without a gap; zero: it misses renewals
}

const (
	// missedHalfRenewals is how many renewals may be missing before a node is held, counted in halves:
	// two whole ones, and half of one that is late.
	missedHalfRenewals = 5
	// probationLeasesMax limits how long a node has to renew steadily, in leases. A node that was last held
	// twice as long ago starts over.
	probationLeasesMax = 12
)

// holdSilentNodes makes nodes that miss lease renewals unschedulable (held), so that due jobs start
// on others. It releases them when they renew again.
func (l *leader) holdSilentNodes(m *renewalMonitor, sessions map[string]*store.Session) {
	now := time.Now()
	if now.Sub(m.looked) > 2*l.lookEvery() {
		m.listeningSince = now // this node stood still or did not lead, so earlier silence does not count
	}
	m.looked = now
	if l.Node.Level() < raftfsm.Level2 { // older members do not know the Hold command
		return
	}
	maps.DeleteFunc(m.nodes, func(node string, _ *holdBackoff) bool { return sessions[node] == nil })
	maps.DeleteFunc(m.away, func(node string, _ time.Time) bool { return sessions[node] == nil })
	var cmds []*raftfsm.Command
	for _, node := range slices.Sorted(maps.Keys(sessions)) {
		sess := sessions[node]
		l.logReturn(m, node, sess, now)
		term, wantHeld, err := l.mustHold(m, node, sess, now)
		needless := sess.Expired || wantHeld && sess.Capacity == 0 // it receives no attempts anyway
		if err != nil || wantHeld == sess.Held || needless {
			continue
		}
		body := &raftfsm.Hold{Node: node, Incarnation: sess.Incarnation, Term: term, Held: wantHeld}
		cmds = append(cmds, &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Hold{Hold: body}})
	}
	if len(cmds) > 0 {
		l.commitHolds(m, cmds)
	}
}

// commitHolds commits commands that make nodes unschedulable (held) or release them, and logs each node
// that is newly held. It tries once and briefly, because the leader's next look decides again.
func (l *leader) commitHolds(m *renewalMonitor, cmds []*raftfsm.Command) {
	ctx, cancel := context.WithTimeout(l.ctx, l.Lease/RenewalsPerLease)
	defer cancel()
	results, err := l.Node.Propose(ctx, cmds)
	m.commitFailures.note(l.ctx, l.Logger, err, "chronos: cannot commit which nodes are unschedulable; retrying", "")
	for i, res := range results {
		if h := cmds[i].GetHold(); res.Changed && h.Held {
			l.Logger.Warn("chronos: node missed lease renewals; assigning it no new attempts", "node", h.Node)
		}
	}
}

// logReturn logs that a node renews its lease again, after it was unschedulable (held) or its lease
// had expired. It does so even if another leader has logged the node's absence.
func (l *leader) logReturn(m *renewalMonitor, node string, sess *store.Session, now time.Time) {
	since, wasAway := m.away[node]
	switch away := sess.Held || sess.Expired; {
	case away && !wasAway:
		if m.away == nil {
			m.away = map[string]time.Time{}
		}
		m.away[node] = now
	case !away && wasAway:
		delete(m.away, node)
		l.Logger.Info("chronos: node renews its lease again; assigning it attempts", "node", node, "duration", now.Sub(since).Round(time.Millisecond))
	}
}

// mustHold reports whether a node has to be unschedulable, because it misses lease renewals or was
// replaced as leader. It also returns in which term that was found.
func (l *leader) mustHold(m *renewalMonitor, node string, sess *store.Session, now time.Time) (term uint64, held bool, err error) {
	heard, term, err := l.Node.LastSign(node, sess.Incarnation) // its last sign of life
	if err != nil {
		return 0, false, err
	}
	if m.listeningSince.After(heard) { // silence counts only while this leader listened
		heard = m.listeningSince
	}
	if sess.Held { // unschedulable already: only a renewal that really arrived releases it
		heard = l.Node.Sign(node, sess.Incarnation)
	}
	b := m.backoffOf(node)
	if l.Node.Deposed(node, sess.Incarnation) { // it led before, and has been silent since the election
		b.holdDeposed(now)
		return term, true, nil
	}
	silenceMax := l.Lease * missedHalfRenewals / 2 / RenewalsPerLease // two and a half times the gap between renewals
	silent := now.Sub(heard) > silenceMax
	return term, b.mustHold(now, silent, sess.Held, l.Lease), nil
}

// backoffOf returns the history of a node's missed renewals, and creates it at the first call.
func (m *renewalMonitor) backoffOf(node string) *holdBackoff {
	b := m.nodes[node]
	if b == nil {
		b = &holdBackoff{}
		if m.nodes == nil {
			m.nodes = map[string]*holdBackoff{}
		}
		m.nodes[node] = b
	}
	return b
}

// holdDeposed notes that a former leader is unschedulable (held), because it fell silent and was
// replaced. That does not make later holds longer: an election begins long before two renewals are
// missed.
func (b *holdBackoff) holdDeposed(now time.Time) { b.lastHeld, b.renewingSince = now, time.Time{} }

// mustHold reports whether a node has to be unschedulable now. silent says that it misses renewals,
// and held that it is unschedulable already. It also counts these holds: the more a node has had,
// the longer it has to renew steadily (its probation) before it is released.
func (b *holdBackoff) mustHold(now time.Time, silent, held bool, lease time.Duration) bool {
	silentSinceLastHold := b.renewingSince.IsZero() && !b.lastHeld.IsZero()
	switch {
	case silent && !held && silentSinceLastHold:
		return true // this hold is counted already; its command is not committed yet
	case silent && !held: // a new hold
		if now.Sub(b.lastHeld) > 2*probationLeasesMax*lease {
			b.holds = 0 // the last time is long ago
		}
		b.holds++
		b.lastHeld, b.renewingSince = now, time.Time{}
		return true
	case silent: // held already: its probation starts over
		b.renewingSince = time.Time{}
		return true
	}
	if b.renewingSince.IsZero() {
		b.renewingSince = now
	}
	return held && now.Sub(b.renewingSince) < b.probation(lease)
}

// probation returns how long an unschedulable (held) node has to renew its lease without a gap before
// it receives attempts again. That is no time after the first hold, one lease after the second, and
// then doubles up to a limit.
func (b *holdBackoff) probation(lease time.Duration) time.Duration {
	if b.holds <= 1 {
		return 0
	}
	return min(lease<<min(b.holds-2, 4), probationLeasesMax*lease) // the inner min prevents an overflow
}
