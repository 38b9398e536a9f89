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
	looked time.Time // when the leader last looked
	since  time.Time // renewals may be missing until then because this node did not listen
	nodes  map[string]*holdBackoff
	away   map[string]time.Time // since when a node is held, or its lease has expired
	holds  retryLog
}

// holdBackoff makes a node wait longer each time it is held.
type holdBackoff struct {
	holds  int       // since it was last steady for long
	held   time.Time // when it was held last
	steady time.Time // since when it has renewed without a gap; zero: it misses renewals
}

const (
	// missedHalves is how many renewals may be missing before a node is held, counted in halves:
	// two whole ones, and half of one that is late.
	missedHalves = 5
	// steadyMax limits how long a node has to renew steadily, in leases. A node that was last held
	// twice as long ago starts over.
	steadyMax = 12
)

// holdSilentNodes makes nodes that miss lease renewals unschedulable (held), so that due jobs start
// on others. It releases them when they renew again.
func (l *leader) holdSilentNodes(m *renewalMonitor, sessions map[string]*store.Session) {
	now := time.Now()
	if now.Sub(m.looked) > 2*l.lookEvery() {
		m.since = now // this node stood still, or did not lead
	}
	m.looked = now
	if l.Node.Level() < raftfsm.Level2 {
		return
	}
	maps.DeleteFunc(m.nodes, func(node string, _ *holdBackoff) bool { return sessions[node] == nil })
	maps.DeleteFunc(m.away, func(node string, _ time.Time) bool { return sessions[node] == nil })
	var cmds []*raftfsm.Command
	for _, node := range slices.Sorted(maps.Keys(sessions)) {
		sess := sessions[node]
		l.logReturn(m, node, sess, now)
		term, held, err := l.mustHold(m, node, sess, now)
		if err != nil || held == sess.Held || sess.Expired || held && sess.Capacity == 0 {
			continue
		}
		body := &raftfsm.Hold{Node: node, Incarnation: sess.Incarnation, Term: term, Held: held}
		cmds = append(cmds, &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Hold{Hold: body}})
	}
	if len(cmds) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, l.Lease/RenewalsPerLease)
	defer cancel()
	results, err := l.Node.Propose(ctx, cmds)
	m.holds.note(l.ctx, l.Logger, err, "chronos: cannot commit which nodes are unschedulable; retrying", "") // at the next look
	for i, res := range results {
		if h := cmds[i].GetHold(); res.Changed && h.Held {
			l.Logger.Warn("chronos: node missed lease renewals; assigning it no new attempts", "node", h.Node)
		}
	}
}

// logReturn logs that a node renews its lease again, after it was held or its lease had expired. It
// does so even if another leader has logged that.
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
	heard, term, err := l.Node.LastSign(node, sess.Incarnation)
	if err != nil {
		return 0, false, err
	}
	if m.since.After(heard) {
		heard = m.since
	}
	if sess.Held { // only a renewal releases it, not that there was no time to miss one
		heard = l.Node.Sign(node, sess.Incarnation)
	}
	b := m.backoffOf(node)
	if l.Node.Deposed(node, sess.Incarnation) {
		b.holdDeposed(now)
		return term, true, nil
	}
	return term, b.mustHold(now, now.Sub(heard) > l.Lease*missedHalves/2/RenewalsPerLease, sess.Held, l.Lease), nil
}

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

// holdDeposed holds a leader that fell silent and was replaced. It does not make later holds
// longer: the node has missed far less than two renewals.
func (b *holdBackoff) holdDeposed(now time.Time) { b.held, b.steady = now, time.Time{} }

// mustHold reports whether a node has to be unschedulable now. silent says that it misses renewals,
// and held that it is unschedulable already. After several times, a node has to renew steadily for
// longer before it is released.
func (b *holdBackoff) mustHold(now time.Time, silent, held bool, lease time.Duration) bool {
	switch {
	case silent && !held && b.steady.IsZero() && !b.held.IsZero():
		return true // proposed before, and not committed yet
	case silent && !held:
		if now.Sub(b.held) > 2*steadyMax*lease {
			b.holds = 0
		}
		b.holds++
		b.held, b.steady = now, time.Time{}
		return true
	case silent:
		b.steady = time.Time{}
		return held
	}
	if b.steady.IsZero() {
		b.steady = now
	}
	return held && now.Sub(b.steady) < b.steadyFor(lease)
}

// steadyFor is how long a node has to renew steadily before it is released.
func (b *holdBackoff) steadyFor(lease time.Duration) time.Duration {
	if b.holds <= 1 {
		return 0
	}
	return min(lease<<min(b.holds-2, 4), steadyMax*lease)
}
