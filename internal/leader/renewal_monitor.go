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
	lastCheck      time.Time
	listeningSince time.Time // renewals may be missing until then because this node did not listen
	backoffs       map[string]*holdBackoff
	absentSince    map[string]time.Time // since when a node is held, or its lease has expired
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

// updateUnschedulable makes nodes that miss lease renewals unschedulable (held), so that due jobs start
// on others. It releases them when they renew again.
func (l *leader) updateUnschedulable(m *renewalMonitor, sessions map[string]*store.Session) {
	now := time.Now()
	if now.Sub(m.lastCheck) > 2*l.checkInterval() {
		m.listeningSince = now // this node stood still or did not lead, so earlier silence does not count
	}
	m.lastCheck = now
	if l.Node.Level() < raftfsm.Level2 { // older members do not know the Hold command
		return
	}
	maps.DeleteFunc(m.backoffs, func(node string, _ *holdBackoff) bool { return sessions[node] == nil })
	maps.DeleteFunc(m.absentSince, func(node string, _ time.Time) bool { return sessions[node] == nil })
	var cmds []*raftfsm.Command
	for _, node := range slices.Sorted(maps.Keys(sessions)) {
		sess := sessions[node]
		l.logIfNodeIsBack(m, node, sess, now)
		if cmd := l.holdOrReleaseCommand(m, node, sess, now); cmd != nil {
			cmds = append(cmds, cmd)
		}
	}
	if len(cmds) > 0 {
		l.commitHolds(m, cmds)
	}
}

// holdOrReleaseCommand returns the command that makes a node unschedulable (held) or releases it, nil if
// nothing has to change.
func (l *leader) holdOrReleaseCommand(m *renewalMonitor, node string, sess *store.Session, now time.Time) *raftfsm.Command {
	silentSince, term, err := l.silentSince(m, node, sess)
	if err != nil {
		return nil // this node no longer leads
	}
	wantHeld := l.decideUnschedulable(m.backoffOf(node), node, sess, silentSince, now)
	needless := sess.Expired || wantHeld && takesNoAttempts(sess) // it receives no attempts anyway
	if wantHeld == sess.Held || needless {
		return nil
	}
	body := &raftfsm.Hold{Node: node, Incarnation: sess.Incarnation, Term: term, Held: wantHeld}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Hold{Hold: body}}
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

// logIfNodeIsBack logs that a node renews its lease again, after it was unschedulable (held) or its lease
// had expired. It does so even if another leader has logged the node's absence.
func (l *leader) logIfNodeIsBack(m *renewalMonitor, node string, sess *store.Session, now time.Time) {
	since, wasAway := m.absentSince[node]
	switch away := sess.Held || sess.Expired; {
	case away && !wasAway:
		if m.absentSince == nil {
			m.absentSince = map[string]time.Time{}
		}
		m.absentSince[node] = now
	case !away && wasAway:
		delete(m.absentSince, node)
		l.Logger.Info("chronos: node renews its lease again; assigning it attempts", "node", node, "duration", now.Sub(since).Round(time.Millisecond))
	}
}

// silentSince returns from when the silence of a node counts, and this leader's Raft term. The time in
// which this leader did not listen does not count against a node. But it does not release one that is
// unschedulable already: that takes a renewal that has really arrived.
func (l *leader) silentSince(m *renewalMonitor, node string, sess *store.Session) (since time.Time, term uint64, err error) {
	lastRenewalOrElection, term, err := l.Node.SilentSince(node, sess.Incarnation)
	if err != nil {
		return time.Time{}, 0, err
	}
	if unschedulable := sess.Held; unschedulable {
		lastRenewal := l.Node.LastHeard(node, sess.Incarnation)
		return lastRenewal, term, nil
	}
	if m.listeningSince.After(lastRenewalOrElection) {
		return m.listeningSince, term, nil
	}
	return lastRenewalOrElection, term, nil
}

// decideUnschedulable reports whether a node must receive no new attempts, because it misses lease
// renewals or was replaced as leader. It notes the finding in the node's backoff.
func (l *leader) decideUnschedulable(backoff *holdBackoff, node string, sess *store.Session, silentSince, now time.Time) bool {
	if l.Node.Deposed(node, sess.Incarnation) { // it led before, and has been silent since the election
		backoff.holdDeposed(now)
		return true
	}
	silent := now.Sub(silentSince) > l.toleratedSilence()
	return backoff.update(now, silent, sess.Held, l.Lease)
}

// toleratedSilence returns how long a node may be silent and still receive attempts: two and a half
// times the gap between renewals, which is 1.25 s with a lease of 5 s.
func (l *leader) toleratedSilence() time.Duration {
	return l.Lease * missedHalfRenewals / 2 / RenewalsPerLease
}

// backoffOf returns the history of a node's missed renewals, and creates it at the first call.
func (m *renewalMonitor) backoffOf(node string) *holdBackoff {
	b := m.backoffs[node]
	if b == nil {
		b = &holdBackoff{}
		if m.backoffs == nil {
			m.backoffs = map[string]*holdBackoff{}
		}
		m.backoffs[node] = b
	}
	return b
}

// holdDeposed notes that a former leader is unschedulable (held), because it fell silent and was
// replaced. That does not make later holds longer: an election begins long before two renewals are
// missed.
func (b *holdBackoff) holdDeposed(now time.Time) { b.lastHeld, b.renewingSince = now, time.Time{} }

// update notes whether a node is silent (misses lease renewals), and decides whether it has to be
// unschedulable (held). A silent node has to. A held one stays so until it has renewed without a gap
// for its probation, which grows with each hold.
func (b *holdBackoff) update(now time.Time, silent, isHeld bool, lease time.Duration) (wantHeld bool) {
	if silent {
		if !isHeld && !b.silenceIsCounted() {
			b.countHold(now, lease)
		}
		b.renewingSince = time.Time{} // the probation starts over
		return true
	}
	if b.renewingSince.IsZero() {
		b.renewingSince = now
	}
	return isHeld && now.Sub(b.renewingSince) < b.probation(lease)
}

// silenceIsCounted reports whether the leader has already decided to make the node unschedulable (held)
// for its present silence. It may see the same silence again before that decision is committed.
func (b *holdBackoff) silenceIsCounted() bool {
	wasEverHeld, renewsAgain := !b.lastHeld.IsZero(), !b.renewingSince.IsZero()
	return wasEverHeld && !renewsAgain
}

// countHold counts that a node becomes unschedulable (held). If the last time was long ago, the count
// starts over.
func (b *holdBackoff) countHold(now time.Time, lease time.Duration) {
	longestProbation := probationLeasesMax * lease
	if now.Sub(b.lastHeld) > 2*longestProbation {
		b.holds = 0
	}
	b.holds++
	b.lastHeld = now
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
