package machine

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// With Job.Parallel, a job's plain triggers, which name neither a group nor an overlap policy, are the members of
// one group without a name: the plain group. As members of a group, they start in order, free their slots between
// attempts, and take turns with the job's other groups. The group itself lets any number of them run; parallel.go
// has the limit.

// isPlainTrigger reports whether x is a trigger to which only the policies of its job apply.
func isPlainTrigger(x *store.Execution) bool {
	return x.Origin == store.Origin_ORIGIN_TRIGGER && x.Group == "" && !x.HasOverlap
}

// runsInParallel reports whether Job.Parallel has x run beside others, whatever the job's overlap policies are.
func runsInParallel(def *store.Definition, x *store.Execution) bool {
	return def.GetParallel() > 0 && isPlainTrigger(x)
}

// plainGroupOverlapOf returns the overlap policy of a member of the plain group. After an edit has removed
// Job.Parallel, the remaining members run one by one, unless the job allows overlaps. None is skipped.
func plainGroupOverlapOf(def *store.Definition, x *store.Execution) store.Overlap {
	if def.Parallel > 0 || triggerOverlapOf(def, x) == store.Overlap_OVERLAP_ALLOW_ALL {
		return store.Overlap_OVERLAP_ALLOW_ALL
	}
	return store.Overlap_OVERLAP_QUEUE
}

// belongsInPlainGroup reports whether an execution that is about to begin joins the plain group. After an edit has
// removed Job.Parallel, a plain trigger with OverlapQueue still joins until the group is empty, so that it stays
// behind the earlier triggers.
func (e *entry) belongsInPlainGroup(job *jobState, x *store.Execution) (bool, error) {
	if !isPlainTrigger(x) || !job.exists() {
		return false, nil
	}
	def := job.definition()
	if def.Parallel > 0 {
		return true, nil
	}
	if job.state.ActiveGrouped == 0 || !usesJobQueue(def, x) {
		return false, nil
	}
	g, err := e.loadGroup(groupOf(job, x))
	return g.size() > 0, err
}

// movesToPlainGroup reports whether an execution that waits for others of its job belongs in the plain group instead,
// because an edit has added Job.Parallel.
func (e *entry) movesToPlainGroup(job *jobState, x *store.Execution) (bool, error) {
	if store.HasStarted(x) && !e.follows(sleepersGiveUpTurn) { // at most one has started then
		return false, nil
	}
	return e.belongsInPlainGroup(job, x)
}

// moveToPlainGroup takes a waiting execution to the end of the plain group. The caller has checked
// movesToPlainGroup.
func (e *entry) moveToPlainGroup(job *jobState, exec string, x *store.Execution) error {
	if x.Wait != inTransit {
		if err := e.withdraw(job, exec, x); err != nil {
			return err
		}
	}
	x.InPlainGroup = true
	if !store.HasStarted(x) {
		return e.joinGroup(job, exec, x)
	}
	err := e.changeGroup(job, x, func(g groupState) error {
		x.GroupPosition = e.takePosition(g)
		return e.activateInGroup(job, g, exec, x)
	})
	if err != nil {
		return err
	}
	return e.waitInGroup(job, exec, x)
}

// joinPlainGroup puts a new or redriven execution into the plain group. If older triggers have yet to move there,
// the execution waits in the job's queue first, and so stays behind them.
func (e *entry) joinPlainGroup(job *jobState, exec string, x *store.Execution) error {
	behind, err := e.beginsWithBacklog(jobQueue(job.id, x.Target), waitsInJobQueue, 1)
	if err == nil && !behind {
		behind, err = e.backlogIsHeld(job)
	}
	if err != nil {
		return err
	}
	x.InPlainGroup = !behind
	if behind {
		return e.waitInJobQueue(job, exec, x)
	}
	return e.joinGroup(job, exec, x)
}

// heldReadMax is how many held executions backlogIsHeld reads. Members of groups, retries and scheduled runs are
// held in the same queue. If more of them come first, new triggers may overtake the backlog.
const heldReadMax = 32

// beginsWithBacklog reports whether one of the first executions in a queue of a job has yet to move to the plain group.
func (e *entry) beginsWithBacklog(queue string, state store.Wait, first int) (bool, error) {
	head, err := e.queueHead(queue, int64(first))
	if err != nil {
		return false, err
	}
	for _, w := range head {
		x, err := e.loadWaiting(w.Job, w.Exec, state)
		if err != nil {
			return false, err
		}
		if isPlainTrigger(x) && !x.InPlainGroup && !store.HasStarted(x) {
			return true, nil
		}
	}
	return false, nil
}

// backlogIsHeld reports whether a pause holds a plain trigger that has yet to move to the plain group.
func (e *entry) backlogIsHeld(job *jobState) (bool, error) {
	return e.beginsWithBacklog(heldQueue(job.id), waitsForResume, min(e.m.held[job.id], heldReadMax))
}

// olderBacklogIsHeld reports whether x could overtake an older, held trigger if it moved to the plain group now.
func (e *entry) olderBacklogIsHeld(job *jobState, exec string, x *store.Execution) (bool, error) {
	// The oldest held execution is cheap to read. It gives the answer for all executions that a resume has just
	// released.
	oldest, err := e.queueHead(heldQueue(job.id), 1)
	if err != nil || len(oldest) == 0 || !oldest[0].Before(heldEntry(job.id, exec, x)) {
		return false, err
	}
	return e.backlogIsHeld(job)
}

// unbufferPlain takes the plain triggers of a job that has got Job.Parallel from its buffer to its queue, which leads
// to the plain group.
func (e *entry) unbufferPlain(job *jobState) error {
	for _, exec := range slices.Clone(job.state.Buffer[:min(len(job.state.Buffer), bufferDefault)]) {
		x, err := e.loadWaiting(job.id, exec, waitsInBuffer)
		if err == nil && isPlainTrigger(x) && !store.HasStarted(x) {
			err = e.moveToJobQueue(job, exec, x)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adoptActivePlain makes a job's only active execution the first member of the plain group, after an edit has added
// Job.Parallel. It does so for a plain trigger that waits for a slot or a node. Outside the group, that trigger
// would have a turn beside the group's turn, and a pause would put it behind the later triggers. A job with a fixed
// delay keeps the trigger outside, because the delay begins when it ends.
func (e *entry) adoptActivePlain(job *jobState) error {
	if job.state.Active != 1 || job.definition().FixedDelay > 0 {
		return nil
	}
	var exec string
	read := 0
	err := e.eachListed(job.id, ledgerKey{job: job.id}, func(one ledgerKey, a *store.Active) bool {
		if !a.Grouped && !slices.Contains(job.state.Buffer, one.exec) {
			exec = one.exec
		}
		read++
		return exec == "" && read < indexReadMax
	})
	if err != nil || exec == "" {
		return err
	}
	x, err := e.tx.Execution(job.id, exec)
	if err != nil {
		return err
	}
	isQueued := x.Wait == waitsAtKey || x.Wait == waitsForNode
	if !isQueued || !isPlainTrigger(x) || store.HasStarted(x) || e.isPreempted(job, x) {
		return nil
	}
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil || g.size() > 0 {
		return err
	}
	if held, err := e.olderBacklogIsHeld(job, exec, x); err != nil || held {
		return err
	}
	if err := e.activateInPlainGroup(job, g, exec, x); err != nil {
		return err
	}
	return e.startNextAfterEnd(job, boundToNode(x))
}

// The retries of the plain group are in the order in which they became ready, and take turns with its line. Otherwise
// a few items that poll would keep all others from running.

// moveToEnd gives an active member of the plain group a position behind all others.
func (e *entry) moveToEnd(g groupState, exec string, x *store.Execution) error {
	if err := e.removeMember(g, store.ActiveList, x); err != nil {
		return err
	}
	x.GroupPosition = e.takePosition(g)
	return e.addMember(g, store.ActiveList, exec, x)
}

// nextList returns the list from which a group takes its next contender. Retries go first, unless it is the turn of
// the plain group's line, and the line can start.
func nextList(job *jobState, g groupState) store.GroupList {
	lineHasTurn := g.LineHasTurn && g.InLine > 0 && job.definition().Parallel > 0 && !job.state.Paused
	if g.Retries == 0 || lineHasTurn {
		return store.LineList
	}
	return store.RetryList
}
