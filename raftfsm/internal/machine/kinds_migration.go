package machine

import (
	"github.com/chronos-go/chronos/store"
)

// A state from below feature level 6 gets its kinds in steps, which follow those of the query index: first the jobs, then
// the unfinished executions. What is written meanwhile gets its kind by that write.

// giveKinds makes the next step, for up to limit records. It returns false if there was nothing to do.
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
			progress.NextJob, progress.JobsDone = id, false
			return false, nil
		}
		rec, err := decode()
		ids, size = append(ids, id), size+rec.SizeVT()
		return true, err
	})
	if progress.JobsDone {
		progress.NextJob = ""
	}
	for i := 0; i < len(ids) && err == nil; i++ {
		err = e.giveKindToJob(ids[i])
	}
	return err
}

// kindStepSize is how many bytes of jobs or executions a step rewrites, and one record more.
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
	// Earlier commands of this entry may have added executions. The update rules out an undo, which unlessTooBig avoids.
	if err := e.tx.UpdateQueryIndex(); err != nil {
		return err
	}
	size := 0
	err := e.eachUnfinishedFrom(&progress.NextExecution, limit, func(id, exec string) (more bool, _ error) {
		job, x, err := e.loadExecution(id, exec)
		if x == nil || x.Kind != noKind {
			return true, err
		}
		x.Kind, size = job.kind(), size+x.SizeVT()
		return size < kindStepSize, unlessTooBig(e.tx.PutExecution(id, exec, x))
	})
	progress.Complete = progress.NextExecution == nil
	return err
}

// eachUnfinishedFrom calls fn with up to limit unfinished executions, until it returns false, and moves from past them.
func (e *entry) eachUnfinishedFrom(from *[]byte, limit int, fn func(job, exec string) (bool, error)) error {
	found, next, err := e.tx.UnfinishedFrom(*from, limit)
	for i, more := 0, true; i < len(found) && err == nil; i++ {
		if !more {
			_, next, err = e.tx.UnfinishedFrom(*from, i)
			break
		}
		more, err = fn(found[i].Job(), found[i].Exec())
	}
	*from = next
	return err
}

// unlessTooBig drops the error of a write that has changed nothing, because the record has no room for its kind. No call
// accepts such a record, and one from a log of that size must not keep all others from being counted.
func unlessTooBig(err error) error {
	if recordTooBig(err) {
		return nil
	}
	return err
}
