package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// markErased leaves the own children of a list to an erasure, which finds it by this mark from now on.
func markErased(l *store.ChildList) {
	l.Erased = true
	l.AncestorJobs = nil
	l.AncestorGroups = nil
	beginCancel(l, "")
}

// eraseChildList stops the children of a list, and removes some of its triggers. Result.Count is 1 if more are left.
func (e *entry) eraseChildList(number uint64) (*command.Result, error) {
	if err := cmp.Or(e.openErasureRound(), e.changeList(number, markErased), e.dropUnborn(number)); err != nil {
		return nil, err
	}
	l, err := e.tx.ChildList(number)
	res := &command.Result{Changed: true}
	if store.HasUnborn(l) {
		res.Count = 1
	}
	return res, err
}

// eraseUnborn removes triggers from a part of a list. Those that were not carried out count as failed.
func (e *entry) eraseUnborn(c *command.ErasedUnborn) (*command.Result, error) {
	l, err := e.tx.ChildList(c.List)
	if l == nil {
		return &command.Result{}, err
	}
	part, err := e.tx.Unborn(c.List, c.Part)
	if part == nil {
		return &command.Result{}, err
	}
	triggers, err := command.DecodeTriggers(part.Data, l.Job)
	if err != nil {
		return nil, damagedPart(c.List, c.Part, err)
	}
	taken := 0
	if c.Part == l.FirstPart {
		taken = int(l.TakenOfPart)
		l.TakenOfPart = 0
	}
	rest := command.SelectTriggers(part.Data, func(i int) bool {
		isErased := c.Group == "" || triggers[i].GetTrigger().Group == c.Group
		if i >= taken && isErased {
			l.Refused++
		}
		return i >= taken && !isErased
	})
	return &command.Result{Changed: true}, cmp.Or(e.openErasureRound(), e.tx.PutUnborn(c.List, c.Part, rest), e.tx.PutChildList(c.List, l))
}
