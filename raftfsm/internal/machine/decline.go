package machine

import (
	"slices"
	"strconv"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// While two releases of a program run side by side, a node may get a payload that only the other release can decode.
// The node declines the execution, which then avoids it as long as another node can run the execution. The attempt
// counts only if no other node is left. A restart may bring another release, so a decline applies to one incarnation
// of a node.

const (
	// restartTakes is how long an execution waits for a node that starts, drains or is down.
	restartTakes = 20 * second
	// askAgainAfter is how often the execution checks whether such a node runs by now.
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
	isSuperseded := x.Superseded && !isHalfDone(x)
	if !waitsForStart || x.RecallAt != notRecalled || isSuperseded {
		return true, e.afterHandBack(job, &command.HandBack{Job: c.Job, Execution: c.Execution, Token: c.Token}, x)
	}
	if err := e.uncountAttempt(job, x); err != nil {
		return false, err
	}
	return true, e.waitForReadyTime(job, c.Execution, x, e.now+askAgainAfter)
}

// noteDecline notes in an execution that its node has declined it. passes reports whether another node is left to
// ask, and waitsForStart whether none of the running nodes is.
func (e *entry) noteDecline(job *jobState, x *store.Execution) (passes, waitsForStart bool) {
	if job.deletedSince(x) || cancelRequested(x) || boundToNode(x) {
		return false, false
	}
	x.DeclinedBy = e.withDecliner(x.DeclinedBy, x.Incarnation)
	needs := parseNodeNeeds(encodeNodeNeeds(job.definition(), x))
	if e.someNodeMayAccept(needs) {
		x.DeclinedUntil = never
		return true, false
	}
	if x.DeclinedUntil == never || x.DeclinedUntil > e.now+restartTakes { // a clock may have been wrong
		x.DeclinedUntil = e.now + restartTakes
	}
	return e.now < x.DeclinedUntil && e.someNodeMayStart(needs), true
}

// withDecliner returns the list of incarnations that have declined an execution, with one more, and without the
// incarnations that have ended. So the list is never longer than the cluster, and executions that the same nodes
// have declined share a queue.
func (e *entry) withDecliner(earlier []uint64, incarnation uint64) (all []uint64) {
	for _, sess := range e.m.sessions {
		if sess.Incarnation == incarnation || slices.Contains(earlier, sess.Incarnation) {
			all = append(all, sess.Incarnation)
		}
	}
	slices.Sort(all)
	return all
}

// avoidDemands returns the part of a queue's name that lists the incarnations which have declined an execution. In
// such a separate queue, the execution does not block other work for these nodes.
func avoidDemands(incarnations []uint64) (demands string) {
	for _, incarnation := range incarnations {
		demands += needsSeparator + string(demandAvoid) + strconv.FormatUint(incarnation, 36)
	}
	return demands
}

func (s *session) hasDeclined(needs nodeNeeds) bool {
	return slices.Contains(needs.avoids, s.Incarnation)
}

// isAvoided reports whether a node has declined an execution, and another node may still accept it. When no such
// node is left, the execution returns to a node that has declined it, and fails there.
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

// someNodeMayStart reports whether a node that does not run now may soon accept an execution. Such a node has had
// the handler, or has just joined and announced no handlers yet.
func (e *entry) someNodeMayStart(needs nodeNeeds) bool {
	for node, sess := range e.m.sessions {
		hasJoined := len(sess.Handlers) == 0 && e.now-sess.At < restartTakes
		if !runsJobs(sess.Session) && !sess.hasDeclined(needs) && (hasJoined || sess.canRun(node, needs)) {
			return true
		}
	}
	return false
}
