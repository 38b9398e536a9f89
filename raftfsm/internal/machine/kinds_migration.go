package machine

import (
	"github.com/chronos-go/chronos/store"
)

// A state from below feature level 6 gets its kinds in steps, once the query index is complete: first the jobs, then
// the unfinished executions. A record that a command writes meanwhile gets its kind with that write.

// giveKinds gives the next records their kinds, at most limit jobs and limit executions. It returns false if there
// was nothing to do.
func (e *entry) giveKinds(limit int) (gave bool, _ error) {
	if !e.follows(jobsHaveKinds) {
		return false, nil
	}
	index, err := e.tx.QueryIndex()
	if !index.GetComplete() {
		return false, err
	}
	progress, err := e.kindTable()
	if err != nil || progress.Complete {
		return false, err
	}
	if err := e.giveNextKinds(progress, limit); err != nil {
		return false, err
	}
	table, err := e.kindTable() // the step may have added kinds
	if err != nil {
		return false, err
	}
	progress.List = table.List
	return true, e.tx.PutKinds(progress)
}

func (e *entry) giveNextKinds(progress *store.Kinds, limit int) error {
	if !progress.JobsDone {
		if err := e.giveKindsToJobs(progress, limit); err != nil || !progress.JobsDone {
			return err
		}
	}
	return e.giveKindsToExecutions(progress, limit)
}

func (e *entry) giveKindsToJobs(progress *store.Kinds, limit int) error {
	var ids []string
	size := 0
	progress.JobsDone = true
	err := e.tx.Jobs(progress.NextJob, func(id string, decode func() (*store.Job, error)) (bool, error) {
		if len(ids) == limit || size >= kindStepSize {
			progress.NextJob = id
			progress.JobsDone = false
			return false, nil
		}
		rec, err := decode()
		ids = append(ids, id)
		size += rec.SizeVT()
		return true, err
	})
	if err != nil {
		return err
	}
	if progress.JobsDone {
		progress.NextJob = ""
	}
	for _, id := range ids {
		if err := e.giveKindToJob(id); err != nil {
			return err
		}
	}
	return nil
}

// kindStepSize is the number of bytes of jobs or executions after which a step ends.
const kindStepSize = 1 << 20

func (e *entry) giveKindToJob(id string) error {
	rec, err := e.tx.Job(id)
	if err != nil || rec.Kind != noKind {
		return err
	}
	def := rec.Definition
	if rec.Deleted {
		last, err := e.tx.Version(id, rec.Version-1)
		if last == nil {
			return err
		}
		def = last.Definition
	}
	job := &jobState{id: id, record: rec}
	job.makeRecordWritable()
	if job.record.Kind, err = e.kindNamed(kindName(def)); err != nil {
		return err
	}
	return unlessTooBig(e.tx.PutJob(id, job.record))
}

func (e *entry) giveKindsToExecutions(progress *store.Kinds, limit int) error {
	// Earlier commands of this entry may have added executions. No undo is possible after this update, so
	// unlessTooBig drops the error that would cause one.
	if err := e.tx.UpdateQueryIndex(); err != nil {
		return err
	}
	found, err := e.tx.UnfinishedFrom(progress.NextExecution, limit+1)
	if err != nil {
		return err
	}
	size := 0
	for i, one := range found {
		if i == limit || size >= kindStepSize {
			progress.NextExecution = one.Place
			return nil
		}
		job, x, err := e.loadExecution(one.Job, one.Exec)
		if x != nil && x.Kind == noKind {
			x.Kind, size = job.kind(), size+x.SizeVT()
			err = unlessTooBig(e.tx.PutExecution(one.Job, one.Exec, x))
		}
		if err != nil {
			return err
		}
	}
	progress.NextExecution = nil
	progress.Complete = true
	return nil
}

// unlessTooBig returns err, unless it says that a record has no room for its kind. Such a write has changed nothing.
// No call accepts so large a record, but a log may have one, and it must not keep all other records from being
// counted.
func unlessTooBig(err error) error {
	if recordTooBig(err) {
		return nil
	}
	return err
}
