package machine

import (
	"cmp"
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An entry works on the lists of children that it has touched. A list that has work left then enters the due index, and the
// planner has a later entry touch it again. So a full disk holds that work like any other.
//
// The count goes through the members in order, and stops at the first that is unfinished. The list watches that one, and goes
// on at its end. So the end of any other child costs nothing, and no counter can drift when children are redriven or erased.
// The lists that watch the same execution form a chain, in which each wakes the next.

// advanceLists works on the lists that the entry has touched.
func (e *entry) advanceLists() error {
	for len(e.touchedLists) > 0 {
		number := e.touchedLists[0]
		e.touchedLists = e.touchedLists[1:]
		if err := e.advanceList(number); err != nil {
			return err
		}
	}
	return nil
}

// deferLists leaves the work on the lists that the entry has touched to later entries.
func (e *entry) deferLists() error {
	e.listSteps = listStepsMax
	return e.advanceLists()
}

// advanceList does as much of the work on a list as the entry may.
func (e *entry) advanceList(number uint64) error {
	at := e.now - 1 // a list that gets no turn goes before those that have had one
	for {
		l, err := e.tx.ChildList(number)
		if l == nil {
			return err
		}
		step := nextStepOf(l)
		switch {
		case step == nil:
			return e.restList(number, l, never)
		case e.atListLimit(), e.listWaitsForNode == number:
			return e.restList(number, l, at)
		}
		at = e.now
		e.listSteps++
		if err := step(e, number, l); err != nil {
			return err
		}
	}
}

// nextStepOf returns what a list has to do next, nil if nothing. A step gets a copy of the list, and must not write that,
// because the executions that it ends may change the record.
func nextStepOf(l *store.ChildList) func(*entry, uint64, *store.ChildList) error {
	switch {
	case l.NextWatcher != 0 && !l.Watches:
		return (*entry).wakeNextWatcher
	case l.Cancel != nil:
		return (*entry).cancelChildren
	case store.BearsChildren(l):
		return (*entry).bearChildren
	case store.HasUnborn(l) && (l.Released || l.Erased):
		return func(e *entry, number uint64, _ *store.ChildList) error { return e.dropUnborn(number) }
	case l.Release != nil:
		return (*entry).releaseChildren
	case l.Parent == "" && l.Others > 0:
		return (*entry).forgetOthers
	case l.Count != nil && !l.Watches && !store.HasUnborn(l):
		return (*entry).countChildren
	}
	return nil
}

// restList puts a list into the due index at a time, or takes it out. It removes a list that nothing refers to.
func (e *entry) restList(number uint64, l *store.ChildList, at int64) error {
	if l.DueAt != never {
		if err := e.tx.DeleteDue(store.ChildListEntry(number, l.DueAt)); err != nil {
			return err
		}
	}
	switch {
	case at != never:
		if err := e.putDue(store.ChildListEntry(number, at), nil); err != nil {
			return err
		}
	case l.Parent == "" && l.Own == 0 && !l.Watches:
		return e.tx.DeleteChildList(number)
	case l.DueAt == never:
		return nil
	}
	l.DueAt = at
	return e.tx.PutChildList(number, l)
}

// bearChildren carries out the next triggers of a list.
func (e *entry) bearChildren(number uint64, l *store.ChildList) error {
	part, err := e.tx.Unborn(number, l.FirstPart)
	if err != nil {
		return err
	}
	triggers, err := command.DecodeTriggers(part.GetData(), l.Job)
	if err != nil {
		return damagedPart(number, l.FirstPart, err)
	}
	e.listBytes += len(part.Data)
	taken := int(l.TakenOfPart)
	var born newMembers
	for ; taken < len(triggers) && e.listSteps <= listStepsMax; taken++ {
		e.listSteps += stepsPerChange
		if err := e.bearOrRefuse(number, triggers[taken], &born); err != nil {
			return err
		}
		if e.listWaitsForNode == number {
			break
		}
	}
	if taken >= len(triggers) {
		if err := e.tx.DeleteUnborn(number, l.FirstPart); err != nil {
			return err
		}
	}
	return e.editList(number, func(l *store.ChildList) {
		l.Own += born.own
		l.Others = l.Others + born.others - born.adopted
		l.Refused += born.refused
		l.TakenOfPart = uint32(taken)
		if taken >= len(triggers) {
			l.FirstPart++
			l.TakenOfPart = 0
		}
	})
}

func damagedPart(list uint64, part uint32, cause error) error {
	return fmt.Errorf("part %d of list %d is damaged or %w: %w", part, list, errNoRecord, cause)
}

// newMembers counts what triggers have added to their list.
type newMembers struct {
	own, others, refused uint64
	adopted              uint64 // the own ones that were among the others
}

// bearOrRefuse carries out the trigger of a child. If that is refused, as after the deletion of its job, the child counts as failed.
func (e *entry) bearOrRefuse(number uint64, trigger *command.Command, born *newMembers) error {
	before, counts := e.savepoint(), *born
	defer e.tx.releaseSavepoints()
	e.cmd = trigger
	e.bearing = number
	err := e.bear(number, trigger.GetTrigger(), born)
	e.cmd = before.entry.cmd
	e.bearing = 0
	if recordTooBig(err) {
		e.undo(before)
		*born = counts
		born.refused++
		return nil
	}
	return err
}

func (e *entry) bear(number uint64, t *command.Trigger, born *newMembers) error {
	job, err := e.loadJob(t.Job)
	if err != nil || !job.exists() || job.definition().EveryNode {
		born.refused++
		return err
	}
	res, err := e.trigger(job, t)
	switch {
	case err != nil:
		return err
	case asksAgain(res):
		e.listWaitsForNode = number
		return nil
	case res.Code != command.Code_CODE_OK:
		born.refused++
		return nil
	case res.Changed && res.Execution == t.Execution: // newTriggered has linked it
		born.own++
		return e.tx.PutChild(number, t.Execution, &store.Child{Own: true, Times: 1})
	}
	return e.addEarlier(number, t.Job, res, born)
}

// addEarlier makes a member of the earlier item to which a trigger has led. It is the list's own only if the trigger has
// replaced its payload.
func (e *entry) addEarlier(number uint64, jobID string, res *command.Result, born *newMembers) error {
	job, x, err := e.loadExecution(jobID, res.Execution)
	if err != nil {
		return err
	}
	member, err := e.tx.Child(number, res.Execution)
	if err != nil {
		return err
	}
	holds := 0
	if member == nil {
		member = &store.Child{Succeeded: x == nil || x.Status == store.Status_STATUS_SUCCEEDED} // only a success leaves a bare key
		born.others++
		holds = 1
	}
	member.Times++
	if res.Changed {
		member.Own = true
		x.ChildOf = number
		born.own++
		born.adopted++
	}
	if err := e.tx.PutChild(number, res.Execution, member); err != nil || x == nil {
		return err
	}
	return e.changeHolders(job, ledgerRecord{res.Execution, x}, holds)
}

// dropUnborn removes some of the triggers that a list will never carry out.
func (e *entry) dropUnborn(number uint64) error {
	l, err := e.tx.ChildList(number)
	if l == nil {
		return err
	}
	for n := 0; n < unbornDroppedMax && store.HasUnborn(l); n++ {
		part, err := e.tx.Unborn(number, l.FirstPart)
		if err != nil {
			return err
		}
		triggers, _ := command.DecodeTriggers(part.GetData(), l.Job) // a damaged part must not stay for ever
		e.listBytes += len(part.GetData())
		l.Refused += uint64(max(0, len(triggers)-int(l.TakenOfPart)))
		if err := e.tx.DeleteUnborn(number, l.FirstPart); err != nil {
			return err
		}
		l.FirstPart++
		l.TakenOfPart = 0
	}
	return e.tx.PutChildList(number, l)
}

// changeMembers calls change with the next members of a list, as many as the entry may. It returns the rest of the pass,
// nil after the last member.
func (e *entry) changeMembers(number uint64, pass *store.Pass, change func(exec string, member *store.Child) error) (rest *store.Pass, _ error) {
	var keys []string
	var members []*store.Child
	most := (listStepsMax-e.listSteps)/stepsPerChange + 1
	err := e.tx.Children(number, pass.GetFrom(), func(exec string, member *store.Child) (bool, error) {
		keys = append(keys, exec)
		members = append(members, member)
		return len(keys) <= most, nil // one beyond the limit shows that more are left
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		if i == most || (i > 0 && e.atListLimit()) {
			return &store.Pass{From: keys[i], Actor: pass.GetActor()}, nil
		}
		e.listSteps += stepsPerChange
		before := e.savepoint()
		if err = change(keys[i], members[i]); recordTooBig(err) { // it must not block the others
			e.undo(before)
			err = nil
		}
		e.tx.releaseSavepoints()
	}
	return nil, err
}

// cancelChildren cancels the next own children of a list, and the children of those that have ended.
func (e *entry) cancelChildren(number uint64, l *store.ChildList) error {
	rest, err := e.changeMembers(number, l.Cancel, func(exec string, member *store.Child) error {
		if !member.Own {
			return nil
		}
		job, x, err := e.loadExecution(l.Job, exec)
		if err != nil || x == nil {
			return err
		}
		e.listBytes += x.SizeVT()
		if l.Erased {
			err = e.changeChildrenOf(job.id, ledgerRecord{exec, x}, markErased)
		}
		switch {
		case err != nil:
		case !isUnfinished(x):
			return e.cancelChildrenOf(job.id, ledgerRecord{exec, x}, l.Cancel.Actor)
		case l.Erased:
			_, err = e.endForErasure(job, exec, x)
		default:
			x.CanceledBy = l.Cancel.Actor
			err = e.requestCancel(job, exec, x, store.Reason_REASON_REQUEST)
		}
		if err != nil {
			return err
		}
		return e.saveAndReleaseJob(job)
	})
	if err != nil {
		return err
	}
	return e.editList(number, func(l *store.ChildList) { l.Cancel = rest })
}

// releaseChildren leaves the next members of a list to retention.
func (e *entry) releaseChildren(number uint64, l *store.ChildList) error {
	rest, err := e.changeMembers(number, l.Release, func(exec string, _ *store.Child) error {
		job, x, err := e.loadExecution(l.Job, exec)
		if err != nil || x.GetHolders() == 0 {
			return err
		}
		e.listBytes += x.SizeVT()
		return e.changeHolders(job, ledgerRecord{exec, x}, -1)
	})
	if err != nil {
		return err
	}
	return e.editList(number, func(l *store.ChildList) { l.Release = rest })
}

// forgetOthers removes the next members that are not its own from a list that has no parent.
func (e *entry) forgetOthers(number uint64, l *store.ChildList) error {
	var forgotten uint64
	rest, err := e.changeMembers(number, l.Forget, func(exec string, member *store.Child) error {
		if member.Own {
			return nil
		}
		forgotten++
		return e.tx.DeleteChild(number, exec)
	})
	if err != nil {
		return err
	}
	return e.editList(number, func(l *store.ChildList) {
		l.Forget = rest
		l.Others -= min(l.Others, forgotten)
		if rest == nil { // the number may come from a damaged backup
			l.Others = 0
		}
	})
}

func beginCount(l *store.ChildList) {
	l.Count = &store.Pass{}
	l.Succeeded = 0
	l.Failed = 0
	l.HasWaited = false
}

// countChildren counts the next members of a list, up to one that is unfinished. After the last, it wakes the parent. It ends
// no execution, so it may write its copy.
func (e *entry) countChildren(number uint64, l *store.ChildList) error {
	var unfinished *store.Execution
	isLeft := false
	read := 0
	err := e.tx.Children(number, l.Count.From, func(exec string, member *store.Child) (bool, error) {
		l.Count.From = exec
		if isLeft = read > 0 && e.atListLimit(); isLeft {
			return false, nil
		}
		x, err := e.tx.Execution(l.Job, exec)
		read++
		e.listSteps++
		e.listBytes += x.SizeVT()
		switch {
		case x != nil && isUnfinished(x):
			unfinished = x
		case x.GetStatus() == store.Status_STATUS_SUCCEEDED, member.Succeeded:
			l.Succeeded += uint64(member.Times)
		default:
			l.Failed += uint64(member.Times)
		}
		return unfinished == nil, err
	})
	switch {
	case err != nil:
		return err
	case isLeft:
	case unfinished != nil:
		l.HasWaited = true
		l.Watches = true
		l.NextWatcher = unfinished.Watcher
		unfinished.Watcher = number
		err = e.tx.PutExecution(l.Job, l.Count.From, unfinished)
	case l.HasWaited && l.Failed > 0: // a failure may have been redriven meanwhile
		beginCount(l)
	default:
		l.Count = nil
		l.Counted = true
		l.Failed += l.Refused
		err = e.wakeParent(l)
	}
	return cmp.Or(err, e.tx.PutChildList(number, l))
}

// wakeParent ends the sleep of a parent that waits for a list. The planner then has it started, as after any sleep.
func (e *entry) wakeParent(l *store.ChildList) error {
	id, exec, _ := store.SplitID(l.Parent)
	job, x, err := e.loadExecution(id, exec)
	if err != nil || !waitsFor(x, store.Awaited_AWAITED_CHILDREN, l.Name) {
		return err
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	x.Sleeping = true
	if err := e.waitForReadyTime(job, exec, x, e.now); err != nil {
		return err
	}
	return e.saveAndReleaseJob(job)
}

// endWatch tells a list that the child which it watches has ended.
func (e *entry) endWatch(number uint64) error {
	return e.changeList(number, func(l *store.ChildList) { l.Watches = false })
}

func (e *entry) wakeNextWatcher(number uint64, l *store.ChildList) error {
	return cmp.Or(e.editList(number, func(l *store.ChildList) { l.NextWatcher = 0 }), e.endWatch(l.NextWatcher))
}
