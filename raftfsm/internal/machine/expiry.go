package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// No attempt starts after the expiry of its execution (Job.Expires), which follows from the job's present definition.
// The planner watches the expiry of each waiting execution, and has it ended. If the planner is late, as after an outage,
// an expired execution gets no node, and no newer one is refused because of it. A node gives back an attempt that expires
// before its start.

// isExpiredAt reports whether a time is too late for an attempt of an execution.
func isExpiredAt(job *jobState, x *store.Execution, at int64) bool {
	return isPast(store.ExpiryOf(job.definitionOrNil(), x), at)
}

// watchExpiry keeps the expiry of an execution in the due index for as long as no node has it. The caller writes x.
func (e *entry) watchExpiry(job *jobState, exec string, x *store.Execution) error {
	at := store.ExpiryOf(job.definitionOrNil(), x)
	if at == never || x.Wait == onNode {
		return e.unwatchExpiry(job, exec, x)
	}
	if at == x.WatchedExpiry {
		return nil
	}
	if err := e.unwatchExpiry(job, exec, x); err != nil {
		return err
	}
	x.WatchedExpiry = at
	return e.putDue(expiryEntry(job.id, exec, x), job.definition())
}

func (e *entry) unwatchExpiry(job *jobState, exec string, x *store.Execution) error {
	if x.WatchedExpiry == never {
		return nil
	}
	watched := expiryEntry(job.id, exec, x)
	x.WatchedExpiry = never
	return e.tx.DeleteDue(watched)
}

func expiryEntry(job, exec string, x *store.Execution) store.DueEntry {
	return store.DueEntry{At: x.WatchedExpiry, Kind: store.DueExpiry, Job: job, Exec: exec}
}

// oversleepsExpiry reports whether an edit has put an execution's expiry before the end of its delay, unknown to the
// planner. Others would wait behind it in vain. An execution in a queue needs no such care: it ends when its turn comes.
func oversleepsExpiry(def *store.Definition, x *store.Execution) bool {
	at := store.ExpiryOf(def, x)
	return isPast(at, x.ReadyAt) && at != x.WatchedExpiry
}

// reachExpiry carries out the planner's notice that the watched expiry of an execution has passed.
func (e *entry) reachExpiry(job *jobState, c *command.Ready, x *store.Execution) (_ *command.Result, err error) {
	switch {
	case x.WatchedExpiry != c.ReadyAt || !isPast(x.WatchedExpiry, e.now):
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	case isExpiredAt(job, x, e.now):
		err = e.endExpired(job, c.Execution, x)
	default: // an edit has given it more time
		err = e.writeWithExpiry(job, c.Execution, x)
	}
	if err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// writeWithExpiry writes an execution that stays in its state, and whose expiry may have changed.
func (e *entry) writeWithExpiry(job *jobState, exec string, x *store.Execution) error {
	if err := e.watchExpiry(job, exec, x); err != nil {
		return err
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// endExpired ends an execution that has expired while it waited. If crashes and stops have only interrupted it, it has
// not failed, unless it is owed or half done.
func (e *entry) endExpired(job *jobState, exec string, x *store.Execution) error {
	status := store.Status_STATUS_CANCELED
	switch hadResult := x.FirstStart != never; {
	case !wasAttempted(x):
		status = store.Status_STATUS_MISSED
	case hadResult || x.HasCheckpoint || x.Obligation == owed:
		status = statusWithoutRetry(x)
		x.Error = cmp.Or(x.Error, "Job.Expires allows no further attempt")
	}
	return e.endExecution(job, exec, x, status, store.Reason_REASON_EXPIRED)
}

// jitterWithinExpiry returns when a run starts. Its jitter takes less than half of Job.Expires, so that it cannot be
// the reason why the run expires.
func jitterWithinExpiry(def *store.Definition, run *command.Run) int64 {
	jitter := max(run.StartAt-run.Due, 0)
	if limit := def.Expires / 2; limit > 0 {
		jitter %= limit
	}
	return run.Due + jitter
}

// passedMax is how many expired executions a search passes. It then takes the rest for expired, too, which at worst lets
// new work wait that would have been refused.
const passedMax = 100

// isAboutToExpire reports whether an execution will get no further attempt. That includes the very moment of its expiry, at
// which the next run is due if Job.Expires equals the job's period.
func (e *entry) isAboutToExpire(job *jobState, x *store.Execution) bool {
	return isExpiredAt(job, x, e.now+1)
}

// eachOfFirstMembers calls fn with the first passedMax executions in each of some lists of a group, until it returns false.
func (e *entry) eachOfFirstMembers(id store.GroupID, fn func(ledgerRecord) bool, lists ...store.GroupList) error {
	g, err := e.loadGroup(id)
	if err != nil {
		return err
	}
	for _, list := range lists {
		start := store.Member{Group: id, List: list}
		if list != store.TimedList {
			_, from := g.list(list)
			start.Position = *from
		}
		var keys []string
		err := e.tx.Members(start, func(m store.Member) bool {
			keys = append(keys, m.Exec)
			return len(keys) < passedMax
		})
		if err != nil {
			return err
		}
		for _, exec := range keys {
			if one, err := e.loadMember(id, exec); err != nil || !fn(one) {
				return err
			}
		}
	}
	return nil
}
