package machine

import (
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// openSession records the incarnation, handlers and capacity that a node announces. A node takes a new
// incarnation when it restarts or has lost its lease, so the old one has then ended.
func (e *entry) openSession(c *command.Open) (*command.Result, error) {
	if old := e.m.sessions[c.Node]; old != nil && old.Expired && old.Incarnation == c.Incarnation {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: fmt.Sprintf("the lease of node %q ran out: it comes back as a new incarnation", c.Node)}, nil
	}
	if clusterLevel := command.LevelOf(e.applied); max(c.Features, command.LevelFirst) < clusterLevel {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: fmt.Sprintf("node %q runs an older Chronos (feature level %d) than the cluster has come to use (%d); upgrade it", c.Node, c.Features, clusterLevel)}, nil
	}
	rec := &store.Session{
		Incarnation: c.Incarnation, Handlers: c.Handlers, Capacity: c.Capacity, At: e.now, Features: c.Features, Addr: c.Addr, Labels: c.Labels,
	}
	e.eff.Unlocked = true // locks of an earlier incarnation are free
	e.eff.Opened = append(e.eff.Opened, command.Opened{Node: c.Node, Addr: c.Addr, Incarnation: c.Incarnation})
	next := newSession(rec)
	if old := e.m.sessions[c.Node]; old != nil && old.Incarnation == c.Incarnation {
		next.load = old.load // it still holds its attempts
	}
	e.m.sessions[c.Node] = next
	return &command.Result{Changed: true}, e.tx.PutSession(c.Node, rec)
}

// recoverNode recovers the attempts of earlier incarnations of a node. It works in bounded
// steps: Result.Cursor is where the next one begins, empty when none is left.
func (e *entry) recoverNode(c *command.Resolve) (*command.Result, error) {
	return e.recoverAttempts(c.After, func(a *store.Active) bool { return a.Node == c.Node && a.Incarnation != c.Incarnation })
}

// expireSession ends the session of a node whose lease has run out, and recovers its attempts. If there
// are many, the next command continues at Result.Cursor. It does nothing if the Raft term or the node's
// incarnation has changed. So a leader that was cut off ends no session, and a node that has restarted
// keeps its new one.
func (e *entry) expireSession(c *command.Expire) (*command.Result, error) {
	sess := e.m.sessions[c.Node]
	if sess == nil || sess.Incarnation != c.Incarnation || c.Term != e.applied.Term {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if !sess.Expired {
		sess.Capacity, sess.Expired = 0, true
		e.eff.Unlocked = true // its named locks are free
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

// removeNode removes the expired session of a node that has left the cluster. First it sweeps (scans) all
// unfinished executions, and ends or recovers those of that node. That can take several commands: the
// Result.Cursor of one is the c.After of the next.
//
// Ending one execution can start another for the same node, which the sweep has already passed. So sweeps
// repeat until one changes nothing. The cursor's prefix sweepAgain remembers that there was a change.
func (e *entry) removeNode(c *command.Forget) (*command.Result, error) {
	sess := e.m.sessions[c.Node]
	if sess == nil || sess.Incarnation != c.Incarnation || !sess.Expired {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	after, changedEarlier := strings.CutPrefix(c.After, sweepAgain)
	changedEarlier = changedEarlier && after != "" // the mark alone begins a new sweep
	workBefore := e.work                           // grows with each execution that the log entry changes
	res, err := e.sweepUnfinished(after, func(exec string, a *store.Active) bool {
		return a.Node == c.Node || store.KeyTarget(exec) == c.Node // assigned or bound to the node
	}, e.endForNode)
	if err == nil && res.Cursor == "" { // the sweep is complete, but does not cover the queues of jobs
		err = e.endJobQueuesFor(c.Node, res)
	}
	changedNow := e.work > workBefore
	// Below feature level 4 there is only one sweep, as in older releases.
	if err == nil && (changedEarlier || changedNow) && e.usesLevel(command.Level4) {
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

// endForNode handles an unfinished execution of a node that was removed. If the node had an attempt of
// it, that is recovered first. An execution that only this node may run then ends: as lost if it has
// had an attempt, otherwise as missed.
func (e *entry) endForNode(id, exec string) error {
	x, err := e.tx.Execution(id, exec)
	if err != nil || x == nil || x.Status != store.Status_STATUS_PENDING {
		return err
	}
	if x.Wait == store.Wait_WAIT_ASSIGNED {
		if err := e.recoverAttempt(id, exec); err != nil {
			return err
		}
		if !boundToNode(x) {
			return nil // any further attempt goes to another node
		}
		if x, err = e.tx.Execution(id, exec); err != nil {
			return err
		}
		if x.GetStatus() != store.Status_STATUS_PENDING {
			return nil // the recovery has ended or withdrawn it
		}
	}
	job, err := e.loadJob(id)
	if err != nil {
		return err
	}
	status := store.Status_STATUS_MISSED
	if x.Attempts > 0 {
		status = store.Status_STATUS_LOST
	}
	if err := e.endExecution(job, exec, x, status, store.Reason_REASON_NODE); err != nil {
		return err
	}
	e.countWork(x)
	return e.saveJob(job)
}

// setUnschedulable sets whether a node receives no new attempts (Held), because it has missed lease
// renewals. Its running attempts continue. The command is stale if the leader has changed, or the node
// has restarted or expired. A new session is always schedulable.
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

// sweepUnfinished calls do for the unfinished executions of all jobs that want selects, beginning
// after an execution ID. If the log entry reaches its limit, Result.Cursor says where the next
// command continues.
func (e *entry) sweepUnfinished(after string, want func(exec string, a *store.Active) bool, do func(job, exec string) error) (*command.Result, error) {
	afterJob, afterExec, _ := store.SplitID(after)
	var found []sweptExecution
	res := &command.Result{}
	err := e.tx.Active("", afterJob, afterExec, func(job, exec string, a *store.Active) (bool, error) {
		if want(exec, a) {
			found = append(found, sweptExecution{job, exec})
		}
		if len(found) >= command.MaxEndedPerCommand {
			res.Cursor = store.JoinID(job, exec)
			return false, nil
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	return res, e.processSwept(found, res, do)
}

// sweptExecution names an execution that a sweep has found.
type sweptExecution struct{ job, exec string }

// processSwept calls do for each of the executions, and counts them in res. If the log entry reaches
// its limit, it stops and sets res.Cursor, after which the next command continues.
func (e *entry) processSwept(found []sweptExecution, res *command.Result, do func(job, exec string) error) error {
	for _, one := range found {
		before := e.savepoint()
		err := do(one.job, one.exec)
		if recordTooBig(err) { // skip this execution, so that it does not block the others
			err = e.undo(before)
		}
		if err != nil {
			return err
		}
		res.Count++
		if e.atLimit() {
			res.Cursor = store.JoinID(one.job, one.exec)
			break
		}
	}
	return nil
}

// recoverAttempt takes an execution from a node that has ended, and decides what becomes of it.
func (e *entry) recoverAttempt(id, exec string) error {
	job, err := e.loadJob(id)
	if err != nil {
		return err
	}
	x, err := e.tx.Execution(id, exec)
	if err != nil || x == nil {
		return err
	}
	if err := e.releaseAttempt(job, exec, x); err != nil {
		return err
	}
	if err := e.afterLoss(job, exec, x); err != nil {
		return err
	}
	e.countWork(x)
	return e.saveJob(job)
}

// afterLoss decides what becomes of an execution whose node has ended. If the attempt was not due yet, it
// does not count, and the execution is assigned again or withdrawn. Otherwise the attempt may have run: it
// is recorded as lost, and the execution is retried or ends.
//
// An at-most-once execution is lost even before its due time: it may have run before a clock was set back.
func (e *entry) afterLoss(job *jobState, exec string, x *store.Execution) error {
	recalledAt := x.RecallAt // when an edit or pause asked the node to give it back; 0: never
	x.RecallAt = 0
	deleted := job.deletedSince(x)
	atMostOnce := !deleted && job.live.Definition.Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE
	if x.ReadyAt > e.now && !deleted && !atMostOnce && !x.Cancel {
		x.Attempts-- // it was not due yet, so it has not started
		if err := e.uncountStartForRate(x); err != nil {
			return err
		}
		if recalledAt != 0 && withdrawable(x, recalledAt) {
			return e.withdraw(job, exec, x, recalledAt) // the node ended before it answered the recall
		}
		return e.assignOrPostpone(job, exec, x)
	}
	addAttempt(x, &store.Attempt{
		Number: x.Attempts, Node: x.Node, Token: x.Token, Version: x.Version,
		Started: x.ReadyAt, Ended: e.now, Status: store.Status_STATUS_LOST,
		Error: "the node stopped or was restarted before it could report",
	})
	x.Losses++
	if !deleted {
		e.reportWithJob(job, command.AttemptLost, exec, x)
	}
	switch {
	case deleted:
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, store.Reason_REASON_DELETED)
	case x.Cancel:
		return e.endExecution(job, exec, x, store.Status_STATUS_CANCELED, cancelReason(x, false))
	case atMostOnce:
		return e.endExecution(job, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_NONE)
	case tooManyLost(job.live.Definition.Retry, x):
		return e.endExecution(job, exec, x, store.Status_STATUS_LOST, store.Reason_REASON_MAX_LOST)
	case x.Losses == 1: // only repeated losses delay the next attempt
		return e.assignOrPostpone(job, exec, x)
	default:
		return e.waitUntil(job, exec, x, e.now+lossDelay(job.live.Definition.Retry, x.Losses))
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
	if err := command.CheckLevel(c.Level, e.m.level); err != nil { // this release is too old to apply what follows
		return nil, err
	}
	if c.Level <= command.LevelOf(e.applied) {
		return &command.Result{}, nil
	}
	e.applied.Level = c.Level
	e.eff.Raised = true
	return &command.Result{Changed: true}, nil
}
