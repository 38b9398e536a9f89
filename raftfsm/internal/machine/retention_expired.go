package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pruneExpired removes records that the planner has found in the query index. With a million daily jobs, each job
// has one record to lose, and a Prune for each would spend most of its time on the search for it.
//
// The names are only hints. Each record is judged as it is now, so a stale or repeated command does no harm.
func (e *entry) pruneExpired(c *command.PruneExpired) (*command.Result, error) {
	p := newPruning(c.Before, command.MaxRecordsPerCommand)
	res := &command.Result{}
	for _, id := range c.Executions[:min(len(c.Executions), p.maxSelected)] {
		done, err := e.removeIfExpired(p, id)
		res.Changed = res.Changed || len(p.selected) > 0
		if err != nil || !done {
			return res, err
		}
		res.Count++
	}
	return res, nil
}

// removeIfExpired removes the execution with an ID, if it is too old and may go. done is false if a budget of the
// command is used up first.
func (e *entry) removeIfExpired(p *pruning, id string) (done bool, err error) {
	p.selected = p.selected[:0]
	jobID, exec, _ := store.SplitID(id)
	job, x, err := e.loadExecution(jobID, exec)
	if err != nil || x == nil || !command.HasDefaultAge(job.record) || isUnfinished(x) || x.Holders > 0 || !p.shouldRemove(x.EndedAt) {
		return true, err
	}
	if x.InEndedTriggers {
		err = e.selectEndedTrigger(job, p, exec)
	} else if !x.KeptForGroup && !e.neededAsPreviousSuccess(job, exec) {
		p.selectForRemoval(exec, x)
	}
	if err != nil || len(p.selected) == 0 {
		return !p.keysLeft, err
	}
	rest, err := e.removeSelected(job, p)
	if err != nil {
		return false, err
	}
	if job.restsAfter(e.now) {
		e.tx.EvictJob(job.id, job.state)
	}
	return len(rest) == 0, e.saveAndReleaseJob(job)
}
