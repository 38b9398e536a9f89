package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

var changedBy = map[command.ChangeKind]store.Changed{
	command.JobPut: store.Changed_CHANGED_PUT, command.JobDeleted: store.Changed_CHANGED_DELETED,
	command.JobPaused: store.Changed_CHANGED_PAUSED, command.JobResumed: store.Changed_CHANGED_RESUMED,
}

// reportJob reports a change of a job, and records who made it.
func (e *entry) reportJob(c command.Change) error {
	c.At = e.now
	e.eff.Changes = append(e.eff.Changes, c)
	if command.LevelOf(e.applied) < command.Level4 {
		return nil
	}
	actor := c.Actor
	if c.Self { // whoever sent the command did not ask for this
		actor = "chronos"
	}
	return e.tx.PutChange(c.Job, store.ChangeID(e.nextToken()), &store.JobChange{
		At: c.At, Changed: changedBy[c.Kind], Version: c.Version, Actor: actor, Note: c.Note,
	})
}

// pruneChanges removes up to limit records of old changes. It returns how many it has removed, and
// whether the job may have others. If a clock once ran ahead, the oldest records are not the first, so it looks
// at more than it removes.
func (e *entry) pruneChanges(job string, isOld func(*store.JobChange) bool, limit int) (removed int, others bool, err error) {
	if command.LevelOf(e.applied) < command.Level4 {
		return 0, false, nil
	}
	var old []store.ChangeID
	read := 0
	err = e.tx.Changes(job, func(id store.ChangeID, c *store.JobChange) (bool, error) {
		if read++; isOld(c) && len(old) < limit {
			old = append(old, id)
		} else {
			others = true
		}
		return len(old) < limit && read < indexReadMax, nil
	})
	if err != nil {
		return 0, false, err
	}
	for _, id := range old {
		if err := e.tx.DeleteChange(job, id); err != nil {
			return 0, false, err
		}
	}
	return len(old), others || len(old) == limit || read == indexReadMax, nil
}
