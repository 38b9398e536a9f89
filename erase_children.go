package chronos

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// removeChildren removes the children of the group or job in q, and those of other executions that an erasure has removed. Their
// parents may be gone, and no index leads to their lists, so it reads all lists.
func (e *erasure) removeChildren(ctx context.Context, q Query) error {
	for {
		before := e.removed
		for lists, err := range ledger.ListsToErase(ctx, e.s.source(), q.Job, q.Group) {
			if err == nil {
				err = e.removeLists(ctx, lists)
			}
			if err != nil {
				return err
			}
		}
		if e.removed == before { // or those may have had children meanwhile
			return nil
		}
	}
}

// removeUnborn removes the children with the group or job in q that parents have stored, and that are no executions yet.
func (e *erasure) removeUnborn(ctx context.Context, q Query) error {
	found, err := ledger.UnbornErasures(ctx, e.s.source(), q.Job, q.Group)
	if err != nil {
		return err
	}
	return e.commitAll(ctx, found)
}

// removeLists stops the children of some lists, and removes them.
func (e *erasure) removeLists(ctx context.Context, lists []uint64) error {
	stops := make([]*raftfsm.Erase, len(lists))
	for i, list := range lists {
		stops[i] = &raftfsm.Erase{What: &raftfsm.Erase_ChildList{ChildList: list}}
	}
	if err := e.commitAll(ctx, stops); err != nil {
		return err
	}
	var children []*raftfsm.Erase
	for id, err := range ledger.OwnChildren(ctx, e.s.source(), lists) {
		if err != nil {
			return err
		}
		e.attempted[id] = true
		if job, exec, _ := store.SplitID(id); id != e.caller {
			children = append(children, &raftfsm.Erase{Job: job, What: &raftfsm.Erase_Execution{Execution: exec}})
		}
	}
	slices.Reverse(children) // so that the end of one starts no other
	return e.commitAll(ctx, children)
}

// descendsFrom reports whether the handler's execution has an ancestor with a job or a group. Either may be "".
func (c *handlerCall) descendsFrom(job, group string) bool {
	return slices.ContainsFunc(c.attempts(), func(at *dispatch.Attempt) bool { return c.hasAncestor(at, job, group) })
}

func (c *handlerCall) hasAncestor(at *dispatch.Attempt, job, group string) (descends bool) {
	ownJob, exec, _ := store.SplitID(at.ID)
	_ = c.node.commits.View(func(r *store.Reader) error { // the caller fails next if the state cannot be read
		x, _ := r.Execution(ownJob, exec)
		l, err := r.ChildList(x.GetChildOf())
		descends = store.DescendsFrom(l, job, group)
		return err
	})
	return descends
}
