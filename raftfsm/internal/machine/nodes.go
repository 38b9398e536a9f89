package machine

import (
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// sessionID names one incarnation of a node.
type sessionID = command.Opened

// openSession records the incarnation, handlers and capacity that a node announces. A node takes a new
// incarnation when it restarts or has lost its lease, so the old one has then ended.
func (e *entry) openSession(c *command.Open) (*command.Result, error) {
	if old := e.m.sessions[c.Node]; old != nil && old.Expired && old.Incarnation == c.Incarnation {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: fmt.Sprintf("the lease of node %q ran out: it comes back as a new incarnation", c.Node)}, nil
	}
	if clusterLevel := e.level(); max(c.Features, level1) < clusterLevel {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: fmt.Sprintf("node %q runs an older Chronos (feature level %d) than the cluster has come to use (%d); upgrade it", c.Node, c.Features, clusterLevel)}, nil
	}
	rec := &store.Session{
		Incarnation: c.Incarnation, Handlers: c.Handlers, Capacity: c.Capacity, At: e.now, Features: c.Features, Addr: c.Addr, Labels: c.Labels,
		Lease: c.Lease, BatchHandlers: c.BatchHandlers,
	}
	e.eff.Unlocked = true // locks of an earlier incarnation are free
	e.eff.Opened = append(e.eff.Opened, command.Opened{Node: c.Node, Addr: c.Addr, Incarnation: c.Incarnation})
	next := newSession(rec)
	if old := e.m.sessions[c.Node]; old != nil && old.Incarnation == c.Incarnation {
		next.load = old.load // it still has its attempts
		next.Limits = old.Limits
		next.Trial = old.Trial
		next.DiskFull = old.DiskFull
		if old.Lease != c.Lease { // that says nothing about its health
			next.Held = old.Held
			next.Failing = old.Failing
		}
	} else if old != nil {
		e.setLimits(old, nil)
	}
	setKey(e, e.m.sessions, c.Node, next)
	for job := range e.m.queuesAtLimit {
		e.m.recheckOwnQueues(job)
	}
	return &command.Result{Changed: true}, e.tx.PutSession(c.Node, rec)
}

// recoverNode recovers the attempts of earlier incarnations of a node. It works in bounded
// steps: Result.Cursor is where the next one begins, empty when none is left.
func (e *entry) recoverNode(c *command.Resolve) (*command.Result, error) {
	return e.recoverAttempts(c.After, func(h assignee) bool { return h.node == c.Node && h.incarnation != c.Incarnation })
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
		if sess.Lease > c.Lease { // the node has lengthened its lease since the leader has looked, and relies on that
			return &command.Result{Code: command.Code_CODE_STALE}, nil
		}
		setValue(e, &sess.Capacity, 0)
		setValue(e, &sess.Expired, true)
		e.setLimits(sess, nil)
		e.eff.Unlocked = true // its named locks are free
		e.eff.Expired = append(e.eff.Expired, sessionID{Node: c.Node, Incarnation: c.Incarnation})
		if err := e.tx.PutSession(c.Node, sess.Session); err != nil {
			return nil, err
		}
	}
	cursor := c.After // the Result.Cursor of the previous command
	ofAnyIncarnation := func(h assignee) bool { return h.node == c.Node }
	return e.recoverAttempts(cursor, ofAnyIncarnation)
}

// passChangedPrefix begins the cursor of removeNode if the scan has changed something, so that another one
// has to follow. Job IDs hold no control characters.
const passChangedPrefix = "\x01"

// newPassCursor is the cursor after a complete scan that has changed something: the next one begins.
const newPassCursor = passChangedPrefix

// parseCleanupCursor decodes where the cleanup after a removed node continues. The cleanup scans the
// unfinished executions, over several commands, and starts over until a whole pass changes nothing. after is
// the last execution that the current pass has seen. changed reports whether this pass has changed any.
func parseCleanupCursor(cursor string) (after string, changed bool) {
	if cursor == newPassCursor {
		return "", false
	}
	return strings.CutPrefix(cursor, passChangedPrefix)
}

// withAnotherPass marks the cursor of a scan, so that a new pass follows when this one is complete.
func withAnotherPass(cursor string) string { return passChangedPrefix + cursor }

// removeNode removes the expired session of a node that has left the cluster, once no execution is left
// for that node. Until then it returns a Cursor, with which the proposer repeats the command.
func (e *entry) removeNode(c *command.Forget) (*command.Result, error) {
	sess := e.m.sessions[c.Node]
	if sess == nil || sess.Incarnation != c.Incarnation || !sess.Expired {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	res, err := e.cleanUpAfterNode(c.Node, c.After)
	if err != nil || res.Cursor != "" {
		return res, err
	}
	deleteKey(e, e.m.sessions, c.Node)
	e.eff.Forgotten = append(e.eff.Forgotten, c.Node)
	res.Changed = true
	return res, e.tx.DeleteSession(c.Node)
}

// cleanUpAfterNode scans the unfinished executions from cursor on, and ends or recovers those of a removed
// node. Result.Cursor says where the next command continues, "" if nothing is left.
//
// Ending one execution can start another that the scan has passed. So scans repeat until one changes
// nothing.
func (e *entry) cleanUpAfterNode(node, cursor string) (*command.Result, error) {
	after, changedEarlier := parseCleanupCursor(cursor)
	countBefore := e.changedExecutions
	assignedOrBound := func(exec string, a *store.Active) bool { return a.Node == node || boundNodeOf(exec) == node }
	res, err := e.scanUnfinished(after, assignedOrBound, e.endForNode)
	if err != nil {
		return res, err
	}
	if res.Cursor == "" { // the scan is complete, but does not see executions that wait under OverlapQueue
		if err := e.endJobQueuesFor(node, res); err != nil { // sets res.Cursor if more may be left
			return res, err
		}
	}
	changed := changedEarlier || e.changedExecutions > countBefore || e.m.sweepsGroupOn(node)
	if changed && e.follows(nodeCleanupRepeats) {
		res.Cursor = withAnotherPass(res.Cursor)
	}
	return res, nil
}

// endForNode handles an unfinished (PENDING) execution of a node that was removed. If the execution is
// assigned to that node, recoverAttempt first takes it away, as after a crash. An execution that no other
// node may run then ends: as lost if it has had an attempt, otherwise as missed.
func (e *entry) endForNode(id, exec string) error {
	x, err := e.tx.Execution(id, exec)
	if err != nil || x == nil || x.Status != store.Status_STATUS_PENDING {
		return err
	}
	if x.Wait == onNode {
		if err := e.recoverAttempt(id, exec, 1); err != nil {
			return err
		}
		if !boundToNode(x) {
			return nil // any further attempt goes to another node
		}
		if x, err = e.tx.Execution(id, exec); err != nil {
			return err
		}
		if x.GetStatus() != store.Status_STATUS_PENDING {
			return nil // the recovery has ended or deleted it
		}
	}
	job, err := e.loadJob(id)
	if err != nil {
		return err
	}
	if err := e.endExecution(job, exec, x, statusWithoutNode(x), store.Reason_REASON_NODE); err != nil {
		return err
	}
	e.countWorkOf(job, x)
	return e.saveJob(job)
}

// statusWithoutNode returns how an execution ends whose only node was removed.
func statusWithoutNode(x *store.Execution) store.Status {
	if wasAttempted(x) {
		return store.Status_STATUS_LOST
	}
	return store.Status_STATUS_MISSED
}

// setUnschedulable sets whether a node receives no new attempts (Held), because it has missed lease
// renewals. Its running attempts continue. The command is stale if the leader has changed, or the node
// has restarted or expired. A new session is always schedulable. It also notes whether the node's disk is full.
func (e *entry) setUnschedulable(c *command.Hold) (*command.Result, error) {
	sess := e.m.sessions[c.Node]
	if sess == nil || sess.Incarnation != c.Incarnation || sess.Expired || c.Term != e.applied.Term {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if sess.Held == c.Held && sess.DiskFull == c.DiskFull {
		return &command.Result{}, nil
	}
	setValue(e, &sess.Held, c.Held)
	setValue(e, &sess.DiskFull, c.DiskFull)
	return &command.Result{Changed: true}, e.tx.PutSession(c.Node, sess.Session)
}

// recoverAttempts recovers attempts of nodes that have ended, as many as one entry may.
func (e *entry) recoverAttempts(after string, gone func(assignee) bool) (*command.Result, error) {
	afterJob, afterExec, _ := store.SplitID(after)
	found := e.m.attempts.list(ledgerKey{afterJob, afterExec}, gone)
	lostTogether := len(found)
	res := &command.Result{}
	if len(found) >= command.MaxRecordsPerCommand {
		found = found[:command.MaxRecordsPerCommand]
		last := found[len(found)-1]
		res.Cursor = store.JoinID(last.job, last.exec)
	}
	return res, e.cleanUpEach(found, res, func(job, exec string) error { return e.recoverAttempt(job, exec, lostTogether) })
}

// scanUnfinished calls do for the unfinished executions of all jobs that want selects, beginning
// after an execution ID. If the log entry reaches its limit, Result.Cursor says where the next
// command continues.
func (e *entry) scanUnfinished(after string, want func(exec string, a *store.Active) bool, do func(job, exec string) error) (*command.Result, error) {
	if e.m.loading != nil { // no node has an attempt of a backup, whose records are still incomplete
		return &command.Result{}, nil
	}
	afterJob, afterExec, _ := store.SplitID(after)
	var found []ledgerKey
	res := &command.Result{}
	read := 0
	err := e.eachListed("", ledgerKey{afterJob, afterExec}, func(one ledgerKey, a *store.Active) bool {
		if want(one.exec, a) {
			found = append(found, one)
		}
		read++
		readEnough := read >= indexReadMax && e.follows(nodeCleanupReadsInSteps)
		if len(found) >= command.MaxRecordsPerCommand || readEnough {
			res.Cursor = store.JoinID(one.job, one.exec)
			return false
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	return res, e.cleanUpEach(found, res, do)
}

// cleanUpEach cleans up after nodes that have ended or were removed. found are their unfinished
// executions. It calls do for each, and counts them in res. One Raft log entry may change only so much, so
// it may stop early. res.Cursor then names the last one handled, and the next command continues after it.
func (e *entry) cleanUpEach(found []ledgerKey, res *command.Result, do func(job, exec string) error) error {
	for _, one := range found {
		before := e.savepoint()
		err := do(one.job, one.exec)
		if recordTooBig(err) { // skip this execution, so that it does not block the others
			e.undo(before)
		} else if err != nil {
			return err
		}
		res.Count++
		if e.atWorkLimit() {
			res.Cursor = store.JoinID(one.job, one.exec)
			break
		}
	}
	return nil
}

// raiseLevel raises the feature level of the cluster.
func (e *entry) raiseLevel(c *command.Raise) (*command.Result, error) {
	if err := command.CheckLevel(c.Level, e.m.level); err != nil { // this release is too old to apply what follows
		return nil, err
	}
	if c.Level <= e.level() {
		return &command.Result{}, nil
	}
	e.applied.Level = c.Level
	return &command.Result{Changed: true}, e.beginQueryIndex()
}

// acquireLock gives a lock to a node, unless a node with a valid session has it. A node whose own
// session has expired does not get it.
func (e *entry) acquireLock(c *command.Acquire) (*command.Result, error) {
	if !e.sessionLives(c.Node, c.Incarnation) {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: "the node's session has ended"}, nil
	}
	lock, err := e.tx.Held(c.Name)
	if err != nil {
		return nil, err
	}
	if lock != nil && e.sessionLives(lock.Node, lock.Incarnation) {
		if lock.Holder == c.Holder { // the request is repeated
			return &command.Result{Token: lock.Token}, nil
		}
		return &command.Result{Code: command.Code_CODE_BUSY, Text: lock.Node}, nil
	}
	token := e.nextSequence()
	rec := &store.Held{Node: c.Node, Incarnation: c.Incarnation, Token: token, Holder: c.Holder, At: e.now}
	return &command.Result{Token: token, Changed: true}, e.tx.PutHeld(c.Name, rec)
}

// releaseLock releases a lock, unless another holder has it by now.
func (e *entry) releaseLock(c *command.Release) (*command.Result, error) {
	lock, err := e.tx.Held(c.Name)
	if err != nil {
		return nil, err
	}
	if lock == nil || lock.Token != c.Token {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: "the lock is somebody else's by now"}, nil
	}
	e.eff.Unlocked = true // callers that wait for a lock try again
	return &command.Result{Changed: true}, e.tx.DeleteHeld(c.Name)
}

// sessionLives reports whether a session is the newest of its node and has not expired.
func (e *entry) sessionLives(node string, incarnation uint64) bool {
	sess := e.m.sessions[node]
	return sess != nil && sess.Incarnation == incarnation && !sess.Expired
}
