package tally

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// Observations holds what the executions of one log entry do, until Save adds that to the minute and the hour of each
// kind. So an entry writes two records for a kind, however many executions it has. The store cannot derive these
// counts, because retention removes the executions.
//
// The zero value is empty. To take back what was counted after some point, assign a copy from that point.
type Observations struct {
	list []observation
}

// observation is one thing that an execution has done.
type observation struct {
	kind      uint32
	status    store.Status // how the executions have ended, if ends > 0
	ends      uint64
	retries   uint64
	spared    uint64 // of retries
	calls     uint64
	isAttempt bool
	wait, run int64 // of an attempt
}

// Emptied returns empty Observations that reuse the memory of obs.
func (obs *Observations) Emptied() Observations { return Observations{obs.list[:0]} }

// CountEnds notes that n executions of a kind have ended with a status.
func (obs *Observations) CountEnds(kind uint32, status store.Status, n uint64) {
	obs.add(observation{kind: kind, status: status, ends: n})
}

// CountRetry notes that an execution of a kind gets another attempt.
func (obs *Observations) CountRetry(kind uint32) { obs.add(observation{kind: kind, retries: 1}) }

// CountSpared is CountRetry for an item whose call is halved, so that its attempt is no failure.
func (obs *Observations) CountSpared(kind uint32) {
	obs.add(observation{kind: kind, retries: 1, spared: 1})
}

// CountAttempt notes how long an attempt has waited for its start, and how long it has run.
func (obs *Observations) CountAttempt(kind uint32, wait, run int64) {
	obs.add(observation{kind: kind, isAttempt: true, wait: wait, run: run})
}

// CountCall counts a call of a job with a Batch, if the attempt that has just been counted ends one.
func (obs *Observations) CountCall(kind uint32, endsCall bool) {
	if endsCall {
		obs.add(observation{kind: kind, calls: 1})
	}
}

func (obs *Observations) add(o observation) {
	if o.kind != NoKind {
		obs.list = append(obs.list, o)
	}
}

// Save writes the activity of each kind that has done something, or whose backlog has changed. changes says by kind how
// much the entry has added to the backlog. Call Save after the query index is updated.
func (obs *Observations) Save(tx *store.Tx, now int64, changes map[uint32]int64) error {
	if len(changes) == 0 && len(obs.list) == 0 {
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
	for _, o := range obs.list {
		o.addTo(ensureActivity(o.kind))
	}
	for _, kind := range slices.Sorted(maps.Keys(done)) {
		counts, err := tx.KindCounts(kind)
		if err != nil {
			return err
		}
		for _, res := range []store.Resolution{store.ByMinute, store.ByHour} {
			if err := addActivity(tx, now, res, done[kind], counts.Backlog(), changes[kind]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o observation) addTo(a *store.Activity) {
	a.Retried += o.retries
	a.Spared += o.spared
	a.Calls += o.calls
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
func addActivity(tx *store.Tx, now int64, res store.Resolution, done *store.Activity, backlog uint64, change int64) error {
	period := res.Period(now)
	before := backlog - uint64(change)
	a, err := tx.Activity(done.Kind, res, period)
	if err != nil {
		return err
	}
	if a == nil {
		a = &store.Activity{Kind: done.Kind, Period: period, BacklogBefore: before}
	}
	if high := max(before, backlog); high > 0 && high >= a.BacklogPeak {
		a.BacklogPeak = high
		a.PeakAt = now
	}
	store.AddActivity(a, done)
	return tx.PutActivity(res, a)
}
