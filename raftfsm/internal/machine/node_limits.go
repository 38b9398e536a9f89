package machine

import (
	"maps"
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A node that has no memory for more payloads of a job limits that job in its session. The limit works like
// Job.Parallel on that node. So the rest of a backlog stays in the job's own queue, where it takes no capacity from
// other jobs, a crash costs it nothing, and other nodes can get it.

// limitJobs replaces the limits of a node. The command is stale if the node's session has ended.
func (e *entry) limitJobs(c *command.LimitJobs) (*command.Result, error) {
	if !e.sessionLives(c.Node, c.Incarnation) {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	sess := e.m.sessions[c.Node]
	e.setLimits(sess, c.Limits)
	return &command.Result{Changed: true}, e.tx.PutSession(c.Node, sess.Session)
}

// setLimits replaces the limits in a session. The caller writes the session.
func (e *entry) setLimits(sess *session, limits []*store.JobLimit) {
	for _, l := range sess.Limits {
		addToCount(e, e.m.limitingNodes, l.Job, -1)
		e.m.recheckOwnQueues(l.Job)
	}
	for _, l := range limits {
		addToCount(e, e.m.limitingNodes, l.Job, +1)
	}
	setValue(e, &sess.Limits, limits)
}

// liftLimitsOf removes a job from the limits of all nodes.
func (e *entry) liftLimitsOf(job string) error {
	if e.m.limitingNodes[job] == 0 {
		return nil
	}
	for _, node := range slices.Sorted(maps.Keys(e.m.sessions)) {
		sess := e.m.sessions[node]
		e.setLimits(sess, slices.DeleteFunc(slices.Clone(sess.Limits), func(l *store.JobLimit) bool { return l.Job == job }))
		if err := e.tx.PutSession(node, sess.Session); err != nil {
			return err
		}
	}
	return nil
}

// limitOf returns how many attempts of a job the node has memory for.
func (s *session) limitOf(job string) int64 {
	for _, l := range s.Limits {
		if l.Job == job {
			return l.Attempts
		}
	}
	return math.MaxInt64
}

// parallelOf returns the nodeNeeds.parallel of a job. It is not 0 if a node limits the job, so that roomOn asks the node.
func (e *entry) parallelOf(job string, def *store.Definition) int64 {
	if def.GetParallel() == 0 && e.m.limitingNodes[job] > 0 {
		return math.MaxInt64
	}
	return def.GetParallel()
}

// hasLimit reports whether Job.Parallel or a node limits the attempts of a job.
func (e *entry) hasLimit(job *jobState) bool { return e.parallelOf(job.id, job.definition()) > 0 }
