package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A node that cannot reach its database fails each attempt at once. So it always has the fewest attempts
// and free capacity, and would get all the work. From feature level 5 on, a node whose attempts of one
// handler fail several times in a row rests: it gets none of that handler for a time, as long as another
// node can run them. The rest doubles with each failure, and ends with a success.
const (
	failuresUntilRest = 3
	restMin           = minute / 240
	restMax           = minute / 2
	restDoublings     = 7 // enough to reach restMax
)

// handlerOf returns the name under which a session notes failures of a job's attempts, "" for webhooks.
func handlerOf(needs nodeNeeds) string {
	if needs.webhook {
		return ""
	}
	return needs.handler
}

// noteOutcome updates the failures in a row of the node that has reported an attempt.
func (e *entry) noteOutcome(job *jobState, x *store.Execution, c *command.Finish) error {
	sess := e.m.sessions[x.Node]
	if !e.follows(failingNodesRest) || sess == nil || sess.Incarnation != x.Incarnation || !job.exists() {
		return nil
	}
	handler := job.definition().Handler
	i := slices.IndexFunc(sess.Failing, func(f *store.Failing) bool { return f.Handler == handler })
	worked := c.Status == store.Status_STATUS_SUCCEEDED || c.Sleep || c.HttpStatus != 0 // a response shows that the node is sound
	failed := isFailure(c.Status) && countsAsFailure(c) && !c.Permanent                 // a permanent error is not the node's fault
	var failing []*store.Failing
	switch {
	case worked && i >= 0:
		failing = slices.Delete(slices.Clone(sess.Failing), i, i+1)
	case !worked && failed && len(e.m.sessions) > 1:
		streak := &store.Failing{Handler: handler, Count: 1}
		failing = slices.Clone(sess.Failing)
		if i >= 0 {
			streak.Count, failing[i] = min(failing[i].Count+1, failuresUntilRest+restDoublings), streak
		} else {
			failing = append(failing, streak)
		}
		if streak.Count >= failuresUntilRest {
			streak.RestsUntil = e.now + min(restMin<<(streak.Count-failuresUntilRest), restMax)
		}
	default:
		return nil
	}
	setValue(e, &sess.Failing, failing)
	return e.tx.PutSession(x.Node, sess.Session)
}

func isFailure(s store.Status) bool {
	return s == store.Status_STATUS_FAILED || s == store.Status_STATUS_TIMED_OUT
}

// wantsRest reports whether a node has failed too many attempts with these needs lately. A rest that ends
// too far ahead is from a wrong clock.
func (s *session) wantsRest(needs nodeNeeds, now int64) bool {
	return slices.ContainsFunc(s.Failing, func(f *store.Failing) bool {
		return f.Handler == handlerOf(needs) && now < f.RestsUntil && f.RestsUntil-now <= 2*restMax
	})
}

// rests reports whether a node gets no attempts with these needs now, because a fitter one can run them. If all
// fail, the cause is not the node, and none rests.
func (e *entry) rests(sess *session, needs nodeNeeds) bool {
	own := sess.unfitness(needs, e.now)
	if own == 0 {
		return false
	}
	for node, other := range e.m.sessions {
		takesWork := other.Capacity > 0 && !other.Held
		if takesWork && other.canRun(node, needs) && !other.hasDeclined(needs) && other.unfitness(needs, e.now) < own {
			return true
		}
	}
	return false
}

// unfitness ranks a full disk below failures, because such a node cannot save a step, and soon falls behind.
func (s *session) unfitness(needs nodeNeeds, now int64) int {
	switch {
	case s.DiskFull:
		return 2
	case s.wantsRest(needs, now):
		return 1
	}
	return 0
}

// failuresOn counts the attempts of an execution that have failed on a node, as far as its history has them.
func (e *entry) failuresOn(node string, x *store.Execution) (n int) {
	if x.GetFailures() == 0 || !e.follows(retriesAvoidFailedNodes) {
		return 0
	}
	for _, a := range x.History {
		if a.Node == node && isFailure(a.Status) {
			n++
		}
	}
	return n
}
