package machine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// One command can concern all executions of a group, or all groups of a job, and there may be more than a
// log entry can change. A sweep does such work in steps: its record says how far it has come, and each
// entry continues it. Nothing leaves the line of a group while a sweep ends its members, so the command
// has its effect at once.

// sweptLists has the lists of a group that each kind of sweep goes through, in order.
var sweptLists = map[store.SweepKind][]store.GroupList{
	store.SweepReplace:    {store.ActiveList, store.LineList, store.TimedList, store.UnsuccessfulList}, // an active member may return to the line
	store.SweepUnschedule: {store.ActiveList, store.LineList},
	store.SweepEarly:      {store.LineList},
	store.SweepLostNode:   {store.LineList},
	store.SweepCancel:     {store.LineList, store.ActiveList},
	store.SweepTerminate:  {store.LineList, store.ActiveList},
}

func (d *derived) hasSweep(id store.GroupID, kind store.SweepKind) bool {
	return d.groupSweeps[store.GroupSweepID{Group: id, Kind: kind}]
}

// isSwept reports whether a sweep has yet to take members out of a group.
func (d *derived) isSwept(id store.GroupID) bool {
	return d.isSweptToEnd(id) || d.hasSweep(id, store.SweepEarly) || d.hasSweep(id, store.SweepUnschedule)
}

// isSweptToEnd reports whether a sweep has yet to end members of a group.
func (d *derived) isSweptToEnd(id store.GroupID) bool {
	return d.isSweptToReplace(id) || d.isSweptForOverlap(id) || d.hasSweep(id, store.SweepLostNode)
}

// isSweptToReplace reports whether a trigger with Replace has yet to reach members of a group.
func (d *derived) isSweptToReplace(id store.GroupID) bool {
	return d.hasSweep(id, store.SweepReplace)
}

// sweepsGroupOn reports whether a sweep is under way in a group that only one node may run. Its line may have
// executions that no active one leads to.
func (d *derived) sweepsGroupOn(node string) bool {
	for id := range d.groupSweeps {
		if id.Group.Node == node {
			return true
		}
	}
	return false
}

// isSweptForOverlap reports whether an overlap policy has yet to end members of a group.
func (d *derived) isSweptForOverlap(id store.GroupID) bool {
	return d.hasSweep(id, store.SweepCancel) || d.hasSweep(id, store.SweepTerminate)
}

// countSurvivors counts the executions of a group whose time has come, without those that sweeps are about to end.
func (e *entry) countSurvivors(g groupState) (uint64, error) {
	if !e.m.isSweptToEnd(g.id) {
		return g.size(), nil
	}
	newest := &store.GroupSweep{}
	active := g.Active // none has become active since a sweep began
	for _, after := range []struct {
		kind   store.SweepKind
		active uint64
	}{{store.SweepReplace, g.Active}, {store.SweepCancel, g.Running}, {store.SweepTerminate, 0}} {
		sweep, err := e.tx.GroupSweep(store.GroupSweepID{Group: g.id, Kind: after.kind})
		if err != nil {
			return 0, err
		}
		if sweep != nil {
			active = after.active
		}
		if sweep.GetBelow() > newest.Below {
			newest = sweep
		}
	}
	inLine := g.NextPosition - min(g.NextPosition, newest.Below) // those that have joined since
	if newest.Spared != "" {
		x, err := e.tx.Execution(g.id.Job, newest.Spared)
		if err != nil {
			return 0, err
		}
		if x.GetWait() == waitsInJobQueue && x.GroupPosition < newest.Below {
			inLine++
		}
	}
	return active + min(inLine, g.InLine), nil
}

// sweepGroup begins a sweep through the present members of a group. It begins with the contender, which could
// start otherwise.
func (e *entry) sweepGroup(job *jobState, id store.GroupSweepID, sweep *store.GroupSweep) error {
	g, err := e.loadGroup(id.Group)
	if err != nil {
		return err
	}
	sweep.Below = e.nextSequence()
	g.NextPosition = sweep.Below
	if err := e.saveGroup(job, g); err != nil {
		return err
	}
	if g.Contender != "" {
		if err := e.sweepMember(job, id, sweep, g.Contender); err != nil {
			return err
		}
	}
	return e.continueGroupSweep(job, id, sweep)
}

// advanceGroupsAfterEdit has the lines of all groups of a job looked at, if an edit has changed how many
// executions of a group may run at once, or how often they may start.
func (e *entry) advanceGroupsAfterEdit(job *jobState, old *store.Definition) error {
	def := job.definition()
	sameParallelism := def.PerGroup == old.PerGroup && (def.Parallel > 0) == (old.Parallel > 0)
	sameOverlap := def.Overlap == old.Overlap && def.HasTriggerOverlap == old.HasTriggerOverlap && def.TriggerOverlap == old.TriggerOverlap
	sameLimit := sameParallelism && sameOverlap
	sameRate := def.RatePerGroup == old.RatePerGroup && def.RatePeriod == old.RatePeriod
	mayMakeRoom := !sameLimit && job.state.ActiveGrouped > 0
	mayAllowStarts := !sameRate && old.RatePerGroup > 0
	if !mayMakeRoom && !mayAllowStarts {
		return nil
	}
	return e.saveGroupSweep(store.GroupSweepID{Group: store.GroupID{Job: job.id}, Kind: store.SweepAdvance}, &store.GroupSweep{})
}

func (e *entry) saveGroupSweep(id store.GroupSweepID, sweep *store.GroupSweep) error {
	setKey(e, e.m.groupSweeps, id, true)
	return e.tx.PutGroupSweep(id, sweep)
}

func (e *entry) endGroupSweep(id store.GroupSweepID) error {
	if !e.m.groupSweeps[id] { // it was done in one step
		return nil
	}
	deleteKey(e, e.m.groupSweeps, id)
	return e.tx.DeleteGroupSweep(id)
}

// continueGroupSweeps continues the sweeps that are under way, as far as this log entry may.
func (e *entry) continueGroupSweeps() error {
	if len(e.m.groupSweeps) == 0 {
		return nil
	}
	for _, id := range slices.SortedFunc(maps.Keys(e.m.groupSweeps), compareSweeps) {
		if e.groupSweepBudget() == 0 {
			return nil
		}
		job, err := e.loadJob(id.Group.Job)
		if err != nil {
			return err
		}
		sweep, err := e.tx.GroupSweep(id)
		if err != nil {
			return err
		}
		if err := e.continueGroupSweep(job, id, sweep); err != nil {
			return err
		}
		if err := e.removeIfDone(job); err != nil {
			return err
		}
		if err := e.saveJob(job); err != nil {
			return err
		}
	}
	return nil
}

func compareSweeps(a, b store.GroupSweepID) int {
	return cmp.Or(cmp.Compare(a.Group.Job, b.Group.Job), cmp.Compare(a.Group.Name, b.Group.Name),
		cmp.Compare(a.Group.Node, b.Group.Node), cmp.Compare(a.Kind, b.Kind))
}

// continueGroupSweep does the next step of a sweep, and saves or ends it. The caller saves the job.
func (e *entry) continueGroupSweep(job *jobState, id store.GroupSweepID, sweep *store.GroupSweep) error {
	step := e.sweepMembers
	if id.Kind == store.SweepAdvance {
		step = e.sweepGroups
	}
	if job.exists() { // a deletion ends all executions itself
		done, err := step(job, id, sweep)
		if err != nil {
			return err
		}
		if !done {
			return e.saveGroupSweep(id, sweep)
		}
	}
	return e.endGroupSweep(id)
}

// sweepGroups has saveJob advance the next groups of a job.
func (e *entry) sweepGroups(job *jobState, _ store.GroupSweepID, sweep *store.GroupSweep) (done bool, err error) {
	done = true
	err = e.tx.Groups(store.GroupID{Job: job.id, Name: sweep.FromGroup, Node: sweep.FromNode}, func(id store.GroupID) bool {
		done = e.groupSweepBudget() > 0
		if !done {
			sweep.FromGroup = id.Name
			sweep.FromNode = id.Node
			return false
		}
		e.changedExecutions++
		job.groupsToAdvance = append(job.groupsToAdvance, id)
		return true
	})
	return done, err
}

// sweepMembers ends the next members of a group.
func (e *entry) sweepMembers(job *jobState, id store.GroupSweepID, sweep *store.GroupSweep) (done bool, err error) {
	lists := sweptLists[id.Kind]
	for int(sweep.List) < len(lists) {
		members, err := e.nextToSweep(job, id, lists[sweep.List], sweep)
		if err != nil {
			return false, err
		}
		for _, m := range members {
			if e.groupSweepBudget() == 0 {
				sweep.FromPosition = m.Position
				return false, nil
			}
			if m.List == store.UnsuccessfulList {
				err = e.supersedeUnsuccessful(job, m.Exec)
			} else {
				err = e.sweepMember(job, id, sweep, m.Exec)
			}
			if err != nil {
				return false, err
			}
		}
		sweep.List++
		sweep.FromPosition = 0
	}
	job.groupsToAdvance = append(job.groupsToAdvance, id.Group)
	return true, nil
}

// nextToSweep returns the next members of a list that a sweep has to look at. It returns up to one more than the
// entry's budget allows, which shows that work is left.
func (e *entry) nextToSweep(job *jobState, id store.GroupSweepID, list store.GroupList, sweep *store.GroupSweep) (members []store.Member, err error) {
	from := store.Member{Group: id.Group, List: list, Position: sweep.FromPosition}
	if list == store.UnsuccessfulList && !job.state.ListsUnsuccessful {
		return nil, nil
	}
	if list != store.TimedList && list != store.UnsuccessfulList { // the group's record has no length for these lists
		g, err := e.loadGroup(id.Group)
		length, first := g.list(list)
		onlyRecalls := id.Kind == store.SweepReplace && list == store.ActiveList && !e.follows(replaceReachesStarted)
		noneToRecall := onlyRecalls && (!sweep.Recalls || g.Running == 0)
		if err != nil || *length == 0 || noneToRecall {
			return nil, err
		}
		from.Position = max(from.Position, *first)
	}
	err = e.tx.Members(from, func(m store.Member) bool {
		if m.Position >= sweep.Below {
			return false
		}
		members = append(members, m)
		return len(members) <= e.groupSweepBudget()
	})
	return members, err
}

// sweepMember ends or moves one member of a group, if the sweep applies to it.
func (e *entry) sweepMember(job *jobState, id store.GroupSweepID, sweep *store.GroupSweep, exec string) error {
	one, err := e.loadMember(id.Group, exec)
	if err != nil {
		return err
	}
	x := one.x
	e.countWork(x)
	end := func(status store.Status, reason store.Reason) error {
		return e.endWithoutStartingNext(job, exec, x, status, reason)
	}
	switch {
	case id.Kind == store.SweepEarly && (!e.isEarly(x) || e.m.isSweptToEnd(id.Group)): // it must not escape that sweep
		return nil
	case id.Kind == store.SweepEarly:
		return e.parkAgain(job, exec, x, x.TriggerTime)
	case id.Kind == store.SweepReplace:
		return e.replaceMember(job, sweep, exec, x)
	case id.Kind == store.SweepUnschedule:
		return e.cancelIfUnstartedRun(job, exec, x)
	case id.Kind == store.SweepLostNode:
		return end(statusWithoutNode(x), store.Reason_REASON_NODE)
	case x.Wait == waitsInJobQueue:
		return end(store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP)
	case id.Kind == store.SweepTerminate:
		e.revokeToken(job.id, exec, x, store.Reason_REASON_OVERLAP) // its late result is refused
		return end(store.Status_STATUS_TERMINATED, store.Reason_REASON_OVERLAP)
	case x.Wait == onNode:
		return e.requestCancel(job, exec, x, store.Reason_REASON_OVERLAP)
	default:
		return end(store.Status_STATUS_CANCELED, store.Reason_REASON_OVERLAP)
	}
}
