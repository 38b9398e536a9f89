package machine

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// At feature levels 8 and 9, a paused follower does not run for results, and keeps them as owed work. Until somebody
// redrives or dismisses it, each result is either in a record with its neighbors, or counted in one record of dropped results.

const (
	// keptResultBytesMax keeps a forgotten pause from filling the disk, which would stop the jobs that it follows.
	keptResultBytesMax = 8 << 20
	// bytesPerResult is roughly what the store adds to a result, besides the follower's ID.
	bytesPerResult = 56
)

// keepEndDuringPause stores a result for which a paused job does not run. The results of a pause share a record
// (SkippedFollowRun), as many as one command can make up for.
func (e *entry) keepEndDuringPause(job *jobState, ended *endedExecution) error {
	if job.state.KeptResultBytes >= keptResultBytesMax && job.definition().KeepCount >= 0 {
		return e.dropEndDuringPause(job, ended)
	}
	exec := job.state.SkippedFollowRun
	x, err := e.tx.Execution(job.id, exec)
	if err != nil {
		return err
	}
	joins := store.KeepsResults(x) && x.ParentCount < command.MaxRunsPerMakeUp && x.ParentBytes < command.MaxSkippedParentBytes
	if !joins {
		exec = followKey(ended)
		x = e.newFollowing(job, ended)
		x.Obligation = owed
		job.state.SkippedFollowRun = exec
	}
	job.uncountKeptResults(x)
	size := ended.SizeVT()
	x.ParentBytes += uint32(size)
	if e.follows(keptResultsAreLimited) {
		x.KeptResultBytes += uint32(size + len(job.id) + bytesPerResult)
	}
	if err := e.addParents(job, exec, x, []*endedExecution{ended}); err != nil {
		return err
	}
	if !joins {
		return e.createEnded(job, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED)
	}
	job.countKeptResults(x)
	x.EndedAt = e.now
	e.reportRunsNotMade(job, exec, x, 1)
	return e.tx.PutExecution(job.id, exec, x)
}

// countKeptResults adds the results of an owed record to the sum of its job. Those of a deleted job with the same ID do not
// count.
func (job *jobState) countKeptResults(x *store.Execution) {
	if x.Generation == job.state.Generation {
		job.state.KeptResultBytes += uint64(x.KeptResultBytes)
	}
}

// uncountKeptResults reverses countKeptResults.
func (job *jobState) uncountKeptResults(x *store.Execution) {
	if x.Generation == job.state.Generation {
		job.state.KeptResultBytes -= uint64(x.KeptResultBytes)
	}
}

// droppedResults returns the record that counts a job's dropped results, nil if there is none or it is dismissed.
func (e *entry) droppedResults(job *jobState) (*store.Execution, error) {
	x, err := e.tx.Execution(job.id, job.state.DroppedResults)
	if x.GetDismissed() {
		return nil, err
	}
	return x, err
}

// dropEndDuringPause counts a result for which a paused job has no room.
func (e *entry) dropEndDuringPause(job *jobState, ended *endedExecution) error {
	x, err := e.droppedResults(job)
	if err != nil {
		return err
	}
	if x == nil {
		x = e.newFollowing(job, ended)
		x.Obligation = owed
		x.ParentsDropped = true
		x.ParentCount = 1
		job.state.DroppedResults = followKey(ended)
		return e.createEnded(job, job.state.DroppedResults, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED)
	}
	x.ParentCount++
	x.EndedAt = e.now
	e.reportRunsNotMade(job, job.state.DroppedResults, x, 1)
	return e.tx.PutExecution(job.id, job.state.DroppedResults, x)
}

// dropResults applies retention to a record of kept results. That is judged as it is now, so a stale or repeated command
// does no harm.
func (e *entry) dropResults(c *command.DropResults) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil || !store.KeepsResults(x) || x.Generation != job.state.Generation {
		return &command.Result{}, err
	}
	if job.state.SkippedFollowRun == c.Execution {
		job.state.SkippedFollowRun = ""
	}
	if x.EndedAt < c.Before {
		if err := e.keepOnlyCount(job, ledgerRecord{c.Execution, x}); err != nil {
			return nil, err
		}
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}

// keepOnlyCount removes the results of a record, and adds them to the dropped ones.
func (e *entry) keepOnlyCount(job *jobState, one ledgerRecord) error {
	count := one.x.ParentCount
	if err := e.removeParents(job, one, count); err != nil {
		return err
	}
	job.uncountKeptResults(one.x)
	one.x.KeptResultBytes = 0
	dropped, err := e.droppedResults(job)
	switch {
	case err != nil:
		return err
	case dropped == nil:
		dropped = one.x
		dropped.ParentsDropped = true
		job.state.DroppedResults = one.exec
	default:
		err = e.removeRecord(job, one)
	}
	dropped.ParentCount += count
	return cmp.Or(err, e.tx.PutExecution(job.id, job.state.DroppedResults, dropped))
}

// countEndsDuringPause records that a paused job does not run after these executions of other jobs (its
// parents, see Job.Follow). One skipped record for the whole pause (SkippedFollowRun) counts them. That is all that
// a pause does below feature level 8.
func (e *entry) countEndsDuringPause(job *jobState, endedRuns []*endedExecution) error {
	count := uint64(len(endedRuns))
	if exec := job.state.SkippedFollowRun; exec != "" {
		x, err := e.tx.Execution(job.id, exec)
		if err != nil {
			return err
		}
		if x != nil && !x.Dismissed { // retention may have removed it
			x.ParentCount += count
			x.EndedAt = e.now
			e.reportRunsNotMade(job, exec, x, count)
			return e.tx.PutExecution(job.id, exec, x)
		}
	}
	exec := followKey(endedRuns[0])
	x := e.newFollowing(job, endedRuns[0])
	job.state.SkippedFollowRun = exec
	x.ParentCount = count
	return e.createEnded(job, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED)
}
