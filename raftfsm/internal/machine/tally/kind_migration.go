package tally

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// A state of formats 1 to 5 gets its kinds in steps, once the query index is complete: first the jobs, then the
// unfinished executions, which the state machine writes itself. A record that a command writes meanwhile gets its kind
// with that write.

// BeginStep gives the next jobs their kinds, and returns the progress, nil if there is no step to make. Once that says
// JobsDone, the caller gives the next executions their kinds, and sets NextExecution or Complete. It then passes the
// progress to EndStep.
func (t KindTable) BeginStep(limit Limit) (progress *store.Kinds, _ error) {
	index, err := t.Tx.QueryIndex()
	if !index.GetComplete() {
		return nil, err
	}
	if progress, err = t.read(); err != nil || progress.Complete {
		return nil, err
	}
	if !progress.JobsDone {
		if err := t.giveToJobs(progress, limit); err != nil {
			return nil, err
		}
	}
	return progress, nil
}

// EndStep stores where the next step continues.
func (t KindTable) EndStep(progress *store.Kinds) error {
	table, err := t.read() // the step may have added kinds
	if err != nil {
		return err
	}
	progress.List = table.List
	return t.Tx.PutKinds(progress)
}

func (t KindTable) giveToJobs(progress *store.Kinds, limit Limit) error {
	var ids []string
	size := 0
	progress.JobsDone = true
	err := t.Tx.Jobs(progress.NextJob, func(id string, decode func() (*store.Job, error)) (bool, error) {
		if len(ids) == limit.Records || size >= limit.Bytes {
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
		if err := t.giveToJob(id); err != nil {
			return err
		}
	}
	return nil
}

func (t KindTable) giveToJob(id string) error {
	rec, err := t.Tx.Job(id)
	if err != nil || rec.Kind != NoKind {
		return err
	}
	def := rec.Definition
	if rec.Deleted {
		last, err := t.Tx.Version(id, rec.Version-1)
		if last == nil {
			return err
		}
		def = last.Definition
	}
	rec = proto.CloneOf(rec) // others read the stored one
	if rec.Kind, err = t.NumberFor(def); err != nil {
		return err
	}
	// A record may have no room for its kind. Then the write changes nothing. No call accepts so large a record, but a
	// log may have one, and it must not keep all other jobs from being counted.
	if err := t.Tx.PutJob(id, rec); !errors.Is(err, store.ErrTooBig) {
		return err
	}
	return nil
}
