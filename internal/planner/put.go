package planner

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// latePutMax is how old the last due time of a new job may be to run still, because a deployment may
// be a little late.
const latePutMax = 15 * time.Minute

// ErrPassed means that all due times of a schedule have passed.
var ErrPassed = errors.New("all due times have passed")

// DueAfterPut describes the due times of a job after a Put.
type DueAfterPut struct {
	// Next is when the job is due next, 0 if never. If it has passed, it was missed: the planner
	// applies the misfire policy to it and to later due times.
	Next int64
	// Missed are missed due times that do not count any more.
	Missed *raftfsm.Span
	// Ended means that the job does not exist, and has nothing left to do.
	Ended bool
	// CommandID is the ID for the command of the Put. All nodes of a cluster may put the same new
	// job at the same time, although its due time has passed. They use the same ID, so that the job
	// is created, and runs, once. Nil: any ID will do.
	CommandID []byte
}

// AfterPut decides when a job is next due after it is created or edited (a Put). def is the new
// definition, and old the job before. In the result, Passed is the range of missed due times that are
// recorded and do not run.
//
// An edit that keeps the schedule also keeps the next due time and the missed ones. With another
// schedule, a missed due time may run only if both schedules have it. If none may, the job is next due
// by the new schedule, from now on. ErrPassed means that this has no due time left.
//
// If startOver is set, a job that was removed because it had finished begins again.
func (d *DueTimes) AfterPut(job string, def *store.Definition, old StoredJob, startOver bool, now time.Time) (DueAfterPut, error) {
	if old.Job == nil {
		return d.afterFirstPut(job, def, startOver, now)
	}
	if def.Schedule == "" {
		return DueAfterPut{Missed: d.UnrecordedUpTo(job, old, now, store.Reason_REASON_EDIT)}, nil
	}
	sched, err := d.Schedules.Get(def.Schedule, job)
	if err != nil {
		return DueAfterPut{}, err
	}
	sameSchedule := d.sameDueTimes(job, old.Job.Definition, def)
	whyDropped := d.whyMissedAreDropped(def, old, now)
	if whyDropped == store.Reason_REASON_NONE {
		if out, ok := d.keepDueTimes(job, def, sched, old, sameSchedule, now); ok {
			return out, nil
		}
		whyDropped = store.Reason_REASON_EDIT
	}
	out := DueAfterPut{Missed: d.UnrecordedUpTo(job, old, now, whyDropped)}
	if next, ok := sched.Next(now); ok {
		out.Next = next.UnixNano()
	} else if !sameSchedule {
		// The new schedule has no due time left. Only a job that is removed at its end may have that.
		if !def.RemoveAfter {
			return DueAfterPut{}, ErrPassed
		}
		if sched.Is(schedule.KindAt) { // a date that has just passed still runs
			out.Next, _, err = d.missedBeforePut(job, sched, now)
		}
	}
	return out, err
}

// sameDueTimes reports whether two definitions of a job are due at the same times.
func (d *DueTimes) sameDueTimes(job string, a, b *store.Definition) bool {
	if a.Schedule == b.Schedule {
		return true
	}
	before, err := d.Schedules.Specs(a.Schedule)
	if err != nil || len(before) == 0 {
		return false
	}
	after, err := d.Schedules.Specs(b.Schedule)
	return err == nil && schedule.SameDue(job, before, after)
}

// whyMissedAreDropped decides whether an edit drops a job's missed due times, because the job has used
// up its MaxRuns or the late runs that its misfire policy allows. It returns the reason to record, or
// REASON_NONE if they may still run. def is the new definition, and old the job before the edit.
func (d *DueTimes) whyMissedAreDropped(def *store.Definition, old StoredJob, now time.Time) store.Reason {
	st := old.State
	hasMissed := old.Due() != 0 && old.Due() <= now.UnixNano()
	if !hasMissed {
		return store.Reason_REASON_NONE
	}
	if def.MaxRuns > 0 && st.Runs >= uint64(def.MaxRuns) {
		return store.Reason_REASON_EDIT // the general reason: they had passed when the job was edited
	}
	// Below feature level 3, an edit resets the count of late runs (CaughtUp). A job that is catching
	// up could then run more of them than its misfire policy allows.
	forgetsLateRuns := st.CatchingUp && st.CaughtUp > 0 && d.Level() < raftfsm.Level3
	if forgetsLateRuns {
		return whyNoMoreLateRuns(def, int64(st.CaughtUp))
	}
	return store.Reason_REASON_NONE
}

// whyNoMoreLateRuns is for a job that has already run lateRuns missed due times, at least one. If its
// misfire policy allows no more, it returns the reason to record for the rest, otherwise REASON_NONE.
func whyNoMoreLateRuns(def *store.Definition, lateRuns int64) store.Reason {
	switch {
	case def.Misfire == store.Misfire_MISFIRE_EARLIEST: // allows only one
		return store.Reason_REASON_CATCH_UP
	case def.Misfire == store.Misfire_MISFIRE_ALL && lateRuns >= def.CatchUpMax:
		return store.Reason_REASON_CATCH_UP_MAX
	}
	return store.Reason_REASON_NONE
}

// keepDueTimes keeps the next due time of an edited job, and the missed ones: all if the schedule
// is the same, else those that both schedules have. It reports false if there is nothing to keep.
// The job is then due by its new schedule, from now on.
func (d *DueTimes) keepDueTimes(job string, def *store.Definition, sched *schedule.Schedule, old StoredJob, sameSchedule bool, now time.Time) (DueAfterPut, bool) {
	due := old.Due()
	if _, soon := old.StartsSoon(def, now); soon { // the edit withdraws that execution, so its due time is the next one
		due = old.State.LastDue
	}
	switch {
	case due == 0:
		return DueAfterPut{}, false
	case def.FixedDelay > 0:
		if def.FixedDelay != old.Job.Definition.FixedDelay {
			return DueAfterPut{}, false
		}
		delayBegan := time.Unix(0, due-def.FixedDelay)
		next, ok := sched.Next(delayBegan) // due again, unless the new From or Until excludes it
		return DueAfterPut{Next: next.UnixNano()}, ok
	case due > now.UnixNano():
		return DueAfterPut{}, false // nothing was missed, so counting from now loses nothing
	case sameSchedule:
		if sched.Due(time.Unix(0, due)) {
			return DueAfterPut{Next: due}, true
		}
		next, ok := sched.Next(time.Unix(0, due)) // new time-zone data has moved the due time
		return DueAfterPut{Next: next.UnixNano()}, ok
	case old.State.Paused:
		return DueAfterPut{}, false // the due times of a pause never run late
	}
	return d.keepSharedDueTimes(job, sched, old, now)
}

// StartsSoon is for an edit, to def, that keeps a job's fixed delay between runs (After). It reports
// whether the next execution is already committed but not yet due, and how soon it starts. The edit then
// keeps that due time, and does not begin the delay again.
func (old StoredJob) StartsSoon(def *store.Definition, now time.Time) (in time.Duration, soon bool) {
	sameDelay := def.FixedDelay > 0 && old.Job.GetDefinition().GetFixedDelay() == def.FixedDelay
	// Such a job has no next due time until its execution ends.
	awaitsEnd := sameDelay && old.Due() == 0 && old.State.Active > 0
	soon = awaitsEnd && old.State.LastDue > now.UnixNano() // LastDue is that execution's due time
	return time.Duration(old.State.LastDue - now.UnixNano()), soon
}

// keepSharedDueTimes handles a job that gets a new schedule, sched, while it has missed due times. Only
// those that both schedules have may still run, so the first of them becomes the next due time. ok is
// false if there is none, or the former schedule cannot be read.
func (d *DueTimes) keepSharedDueTimes(job string, sched *schedule.Schedule, old StoredJob, now time.Time) (out DueAfterPut, ok bool) {
	if old.Job.Definition.FixedDelay > 0 || old.Job.Definition.Schedule == "" {
		return out, false // the job had no series of due times to compare
	}
	former, err := d.scheduleAcrossEditsOf(job, old, now)
	if err != nil {
		return out, false
	}
	old.acrossEdits = former // so that Passed does not compute it again
	// Find the first missed due time that both schedules have.
	beforeFirstMissed := time.Unix(0, old.Due()-1)
	firstShared, ok := sched.WithFormer(former, now).NextInBoth(beforeFirstMissed)
	if !ok || firstShared.After(now) {
		return out, false
	}
	dropped := d.UnrecordedUpTo(job, old, firstShared.Add(-1), store.Reason_REASON_EDIT) // earlier ones are recorded as missed
	return DueAfterPut{Next: firstShared.UnixNano(), Missed: dropped}, true
}

// afterFirstPut decides when a job is due that does not exist yet. A due time that has passed
// counts only if all of these hold:
//
//   - It is the last due time of the schedule, or a date that the schedule names.
//   - It is not older than latePutMax.
//   - No earlier version of the job was there to run then.
//
// A job that was removed after its last allowed run stays ended, unless startOver is set.
func (d *DueTimes) afterFirstPut(job string, def *store.Definition, startOver bool, now time.Time) (out DueAfterPut, err error) {
	if def.Schedule == "" {
		return out, nil
	}
	sched, err := d.Schedules.Get(def.Schedule, job)
	if err != nil {
		return out, err
	}
	next, hasNext := sched.Next(now)
	_, namesRecentDate := sched.LastDate(now.Add(-latePutMax), now)
	if !hasNext || namesRecentDate {
		if out.Next, out.CommandID, err = d.missedBeforePut(job, sched, now); err != nil || out.Next != 0 {
			return out, err
		}
	}
	switch {
	case hasNext:
		out.Next = next.UnixNano()
		if !startOver {
			out.Ended, err = d.hadItsRuns(job, def)
		}
	case def.RemoveAfter: // it would be removed at once
		out.Ended = true
	default:
		err = ErrPassed
	}
	return out, err
}

// missedBeforePut returns the due time that a new job has just missed because it was put a little
// late. It returns 0 if there is none in the last latePutMax, or if an earlier version of the job was
// due then, too: that version has run, or has recorded why not.
//
// id is a command ID that all nodes compute alike, so the job runs once even if all of them put it.
// It is nil while executions of a deleted job with this name still end. The state machine refuses
// such a Put, and would give a second one with the same ID the same answer.
func (d *DueTimes) missedBeforePut(job string, sched *schedule.Schedule, now time.Time) (due int64, id []byte, err error) {
	last, ok := sched.Last(now.Add(-latePutMax), now)
	if !ok || sched.Is(schedule.KindAfter) {
		return 0, nil, nil
	}
	err = d.View(func(r *store.Reader) error {
		newestVersion, wasDue, err := d.wasDueAt(r, job, last)
		if err != nil || wasDue {
			return err
		}
		due = last.UnixNano()
		st, err := r.Schedule(job)
		if err != nil || store.Unfinished(st) > 0 {
			return err
		}
		sum := sha256.Sum256(fmt.Appendf(nil, "late\x00%s\x00%d\x00%d", job, due, newestVersion))
		id = sum[:16]
		return nil
	})
	return due, id, err
}

// wasDueAt reports whether the version of a job that was in force at a time was due then. A job that is
// added again must not repeat such a due time. If due is false, newest is the number of the job's
// newest version, or 0 if it has none.
func (d *DueTimes) wasDueAt(r *store.Reader, job string, at time.Time) (newest uint64, due bool, err error) {
	err = r.Versions(job, 0, func(n uint64, v *store.Version) (bool, error) {
		newest = n
		// Here, due is still about the previous version, which v has replaced at v.At.
		previousWasInForce := v.At >= at.UnixNano()-int64(time.Minute) // with a margin, as clocks may differ
		if due && previousWasInForce {
			return false, nil
		}
		due = false
		if def := v.Definition; !v.Deleted && def.Schedule != "" && def.FixedDelay == 0 {
			was, err := d.Schedules.Get(def.Schedule, job)
			due = err == nil && was.Due(at)
		}
		return true, nil
	})
	return newest, due, err
}

// hadItsRuns reports whether a removed job had all its runs (MaxRuns), and was removed after them
// (RemoveAfter). Adding such a job would run it again.
func (d *DueTimes) hadItsRuns(job string, def *store.Definition) (had bool, err error) {
	if !def.RemoveAfter || def.MaxRuns == 0 {
		return false, nil
	}
	err = d.View(func(r *store.Reader) error {
		rec, err := r.Job(job)
		if err != nil || rec == nil || !rec.Deleted {
			return err
		}
		st, err := r.Schedule(job)
		if err != nil || st.GetRuns() < uint64(def.MaxRuns) {
			return err
		}
		last, err := r.Version(job, rec.Version-1) // the newest version is the deletion
		was := last.GetDefinition()
		had = was.GetRemoveAfter() && was.GetMaxRuns() == def.MaxRuns && was.GetSchedule() == def.Schedule
		return err
	})
	return had, err
}
