package machine

import (
	"slices"
	"strconv"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// While two releases of a program run side by side, a node may get a payload that only the other release can
// decode. It declines the execution, which then avoids that node as long as another one can run it. The attempt
// counts only if no other is left. A restart may bring another release, so it is the incarnation that declines.

const (
	// restartTakes is how long an execution waits for a node that starts, drains or is down.
	restartTakes = 20 * second
	// askAgainAfter is how often it looks whether that node runs.
	askAgainAfter = restartTakes / 8
)

// passToOtherNode takes back an attempt that its node has declined, and reports whether it did. It does not if no
// other node is left to ask.
func (e *entry) passToOtherNode(job *jobState, c *command.Finish, x *store.Execution) (passed bool, _ error) {
	passes, waitsForStart := e.noteDecline(job, x)
	if !passes {
		return false, nil
	}
	x.Error = c.Error // it says why the execution waits
	if !waitsForStart || x.RecallAt != notRecalled || x.Superseded && !x.HasCheckpoint {
		return true, e.afterHandBack(job, &command.HandBack{Job: c.Job, Execution: c.Execution, Token: c.Token}, x)
	}
	if err := e.uncountAttempt(x); err != nil {
		return false, err
	}
	return true, e.waitForReadyTime(job, c.Execution, x, e.now+askAgainAfter)
}

// noteDecline notes in an execution that its node has declined it. It reports whether another node is left to ask,
// and whether that has yet to start.
func (e *entry) noteDecline(job *jobState, x *store.Execution) (passes, waitsForStart bool) {
	if job.deletedSince(x) || cancelRequested(x) || boundToNode(x) {
		return false, false
	}
	x.DeclinedBy = e.withDecliner(x.DeclinedBy, x.Incarnation)
	needs := parseNodeNeeds(encodeNodeNeeds(job.definition(), x))
	waitsForStart = !e.someNodeMayAccept(needs)
	if !waitsForStart {
		x.DeclinedUntil = never
	} else if x.DeclinedUntil == never || x.DeclinedUntil > e.now+restartTakes { // a clock may have been wrong
		x.DeclinedUntil = e.now + restartTakes
	}
	return !waitsForStart || e.now < x.DeclinedUntil && e.someNodeMayStart(needs), waitsForStart
}

// withDecliner adds an incarnation to those that have declined an execution, and drops those that have ended. So
// the list is never longer than the cluster, and executions that the same nodes have declined share a queue.
func (e *entry) withDecliner(earlier []uint64, incarnation uint64) (all []uint64) {
	for _, sess := range e.m.sessions {
		if sess.Incarnation == incarnation || slices.Contains(earlier, sess.Incarnation) {
			all = append(all, sess.Incarnation)
		}
	}
	slices.Sort(all)
	return all
}

// avoidDemands returns what the nodes that have declined an execution add to the name of its queue. With a queue
// of its own, it keeps nothing from these nodes while it waits for another.
func avoidDemands(incarnations []uint64) (demands string) {
	for _, incarnation := range incarnations {
		demands += needsSeparator + string(demandAvoid) + strconv.FormatUint(incarnation, 36)
	}
	return demands
}

func (s *session) hasDeclined(needs nodeNeeds) bool {
	return slices.Contains(needs.avoids, s.Incarnation)
}

// isAvoided reports whether an execution waits for another node than this one. When the last of those has gone, it
// returns to one that has declined it, and fails there.
func (e *entry) isAvoided(sess *session, needs nodeNeeds) bool {
	return sess.hasDeclined(needs) && e.someNodeMayAccept(needs)
}

// someNodeMayAccept reports whether a running node meets the needs of an execution, and has not declined it.
func (e *entry) someNodeMayAccept(needs nodeNeeds) bool {
	for node, sess := range e.m.sessions {
		if runsJobs(sess.Session) && sess.canRun(node, needs) && !sess.hasDeclined(needs) {
			return true
		}
	}
	return false
}

// someNodeMayStart reports whether a node that does not run now may soon accept an execution. It has had the handler,
// or it has just joined, and announced none yet.
func (e *entry) someNodeMayStart(needs nodeNeeds) bool {
	for node, sess := range e.m.sessions {
		hasJoined := len(sess.Handlers) == 0 && e.now-sess.At < restartTakes
		if !runsJobs(sess.Session) && !sess.hasDeclined(needs) && (hasJoined || sess.canRun(node, needs)) {
			return true
		}
	}
	return false
}
