package machine

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A parent stores the triggers of its children in a list, part by part. Nothing follows from them until the last part has
// sealed the list. The rest is work on the list, which the ends of log entries do in bounded steps (child_passes.go).
//
// A list holds its members against retention until it is released, which is when no attempt of its parent can come any more.
// It outlasts the parent for as long as one of its own children does, so that an erasure finds them. A member is not its own
// if a key or Unique has led to an earlier item. The list then only waits for it, and holds it.
//
// A step that ends an execution or a list writes only records of lists, and never another execution or job: its caller may
// hold copies of those.

// addChildren stores a part of a list. For a list that is whole, it asks for the count.
func (e *entry) addChildren(c *command.AddChildren) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !isCurrentAttempt(x, c.Token) {
		return fenced(c.Token), nil
	}
	job.state.HasHadParents = true
	if err := e.saveAndReleaseJob(job); err != nil {
		return nil, err
	}
	a, err := e.loadAwaits(c.Job, c.Execution, x)
	if err != nil {
		return nil, err
	}
	number := store.ListNamed(a, c.Name)
	l, err := e.tx.ChildList(number)
	switch {
	case err != nil:
		return nil, err
	case l.GetSealed():
		return &command.Result{}, e.changeList(number, func(l *store.ChildList) { askForCount(l, x) })
	case l.GetToken() != c.Token:
		l = nil
	}
	switch {
	case c.Part < l.GetEndPart(): // it was sent twice
		return &command.Result{}, nil
	case c.Part > l.GetEndPart():
		return invalid("part %d of the children follows %d parts", c.Part, l.GetEndPart()), nil
	}
	if refusal, err := e.refuseChildren(c, x); refusal != nil || err != nil {
		return refusal, err
	}
	if l == nil {
		if number, l, err = e.beginList(c, x, a); err != nil {
			return nil, err
		}
	}
	l.EndPart++
	x.AddsChildren = x.AddsChildren || !c.Last
	if c.Last {
		l.Sealed = true
		x.HasChildren = true
		askForCount(l, x)
		e.touchList(number)
	}
	err = cmp.Or(e.tx.PutUnborn(number, c.Part, c.Triggers), e.tx.PutChildList(number, l), e.tx.PutExecution(c.Job, c.Execution, x))
	return &command.Result{Changed: true}, err
}

// beginList gives a parent a new list, in place of one that an earlier attempt has left incomplete. The caller writes both.
func (e *entry) beginList(c *command.AddChildren, x *store.Execution, a *store.Awaits) (uint64, *store.ChildList, error) {
	if err := e.changeList(store.ListNamed(a, c.Name), orphan); err != nil {
		return 0, nil, err
	}
	above, err := e.tx.ChildList(x.ChildOf)
	if err != nil {
		return 0, nil, err
	}
	l := &store.ChildList{
		Job: c.ChildJob, Parent: store.JoinID(c.Job, c.Execution), Name: c.Name, Token: c.Token,
		Depth: above.GetDepth() + 1, AncestorJobs: above.GetAncestorJobs(), AncestorGroups: above.GetAncestorGroups(), Erased: above.GetErased(),
	}
	if !slices.Contains(l.AncestorJobs, c.Job) {
		l.AncestorJobs = append(l.AncestorJobs, c.Job)
	}
	hash := store.BareHash(x.Group)
	if hash != nil && !slices.ContainsFunc(l.AncestorGroups, func(h []byte) bool { return bytes.Equal(h, hash) }) {
		l.AncestorGroups = append(l.AncestorGroups, hash)
	}
	number := e.nextSequence()
	a.Lists = slices.DeleteFunc(a.Lists, func(old *store.AwaitedList) bool { return old.Name == c.Name })
	a.Lists = append(a.Lists, &store.AwaitedList{Name: c.Name, Number: number})
	return number, l, e.saveAwaits(c.Job, c.Execution, x, a)
}

// askForCount has a list count its children for a parent, unless it has done so since the parent's last redrive.
func askForCount(l *store.ChildList, parent *store.Execution) {
	if l.CountedAfter == parent.AttemptsBeforeRedrive && (l.Counted || l.Count != nil) {
		return
	}
	l.CountedAfter = parent.AttemptsBeforeRedrive
	l.Counted = false
	l.Stopped = l.Erased
	beginCount(l)
}

// refuseChildren returns why a part of a list cannot be stored, or nil if it can.
func (e *entry) refuseChildren(c *command.AddChildren, parent *store.Execution) (*command.Result, error) {
	triggers, err := command.DecodeTriggers(c.Triggers, c.ChildJob)
	if err != nil {
		return invalid("the children are no list of triggers: %v", err), nil
	}
	job, err := e.loadJob(c.ChildJob)
	switch {
	case err != nil:
		return nil, err
	case !job.exists():
		return notFound("job", c.ChildJob), nil
	case command.Retired(job.definition()):
		return refusalOfRetired(job), nil
	case job.definition().EveryNode:
		return invalid("job %q runs on every node, so its items cannot be children", job.id), nil
	}
	ancestors, depth, err := e.ancestorsIn(job, ledgerKey{c.Job, c.Execution}, parent)
	if err != nil {
		return nil, err
	}
	if depth >= store.MaxChildDepth {
		return invalid("children may have children to a depth of %d", store.MaxChildDepth), nil
	}
	for _, ancestor := range ancestors {
		for i, t := range triggers {
			if blocks, err := e.blocksChild(job, ancestor, t.GetTrigger()); err != nil {
				return nil, err
			} else if blocks {
				return &command.Result{Code: command.Code_CODE_INVALID, Text: "a child would wait behind its parent", Count: uint64(i + 1), Execution: ancestor.exec}, nil
			}
		}
	}
	return nil, nil
}

// ancestorsIn lists those of an execution and its ancestors that are unfinished and belong to a job. depth is how many
// ancestors it has had.
func (e *entry) ancestorsIn(job *jobState, at ledgerKey, x *store.Execution) (found []ledgerRecord, depth uint32, _ error) {
	for range store.MaxChildDepth {
		if at.job == job.id && isUnfinished(x) {
			found = append(found, ledgerRecord{at.exec, x})
		}
		l, err := e.tx.ChildList(x.ChildOf)
		if l == nil {
			return found, depth, err
		}
		depth = max(depth, l.Depth)
		at.job, at.exec, _ = store.SplitID(l.Parent)
		if x, err = e.tx.Execution(at.job, at.exec); x == nil {
			return found, depth, err
		}
	}
	return found, depth, nil
}

// blocksChild reports whether a waiting ancestor in the same job keeps the child of a trigger from running, or the child ends it.
func (e *entry) blocksChild(job *jobState, ancestor ledgerRecord, t *command.Trigger) (bool, error) {
	earlier, err := e.findTriggered(job, t)
	switch {
	case err != nil:
		return false, err
	case earlier == nil:
		findsAncestor := (t.Unique || t.Replace) && t.Group == ancestor.x.Group
		return findsAncestor || e.waitsBehind(job, e.newTriggered(job, t), ancestor.x), nil
	case earlier.Execution == ancestor.exec:
		return true, nil
	}
	x, err := e.tx.Execution(job.id, earlier.Execution)
	return x != nil && isUnfinished(x) && !isActive(x) && e.waitsBehind(job, x, ancestor.x), err
}

// waitsBehind reports whether the overlap policy keeps x from running while another execution of its job sleeps.
func (e *entry) waitsBehind(job *jobState, x, sleeper *store.Execution) bool {
	def := job.definition()
	switch {
	case x.Group != sleeper.Group:
		return false
	case x.Group != "":
		return groupOverlapOf(def, x) != store.Overlap_OVERLAP_ALLOW_ALL || def.PerGroup == 1
	case runsInParallel(def, x), overlapOf(def, x) == store.Overlap_OVERLAP_ALLOW_ALL:
		return false
	case sleeper.InPlainGroup:
		return def.Parallel == 0 && isPlainTrigger(x)
	}
	return !usesJobQueue(def, x) || !e.sleepsOutOfTurn(job, sleeper)
}

// touchList has the end of the entry work on a list.
func (e *entry) touchList(number uint64) {
	if n := len(e.touchedLists); n == 0 || e.touchedLists[n-1] != number {
		e.touchedLists = append(e.touchedLists, number)
	}
}

// editList reads, changes and writes a list, if it exists. No list has the number 0.
func (e *entry) editList(number uint64, edit func(*store.ChildList)) error {
	if number == 0 {
		return nil
	}
	l, err := e.tx.ChildList(number)
	if l == nil {
		return err
	}
	edit(l)
	return e.tx.PutChildList(number, l)
}

// changeList is editList for a change that may give the list work.
func (e *entry) changeList(number uint64, change func(*store.ChildList)) error {
	return e.editList(number, func(l *store.ChildList) {
		change(l)
		e.touchList(number)
	})
}

// changeListsOf changes all lists of a parent.
func (e *entry) changeListsOf(a *store.Awaits, change func(*store.ChildList)) error {
	for _, l := range a.Lists {
		e.changedLists++
		if err := e.changeList(l.Number, change); err != nil {
			return err
		}
	}
	return nil
}

// changeChildrenOf is changeListsOf for a caller that has not read the parent's waits.
func (e *entry) changeChildrenOf(job string, parent ledgerRecord, change func(*store.ChildList)) error {
	a, err := e.loadAwaits(job, parent.exec, parent.x)
	if err != nil {
		return err
	}
	return e.changeListsOf(a, change)
}

// discardIncomplete frees the room of the lists that an attempt has left incomplete. The caller writes x.
func (e *entry) discardIncomplete(job *jobState, exec string, x *store.Execution) error {
	if !x.AddsChildren {
		return nil
	}
	x.AddsChildren = false
	return e.changeChildrenOf(job.id, ledgerRecord{exec, x}, func(l *store.ChildList) {
		if !l.Sealed {
			beginRelease(l)
		}
	})
}

// cancelChildrenOf cancels the children that a parent has left running at its end.
func (e *entry) cancelChildrenOf(job string, parent ledgerRecord, actor string) error {
	return e.changeChildrenOf(job, parent, func(l *store.ChildList) { beginCancel(l, actor) })
}

func beginCancel(l *store.ChildList, actor string) {
	l.Stopped = true
	l.Cancel = &store.Pass{Actor: actor}
}

func beginRelease(l *store.ChildList) {
	if !l.Released {
		l.Released = true
		l.Release = &store.Pass{}
	}
}

// orphan notes that a list has no parent any more.
func orphan(l *store.ChildList) {
	l.Parent = ""
	l.Count = nil
	beginRelease(l)
}

// awaitsCancel reports whether the cancel of its parent has yet to reach a child. It must not start meanwhile.
func (e *entry) awaitsCancel(exec string, x *store.Execution) (bool, error) {
	if x.ChildOf == 0 {
		return false, nil
	}
	l, err := e.tx.ChildList(x.ChildOf)
	return l.GetCancel() != nil && exec >= l.Cancel.From, err
}

// leaveList takes a child whose record is about to be removed from its own list.
func (e *entry) leaveList(one ledgerRecord) error {
	number := one.x.ChildOf
	if number == 0 {
		return nil
	}
	l, err := e.tx.ChildList(number)
	if err != nil {
		return err
	}
	member, err := e.tx.Child(number, one.exec)
	if err == nil && (l == nil || member == nil) {
		err = fmt.Errorf("child %s of list %d %w", one.exec, number, errNoRecord)
	}
	if err != nil {
		return err
	}
	l.Own--
	if l.Released {
		err = e.tx.DeleteChild(number, one.exec)
	} else { // it is erased, and still counts
		l.Others++
		err = e.tx.PutChild(number, one.exec, &store.Child{Times: member.Times, Succeeded: one.x.Status == store.Status_STATUS_SUCCEEDED})
	}
	if l.Own == 0 {
		e.touchList(number)
	}
	return cmp.Or(err, e.tx.PutChildList(number, l))
}

// changeHolders changes how many lists keep an execution from retention, and writes it and its job.
func (e *entry) changeHolders(job *jobState, one ledgerRecord, change int) error {
	x := one.x
	holders := uint64(int64(x.Holders) + int64(change))
	moves := !isUnfinished(x) && x.OwedSince == never && (holders == 0) != (x.Holders == 0)
	if !moves {
		x.Holders = holders
		return e.tx.PutExecution(job.id, one.exec, x)
	}
	if x.KeptForGroup && !x.InEndedTriggers {
		job.state.KeptForGroups--
	}
	if err := e.unindexEndedTrigger(job, one.exec, x); err != nil {
		return err
	}
	x.Holders = holders
	if err := cmp.Or(e.indexForRetention(job, one.exec, x), e.tx.PutExecution(job.id, one.exec, x)); err != nil {
		return err
	}
	return e.saveAndReleaseJob(job)
}
