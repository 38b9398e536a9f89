package machine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The items of a job with a Batch share calls. The contenders of its groups wait in the job's call queue, and the other
// items behind them in their groups. When a call is due, one contender leaves as its opener, and waits for a slot, a rate
// and a node like any execution. Only then does it take others along (fill_call.go). So all limits count calls, and
// a call fills up while it waits.
//
// A job has one opener at a time, or the openers would have nobody left to take. With Batch.ByGroup, each group has its own.
// The items that a node has declined have a second queue and opener, because they may wait for a node that the others do not need.
//
// An entry looks only at the jobs that it has changed. All else is left to the job's timer, so a restart changes nothing.

const (
	callQueuePrefix = "call:"

	// retriesGather is how long a retry waits for those that have failed with it, which may come in the next entry.
	retriesGather = second / 10
	// deadlineMarginMax is how long before a deadline a call is due, so that it is not lost to a late planner.
	deadlineMarginMax = 5 * second
)

func callQueue(job string) string { return callQueuePrefix + job }

func declinedCallQueue(job string) string {
	return callQueue(job) + needsSeparator + string(demandAvoid)
}

// callQueueOf returns the queue in which an item waits for its call.
func callQueueOf(job *jobState, x *store.Execution) string {
	if len(x.DeclinedBy) > 0 && !job.definition().Batch.ByGroup {
		return declinedCallQueue(job.id)
	}
	return callQueue(job.id)
}

// waitsForCalls reports whether items of a job wait for a call.
func (d *derived) waitsForCalls(job string) bool {
	return len(d.waitingForCall) > 0 && d.waitingForCall[callQueue(job)]+d.waitingForCall[declinedCallQueue(job)] > 0
}

// sharesCalls reports whether an execution waits for others before it asks for a node.
func sharesCalls(def *store.Definition, x *store.Execution) bool {
	return def.GetBatch() != nil && isGrouped(x) && !boundToNode(x)
}

// callTime returns when the call is due for which the contender of a group begins to wait.
func (e *entry) callTime(def *store.Definition, g groupState, x *store.Execution) int64 {
	if def.Batch.ByGroup && (countReady(def, g, x) >= def.Batch.Size || isAloneInCall(def, x)) {
		return e.now
	}
	since := min(max(x.ReadyAt, x.CreatedAt), e.now)
	at := since + def.Batch.Wait
	if wasAttempted(x) || g.Retries > 0 { // it has had its wait
		at = min(at, e.now+retriesGather)
	}
	deadlines := []int64{store.ExpiryOf(def, x), x.DeadlineAt}
	for _, within := range []int64{def.Expires, def.StartDeadline} {
		if within > 0 && g.InLine > 0 { // an item in the line may have an earlier time than x
			deadlines = append(deadlines, g.LineSince+within)
		}
	}
	for _, deadline := range deadlines {
		if deadline != never {
			at = min(at, deadline-min(max(deadline-since, 0)/2, deadlineMarginMax))
		}
	}
	return max(at, 1) // 0 is never
}

// countReady counts the items that a group could give to a call that begins with its contender.
func countReady(def *store.Definition, g groupState, contender *store.Execution) int64 {
	if isAloneInCall(def, contender) {
		return 1
	}
	if isHeldByRetry(def, g, contender) {
		return int64(1 + g.Retries)
	}
	return int64(1 + g.Retries + g.InLine)
}

// mayHastenCall reports whether the items behind a group's contender can make its call due earlier.
func mayHastenCall(def *store.Definition, g groupState) bool {
	if def.GetBatch() == nil {
		return false
	}
	mayBeFull := def.Batch.ByGroup && int64(g.size()) >= def.Batch.Size
	return mayBeFull || g.Retries > 0 || def.Expires > 0 || def.StartDeadline > 0
}

// hastenCall gives the contender of a changed group an earlier time for its call, if the group calls for that.
func (e *entry) hastenCall(job *jobState, g groupState) error {
	def := job.definition()
	if !mayHastenCall(def, g) {
		return nil
	}
	c, err := e.loadMember(g.id, g.Contender)
	if err != nil || c.x.Wait != waitsForCall || c.x.CallAt <= e.now {
		return err
	}
	at := e.callTime(def, g, c.x)
	if at >= c.x.CallAt {
		return nil
	}
	rank := c.x.Rank
	if err := e.stopWaiting(job, c.exec, c.x); err != nil {
		return err
	}
	return e.enterCallQueue(job, c.exec, c.x, at, rank)
}

// noteCallQueue has openCalls look at a job. at is the time for the call of an item that has just entered the queue, or never.
func (e *entry) noteCallQueue(job string, at int64) {
	if e.callQueues == nil {
		e.callQueues = map[string]int64{}
	}
	old := e.callQueues[job]
	e.callQueues[job] = min(cmp.Or(old, at), cmp.Or(at, old))
}

// openCall carries out the planner's notice that the timer of a job has run out.
func (e *entry) openCall(job *jobState, c *command.OpenCall) (*command.Result, error) {
	if job.state.CallAt != c.At || c.At == never {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if err := e.setCallTimer(job, never); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// openCalls sends out the openers of the calls that are due, and sets the timers for the others.
func (e *entry) openCalls() error {
	if len(e.callQueues) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(e.callQueues)) {
		if e.atWorkLimit() {
			e.continueInNextEntry()
			return nil
		}
		job, err := e.loadJob(id)
		if err != nil {
			return err
		}
		lacked := job.state.CallLacks
		timer, err := e.openCallsOf(job, e.callQueues[id])
		if err == nil && (timer != job.state.CallAt || lacked != job.state.CallLacks) {
			err = e.saveCallTimer(job, timer)
		}
		if err != nil {
			return err
		}
		delete(e.callQueues, id)
	}
	return nil
}

// openCallsOf opens the due calls of a job, and returns when to look again. newest is the earliest time for a call among
// the items that this entry has queued.
func (e *entry) openCallsOf(job *jobState, newest int64) (timer int64, err error) {
	batch := job.definitionOrNil().GetBatch()
	if batch == nil || job.state.Paused { // a sweep or a deletion empties the queue, and a resume changes the job
		return never, nil
	}
	for declined := declinedCallQueue(job.id); e.m.waitingForCall[declined] > 0; { // they have had their wait
		if isOut, err := e.isOpenerOut(job, job.state.DeclinedOpener, declined); err != nil {
			return never, err
		} else if isOut {
			break
		}
		if e.atWorkLimit() {
			return e.now, nil
		}
		if err := e.sendOpener(job, declined, &job.state.DeclinedOpener); err != nil {
			return never, err
		}
	}
	for e.m.waitingForCall[callQueue(job.id)] > 0 {
		if e.atWorkLimit() {
			return e.now, nil
		}
		at, err := e.nextCallTime(job, newest)
		if err != nil || at == never || at > e.now {
			return at, err
		}
		if err := e.sendOpener(job, callQueue(job.id), &job.state.Opener); err != nil {
			return never, err
		}
	}
	return never, nil
}

// nextCallTime returns when the next call of a job is due, never while the job has an opener.
func (e *entry) nextCallTime(job *jobState, newest int64) (int64, error) {
	batch := job.definition().Batch
	queue := callQueue(job.id)
	if batch.ByGroup {
		_, first, err := e.firstQueued(queue)
		return first.GetCallAt(), err
	}
	switch isOut, err := e.isOpenerOut(job, job.state.Opener, queue); {
	case isOut || err != nil:
		return never, err
	case int64(e.m.waitingForCall[queue]) >= batch.Size:
		return e.now, nil
	case job.state.CallAt > e.now && job.state.CallLacks > 0: // saves reading the queue for each new item
		return min(job.state.CallAt, cmp.Or(newest, job.state.CallAt)), nil
	}
	return e.readCallQueue(job)
}

// isOpenerOut reports whether the last opener of a queue is still on its way to a node.
func (e *entry) isOpenerOut(job *jobState, exec, queue string) (bool, error) {
	if exec == "" {
		return false, nil
	}
	x, err := e.tx.Execution(job.id, exec)
	return store.IsOpener(x) && callQueueOf(job, x) == queue, err
}

// readCallQueue returns when the next call is due for the items that wait for it, and notes how many it lacks.
func (e *entry) readCallQueue(job *jobState) (at int64, _ error) {
	def := job.definition()
	queued, err := e.queueHead(callQueue(job.id), def.Batch.Size)
	if err != nil {
		return never, err
	}
	job.state.CallLacks = def.Batch.Size
	for _, w := range queued {
		x, err := e.loadWaiting(job.id, w.Exec, waitsForCall)
		if err != nil {
			return never, err
		}
		g, err := e.loadGroup(groupOf(job, x))
		if err != nil {
			return never, err
		}
		job.countTowardCall(countReady(def, g, x))
		at = min(cmp.Or(at, x.CallAt), x.CallAt)
		if job.state.CallLacks == 0 || at <= e.now {
			return e.now, nil
		}
	}
	return at, nil
}

// countTowardCall notes that the next call of a job may have up to so many more items.
func (job *jobState) countTowardCall(items int64) {
	job.state.CallLacks = max(job.state.CallLacks-items, 0)
}

// sendOpener has the first item of a call queue ask for a slot and a node, and notes it in the job.
func (e *entry) sendOpener(job *jobState, queue string, opener *string) error {
	w, x, err := e.firstQueued(queue)
	if err != nil {
		return err
	}
	if err := e.stopWaiting(job, w.Exec, x); err != nil {
		return err
	}
	job.state.CallLacks = 0
	*opener = w.Exec
	if err := e.placeOrPostponeIfTooBig(job, w.Exec, x, (*entry).queueForSlotOrNode); err != nil {
		return err
	}
	e.countWorkOf(job, x)
	return e.saveJob(job)
}

// deferCalls leaves the call queues that this entry has not got to, to the timers of their jobs.
func (e *entry) deferCalls() error {
	for _, id := range slices.Sorted(maps.Keys(e.callQueues)) {
		job, err := e.loadJob(id)
		if err != nil {
			return err
		}
		if timer := e.timerForFreshLook(job); timer != job.state.CallAt {
			if err := e.saveCallTimer(job, timer); err != nil {
				return err
			}
		}
	}
	e.callQueues = nil
	return nil
}

// timerForFreshLook returns the timer with which the call queue of a job is looked at as soon as possible.
func (e *entry) timerForFreshLook(job *jobState) int64 {
	if !job.exists() || !e.m.waitsForCalls(job.id) {
		return never
	}
	return min(cmp.Or(job.state.CallAt, e.now), e.now)
}

// saveCallTimer is setCallTimer for a job that is saved already.
func (e *entry) saveCallTimer(job *jobState, at int64) error {
	if err := e.setCallTimer(job, at); err != nil {
		return err
	}
	return e.writeSchedule(job.id, job.state)
}

// setCallTimer sets when the planner sends OpenCall for a job. The caller saves the job.
func (e *entry) setCallTimer(job *jobState, at int64) error {
	if at == job.state.CallAt {
		return nil
	}
	if old := job.state.CallAt; old != never {
		if err := e.tx.DeleteDue(store.DueEntry{At: old, Kind: store.DueCall, Job: job.id}); err != nil {
			return err
		}
	}
	job.state.CallAt = at
	if at == never {
		return nil
	}
	return e.putDue(store.DueEntry{At: at, Kind: store.DueCall, Job: job.id}, job.definitionOrNil())
}
