package machine

import "github.com/chronos-go/chronos/store"

// Each item changes the record of its group five times, and the items of a backlog follow each other. So an entry keeps
// the record of one group decoded, and writes it when it turns to another group, or ends. The bytes are the same as if
// each change were written.
//
// A record is created and deleted at once, so scans see which groups exist. One that lists calls is written at once,
// too, because it could become too large.

// lastGroup is the record of the group that the entry has used last. It is replaced, and never changed, so a savepoint
// covers it.
type lastGroup struct {
	id      store.GroupID
	record  *store.Group // nil if the entry keeps none
	unsaved bool
}

// loadGroup reads a group, an empty one if it has no record.
func (e *entry) loadGroup(id store.GroupID) (groupState, error) {
	if e.keepsGroup(id) {
		return groupState{copyGroup(e.lastGroup.record), id}, nil
	}
	rec, err := e.tx.Group(id)
	if rec == nil {
		rec = &store.Group{}
	}
	return groupState{rec, id}, err
}

func (e *entry) keepsGroup(id store.GroupID) bool {
	return e.lastGroup.record != nil && e.lastGroup.id == id
}

// putGroup writes the record of a group.
func (e *entry) putGroup(g groupState) error {
	mayKeep := e.takesShortcuts && g.size() > 1 && len(g.Calls) == 0 // the next command is rarely about a group of one
	if mayKeep && e.keepsGroup(g.id) {
		e.lastGroup = lastGroup{id: g.id, record: copyGroup(g.Group), unsaved: true}
		return nil
	}
	if err := e.releaseLastGroup(); err != nil {
		return err
	}
	if mayKeep {
		e.lastGroup = lastGroup{id: g.id, record: copyGroup(g.Group)}
	}
	return e.tx.PutGroup(g.id, g.Group)
}

// deleteGroup removes the record of a group.
func (e *entry) deleteGroup(id store.GroupID) error {
	if e.keepsGroup(id) {
		e.lastGroup = lastGroup{}
	}
	return e.tx.DeleteGroup(id)
}

// releaseLastGroup leaves the record of the last group to the store.
func (e *entry) releaseLastGroup() error {
	last := e.lastGroup
	e.lastGroup = lastGroup{}
	if !last.unsaved {
		return nil
	}
	return e.tx.PutGroup(last.id, last.record)
}

// copyGroup copies a record without calls, many times as fast as proto.Clone.
func copyGroup(g *store.Group) *store.Group {
	return &store.Group{
		Active: g.Active, InLine: g.InLine, Retries: g.Retries, Running: g.Running, Contender: g.Contender, NextPosition: g.NextPosition,
		ActiveFrom: g.ActiveFrom, LineFrom: g.LineFrom, RetriesFrom: g.RetriesFrom,
		LineHasTurn: g.LineHasTurn, LineSince: g.LineSince, RateAllowsAt: g.RateAllowsAt,
	}
}
