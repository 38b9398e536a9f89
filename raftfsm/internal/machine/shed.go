package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// shed removes successes, or their outputs and logs, because the disk needs their room. The leader has chosen them
// (package history). Each is judged as it is now, so a stale or repeated command does no harm.
func (e *entry) shed(c *command.Shed) (*command.Result, error) {
	p := newPruning(never, command.MaxRecordsPerShed)
	res := &command.Result{Changed: true}
	for _, id := range c.Executions[:min(len(c.Executions), p.maxSelected)] {
		if done, err := e.shedOne(p, id, c.OnlyDetails); err != nil || !done {
			return res, err
		}
		res.Count++
	}
	return res, nil
}

// shedOne sheds an execution, if it may. done is false if a budget of the command is used up first.
func (e *entry) shedOne(p *pruning, id string, onlyDetails bool) (done bool, err error) {
	jobID, exec, _ := store.SplitID(id)
	job, x, err := e.loadExecution(jobID, exec)
	if err != nil || x == nil || job.record == nil || !e.mayShed(job, exec, x) {
		return true, err
	}
	if onlyDetails {
		done = true
		err = e.shedDetails(job, exec, x)
	} else {
		done, err = e.shedRecord(job, p, ledgerRecord{exec, x})
	}
	if err != nil {
		return false, err
	}
	return done, e.saveAndReleaseJob(job)
}

// mayShed differs from retention in that queued retries do not keep all earlier successes. An outage fills the disk
// with such retries, so the leader reads which successes they need.
func (e *entry) mayShed(job *jobState, exec string, x *store.Execution) bool {
	isPrevious := e.m.successPins[ledgerKey{job.id, exec}] > 0 || slices.Contains(store.LastingSuccesses(job.state), exec)
	return command.MayShed(x, e.now) && !command.HasOwnRetention(job.record) && !(job.exists() && isPrevious)
}

// shedDetails removes the output and the logs of a success.
func (e *entry) shedDetails(job *jobState, exec string, x *store.Execution) error {
	if x.HasLogs {
		x.HasLogs = false
		if err := e.tx.DeleteLogs(job.id, exec); err != nil {
			return err
		}
	}
	if len(x.Output) > 0 {
		x.Output = nil
		x.Truncated = true
		x.OutputShed = true
		job.state.SuccessRemoved = job.state.SuccessRemoved || x.Generation == job.state.Generation
	}
	return e.tx.PutExecution(job.id, exec, x)
}

// shedRecord removes a success, and leaves its lasting keys behind as bare keys.
func (e *entry) shedRecord(job *jobState, p *pruning, one ledgerRecord) (done bool, err error) {
	if one.x.KeysAreTemporary {
		job.noteExpiredKeys(one.x.EndedAt)
	} else if more, err := e.leaveBareKeys(job, one, &p.keyBudget); more || err != nil {
		return false, err
	}
	p.selected = append(p.selected[:0], one)
	rest, err := e.removeSelected(job, p)
	return len(rest) == 0, err
}
