package machine

import "github.com/chronos-go/chronos/store"

// notePruned notes that retention removes x, so that lists can say how far back they are complete. The job's schedule
// is written anyway, and all removals of an entry share the record for all jobs.
func (e *entry) notePruned(job *jobState, x *store.Execution) error {
	if !e.follows(pruningIsNoted) {
		return nil
	}
	ofJob, grew := withPruned(job.state.Pruned, x)
	if !grew { // the record for all jobs covers at least as much as the job's
		return nil
	}
	job.state.Pruned = ofJob
	all, err := e.tx.Pruned()
	if err != nil {
		return err
	}
	all, grew = withPruned(all, x)
	if !grew {
		return nil
	}
	return e.tx.PutPruned(all)
}

// withPruned returns a copy of old, which may be nil, that also covers x. Retention keeps some sorts of executions
// longer than others, so each has its own time.
func withPruned(old *store.Pruned, x *store.Execution) (_ *store.Pruned, grew bool) {
	at := max(x.EndedAt, x.Due)
	cover := func(upTo int64, applies bool) int64 {
		if !applies || at <= upTo {
			return upTo
		}
		grew = true
		return at
	}
	next := &store.Pruned{
		Any:          cover(old.GetAny(), true),
		Triggers:     cover(old.GetTriggers(), x.Origin == store.Origin_ORIGIN_TRIGGER),
		WithKey:      cover(old.GetWithKey(), x.Key != ""),
		WithGroup:    cover(old.GetWithGroup(), x.Group != "" || x.ChildOf != 0), // an erasure finds a child by the groups of its ancestors
		Unsuccessful: cover(old.GetUnsuccessful(), x.Status != store.Status_STATUS_SUCCEEDED),
		Failed:       cover(old.GetFailed(), failed(x.Status)),
	}
	return next, grew
}
