package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The queue for a node lets a group take turns with other work. A backlog often has nobody to take turns with, and each
// of its items would enter the queue only to leave it in the same log entry. So after a contender that was the only
// execution that could start, the next of its group go from the line to their nodes.
//
// The bytes are the same either way. Still, only feature level 10 takes this shortcut, so that an oversight in it could not make
// two releases diverge.

// isAlone reports whether one execution is all that the free nodes could take. heads comes from firstInQueues.
func (e *entry) isAlone(heads []store.WaitingEntry) bool {
	return len(heads) == 1 && e.m.waitingForNode[queueOf(heads[0])] == 1 && e.takesShortcuts && e.level() >= command.Level10
}

// A loneGroup is a group whose contender has just left the queue as the only one.
type loneGroup struct {
	id    store.GroupID
	class string // what the contender has needed of a node
}

// nodeForLoneGroup returns the node to which a new contender goes without entering a queue, "" if it has to enter one.
func (e *entry) nodeForLoneGroup(job *jobState, x *store.Execution) string {
	def := job.definition()
	switch {
	case job.lone == nil || job.lone.id != groupOf(job, x) || e.atWorkLimit() || e.hasLeftWork():
		return ""
	case def.ConcurrencyKey != "" || def.Batch != nil || e.m.waitsForCalls(job.id): // these have further queues
		return ""
	case encodeNodeNeeds(def, x) != job.lone.class: // others may wait for such a node
		return ""
	}
	x.DeadlineAt = e.deadlineOf(job, x) // as in any queue; an edit may have added it
	if e.obstacleTo(job, x, noObstacle) != noObstacle {
		return ""
	}
	return e.chooseNode(e.within(job, parseNodeNeeds(job.lone.class)), job, x)
}

// assignFromLine gives a contender to the node that nodeForLoneGroup has returned.
func (e *entry) assignFromLine(job *jobState, exec string, x *store.Execution, node string) error {
	e.nextTurn(job) // it has had its turn
	if err := e.assign(job, exec, x, node); err != nil {
		return err
	}
	e.countWorkOf(job, x)
	return nil
}
