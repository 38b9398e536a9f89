package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// An absence skips only the due times at which a program without the job was running. An outage has missed the others. The
// return of the job leaves those after the last skipped one to the planner. Earlier ones get a record, because a Put
// has one next due time, and so do those that had passed at the retirement. The node then redrives them.

// outages are the periods in which no program was running, oldest first. They do not overlap.
type outages struct {
	periods []store.Period
	// since is the last restore that was no restart. Earlier due times may have run after its backup.
	since int64
}

// readOutages joins the downtimes of this node with those before restores, which have left no notes.
func (d *DueTimes) readOutages(now time.Time) (o outages, err error) {
	var restores []*store.Restored
	err = d.View(func(r *store.Reader) (err error) {
		restores, err = r.Restores()
		return err
	})
	all := d.Downtimes(now)
	for _, r := range restores {
		if r.StoppedAt == 0 {
			o.since = r.At
		} else {
			all = append(all, store.Period{From: r.StoppedAt + 1, To: r.At})
		}
	}
	slices.SortFunc(all, func(a, b store.Period) int { return cmp.Compare(a.From, b.From) })
	for _, p := range all {
		p = store.Period{From: max(p.From, o.since), To: min(p.To, now.UnixNano())}
		switch last := len(o.periods) - 1; {
		case p.From > p.To:
		case last >= 0 && p.From <= o.periods[last].To+1:
			o.periods[last].To = max(o.periods[last].To, p.To)
		default:
			o.periods = append(o.periods, p)
		}
	}
	return o, err
}

// lastDueWhileRunning returns the last due time of an absent job that no outage has missed, 0 if there is none. If a pause
// after failures skips them, all due times count, because the return can end that pause.
func (d *DueTimes) lastDueWhileRunning(id string, job StoredJob, now time.Time) (int64, error) {
	first := job.Due()
	until := now.UnixNano()
	if first == 0 || first > until || job.skipsAfterFailures() {
		return until, nil
	}
	o, err := d.readOutages(now)
	if err != nil {
		return 0, err
	}
	if job.Job.Definition.FixedDelay > 0 {
		if slices.ContainsFunc(o.periods, func(p store.Period) bool { return p.Has(first) }) {
			return 0, nil
		}
		return first, nil
	}
	sched, err := d.currentSchedule(id, job, now)
	if err != nil {
		return 0, err
	}
	for _, p := range slices.Backward(o.periods) {
		if last := lastDueIn(sched, max(first, p.To+1), until); last != 0 {
			return last, nil
		}
		until = p.From - 1
	}
	return lastDueIn(sched, first, until), nil
}

func lastDueIn(sched *schedule.Schedule, from, to int64) int64 {
	if last, ok := sched.Last(time.Unix(0, from), time.Unix(0, to)); ok {
		return last.UnixNano()
	}
	return 0
}

// LateRuns are the due times that a job has on record after its return, and that run late because an outage has missed them, or
// a pause has kept them. A pause that goes on holds their runs.
type LateRuns struct {
	Periods []store.Period // oldest first; each begins and ends with such a due time

	generation  uint64
	recordsFrom int64 // no record with one of them begins earlier
	recordsAll  bool  // the return leaves no passed due time to the planner
}

// LateAfterReturn returns the late runs of an absent job that is about to return with the definition def.
func (d *DueTimes) LateAfterReturn(id string, def *store.Definition, now time.Time) (late LateRuns, err error) {
	var job StoredJob
	var newest *store.Execution
	err = d.View(func(r *store.Reader) error {
		rec, st, err := readAbsent(r, id)
		if rec == nil {
			return err
		}
		if job, err = d.beforeRetirement(r, id, rec, st); err == nil && st.LastDue != 0 {
			newest, err = readNewestRange(r, id, st)
		}
		return err
	})
	if err != nil || job.Job == nil || job.skipsDueTimes() || def.Schedule == "" || !d.sameDueTimes(id, job.Job.Definition, def) {
		return late, err
	}
	if def.FixedDelay > 0 && job.Due() != 0 && job.Due() <= now.UnixNano() { // a later end of the delay decides
		return late, nil
	}
	missed, err := d.missedOnRecord(id, job, newest, false, now)
	// The planner would run the later ones first, and count them apart.
	countsFromOldest := def.FixedDelay == 0 && (def.Misfire == store.Misfire_MISFIRE_ALL || def.Misfire == store.Misfire_MISFIRE_EARLIEST)
	if err == nil && len(missed) > 0 && countsFromOldest {
		missed, err = d.missedOnRecord(id, job, newest, true, now)
	}
	if err != nil || len(missed) == 0 {
		return late, err
	}
	sched, err := d.currentSchedule(id, job, now)
	if err != nil {
		return late, err
	}
	late = LateRuns{generation: job.Job.Generation, recordsFrom: cmp.Or(newest.GetDue(), job.Due()), recordsAll: countsFromOldest}
	late.Periods = selectLate(sched, def, missed, now.UnixNano())
	return late, nil
}

// readNewestRange returns the record of a job's newest due time, or nil if that has run.
func readNewestRange(r *store.Reader, id string, st *store.Schedule) (newest *store.Execution, err error) {
	err = r.ExecutionsReverse(id, store.KeyFloor(st.LastDue+1), func(key string, x *store.Execution) (more bool, _ error) {
		if isScheduled(key, x, st.Generation) && x.RangeTo == st.LastDue {
			newest = x
		}
		return !isScheduled(key, x, st.Generation), nil
	})
	return newest, err
}

// missedOnRecord returns the periods of the due times that an outage has missed, and that the retirement or the return
// records. newest is the job's newest range before the return, or nil.
func (d *DueTimes) missedOnRecord(id string, job StoredJob, newest *store.Execution, recordsAll bool, now time.Time) (missed []store.Period, _ error) {
	o, err := d.readOutages(now)
	if err != nil {
		return nil, err
	}
	add := func(from, to int64) {
		if from <= to {
			missed = append(missed, store.Period{From: from, To: to})
		}
	}
	if newest.GetReason() == store.Reason_REASON_DELETED && newest.EndedAt >= job.Job.UpdatedAt {
		add(max(newest.Due, o.since), newest.RangeTo)
	}
	if job.Due() == 0 || d.wasOutage(id, job) {
		return missed, nil
	}
	through, err := d.lastDueWhileRunning(id, job, now)
	if recordsAll {
		through = now.UnixNano()
	}
	for _, p := range o.periods {
		add(max(p.From, job.Due()), min(p.To, through))
	}
	return missed, err
}

// selectLate narrows periods with missed due times to those that the job's policies let run. Unless each due time counts, a
// later one takes the place of all, whether it runs or is skipped.
func selectLate(sched *schedule.Schedule, def *store.Definition, missed []store.Period, now int64) (late []store.Period) {
	from := missed[0].From
	runsHoweverLate := def.FixedDelay > 0 || sched.Is(schedule.KindAt)
	limits := []int64{def.Expires, def.StartDeadline, def.CatchUpWindow}
	if runsHoweverLate {
		limits = limits[:2]
	}
	for _, limit := range limits {
		if limit > 0 {
			from = max(from, now-limit)
		}
	}
	room := uint64(1)
	switch newest := missed[len(missed)-1]; {
	case def.FixedDelay > 0:
		if newest.To >= from {
			return []store.Period{newest}
		}
		return nil
	case runsHoweverLate:
		room = missedPerFireMax
	case def.Misfire == store.Misfire_MISFIRE_ALL:
		room = uint64(def.CatchUpMax)
	case def.Misfire == store.Misfire_MISFIRE_SKIP, lastDueIn(sched, newest.To+1, now) != 0:
		return nil
	case def.Misfire != store.Misfire_MISFIRE_EARLIEST:
		from = max(from, lastDueIn(sched, newest.From, newest.To))
	}
	for _, p := range missed {
		if first := nextAtOrAfter(sched, max(from, p.From)); first != 0 && first <= p.To && room > 0 {
			count, last, _ := countDue(sched, first, p.To, room)
			room -= count
			late = append(late, store.Period{From: first, To: last})
		}
	}
	return late
}

// RecordsToRunLate lists the records of a job that have due times in one of the periods of late.
func (d *DueTimes) RecordsToRunLate(id string, late LateRuns, due store.Period) (keys []string, err error) {
	err = d.View(func(r *store.Reader) error {
		return r.Executions(id, store.KeyFloor(late.recordsFrom), func(key string, x *store.Execution) (bool, error) {
			isOfAbsence := x.Reason == store.Reason_REASON_DELETED || x.Reason == store.Reason_REASON_PAUSED
			isInPeriod := x.Due <= due.To && due.From <= max(x.Due, x.RangeTo)
			if isOfAbsence && isInPeriod && store.NeverRan(x) && isScheduled(key, x, late.generation) {
				keys = append(keys, key)
			}
			return x.Due <= due.To, nil
		})
	})
	return keys, err
}
