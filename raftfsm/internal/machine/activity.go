package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// An entry notes what its executions do, and adds that to the minute and the hour of each kind at its end. So it
// writes two records for a kind, however many executions it has. The store cannot derive these counts, because
// retention removes the executions.

// observation is one thing that an execution has done.
type observation struct {
	kind      uint32
	status    store.Status // how the executions have ended, if ends > 0
	ends      uint64
	retries   uint64
	isAttempt bool
	wait, run int64 // of an attempt
}

// observe notes something that an execution of a job has done. An undo takes it back with the entry.
func (e *entry) observe(job *jobState, o observation) {
	o.kind = job.kind()
	if o.kind != noKind {
		e.observed = append(e.observed, o)
	}
}

func (e *entry) countEnds(job *jobState, status store.Status, n uint64) {
	e.observe(job, observation{status: status, ends: n})
}

func (e *entry) countRetry(job *jobState) { e.observe(job, observation{retries: 1}) }

func (e *entry) countAttempt(job *jobState, wait, run int64) {
	e.observe(job, observation{isAttempt: true, wait: wait, run: run})
}

// saveActivity writes the activity of each kind that has done something, or whose backlog has changed. Call it after
// the query index is updated.
func (e *entry) saveActivity() error {
	changes := e.tx.TakeBacklogChanges()
	e.m.observed = e.observed // the next entry reuses the memory
	if len(changes) == 0 && len(e.observed) == 0 {
		return nil
	}
	if e.m.loading != nil { // an aborted restore removes executions, which is no activity
		return nil
	}
	done := map[uint32]*store.Activity{}
	ensureActivity := func(kind uint32) *store.Activity {
		if done[kind] == nil {
			done[kind] = &store.Activity{Kind: kind, Wait: &store.Histogram{}, Run: &store.Histogram{}}
		}
		return done[kind]
	}
	for kind := range changes {
		ensureActivity(kind)
	}
	for _, o := range e.observed {
		o.addTo(ensureActivity(o.kind))
	}
	for _, kind := range slices.Sorted(maps.Keys(done)) {
		counts, err := e.tx.KindCounts(kind)
		if err != nil {
			return err
		}
		for _, res := range []store.Resolution{store.ByMinute, store.ByHour} {
			if err := e.addActivity(res, done[kind], counts.Backlog(), changes[kind]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o observation) addTo(a *store.Activity) {
	a.Retried += o.retries
	if o.ends > 0 {
		a.Ended = store.AddAt(a.Ended, int(o.status), o.ends)
	}
	if o.isAttempt {
		store.Observe(a.Wait, o.wait)
		store.Observe(a.Run, o.run)
	}
}

// addActivity adds what the entry has done to the present period of a kind. backlog is the kind's backlog after the
// entry, and change is how much the entry has added to it.
func (e *entry) addActivity(res store.Resolution, done *store.Activity, backlog uint64, change int64) error {
	period := res.Period(e.now)
	before := backlog - uint64(change)
	a, err := e.tx.Activity(done.Kind, res, period)
	if err != nil {
		return err
	}
	if a == nil {
		a = &store.Activity{Kind: done.Kind, Period: period, BacklogBefore: before}
	}
	if high := max(before, backlog); high > 0 && high >= a.BacklogPeak {
		a.BacklogPeak = high
		a.PeakAt = e.now
	}
	store.AddActivity(a, done)
	return e.tx.PutActivity(res, a)
}
