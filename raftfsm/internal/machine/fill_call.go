package machine

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// An opener that gets its node takes other items along. The groups at the head of the call queue take turns, each with one
// item at a time. Every item has an attempt and a token of its own, and the node finds them by the number of their call.

// isAloneInCall reports whether an item shares its call with no other of its group, so that its failure can hold them back.
func isAloneInCall(def *store.Definition, x *store.Execution) bool {
	return def.PauseGroupOnFailure && x.Group != ""
}

// keepsOrder reports whether the group of an item has one call at a time, and an item that waits for a retry holds it up.
func keepsOrder(def *store.Definition, x *store.Execution) bool { return !hasRoomFor(def, x, 1) }

// isHeldByRetry reports whether the line behind x must wait, because another member of its group waits for the time of a retry.
func isHeldByRetry(def *store.Definition, g groupState, x *store.Execution) bool {
	return g.Active > 1+g.Retries && keepsOrder(def, x)
}

// isInSamePart reports whether x belongs to the same part of a halved call as an item that is in a call already. A half that
// has dissolved also takes the halves along that wait behind it in its group, which would never get to dissolve themselves.
func isInSamePart(x, with *store.Execution) bool {
	a, b := x.CallFailure, with.CallFailure
	return a.GetWhole() == b.GetWhole() && (a.GetHalf() == b.GetHalf() || (b.GetHalf() == 0 && x.Group != "" && x.Group == with.Group))
}

// A filling is a call while it takes items.
type filling struct {
	job    *jobState
	node   string
	items  []ledgerRecord // in transit; the first is the opener
	size   int            // how many it may have
	shares []*share
}

// A share is what one group gives to a call.
type share struct {
	groupState
	first    *store.Execution
	items    uint64
	lists    []store.GroupList // from which it may give more, in order
	heldFrom uint64            // position of the first member that the later ones must wait for
}

// takesCalls reports whether a node's handler takes many items in one call. In a rollout, some nodes may take only one.
func (e *entry) takesCalls(node string, def *store.Definition) bool {
	return slices.Contains(e.m.sessions[node].BatchHandlers, def.Handler)
}

// assignCall gives a node an opener, which its group counts as running already, and the items that it takes along.
func (e *entry) assignCall(job *jobState, opener ledgerRecord, node string) error {
	f := &filling{job: job, node: node, items: []ledgerRecord{opener}, size: e.roomInCall(job, opener.x, node)}
	if err := e.fill(f); err != nil {
		return err
	}
	number := e.nextSequence()
	for _, s := range f.shares {
		if s.items > 1 && s.first.Group != "" {
			s.Calls = append(s.Calls, &store.GroupCall{Call: number, Further: s.items - 1})
		}
		if err := e.saveGroup(job, s.groupState); err != nil {
			return err
		}
		if err := e.countStartForGroupRate(job, s.first); err != nil {
			return err
		}
	}
	if err := e.countStartForRate(job, opener.x); err != nil {
		return err
	}
	for _, one := range f.items {
		x := one.x
		x.Call = number
		x.CallSize = uint32(len(f.items))
		x.Slot = keyOfSlot(opener.x)
		// An item that comes back unstarted gives no start back, because the call may have begun without it.
		x.RateCountedAt = never
		x.GroupRateCountedAt = never
		const exclusive = false
		if err := e.beginAttempt(job, one.exec, x, node, exclusive); err != nil {
			return err
		}
		e.countWork(x)
	}
	return nil
}

// roomInCall returns how many items a call may have. That of a suspect must fit into its trial.
func (e *entry) roomInCall(job *jobState, opener *store.Execution, node string) int {
	size := int(job.definition().Batch.Size)
	size = min(size, cmp.Or(int(opener.CallFailure.GetHalfSize()), size))
	if trial := e.trialOn(node, job, opener); isSuspect(opener) && hasRoomInTrial(trial, opener) {
		return min(size, int(opener.TrialWidth-trial.GetRunning()))
	}
	return size
}

// fill takes items out of the call queue and out of their groups, until the call is full or no group has more.
func (e *entry) fill(f *filling) error {
	opener := f.items[0].x
	g, err := e.loadGroup(groupOf(f.job, opener))
	if err != nil {
		return err
	}
	if err := e.addShare(f, g, opener); err != nil {
		return err
	}
	if !f.job.definition().Batch.ByGroup {
		if err := e.takeContenders(f); err != nil {
			return err
		}
	}
	for giving := slices.Clone(f.shares); len(giving) > 0 && len(f.items) < f.size; {
		for _, s := range giving {
			if len(f.items) < f.size {
				if err := e.takeNext(f, s); err != nil {
					return err
				}
			}
		}
		giving = slices.DeleteFunc(giving, func(s *share) bool { return len(s.lists) == 0 })
	}
	return nil
}

// takeContenders takes the first items of the call queue that may join a call.
func (e *entry) takeContenders(f *filling) error {
	const passedMax = 16 // that may not join, for each item of the call
	queued, err := e.queueHead(callQueueOf(f.job, f.items[0].x), min(f.job.definition().Batch.Size, int64(f.size)*passedMax))
	if err != nil {
		return err
	}
	for _, w := range queued {
		if len(f.items) == f.size {
			break
		}
		if err := e.takeContender(f, w.Exec); err != nil {
			return err
		}
	}
	return nil
}

// takeContender takes an item of the call queue if it may join a call. If not, it meets its obstacle as an opener.
func (e *entry) takeContender(f *filling, exec string) error {
	x, err := e.loadWaiting(f.job.id, exec, waitsForCall)
	if err != nil {
		return err
	}
	if joins, err := e.mayJoin(f, exec, x, f.items[0].x); !joins || err != nil {
		return err
	}
	g, err := e.loadGroup(groupOf(f.job, x))
	if err != nil || !e.groupLetsStart(f.job, g, x, g.Active-1) {
		return err
	}
	if passes, err := e.passesAllJobsPause(g); !passes {
		return err
	}
	if passes, err := e.passOrAwaitGroupRate(f.job, g, x); !passes || err != nil {
		return err
	}
	if err := e.stopWaiting(f.job, exec, x); err != nil {
		return err
	}
	g.Contender = ""
	g.Running++
	f.items = append(f.items, ledgerRecord{exec, x})
	return e.addShare(f, g, x)
}

// addShare notes that a group has given its first item to a call.
func (e *entry) addShare(f *filling, g groupState, first *store.Execution) (err error) {
	def := f.job.definition()
	s := &share{groupState: g, first: first, items: 1, lists: []store.GroupList{store.RetryList, store.LineList}, heldFrom: math.MaxUint64}
	f.shares = append(f.shares, s)
	switch {
	case isAloneInCall(def, first), e.m.isSwept(g.id):
		s.lists = nil
	case first.InPlainGroup && !store.HasStarted(first): // its retries and its line take turns, call by call
		slices.Reverse(s.lists)
	case isHeldByRetry(def, g, first):
		s.lists = s.lists[:1]
		s.heldFrom, err = e.firstDelayedPosition(g, first)
	}
	return err
}

// firstDelayedPosition returns the position of a group's first active member, other than except, that is not ready.
func (e *entry) firstDelayedPosition(g groupState, except *store.Execution) (uint64, error) {
	var active []store.Member
	err := e.tx.Members(store.Member{Group: g.id, List: store.ActiveList, Position: g.ActiveFrom}, func(m store.Member) bool {
		active = append(active, m)
		return uint64(len(active)) < g.Retries+2 // so many cannot all be ready
	})
	if err != nil {
		return 0, err
	}
	for _, m := range active {
		retry, err := e.tx.MemberAt(store.Member{Group: g.id, List: store.RetryList, Position: m.Position})
		if err != nil || (retry == "" && m.Position != except.GroupPosition) {
			return m.Position, err
		}
	}
	return math.MaxUint64, nil
}

// takeNext takes the next item of a group, if it has one that may join a call.
func (e *entry) takeNext(f *filling, s *share) error {
	for ; len(s.lists) > 0; s.lists = s.lists[1:] {
		list := s.lists[0]
		if length, _ := s.list(list); *length == 0 {
			continue
		}
		next, err := e.firstMember(s.groupState, list)
		if err != nil {
			return err
		}
		joins, err := e.mayJoin(f, next.exec, next.x, s.first)
		switch {
		case err != nil:
			return err
		case joins && next.x.GroupPosition < s.heldFrom && !e.isEarly(next.x) && !e.waitsForJitter(next.x):
			return e.takeFromGroup(f, s, list, next)
		case !next.x.InPlainGroup: // no later one may overtake it
			s.lists = nil
			return nil
		}
	}
	return nil
}

func (e *entry) takeFromGroup(f *filling, s *share, list store.GroupList, next ledgerRecord) error {
	err := e.stopWaitingInGroup(f.job, s.groupState, next.exec, next.x)
	if err == nil && list == store.LineList {
		err = e.activateInGroup(f.job, s.groupState, next.exec, next.x)
	}
	e.dropReadyTimeOfFastClock(next.x)
	s.Running++
	s.items++
	f.items = append(f.items, next)
	return err
}

// mayJoin reports whether an item may start now, and in the company of an item of a call.
func (e *entry) mayJoin(f *filling, exec string, x, with *store.Execution) (bool, error) {
	switch {
	case !isInSamePart(x, with), x.TrialWidth != with.TrialWidth:
		return false, nil
	case e.obstacleTo(f.job, x, noObstacle) != noObstacle, isExpiredAt(f.job, x, e.now), e.turnsAway(f.node, f.job, x):
		return false, nil
	case slices.Contains(x.DeclinedBy, e.m.sessions[f.node].Incarnation):
		return false, nil
	}
	isCanceled, err := e.awaitsCancel(exec, x)
	return !isCanceled, err
}

// waitsForEarlierRetry reports whether a retry that is ready has an earlier member of its group ahead. Only a call lets
// several members of an ordered group start.
func (e *entry) waitsForEarlierRetry(job *jobState, g groupState, x *store.Execution) (bool, error) {
	def := job.definition()
	if (def.Batch == nil && x.Call == 0) || !store.HasStarted(x) || g.Active == 1 || !keepsOrder(def, x) {
		return false, nil
	}
	first, err := e.firstMember(g, store.ActiveList)
	return err == nil && first.x.GroupPosition < x.GroupPosition, err
}

// waitsForEarlierInLine reports whether an item that its node has given back has earlier items of its call in the line.
func (e *entry) waitsForEarlierInLine(g groupState, x *store.Execution) (bool, error) {
	if x.Call == 0 || store.HasStarted(x) || g.InLine == 0 {
		return false, nil
	}
	first, err := e.firstMember(g, store.LineList)
	return err == nil && first.x.GroupPosition < x.GroupPosition, err
}
