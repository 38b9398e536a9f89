package planner

import (
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file keeps a job from running twice, or not at all, on the day on which its time zone changes. A job that has
// run on Monday at 09:00 in Berlin must not run again at 09:00 in New York: it runs once for each local time.
//
// An edit that changes only the zone of a schedule with fixed times of the day is called a move. Its Put converts the
// next due time to the new zone. There it may have passed already, or come after local times that the job has handled
// in the old zone. Code that computes a due time later finds the move in the job's versions.

// isMove reports whether an edit from one definition of a job to the other is a move.
func isMove(schedules *schedule.Cache, job string, from, to *store.Definition) bool {
	if from.GetSchedule() == "" || to.Schedule == "" || from.Schedule == to.Schedule {
		return false
	}
	old, err := schedules.Get(from.Schedule, job)
	if err != nil {
		return false
	}
	sched, err := schedules.Get(to.Schedule, job)
	return err == nil && sched.IsMoveOf(old)
}

// IsMove reports whether def changes only the zone of a job's schedule with fixed times.
func (d *DueTimes) IsMove(job string, def *store.Definition, old StoredJob) bool {
	return isMove(d.Schedules, job, old.Job.GetDefinition(), def)
}

// PreparedFor returns the time until the due time of a run that is already committed, 0 if there is no such
// run. A move must wait that long. Only the run's node knows whether a recall arrives in time, so an earlier
// move could repeat the run in the new zone, or lose it.
func (stored StoredJob) PreparedFor(now time.Time) time.Duration {
	if ahead := stored.State.LastDue - now.UnixNano(); ahead > 0 && ahead <= firedAheadMax {
		return time.Duration(ahead)
	}
	return 0
}

// dueAfterMove converts the first due time that a job has not handled to the zone of sched, its new schedule.
func (d *DueTimes) dueAfterMove(job string, sched *schedule.Schedule, old StoredJob, now time.Time) (out DueAfterPut, err error) {
	was, err := d.currentSchedule(job, old, now)
	if err != nil {
		return out, err
	}
	pending := old.Due()
	for old.recorded[pending] != noRecord && !was.PassedAtMove(pending) { // an edit has set the job back to a run that began
		pending = nextAfter(was, pending)
	}
	if pending == 0 {
		pending = now.UnixNano() + 1
	}
	moved := sched.Continuing(was, time.Unix(0, pending), now)
	out.Next = nextAtOrAfter(moved, 0)
	if pending == old.Due() {
		out.MovedDue, _ = moved.Counterpart(was, pending)
	}
	// A job without any record cannot repeat a run. So it gets the next due time in the new zone, even if that
	// local time had passed in the old zone when the job was created.
	coming := nextAfter(sched, now.UnixNano())
	comesFirst := coming != 0 && (out.Next == 0 || coming < out.Next)
	if old.State.LastDue == 0 && comesFirst {
		out.Next = coming
	}
	return out, nil
}

// currentSchedule returns the schedule of a job without the local times that it has handled in another zone. It
// opens a view of the store only if the job may have moved.
func (d *DueTimes) currentSchedule(job string, stored StoredJob, now time.Time) (*schedule.Schedule, error) {
	sched, err := d.Schedules.Get(stored.Job.Definition.Schedule, job)
	if err != nil || !mayHaveMoved(sched, stored, now.UnixNano()) {
		return sched, err
	}
	err = d.View(func(r *store.Reader) (err error) {
		sched, err = scheduleAfterMoves(r, d.Schedules, job, stored, now.UnixNano())
		return err
	})
	return sched, err
}

// firstOpenDue returns the first due time that may still get a run, 0 if there is none. This includes the time
// of a run that is committed but not due yet, because an edit or a pause recalls such a run.
func (stored StoredJob) firstOpenDue(now int64) int64 {
	due := stored.Due()
	firedAhead := stored.PreparedFor(time.Unix(0, now)) > 0
	setBack := due != 0 && due < stored.State.LastDue
	if !firedAhead || setBack {
		return due
	}
	return stored.State.LastDue
}

// movesMatterFrom returns the time of the oldest move that can still affect a job's due times.
func movesMatterFrom(stored StoredJob, now int64) int64 {
	if due := stored.Due(); due != 0 {
		now = min(now, due)
	}
	return now - int64(schedule.MaxMove)
}

// mayHaveMoved reports whether a move may affect a job's due times. It saves most jobs from reading their versions.
func mayHaveMoved(sched *schedule.Schedule, stored StoredJob, now int64) bool {
	if stored.Job.Version == 1 || stored.Job.UpdatedAt < movesMatterFrom(stored, now) || !sched.HasFixedTimes() {
		return false
	}
	due := stored.firstOpenDue(now)
	return sched.IsUnion() || due <= now || due != nextAfter(sched, now)
}

// scheduleAfterMoves returns the schedule of a job without the local times that it has handled in another zone.
func scheduleAfterMoves(r *store.Reader, schedules *schedule.Cache, id string, stored StoredJob, now int64) (*schedule.Schedule, error) {
	sched, err := schedules.Get(stored.Job.Definition.Schedule, id)
	if err != nil || !mayHaveMoved(sched, stored, now) {
		return sched, err
	}
	moves, complete, err := recentMoves(r, schedules, id, stored.Job, sched, movesMatterFrom(stored, now))
	if err != nil {
		return nil, err
	}
	moved := sched
	if len(moves) > 0 {
		moved = moves[0].from
	}
	for _, m := range moves {
		moved = m.to.Continuing(moved, m.at.Add(time.Nanosecond), m.at)
	}
	// The versions do not show whether a job was overdue or new when it moved, and retention may have removed some
	// of them. In these cases, the stored due time says where the job continues.
	due := time.Unix(0, stored.firstOpenDue(now))
	inSchedule := due.UnixNano() != 0 && sched.Due(due)
	if inSchedule && (!complete || !moved.Due(due)) {
		return sched.NotBefore(due).WithMovesOf(moved), nil
	}
	return moved, nil
}

// A move is an edit that has replaced a schedule with the same schedule in another zone.
type move struct {
	from, to *schedule.Schedule
	at       time.Time
}

// recentMoves returns a job's moves at or after the time since, oldest first. It omits moves before the last
// edit that changed the due times in another way. The last move leads to sched, the job's schedule. complete is
// false if a version is missing.
func recentMoves(r *store.Reader, schedules *schedule.Cache, id string, job *store.Job, sched *schedule.Schedule, since int64) (moves []move, complete bool, _ error) {
	for n, editedAt := job.Version-1, job.UpdatedAt; n > 0 && editedAt >= since; n-- {
		v, err := readVersion(r, id, n)
		if err != nil || !hasComparableSchedule(v, job) {
			return moves, v != nil, err
		}
		old, err := schedules.Get(v.Definition.Schedule, id)
		if err != nil {
			return moves, true, nil //nolint:nilerr // sched parses, so a text that does not is another schedule
		}
		if !sched.SameButZones(old) {
			break
		}
		if sched.IsMoveOf(old) {
			moves = slices.Insert(moves, 0, move{from: old, to: sched, at: time.Unix(0, editedAt)})
			sched = old
		}
		editedAt = v.At
	}
	return moves, true, nil
}

// withoutOtherZones returns a copy of records without the due times that had passed when the job moved. A
// record at such a time stands for another local time: the run of 09:00 in New York is not the run of 15:00 in
// Berlin.
func (records recordedDueTimes) withoutOtherZones(sched *schedule.Schedule) recordedDueTimes {
	records = maps.Clone(records)
	maps.DeleteFunc(records, func(due int64, _ recordKind) bool { return sched.PassedAtMove(due) })
	return records
}

// avoidOtherZones adds nanoseconds to the due time of each run and span of a Fire whose key is taken by a
// record from another zone.
func avoidOtherZones(r *store.Reader, fire *raftfsm.Fire, sched *schedule.Schedule, st *store.Schedule) error {
	for _, span := range fire.Spans {
		if err := avoidOtherZonesInSpan(r, seriesOf(fire), span, sched, st); err != nil {
			return err
		}
	}
	runs := fire.Runs
	fire.Runs = runs[:0]
	for _, run := range runs {
		due, err := dueWithFreeKey(r, seriesOf(fire), run.Due, sched, st)
		if err != nil {
			return err
		}
		if due != run.Due && run.Due == st.SkipDue { // the state machine would not recognize the shifted time as the time to skip
			fire.Spans = append(fire.Spans, &raftfsm.Span{From: due, To: due, Count: 1, Status: store.Status_STATUS_SKIPPED, Reason: store.Reason_REASON_REQUEST})
			continue
		}
		run.Due = due
		fire.Runs = append(fire.Runs, run)
	}
	return nil
}

// avoidOtherZonesInSpan adds nanoseconds to the start of a span, if a record from another zone has taken its
// key.
func avoidOtherZonesInSpan(r *store.Reader, job string, span *raftfsm.Span, sched *schedule.Schedule, st *store.Schedule) error {
	from, err := dueWithFreeKey(r, job, span.From, sched, st)
	span.From = from
	span.To = max(from, span.To)
	return err
}

// dueWithFreeKey returns the time under which to record a due time. That is due, or the next free nanosecond if
// a record from another zone has taken its key.
func dueWithFreeKey(r *store.Reader, job string, due int64, sched *schedule.Schedule, st *store.Schedule) (int64, error) {
	if !sched.PassedAtMove(due) {
		return due, nil
	}
	taken, err := dueTimesFiredAhead(r, job, st, due)
	for taken[due] != noRecord {
		due++
	}
	return due, err
}
