package machine

import (
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// openSession records the incarnation, handlers and capacity that a node announces. A new
// incarnation means that the old one has ended.
func (e *entry) openSession(c *command.Open) (*command.Result, error) {
	if old := e.m.sessions[c.Node]; old != nil && old.Expired && old.Incarnation == c.Incarnation {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: fmt.Sprintf("the lease of node %q ran out: it comes back as a new incarnation", c.Node)}, nil
	}
	if at := command.LevelOf(e.applied); max(c.Features, command.LevelFirst) < at {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: fmt.Sprintf("node %q runs an older Chronos (feature level %d) than the cluster has come to use (%d); upgrade it", c.Node, c.Features, at)}, nil
	}
	rec := &store.Session{
		Incarnation: c.Incarnation, Handlers: c.Handlers, Capacity: c.Capacity, At: e.now, Features: c.Features, Addr: c.Addr, Labels: c.Labels,
	}
	e.eff.Unlocked = true // locks of an earlier incarnation are free
	e.eff.Opened = append(e.eff.Opened, command.Opened{Node: c.Node, Addr: c.Addr, Incarnation: c.Incarnation})
	next := newSession(rec)
	if old := e.m.sessions[c.Node]; old != nil && old.Incarnation == c.Incarnation {
		next.load = old.load
	}
	e.m.sessions[c.Node] = next
	return &command.Result{Changed: true}, e.tx.PutSession(c.Node, rec)
}

// recoverNode recovers the attempts of earlier incarnations of a node. It works in bounded
// steps: Result.Cursor is where the next one begins, empty when none is left.
func (e *entry) recoverNode(c *command.Resolve) (*command.Result, error) {
	return e.recoverAttempts(c.After, func(a *store.Active) bool { return a.Node == c.Node && a.Incarnation != c.Incarnation })
}

// expireSession ends a session and recovers its attempts, in steps like recoverNode. It does
// nothing if the term or the incarnation has changed. So a leader that was cut off ends no session,
// and a node that has restarted keeps its new one.
func (e *entry) expireSession(c *command.Expire) (*command.Result, error) {
	sess := e.m.sessions[c.Node]
	if sess == nil || sess.Incarnation != c.Incarnation || c.Term != e.applied.Term {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if !sess.Expired {
		sess.Capacity, sess.Expired = 0, true
		e.eff.Unlocked = true
		e.eff.Expired = append(e.eff.Expired, command.Opened{Node: c.Node, Incarnation: c.Incarnation})
		if err := e.tx.PutSession(c.Node, sess.Session); err != nil {
			return nil, err
		}
	}
	return e.recoverAttempts(c.After, func(a *store.Active) bool { return a.Node == c.Node }) // of older incarnations, too
}

// sweepAgain begins the cursor of removeNode if the sweep has changed something, so that another one
// has to follow. Alone it means that the next sweep begins. Job IDs hold no control characters.
const sweepAgain = "\x01"

// removeNode removes the session of a node that was removed from the cluster, if it has
// expired and the node has not come back. Before that it ends the executions that refer to
// the node, in steps like expireSession. An end can start an execution for the node that the sweep has
// passed, so the sweep is repeated until it changes nothing.
func (e *entry) removeNode(c *command.Forget) (*command.Result, error) {
	sess := e.m.sessions[c.Node]
	if sess == nil || sess.Incarnation != c.Incarnation || !sess.Expired {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	after, again := strings.CutPrefix(c.After, sweepAgain)
	again = again && after != ""
	touched := e.touched
	res, err := e.sweepUnfinished(after, func(exec string, a *store.Active) bool {
		return a.Node == c.Node || store.KeyTarget(exec) == c.Node
	}, e.endForNode)
	if err == nil && res.Cursor == "" {
		err = e.endTurnsFor(c.Node, res)
	}
	if err == nil && (again || e.touched > touched) && command.LevelOf(e.applied) >= command.Level4 {
		res.Cursor = sweepAgain + res.Cursor
	}
	if err != nil || res.Cursor != "" {
		return res, err
	}
	delete(e.m.sessions, c.Node)
	e.eff.Forgotten = append(e.eff.Forgotten, c.Node)
	res.Changed = true
	return res, e.tx.DeleteSession(c.Node)
}

// endForNode ends an execution that is only for a removed node, and recovers one that another
// node may run.
func (e *entry) endForNode(job, exec string) error {
	x, err := e.tx.Execution(job, exec)
	if err != nil || x == nil || x.Status != store.Status_STATUS_PENDING {
		return err
	}
	if x.Wait == store.Wait_WAIT_ASSIGNED {
		if err := e.recoverAttempt(job, exec); err != nil || x.Target == "" {
			return err
		}
		if x, err = e.tx.Execution(job, exec); err != nil || x.GetStatus() != store.Status_STATUS_PENDING {
			return err
		}
	}
	s, err := e.loadJob(job)
	if err != nil {
		return err
	}
	status := store.Status_STATUS_MISSED
	if x.Attempts > 0 {
		status = store.Status_STATUS_LOST
	}
	if err := e.endExecution(s, exec, x, status, store.Reason_REASON_NODE); err != nil {
		return err
	}
	e.touch(x)
	return e.saveJob(s)
}

// setUnschedulable makes a node unschedulable, or schedulable again. Its attempts continue. It does
// nothing if the term or the incarnation has changed. A new session is always schedulable.
func (e *entry) setUnschedulable(c *command.Hold) (*command.Result, error) {
	sess := e.m.sessions[c.Node]
	if sess == nil || sess.Incarnation != c.Incarnation || sess.Expired || c.Term != e.applied.Term {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if sess.Held == c.Held {
		return &command.Result{}, nil
	}
	sess.Held = c.Held
	return &command.Result{Changed: true}, e.tx.PutSession(c.Node, sess.Session)
}

// recoverAttempts recovers attempts of nodes that have ended, as many as one entry may.
func (e *entry) recoverAttempts(after string, gone func(*store.Active) bool) (*command.Result, error) {
	return e.sweepUnfinished(after, func(_ string, a *store.Active) bool { return gone(a) }, e.recoverAttempt)
}

// sweepUnfinished calls do for the wanted unfinished executions, as many as one entry may.
func (e *entry) sweepUnfinished(after string, want func(exec string, a *store.Active) bool, do func(job, exec string) error) (*command.Result, error) {
	afterJob, afterExec, _ := store.SplitID(after)
	var found []sweptExecution
	res := &command.Result{}
	err := e.tx.Active("", afterJob, afterExec, func(job, exec string, a *store.Active) (bool, error) {
		if want(exec, a) {
			found = append(found, sweptExecution{job, exec})
		}
		if len(found) >= command.SweepMax {
			res.Cursor = store.JoinID(job, exec)
			return false, nil
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	return res, e.doSwept(found, res, do)
}

// sweptExecution names an execution that a sweep has found.
type sweptExecution struct{ job, exec string }

// doSwept calls do for executions that a sweep has found, and counts them in its result.
func (e *entry) doSwept(found []sweptExecution, res *command.Result, do func(job, exec string) error) error {
	for _, h := range found {
		before := e.savepoint()
		err := do(h.job, h.exec)
		if tooBig(err) { // it stays as it is, and the others follow
			err = e.undo(before)
		}
		if err != nil {
			return err
		}
		res.Count++
		if e.atLimit() {
			res.Cursor = store.JoinID(h.job, h.exec)
			break
		}
	}
	return nil
}

// recoverAttempt takes an execution from a node that has ended, and decides what becomes of it.
func (e *entry) recoverAttempt(job, exec string) error {
	s, err := e.loadJob(job)
	if err != nil {
		return err
	}
	x, err := e.tx.Execution(job, exec)
	if err != nil || x == nil {
		return err
	}
	if err := e.releaseAttempt(s, exec, x); err != nil {
		return err
	}
	if err := e.afterLoss(s, exec, x); err != nil {
		return err
	}
	e.touch(x)
	return e.saveJob(s)
}

// afterLoss decides what becomes of an execution whose node has ended. After its due time it
// may have started. An execution that may run at most once ends as lost even before that,
// because a clock may have been set back.
func (e *entry) afterLoss(s *jobState, exec string, x *store.Execution) error {
	recalled := x.RecallAt
	x.RecallAt = 0
	gone := s.job == nil || s.job.Generation != x.Generation
	atMostOnce := !gone && s.job.Definition.Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE
	if x.ReadyAt > e.now && !gone && !atMostOnce && !x.Cancel {
		x.Attempts--
		if err := e.uncountStart(x); err != nil {
			return err
		}
		if recalled != 0 && withdrawable(x, recalled) {
			return e.withdraw(s, exec, x, recalled) // the node ended before it answered the recall
		}
		return e.assignOrPostpone(s, exec, x)
	}
	addAttempt(x, &store.Attempt{
		Number: x.Attempts, Node: x.Node, Token: x.Token, Version: x.Version,
		Started: x.ReadyAt, Ended: e.now, Status: store.Status_STATUS_LOST,
		Error: "the node stopped or was restarted before it could report",
	})
	x.Losses++
	if !gone {
		e.reportWithJob(s, command.AttemptLost, exec, x)
	}
	switch {
	case gone:
		return e.endExecution(s, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case x.Cancel:
		return e.endExecution(s, exec, x, store.Status_STATUS_CANCELED, cancelReason(x, false))
	case atMostOnce:
		return e.endExecution(s, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_NONE)
	case tooManyLost(s.job.Definition.Retry, x):
		return e.endExecution(s, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_MAX_LOST)
	case x.Losses == 1:
		return e.assignOrPostpone(s, exec, x)
	default:
		return e.waitUntil(s, exec, x, e.now+lossDelay(s.job.Definition.Retry, x.Losses))
	}
}

// tooManyLost reports whether as many attempts were lost as the job allows.
func tooManyLost(r *store.Retry, x *store.Execution) bool {
	return r.GetMaxLost() > 0 && x.Losses >= r.GetMaxLost()
}

// lossDelay returns the delay after a lost attempt, in case the execution itself crashes its nodes.
// The execution is repeated at once after the first loss. After the second, the delay is the first
// one of the retry policy. It doubles each time, up to the limit of the policy.
func lossDelay(r *store.Retry, losses int32) int64 {
	delay, limit := r.GetInitial(), r.GetMax()
	for i := int32(2); i < losses && delay < limit; i++ {
		delay *= 2
	}
	return min(delay, limit)
}

// raiseLevel raises the feature level of the cluster.
func (e *entry) raiseLevel(c *command.Raise) (*command.Result, error) {
	if err := command.CheckLevel(c.Level, e.m.level); err != nil {
		return nil, err
	}
	if c.Level <= command.LevelOf(e.applied) {
		return &command.Result{}, nil
	}
	e.applied.Level = c.Level
	e.eff.Raised = true
	return &command.Result{Changed: true}, nil
}
