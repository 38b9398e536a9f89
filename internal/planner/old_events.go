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
	cutoff := int64(0)
	if age := j.cfg.Retention.Age; age > 0 {
		cutoff = j.present().Add(-age).UnixNano()
	}
	for more := true; more; {
		through, err := j.lastOldEvent(cutoff)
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

// lastOldEvent returns the sequence number of the last event that the next command can remove, 0 if there
// is none. An event is removed if it happened before cutoff, or if too many newer ones exist.
func (j *janitor) lastOldEvent(cutoff int64) (through uint64, err error) {
	err = j.cfg.View(func(r *store.Reader) error {
		removed, err := r.RemovedEvents()
		if err != nil {
			return err
		}
		applied := r.Applied()
		read := 0
		newestNumber := applied.Events
		countLimit := maxEventsKept(applied)
		return r.Events(removed.GetNumber()+1, func(first uint64, rec *store.Events) (bool, error) {
			// One record has several events, and is removed as a whole. So its last event decides.
			last := first + uint64(rec.Count) - 1
			if newer := newestNumber - last; newer < countLimit { // not too many, so the age decides
				events, err := store.EventList(rec)
				if err != nil || events[len(events)-1].At >= cutoff {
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

// maxEventsKept returns how many events retention keeps. The limit grows with the number of other
// records in the state, so that events reach back about as far as the executions on record.
func maxEventsKept(counts *store.Applied) uint64 {
	otherRecords := counts.Records - min(counts.Records, counts.EventRecords) // min prevents an underflow
	return max(eventsMin, eventsPerRecord*otherRecords)
}
