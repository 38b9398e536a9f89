package machine

import (
	"cmp"
	"fmt"
	"math"

	"github.com/chronos-go/chronos/store"
)

// A trigger can name a group, within which the overlap policy then applies. When its time has come, it
// joins the line of its group, and leaves that in order to become active. Groups are in the store
// only, so their number costs no memory.
//
// Of the active executions of a group, at most one waits for a slot, a rate or a node: the contender.
// When that has its node, the next one takes its place at the end of the queue. So groups take turns,
// however long their lines are.
//
// A pause of the job holds the contender, and with it the line. A paused group has no contender (pause_group.go), nor has
// one that waits for its rate (group_rates.go).
//
// Whatever changes a group notes it in the jobState, and saveJob gives the group its next contender.
// So between commands, a group without a contender has nothing that may start, unless a sweep is under
// way (group_sweeps.go).
//
// Grouped executions count in Schedule.ActiveGrouped instead of Active, so they block none of the job's
// other executions.

// isGrouped reports whether an execution is in a named group, or in the plain group (plain_group.go).
func isGrouped(x *store.Execution) bool { return x.Group != "" || x.InPlainGroup }

// groupState is a group while a step works on it.
type groupState struct {
	*store.Group
	id store.GroupID
}

func groupOf(job *jobState, x *store.Execution) store.GroupID {
	return store.GroupID{Job: job.id, Name: x.Group, Node: x.Target}
}

// saveGroup writes a group, or removes it if it is empty. It has saveJob look for the next contender.
func (e *entry) saveGroup(job *jobState, g groupState) error {
	if g.size() == 0 {
		return e.deleteGroup(g.id)
	}
	if (g.Contender == "" && g.InLine+g.Retries > 0) || (job.state.Paused && g.Retries > 0) || mayHastenCall(job.definitionOrNil(), g) {
		job.groupsToAdvance = append(job.groupsToAdvance, g.id)
	}
	return e.putGroup(g)
}

// changeGroup reads, changes and saves the group of x.
func (e *entry) changeGroup(job *jobState, x *store.Execution, change func(groupState) error) error {
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return err
	}
	if err := change(g); err != nil {
		return err
	}
	return e.saveGroup(job, g)
}

// size counts the unfinished executions of the group whose time has come.
func (g groupState) size() uint64 { return g.Active + g.InLine }

// list returns the length of one of the group's lists, and a position before which it has no entry.
// Searches begin there, because entries that have left remain in the store's tables for a while.
func (g groupState) list(list store.GroupList) (length, from *uint64) {
	switch list {
	case store.LineList:
		return &g.InLine, &g.LineFrom
	case store.RetryList:
		return &g.Retries, &g.RetriesFrom
	default:
		return &g.Active, &g.ActiveFrom
	}
}

func (e *entry) addMember(g groupState, list store.GroupList, exec string, x *store.Execution) error {
	length, from := g.list(list)
	*length++
	if *length == 1 || x.GroupPosition < *from {
		*from = x.GroupPosition
	}
	if list == store.LineList && e.follows(linesHaveAge) && (*length == 1 || x.ReadyAt < g.LineSince) {
		g.LineSince = x.ReadyAt // it rises only when the line was empty, because the line is not sorted by age
	}
	return e.tx.InsertMember(store.Member{Group: g.id, List: list, Position: x.GroupPosition, Exec: exec})
}

func (e *entry) removeMember(g groupState, list store.GroupList, x *store.Execution) error {
	length, from := g.list(list)
	*length--
	if *length == 0 {
		*from = 0
	} else if x.GroupPosition == *from {
		*from++
	}
	return e.tx.DeleteMember(store.Member{Group: g.id, List: list, Position: x.GroupPosition})
}

// firstMember returns the first execution in a list of a group, which must not be empty. Positions are
// mostly consecutive, so a search is rarely needed.
func (e *entry) firstMember(g groupState, list store.GroupList) (first ledgerRecord, err error) {
	_, from := g.list(list)
	at := store.Member{Group: g.id, List: list, Position: *from}
	at.Exec, err = e.tx.MemberAt(at)
	if err == nil && at.Exec == "" {
		err = e.tx.Members(at, func(m store.Member) bool {
			at = m
			return false
		})
	}
	if err != nil {
		return first, err
	}
	*from = at.Position
	return e.loadMember(g.id, at.Exec)
}

// loadMember reads an execution that a group names.
func (e *entry) loadMember(id store.GroupID, exec string) (ledgerRecord, error) {
	x, err := e.tx.Execution(id.Job, exec)
	if err == nil && (x == nil || !isUnfinished(x)) {
		err = fmt.Errorf("execution %s:%s of group %q has ended or %w", id.Job, exec, id.Name, errNoRecord)
	}
	return ledgerRecord{exec, x}, err
}

// groupOverlapOf returns the overlap policy of a grouped execution. It differs from that of other triggers
// in its default, which skips nothing. A scheduled run has the job's policy.
func groupOverlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	named := def.Overlap
	switch {
	case x.InPlainGroup:
		return plainGroupOverlapOf(def, x)
	case x.HasOverlap:
		named = x.Overlap
	case store.IsGroupRun(x):
	case def.HasTriggerOverlap:
		named = def.TriggerOverlap
	case named == store.Overlap_OVERLAP_SKIP:
		named = store.Overlap_OVERLAP_QUEUE
	}
	switch {
	case named == store.Overlap_OVERLAP_QUEUE && def.PerGroup > 1:
		return store.Overlap_OVERLAP_ALLOW_ALL
	case named == store.Overlap_OVERLAP_QUEUE || x.HasOverlap || store.IsGroupRun(x):
		return named
	default:
		return triggerOverlapOf(def, x)
	}
}

// hasRoomFor reports whether the overlap policy and PerGroup let x start beside so many others of its group.
func hasRoomFor(def *store.Definition, x *store.Execution, others uint64) bool {
	if groupOverlapOf(def, x) != store.Overlap_OVERLAP_ALLOW_ALL {
		return others == 0
	}
	return x.InPlainGroup || others < cmp.Or(uint64(def.PerGroup), math.MaxUint64)
}

// groupLetsStart reports whether x may have its next attempt. If x has started, it is ahead of the line, and waits
// only for running members. Otherwise it waits for all active members, unless they may overlap.
func (e *entry) groupLetsStart(job *jobState, g groupState, x *store.Execution, otherActive uint64) bool {
	if store.HasStarted(x) {
		return !e.mayAllBeReplaced(g.id) && hasRoomFor(job.definition(), x, g.runningCalls())
	}
	def := job.definition()
	others := otherActive
	if def.PerGroup > 1 && groupOverlapOf(def, x) == store.Overlap_OVERLAP_ALLOW_ALL && e.follows(perGroupCountsRunning) {
		others = g.runningCalls()
	}
	return !e.m.isSwept(g.id) && hasRoomFor(def, x, others)
}

// mayContend reports whether x may become the contender of its group, which has none. The caller saves the group.
func (e *entry) mayContend(job *jobState, g groupState, x *store.Execution, otherActive uint64) (bool, error) {
	if !e.groupLetsStart(job, g, x, otherActive) {
		return false, nil
	}
	if waits, err := e.waitsForEarlierRetry(job, g, x); waits || err != nil {
		return false, err
	}
	if waits, err := e.waitsForEarlierInLine(g, x); waits || err != nil {
		return false, err
	}
	if pause, err := e.pauseOrInherit(job, g.id.Name); pause != nil || err != nil {
		return false, err
	}
	return e.passOrAwaitGroupRate(job, g, x)
}

// applyGroupOverlap is applyOverlap for a grouped execution.
func (e *entry) applyGroupOverlap(job *jobState, exec string, x *store.Execution) error {
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return err
	}
	others, err := e.countSurvivors(g)
	if err != nil {
		return err
	}
	def := job.definition()
	switch policy := groupOverlapOf(def, x); {
	case others == 0:
	case x.IsReplacement && policy != store.Overlap_OVERLAP_CANCEL_OTHER && policy != store.Overlap_OVERLAP_TERMINATE_OTHER:
		// The executions that x has superseded are not retried, so x must not be skipped because of them.
	case mayRefuse(policy) && others > uint64(allowedAhead(def, policy)):
		return e.refuseOrWait(job, exec, x, policy)
	case policy == store.Overlap_OVERLAP_CANCEL_OTHER:
		err = e.sweepGroup(job, store.GroupSweepID{Group: g.id, Kind: store.SweepCancel}, &store.GroupSweep{})
	case policy == store.Overlap_OVERLAP_TERMINATE_OTHER:
		err = e.sweepGroup(job, store.GroupSweepID{Group: g.id, Kind: store.SweepTerminate}, &store.GroupSweep{})
	}
	if err != nil {
		return err
	}
	return e.joinGroup(job, exec, x)
}

// countInWayOfRedrive counts the executions of x's group that it would have to wait for.
func (e *entry) countInWayOfRedrive(job *jobState, x *store.Execution) (uint64, error) {
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return 0, err
	}
	return e.countSurvivors(g)
}

// joinGroup puts an execution behind the others of its group, or starts it if none is in its way. The
// order is that of the log, so the clocks of the callers do not matter.
func (e *entry) joinGroup(job *jobState, exec string, x *store.Execution) error {
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return err
	}
	x.GroupPosition = e.takePosition(g)
	contends := g.Contender == "" && g.InLine+g.Retries == 0
	if contends {
		if contends, err = e.mayContend(job, g, x, g.Active); err != nil {
			return err
		}
	}
	if !contends {
		if err := e.waitInLine(job, g, exec, x); err != nil {
			return err
		}
		return e.saveGroup(job, g)
	}
	if err := e.activateInGroup(job, g, exec, x); err != nil {
		return err
	}
	if e.waitsForJitter(x) {
		return e.waitForJitter(job, g, exec, x)
	}
	if err := e.makeContender(job, g, exec, x); err != nil {
		return err
	}
	if mayPassStarved(job, x) {
		return e.placeOrPostponeIfTooBig(job, exec, x, (*entry).queueForTurn)
	}
	if e.startsAmongMany(x) {
		return e.assignOrPostponeIfTooBig(job, exec, x)
	}
	return e.assignOrQueue(job, exec, x)
}

// takePosition returns a position behind all members of a group. Each call uses up a sequence number, so no position
// is ever above the next sequence number.
func (e *entry) takePosition(g groupState) uint64 {
	position := cmp.Or(g.NextPosition, e.nextSequence())
	g.NextPosition = position + 1
	return position
}

// returnToPlace puts a redriven execution into the line of its group, ahead of all that joined after it.
func (e *entry) returnToPlace(job *jobState, exec string, x *store.Execution) error {
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return err
	}
	g.NextPosition = cmp.Or(g.NextPosition, e.nextSequence())
	if err := e.waitInLine(job, g, exec, x); err != nil {
		return err
	}
	if err := e.saveGroup(job, g); err != nil || g.Contender == "" {
		return err
	}
	return e.returnContenderIf(job, g, func(c *store.Execution) bool { return !store.HasStarted(c) && c.GroupPosition > x.GroupPosition })
}

// makeContender makes an active execution the contender of its group, which alone waits for a slot and a node. It
// saves the group.
func (e *entry) makeContender(job *jobState, g groupState, exec string, x *store.Execution) error {
	g.Contender = exec
	g.LineHasTurn = x.InPlainGroup && store.HasStarted(x)
	e.dropReadyTimeOfFastClock(x)
	return e.saveGroup(job, g)
}

// dropReadyTimeOfFastClock corrects a time that a clock has set which ran ahead. A node waits only for a trigger's own time.
func (e *entry) dropReadyTimeOfFastClock(x *store.Execution) {
	if x.ReadyAt > e.now+aheadMax {
		x.ReadyAt = max(e.now, min(x.TriggerTime, e.now+rateSlack))
	}
}

// dropContender leaves the group without a contender if exec is its contender.
func (g groupState) dropContender(exec string) {
	if g.Contender == exec {
		g.Contender = ""
	}
}

// isEarly reports whether a trigger is in a line only because a clock ran ahead. A smaller difference may be
// that between the clocks of two nodes, and must not change the order of the group.
func (e *entry) isEarly(x *store.Execution) bool {
	return x.TriggerTime > e.now+rateSlack && !store.HasStarted(x)
}

// contendOrWait reports whether an active, grouped execution may ask for a slot and a node. If another member of its
// group is the contender, or is in its way, the execution waits in the group instead.
func (e *entry) contendOrWait(job *jobState, exec string, x *store.Execution) (contends bool, err error) {
	g, err := e.loadGroup(groupOf(job, x))
	switch {
	case err != nil:
		return false, err
	case g.Contender == exec:
		return true, nil
	case g.Contender == "" && g.Retries == 0:
		contends, err = e.mayContend(job, g, x, g.Active-1)
		if err != nil {
			return false, err
		}
		if contends {
			return true, e.makeContender(job, g, exec, x)
		}
	}
	if err := e.waitInGroup(job, exec, x); err != nil || g.Contender == "" || store.HasStarted(x) {
		return false, err
	}
	// A node has given x back unstarted, so the contender may have joined the group after x.
	return false, e.returnContenderIf(job, g, func(c *store.Execution) bool { return !store.HasStarted(c) && c.GroupPosition > x.GroupPosition })
}

// returnContenderIf has the contender of a group wait in the group again, if inWay returns true for it.
func (e *entry) returnContenderIf(job *jobState, g groupState, inWay func(*store.Execution) bool) error {
	c, err := e.loadMember(g.id, g.Contender)
	if err != nil || !inWay(c.x) {
		return err
	}
	if err := e.stopWaiting(job, c.exec, c.x); err != nil {
		return err
	}
	return e.waitInGroup(job, c.exec, c.x)
}

// letRetryPassHeld has a held contender make way for the first retry of its group, if that may start,
// as only below feature level 10.
func (e *entry) letRetryPassHeld(job *jobState, g groupState) error {
	if !job.state.Paused || g.Retries == 0 {
		return nil
	}
	retry, err := e.firstMember(g, store.RetryList)
	if err != nil || e.pauseHolds(job, retry.x) || !e.groupLetsStart(job, g, retry.x, g.Active) {
		return err
	}
	return e.returnContenderIf(job, g, func(c *store.Execution) bool { return !store.HasStarted(c) && c.Wait == waitsForResume })
}

// startOrReturn reports whether a contender may start now that a node is free, and counts it as running.
// After an edit it may not, and waits in its group again.
func (e *entry) startOrReturn(job *jobState, exec string, x *store.Execution) (starts bool, err error) {
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil {
		return false, err
	}
	passes, err := e.passesAllJobsPause(g)
	if passes {
		passes, err = e.passOrAwaitGroupRate(job, g, x)
	}
	if err != nil {
		return false, err
	}
	if !passes {
		e.checkQueuesAgain = true // another execution can have the node
	}
	if !passes || !e.groupLetsStart(job, g, x, g.Active-1) {
		return false, e.waitInGroup(job, exec, x)
	}
	g.Contender = ""
	g.Running++
	return true, e.saveGroup(job, g)
}

// countAttemptEnded notes that an execution of a group is not on a node any more.
func (e *entry) countAttemptEnded(job *jobState, x *store.Execution) error {
	return e.changeGroup(job, x, func(g groupState) error {
		g.Running--
		g.leaveCall(x.Call)
		return nil
	})
}

// advanceGroups gives each changed group of a job its next contender, if it may have one.
func (e *entry) advanceGroups(job *jobState) error {
	for i := 0; i < len(job.groupsToAdvance) && job.exists(); i++ { // a step may add its group again
		if err := e.advanceGroup(job, job.groupsToAdvance[i]); err != nil {
			return err
		}
	}
	job.groupsToAdvance = nil
	return nil
}

// advanceGroup makes the first retry of a group its contender, or else the first in its line.
func (e *entry) advanceGroup(job *jobState, id store.GroupID) error {
	g, err := e.loadGroup(id)
	if err != nil || g.InLine+g.Retries == 0 {
		return err
	}
	if g.Contender != "" {
		if err := e.hastenCall(job, g); err != nil {
			return err
		}
		return e.letRetryPassHeld(job, g)
	}
	if e.mayAllBeReplaced(id) { // no member may start, and a search would pass the deleted keys of all that the sweep has ended
		return nil
	}
	if pause, err := e.pauseOrInherit(job, id.Name); pause != nil || err != nil { // likewise while its members are erased or canceled
		return err
	}
	list := nextList(job, g)
	next, err := e.firstMember(g, list)
	if err != nil {
		return err
	}
	if !e.groupLetsStart(job, g, next.x, g.Active) {
		return e.endJitterBefore(job, g, next.x)
	}
	if waits, err := e.waitsForEarlierRetry(job, g, next.x); waits || err != nil {
		return err
	}
	if g.RateAllowsAt != never && list == store.LineList && e.lostItsNode(next.x) { // the node's cleanup has found no contender
		return e.sweepGroup(job, store.GroupSweepID{Group: id, Kind: store.SweepLostNode}, &store.GroupSweep{})
	}
	if passes, err := e.passOrAwaitGroupRate(job, g, next.x); err != nil {
		return err
	} else if !passes {
		return e.putGroup(g) // saveGroup would have it advanced again
	}
	if e.isEarly(next.x) {
		return e.sweepGroup(job, store.GroupSweepID{Group: id, Kind: store.SweepEarly}, &store.GroupSweep{})
	}
	err = e.stopWaitingInGroup(job, g, next.exec, next.x)
	if err == nil && list == store.LineList {
		e.unlisted = ledgerKey{job.id, next.exec} // the active index leaves out the line
		err = e.activateInGroup(job, g, next.exec, next.x)
	}
	if err != nil {
		return err
	}
	if e.waitsForJitter(next.x) {
		return e.waitForJitter(job, g, next.exec, next.x)
	}
	if err := e.makeContender(job, g, next.exec, next.x); err != nil {
		return err
	}
	return e.placeOrPostponeIfTooBig(job, next.exec, next.x, (*entry).queueForTurn)
}

// queueForTurn puts a group's next contender at the end of the queue for a slot or a node, even if one
// is free. Otherwise its start would lead to the next one's, and one group would take all.
func (e *entry) queueForTurn(job *jobState, exec string, x *store.Execution) error {
	if e.pauseHolds(job, x) {
		return e.waitForResume(job, exec, x)
	}
	if e.followsOnStandby(job, x) {
		x.Rank = e.rankOf(job, x) // its turn, if it comes back
		return e.putOnStandby(job.supply, job, exec, x)
	}
	if node := e.nodeForLoneGroup(job, x); node != "" {
		return e.assignFromLine(job, exec, x, node)
	}
	if sharesCalls(job.definition(), x) {
		return e.waitForCall(job, exec, x)
	}
	return e.queueForSlotOrNode(job, exec, x)
}

// queueForSlotOrNode puts an execution at the end of the first queue that it has to pass.
func (e *entry) queueForSlotOrNode(job *jobState, exec string, x *store.Execution) error {
	e.checkQueuesAgain = true
	if e.beginsInOwnQueue(job, exec, x) {
		return e.waitInOwnQueue(job, exec, x)
	}
	if job.definition().ConcurrencyKey != "" {
		return e.waitAtKey(job, exec, x)
	}
	return e.waitForNode(job, exec, x)
}

// nextTurn returns the time by which a contender is ranked. It is later than that of the job's earlier
// contenders, also if the clock has not moved, unless the clock was set back.
func (e *entry) nextTurn(job *jobState) int64 {
	if last := job.state.LastTurn; last < e.now || last > e.now+rateSlack {
		job.state.LastTurn = e.now
	} else {
		job.state.LastTurn++
	}
	return job.state.LastTurn
}

// listLinesWhile lists the executions in the lines of a job's groups, until fits returns false. It lists
// at most as many as one log entry may change.
func (e *entry) listLinesWhile(job *jobState, fits func(*store.Execution) bool) (out []ledgerRecord, err error) {
	if job.state.Queued == 0 {
		return nil, nil
	}
	var members []store.Member
	err = e.tx.MembersOfJob(store.Member{Group: store.GroupID{Job: job.id}, List: store.LineList}, func(m store.Member) bool {
		members = append(members, m)
		return len(members) < workMax
	})
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		one, err := e.loadMember(m.Group, m.Exec)
		if err != nil || !fits(one.x) {
			return out, err
		}
		out = append(out, one)
	}
	return out, nil
}
