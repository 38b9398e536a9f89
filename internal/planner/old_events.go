package planner

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// eventsMin is how many events are kept in any case, as long as they are not too old.
const eventsMin = 100_000

// eventsPerRecord bounds the number of events by that of the other records in the state. An
// execution has about three. So they go back as far as the ledger does, but do not outgrow it when
// jobs keep few records.
const eventsPerRecord = 3

// removeOldEvents removes events that are older than Retention.Age, and those beyond the number that the
// size of the state allows.
func (j *janitor) removeOldEvents(ctx context.Context) error {
	before := int64(0)
	if age := j.cfg.Retention.Age; age > 0 {
		before = j.cfg.time().Add(-age).UnixNano()
	}
	for more := true; more; {
		through, err := j.lastOldEvent(before)
		if err != nil || through == 0 {
			return err
		}
		prune := &raftfsm.Command{Now: j.cfg.time().UnixNano(), Body: &raftfsm.Command_PruneEvents{PruneEvents: &raftfsm.PruneEvents{Through: through}}}
		results, err := j.cfg.Propose(ctx, []*raftfsm.Command{prune})
		if err != nil {
			return err
		}
		more = results[0].Changed
	}
	return nil
}

// pruneEventsMax is how many records of events one command removes.
const pruneEventsMax = 500

// lastOldEvent returns the number of the last event that the next command can remove, 0 if there is
// none. An event is removed if it is older than before, or too many newer ones exist. That limit grows
// with the number of other records, so that events reach back about as far as the executions on record.
func (j *janitor) lastOldEvent(before int64) (through uint64, err error) {
	err = j.cfg.View(func(r *store.Reader) error {
		removed, err := r.RemovedEvents()
		if err != nil {
			return err
		}
		applied, read := r.Applied(), 0
		otherRecords := applied.Records - min(applied.Records, applied.EventRecords)
		countLimit := max(eventsMin, eventsPerRecord*otherRecords)
		return r.Events(removed.GetNumber()+1, func(first uint64, rec *store.Events) (bool, error) {
			// One record has several events, and is removed as a whole. So its last event decides.
			last := first + uint64(rec.Count) - 1
			if newer := applied.Events - last; newer < countLimit { // not too many, so the age decides
				events, err := store.EventList(rec)
				if err != nil || events[len(events)-1].At >= before {
					return false, err
				}
			}
			through = last
			read++
			return read < pruneEventsMax, nil
		})
	})
	return through, err
}
