package machine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A trigger with Replace takes over the first execution of its group that has not started, and ends or supersedes
// the others (supersede.go). So a stream of replacements has one record, and a replacement that is due keeps the
// place in a queue.
//
// The idempotency keys of all replacements refer to that execution, so a repeated old call does not bring
// its payload back. The execution has the newest key, and the store lists its former ones.
//
// Only its node knows whether an assigned attempt has started. A replacement that postpones the work recalls the
// attempt. A replacement that runs at once, or has a MaxDelay, does not: while the node is busy, a stream of them
// would keep the group from ever running.

// awaitStandby has a trigger come again if the item that it would take over is on standby, and asks the node for that
// item. The group's later triggers in the same entry come again, too, so that they stay in order. It returns nil if the
// trigger need not wait. No trigger waits for a silent node.
func (e *entry) awaitStandby(job *jobState, c *command.Trigger) (*command.Result, error) {
	id := store.GroupID{Job: job.id, Name: c.Group}
	if slices.Contains(e.askingAgain, id) {
		return askAgain(), nil
	}
	if !c.Replace || c.Group == "" || !e.follows(replaceWaitsForStandby) {
		return nil, nil
	}
	g, err := e.loadGroup(id)
	if err != nil || g.Running == 0 {
		return nil, err
	}
	first, err := e.firstMember(g, store.ActiveList) // an item on standby is the only one of its group on a node
	if err != nil {
		return nil, err
	}
	x := first.x
	if !mayBeUnstarted(x) || store.IsGroupRun(x) || hasReceived(x) || !e.sessionLives(x.Node, x.Incarnation) || e.m.sessions[x.Node].Held {
		return nil, nil
	}
	e.askingAgain = append(e.askingAgain, id)
	return e.recallAndAskAgain(job, first.exec, x)
}

// replace has a trigger replace the unstarted executions of its group. It returns nil if there is none to
// take over, so that the trigger needs its own.
func (e *entry) replace(job *jobState, c *command.Trigger, startsLater bool) (*command.Result, error) {
	if def := job.definition(); def.EveryNode && !startsLater && len(e.eligibleNodes(def)) == 0 {
		return nil, nil // the trigger is refused, and must change nothing
	}
	first, err := e.replaceUnstarted(job, c, startsLater && c.MaxDelay == 0)
	switch {
	case err != nil:
		return nil, err
	case first.x == nil:
		return nil, e.saveJob(job)
	}
	return e.takeOver(job, c, first.exec, first.x)
}

// replaceUnstarted ends the unstarted executions of the trigger's group, except for the first, which it
// returns. That has no record if there is none. With recalls, it also asks nodes for those that they have.
func (e *entry) replaceUnstarted(job *jobState, c *command.Trigger, recalls bool) (first ledgerRecord, err error) {
	id := store.GroupID{Job: job.id, Name: c.Group}
	first, hasOthers, err := e.firstUnstarted(id, recalls)
	sweep := store.GroupSweepID{Group: id, Kind: store.SweepReplace}
	if err == nil && !hasOthers {
		hasOthers, err = e.hasUnsuccessful(job, id)
	}
	if err == nil && (hasOthers || e.m.groupSweeps[sweep]) { // the sweep of an earlier replacement would end the first
		err = e.sweepGroup(job, sweep, &store.GroupSweep{Spared: first.exec, Recalls: recalls})
	}
	mayHaveGroupsOnNodes := job.state.ActiveGrouped+job.state.Queued > 0 || job.definition().EveryNode
	if err != nil || !mayHaveGroupsOnNodes {
		return first, err
	}
	for _, node := range slices.Sorted(maps.Keys(e.m.sessions)) { // the job may run on every node, or have done so
		id.Node = node
		g, err := e.loadGroup(id)
		hasAny := g.size() > 0
		if err == nil && !hasAny && job.definition().EveryNode {
			hasAny, err = e.hasUnsuccessful(job, id)
		}
		if err == nil && hasAny {
			err = e.sweepGroup(job, store.GroupSweepID{Group: id, Kind: store.SweepReplace}, &store.GroupSweep{Recalls: recalls})
		}
		if err != nil {
			return first, err
		}
	}
	return first, nil
}

// firstUnstarted returns the execution of a group that a replacement takes over, if there is one. hasOthers
// reports whether the group may have further unfinished ones to replace.
func (e *entry) firstUnstarted(id store.GroupID, recalls bool) (first ledgerRecord, hasOthers bool, err error) {
	g, err := e.loadGroup(id)
	if err != nil {
		return first, false, err
	}
	var candidates []string
	if g.Contender != "" {
		candidates = append(candidates, g.Contender)
	}
	recallsRunning := recalls && g.Running > 0
	reachesOtherActive := g.Active > uint64(len(candidates)) && e.follows(replaceReachesStarted)
	hasStarted := recallsRunning || reachesOtherActive
	if g.InLine > 0 {
		head, err := e.firstMember(g, store.LineList)
		if err != nil {
			return first, false, err
		}
		candidates = append(candidates, head.exec)
	}
	due := len(candidates)
	err = e.tx.Members(store.Member{Group: id, List: store.TimedList}, func(m store.Member) bool {
		candidates = append(candidates, m.Exec)
		return len(candidates) < due+2
	})
	if err != nil {
		return first, false, err
	}
	for _, exec := range candidates {
		one, err := e.loadMember(id, exec)
		if err != nil {
			return first, false, err
		}
		if !wasAttempted(one.x) && !one.x.MayHaveRun && !boundToNode(one.x) && !store.IsGroupRun(one.x) && !hasReceived(one.x) && one.x.ChildOf == 0 {
			return one, len(candidates) > 1 || g.InLine > 1 || hasStarted, nil
		}
	}
	return first, len(candidates) > 0 || hasStarted, nil
}

// takeOver gives an unstarted execution the payload, time and options of a trigger that replaces it.
func (e *entry) takeOver(job *jobState, c *command.Trigger, exec string, x *store.Execution) (*command.Result, error) {
	at := replacedTime(c, x)
	expires := job.definition().Expires > 0
	if expires || (job.definition().StartDeadline > 0 && e.follows(debounceHasOwnDeadline)) {
		at = max(at, min(c.At, e.now))
	}
	startsLater := at > e.now || job.definition().EveryNode // the planner's command chooses the nodes
	hasPlace := x.Wait == waitsInJobQueue || x.Wait == waitsForCall || x.Wait == waitsAtKey || x.Wait == waitsForNode
	keepsPlace := hasPlace && !startsLater && !e.m.isSweptForOverlap(groupOf(job, x)) // that sweep would end it there
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return nil, err
	}
	othersInLine := g.InLine > 1 || (g.InLine == 1 && !isInLine(x))
	if othersInLine && e.follows(replaceReachesStarted) {
		keepsPlace = false // a member with a checkpoint may be behind x, and would undo its work
	}
	if keepsPlace {
		err = e.unwatchDeadline(job, exec, x)
	} else {
		err = e.withdrawUnstarted(job, exec, x)
	}
	if err != nil {
		return nil, err
	}
	if err := e.copyRequest(job, c, exec, x); err != nil {
		return nil, err
	}
	x.TriggerTime = at
	x.ReadyAt = cmp.Or(at, e.now)
	x.DeadlineAt = 0
	x.IgnoresExpiry = false
	if expires {
		x.ReplacedAt = e.now
	}
	if e.follows(newestCallSetsDeadline) {
		x.KeptForRedrive = false // a redrive has asked for a late run only of the old item
	}
	switch {
	case startsLater:
		err = e.waitForTriggerTime(job, exec, x)
	case keepsPlace:
		job.groupsToAdvance = append(job.groupsToAdvance, groupOf(job, x)) // its new policy may let it start
		err = e.restartDeadline(job, exec, x)
	default:
		err = e.applyOverlap(job, exec, x)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Execution: exec, Status: x.Status, Changed: true}, e.saveJob(job)
}

// replacedTime returns the time of x after a replacement, 0 for now. With MaxDelay, no replacement
// postpones x further than that long after the first call.
func replacedTime(c *command.Trigger, x *store.Execution) int64 {
	if c.MaxDelay == 0 {
		return c.At
	}
	return min(c.At, max(x.CreatedAt+c.MaxDelay, x.TriggerTime))
}

// withdrawUnstarted takes an execution out of all lists, indexes and counts, so that it can begin anew.
func (e *entry) withdrawUnstarted(job *jobState, exec string, x *store.Execution) error {
	wasActive := isActive(x)
	err := e.withdraw(job, exec, x)
	if wasActive {
		clearQueuePosition(x)
	}
	return err
}

// copyRequest gives x the payload, key and options of a trigger. The caller writes x.
func (e *entry) copyRequest(job *jobState, c *command.Trigger, exec string, x *store.Execution) (err error) {
	x.HasOverlap = c.HasOverlap
	x.Overlap = c.Overlap
	x.MaxAttempts = c.MaxAttempts
	x.Timeout = c.Timeout
	x.PayloadIsImplied = c.PayloadIsImplied
	e.noteIfWorkWaits(job, x)
	x.Actor = e.cmd.Actor
	x.Note = e.cmd.Note
	x.Trace = c.Trace
	x.IsReplacement = e.follows(replaceReachesStarted)
	if x.TriggeredUnder, err = e.scheduleOfTrigger(job, c); err != nil {
		return err
	}
	switch {
	case c.HasPayload:
		x.HasPayload = true
		err = e.tx.PutPayload(job.id, exec, c.Payload)
	case x.HasPayload:
		err = e.removePayload(job, exec, x)
	}
	if err != nil || c.Key == "" {
		return err
	}
	if err := e.keepAsFormerKey(job, exec, x); err != nil {
		return err
	}
	x.Key, x.KeysAreTemporary = c.Key, c.TemporaryKey && !store.HasLastingKey(x)
	if err := e.expireFormerKeys(job, exec, x); err != nil {
		return err
	}
	return e.tx.PutTriggerKey(job.id, c.Key, exec)
}

// restartDeadline writes a waiting execution, with a start deadline and an expiry that count from its new time.
func (e *entry) restartDeadline(job *jobState, exec string, x *store.Execution) error {
	if within := job.definition().StartDeadline; within > 0 {
		x.DeadlineAt = x.ReadyAt + within
	}
	if err := e.watchDeadline(job, exec, x); err != nil {
		return err
	}
	return e.writeWithExpiry(job, exec, x)
}

// keepAsFormerKey adds the idempotency key of an execution to its former ones. The caller writes x.
func (e *entry) keepAsFormerKey(job *jobState, exec string, x *store.Execution) error {
	if known, err := e.tx.FormerKey(job.id, exec, x.Key); known != nil || x.Key == "" || err != nil {
		return err
	}
	earlier := x.FormerKey
	x.FormerKey = x.Key
	return e.tx.PutFormerKey(job.id, exec, x.Key, earlier)
}

// removeFormerKeys removes the idempotency keys that an execution has had before its newest one, and
// takes their number from budget. more reports whether that was too small.
func (e *entry) removeFormerKeys(job *jobState, one ledgerRecord, budget *int) (more bool, err error) {
	x := one.x
	if x.FormerKey == "" {
		return false, nil
	}
	for ; x.FormerKey != "" && *budget > 0; *budget-- {
		if x.FormerKey, err = e.removeFormerKey(job, one.exec, x.FormerKey); err != nil {
			return false, err
		}
	}
	return x.FormerKey != "", e.tx.PutExecution(job.id, one.exec, x)
}

// removeFormerKey removes one former key of an execution, and returns the one before it.
func (e *entry) removeFormerKey(job *jobState, exec, key string) (earlier string, err error) {
	former, err := e.tx.FormerKey(job.id, exec, key)
	if err != nil {
		return "", err
	}
	if err := e.tx.DeleteFormerKey(job.id, exec, key); err != nil {
		return "", err
	}
	return former.GetEarlierKey(), e.removeTriggerKey(job, key, store.KeyOccurrence(exec))
}
