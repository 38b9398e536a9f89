package leader

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// renewalMonitor remembers which nodes have missed lease renewals. Long before the lease of such a
// node expires, the leader makes it unschedulable: it keeps its attempts and receives no new ones, so
// that due jobs start in time on the others. A new leader does the same to its predecessor, if the
// silence of that one led to the election.
//
// After its first silence, a node is schedulable again with its next renewal. A node whose renewals
// keep coming late has to renew steadily for some time first (silenceHistory).
type renewalMonitor struct {
	lastCheck      time.Time
	listeningSince time.Time // renewals may be missing until then because this node did not listen
	histories      map[string]*silenceHistory
	absentSince    map[string]time.Time // since when a node is unschedulable, or its lease has expired
	commitFailures logonce.Condition
}

// isUnschedulable reports whether the committed state assigns a node no new attempts for its silence.
func isUnschedulable(sess *store.Session) bool { return sess.Held }

// silenceHistory says how often a node has missed lease renewals, so that it waits longer each time.
type silenceHistory struct {
	silences      int       // since it was last steady for long
	lastSilence   time.Time // when the newest was noticed
	renewingSince time.Time // since when it has renewed without a gap; zero: it misses renewals
}

const (
	// missedHalfRenewals is how many renewals may be missing before a node is silent, counted in halves:
	// two whole ones, and half of one that is late.
	missedHalfRenewals = 5
	// probationLeasesMax limits how long a node has to renew steadily, in leases. A node that last fell silent
	// twice as long ago starts over.
	probationLeasesMax = 12
)

// updateUnschedulable makes nodes that miss lease renewals unschedulable, so that due jobs start on
// others. It makes them schedulable when they renew again.
func (l *leader) updateUnschedulable(sessions map[string]*store.Session) {
	now := time.Now()
	if now.Sub(l.renewals.lastCheck) > 2*l.checkInterval() {
		l.renewals.listeningSince = now // this node stood still or did not lead, so earlier silence does not count
	}
	l.renewals.lastCheck = now
	maps.DeleteFunc(l.renewals.histories, func(node string, _ *silenceHistory) bool { return sessions[node] == nil })
	maps.DeleteFunc(l.renewals.absentSince, func(node string, _ time.Time) bool { return sessions[node] == nil })
	var cmds []*raftfsm.Command
	for _, node := range slices.Sorted(maps.Keys(sessions)) {
		sess := sessions[node]
		l.logIfNodeIsBack(node, sess, now)
		if cmd := l.schedulabilityCommand(node, sess, now); cmd != nil {
			cmds = append(cmds, cmd)
		}
	}
	if len(cmds) > 0 {
		l.commitSchedulable(cmds)
	}
}

// schedulabilityCommand returns the Hold command that stops or resumes the assignment of attempts to a
// node, or says whether its disk is full. It returns nil if nothing has to change.
func (l *leader) schedulabilityCommand(node string, sess *store.Session, now time.Time) *raftfsm.Command {
	silentSince, term, err := l.silentSince(node, sess)
	if err != nil {
		return nil // this node no longer leads
	}
	wantUnschedulable := l.decideUnschedulable(node, sess, silentSince, now)
	if wantUnschedulable && takesNoAttempts(sess) { // it receives no attempts anyway
		wantUnschedulable = isUnschedulable(sess)
	}
	diskFull, known := l.Node.IsDiskFull(node)
	if !known || wantUnschedulable {
		diskFull = sess.DiskFull
	}
	if sess.Expired || (wantUnschedulable == isUnschedulable(sess) && diskFull == sess.DiskFull) {
		return nil
	}
	body := &raftfsm.Hold{Node: node, Incarnation: sess.Incarnation, Term: term, Held: wantUnschedulable, DiskFull: diskFull}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_Hold{Hold: body}}
}

// commitSchedulable commits Hold commands, which stop (Held) or resume the assignment of attempts to a node,
// and logs each stop. It tries once and briefly, because the leader's next check decides again.
func (l *leader) commitSchedulable(cmds []*raftfsm.Command) {
	ctx, cancel := context.WithTimeout(l.ctx, l.Lease/RenewalsPerLease)
	defer cancel()
	results, err := l.Node.Propose(ctx, cmds)
	l.logTry(&l.renewals.commitFailures, err, "chronos: cannot commit which nodes are unschedulable; retrying")
	for i, res := range results {
		if h := cmds[i].GetHold(); res.Changed && h.Held {
			l.Logger.Warn("chronos: node missed lease renewals; assigning it no new attempts", "node", h.Node,
				"advice", "check that node's process and network; if all followers are named, check the leader's cluster port")
		}
	}
}

// logIfNodeIsBack logs that a node renews its lease again, after it was unschedulable or its lease
// had expired. It does so even if another leader has logged the node's absence.
func (l *leader) logIfNodeIsBack(node string, sess *store.Session, now time.Time) {
	since, wasAway := l.renewals.absentSince[node]
	switch away := isUnschedulable(sess) || sess.Expired; {
	case away && !wasAway:
		l.renewals.absentSince[node] = now
	case !away && wasAway:
		delete(l.renewals.absentSince, node)
		l.Logger.Info("chronos: node renews its lease again; assigning it attempts", "node", node, "duration", now.Sub(since).Round(time.Millisecond))
	}
}

// silentSince returns since when a node counts as silent, and this leader's Raft term. Normally that is
// since its last lease renewal. A node is not blamed for a time in which this one did not lead or stood still.
func (l *leader) silentSince(node string, sess *store.Session) (since time.Time, term uint64, err error) {
	since, term, err = l.Node.SilentSince(node, sess.Incarnation)
	switch {
	case err != nil:
		return time.Time{}, 0, err
	case isUnschedulable(sess): // it was found silent before, so only a real renewal counts
		since = l.Node.LastHeard(node, sess.Incarnation)
	case since.Before(l.renewals.listeningSince):
		since = l.renewals.listeningSince
	}
	return since, term, nil
}

// decideUnschedulable reports whether a node must receive no new attempts, because it misses lease
// renewals, has only just resumed them, or was replaced as leader. It updates the node's history.
func (l *leader) decideUnschedulable(node string, sess *store.Session, silentSince, now time.Time) bool {
	if node == l.Name && isUnschedulable(sess) && sess.Incarnation != l.Incarnation() {
		return true // this node has lost its lease, and starts nothing under that session
	}
	history := l.renewals.historyOf(node)
	if l.Node.Deposed(node, sess.Incarnation) { // it led before, and has been silent since the election
		history.noteDeposed(now)
		return true
	}
	silent := now.Sub(silentSince) > l.toleratedSilence()
	history.note(now, silent, isUnschedulable(sess), l.Lease)
	return history.isSilentOrOnProbation(now, isUnschedulable(sess), l.Lease)
}

// toleratedSilence returns how long a node may be silent and still receive attempts: two and a half
// times the gap between renewals, which is 1.25 s with a lease of 5 s.
func (l *leader) toleratedSilence() time.Duration {
	return l.Node.Stretch(l.Lease * missedHalfRenewals / 2 / RenewalsPerLease)
}

// historyOf returns the history of a node's silences, and creates it at the first call.
func (m *renewalMonitor) historyOf(node string) *silenceHistory {
	if m.histories[node] == nil {
		m.histories[node] = &silenceHistory{}
	}
	return m.histories[node]
}

// noteDeposed notes that a former leader fell silent and was replaced. That does not raise its count
// of silences, because a much shorter silence is enough to cause an election.
func (h *silenceHistory) noteDeposed(now time.Time) {
	h.lastSilence = now
	h.renewingSince = time.Time{}
}

// note records whether a node is silent (misses lease renewals) at this check. It counts the silences that
// make the node unschedulable, because each one lengthens its wait for new attempts.
func (h *silenceHistory) note(now time.Time, silent, alreadyUnschedulable bool, lease time.Duration) {
	if !silent {
		if h.renewingSince.IsZero() {
			h.renewingSince = now
		}
		return
	}
	if !alreadyUnschedulable && !h.wasSilentAtLastCheck() {
		h.countSilence(now, lease)
	}
	h.renewingSince = time.Time{}
}

// isSilentOrOnProbation reports whether a node misses lease renewals, or is unschedulable and has not
// yet renewed steadily for long enough.
func (h *silenceHistory) isSilentOrOnProbation(now time.Time, unschedulable bool, lease time.Duration) bool {
	if silent := h.renewingSince.IsZero(); silent {
		return true
	}
	return unschedulable && now.Sub(h.renewingSince) < h.probation(lease)
}

// wasSilentAtLastCheck reports whether a node was found silent, and has not been seen to renew since.
func (h *silenceHistory) wasSilentAtLastCheck() bool {
	wasEverSilent := !h.lastSilence.IsZero()
	renewsAgain := !h.renewingSince.IsZero()
	return wasEverSilent && !renewsAgain
}

// countSilence counts that a node has begun to miss lease renewals. If the last time was long ago, the
// count starts over.
func (h *silenceHistory) countSilence(now time.Time, lease time.Duration) {
	longestProbation := probationLeasesMax * lease
	if now.Sub(h.lastSilence) > 2*longestProbation {
		h.silences = 0
	}
	h.silences++
	h.lastSilence = now
}

// probation returns how long an unschedulable node has to renew its lease without a gap before it
// receives attempts again. That grows with each silence: 0, 1, 2, 4, 8, and from then on 12 leases.
func (h *silenceHistory) probation(lease time.Duration) time.Duration {
	if h.silences <= 1 {
		return 0
	}
	doublings := min(h.silences-2, 4) // limited, so that the shift cannot overflow
	return min(lease<<doublings, probationLeasesMax*lease)
}
