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
	// LeftOut is what the new schedule does not run, nil if nothing needs a record.
	LeftOut *raftfsm.LeftOut
	// MovedDue is the job's next due time, converted to the new zone, if the Put moves the job. Otherwise it is 0.
	MovedDue int64
	// Ended means that the job does not exist, and has nothing left to do.
	Ended bool
	// ReturnsFrom is the version that has retired or removed the job, if it returns as the same. Otherwise it is 0.
	ReturnsFrom uint64
	// CommandID is the ID for the command of the Put. All nodes of a cluster may put the same new
	// job at the same time, although its due time has passed. They use the same ID, so that the job
	// is created, and runs, once. Nil: any ID will do.
	CommandID []byte
}

// AfterPut decides when a job is next due after it is created or edited (a Put). def is the new definition,
// and old the job before. If startOver is set, a job that was removed because it had finished begins again.
//
// An edit keeps the job's pending due time where it can, also in another zone. Otherwise the missed due times are recorded, and
// the new schedule applies from now on.
func (d *DueTimes) AfterPut(job string, def *store.Definition, old StoredJob, startOver bool, now time.Time) (DueAfterPut, error) {
	if old.Job == nil {
		return d.firstDueOfNewJob(job, def, startOver, now)
	}
	if def.Schedule == "" {
		return DueAfterPut{Missed: d.UnrecordedUpTo(job, old, now, store.Reason_REASON_EDIT)}, nil
	}
	sched, err := d.Schedules.Get(def.Schedule, job)
	if err != nil {
		return DueAfterPut{}, err
	}
	out, err := d.dueAfterEdit(job, def, sched, old, now)
	if err == nil {
		out.LeftOut = d.leftOutByEdit(job, def, sched, old, out.Next, now)
	}
	return out, err
}

// dueAfterEdit is AfterPut for a job that exists, and gets the schedule sched.
func (d *DueTimes) dueAfterEdit(job string, def *store.Definition, sched *schedule.Schedule, old StoredJob, now time.Time) (_ DueAfterPut, err error) {
	sameSchedule := d.sameDueTimes(job, old.Job.Definition, def)
	if sameSchedule { // an earlier move still applies
		if sched, err = d.currentSchedule(job, old, now); err != nil {
			return DueAfterPut{}, err
		}
	}
	hasMissed := old.Due() != 0 && old.Due() <= now.UnixNano()
	if !hasMissed || !maxRunsUsedUp(def, old.State) { // otherwise MaxRuns forbids the late runs
		if d.IsMove(job, def, old) {
			return d.dueAfterMove(job, sched, old, now)
		}
		if out, ok := d.carryOverDueTime(job, def, sched, old, sameSchedule, now); ok {
			return out, nil
		}
	}
	out := DueAfterPut{Missed: d.UnrecordedUpTo(job, old, now, store.Reason_REASON_EDIT)}
	if start, ok := justStarted(sched, now); ok && !sameSchedule && !maxRunsUsedUp(def, old.State) {
		switch d.stageOf(job, old, start, now) {
		case awaitsStart: // the new start takes the place of the old one
			return DueAfterPut{Next: start}, nil
		case notUnderWay:
			out.Next = start
			return out, nil
		}
	}
	out.Next, err = d.firstDueAfterEdit(job, def, sched, sameSchedule, now)
	return out, err
}

// justStarted returns the start of an interval (StartingAt), if that is its only due time so far, and recent. The time
// "now" has always passed when it is stored.
func justStarted(sched *schedule.Schedule, now time.Time) (start int64, ok bool) {
	first, ok := sched.LastStart(now.Add(-latePutMax), now)
	return first.UnixNano(), ok
}

// A stage says how far a series has come when an edit gives it a start that has just passed.
type stage int

const (
	underWay    stage = iota // the start does not run, or each call with the present time would cause a run
	notUnderWay              // it has had no due time yet, or is past its end
	awaitsStart              // it is due at a start that has just passed
)

func (d *DueTimes) stageOf(job string, stored StoredJob, newStart int64, now time.Time) stage {
	st := stored.State
	if stored.skipsDueTimes() || newStart <= st.LastDue {
		return underWay
	}
	if stored.Job.Definition.Schedule == "" {
		return notUnderWay
	}
	sched, err := d.Schedules.Get(stored.Job.Definition.Schedule, job)
	if err != nil {
		return underWay
	}
	switch start, ok := justStarted(sched, now); {
	case ok && start == stored.Due():
		return awaitsStart
	case st.LastDue == 0, stored.Due() == 0 && st.Active == 0 && sched.End() < newStart:
		return notUnderWay
	}
	return underWay
}

// firstDueAfterEdit returns the first due time of an edited job whose schedule applies from now on, 0 if
// there is none. A new schedule that is never due is refused with ErrPassed, unless Until has ended it, or
// the job asks to be removed at its end (RemoveAfter).
func (d *DueTimes) firstDueAfterEdit(job string, def *store.Definition, sched *schedule.Schedule, sameSchedule bool, now time.Time) (due int64, err error) {
	switch next, hasNext := sched.Next(now); {
	case hasNext:
		return next.UnixNano(), nil
	case sameSchedule: // a job whose schedule has run out can still be edited
		return 0, nil
	case !def.RemoveAfter && sched.HasEnd():
		return 0, nil
	case !def.RemoveAfter:
		return 0, ErrPassed
	case sched.Is(schedule.KindAt): // a date that has just passed still runs
		due, _, err = d.justMissedDue(job, sched, now)
	}
	return due, err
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

// maxRunsUsedUp reports whether a job has a limit on its runs, and has reached it.
func maxRunsUsedUp(def *store.Definition, st *store.Schedule) bool {
	return def.MaxRuns > 0 && st.Runs >= uint64(def.MaxRuns)
}

// carryOverDueTime keeps what an edited job would lose if its new schedule, sched, simply began now: a
// fixed delay that is partly over, or missed due times that may still run. It reports false if there
// is nothing to lose. def is the new definition, and old the job before the edit.
func (d *DueTimes) carryOverDueTime(job string, def *store.Definition, sched *schedule.Schedule, old StoredJob, sameSchedule bool, now time.Time) (DueAfterPut, bool) {
	if def.FixedDelay > 0 {
		return carryOverDelay(def, sched, old, now)
	}
	switch due := old.Due(); {
	case due == 0 || due > now.UnixNano():
		return DueAfterPut{}, false // nothing was missed, so counting from now loses nothing
	case sameSchedule:
		if sched.Due(time.Unix(0, due)) {
			return DueAfterPut{Next: due}, true
		}
		next, ok := sched.Next(time.Unix(0, due)) // new time-zone data has moved the due time
		return DueAfterPut{Next: next.UnixNano()}, ok
	case old.skipsDueTimes():
		return DueAfterPut{}, false
	}
	return d.keepMissedInBothSchedules(job, sched, old, now)
}

// carryOverDelay keeps an edit from restarting a job's fixed delay: with 10 minutes of an hour left, 10
// minutes stay. It reports false if no delay is under way, or the new schedule has ended by then. Another length
// counts from now, unless a shorter one would then postpone the run.
func carryOverDelay(def *store.Definition, sched *schedule.Schedule, old StoredJob, now time.Time) (DueAfterPut, bool) {
	delayEnds := old.Due()
	if old.startsSoon(def, now) {
		delayEnds = old.State.LastDue // the coming run is already committed; the edit replaces it
	}
	oldDelay := old.Job.Definition.FixedDelay
	wouldPostpone := def.FixedDelay < oldDelay && delayEnds < now.UnixNano()+def.FixedDelay
	if delayEnds == 0 || (def.FixedDelay != oldDelay && !wouldPostpone) {
		return DueAfterPut{}, false
	}
	delayBegan := time.Unix(0, delayEnds-def.FixedDelay)
	next, ok := sched.Next(delayBegan) // delayEnds, unless the new From or Until excludes it
	return DueAfterPut{Next: next.UnixNano()}, ok
}

// startsSoon reports whether a job with a fixed delay between runs is about to start a run, and its edited
// definition, newDef, has the same delay. A run is about to start if it is already committed to the log,
// but not due yet.
func (stored StoredJob) startsSoon(newDef *store.Definition, now time.Time) bool {
	keepsFixedDelay := newDef.FixedDelay > 0 && stored.Job.GetDefinition().GetFixedDelay() == newDef.FixedDelay
	// The delay counts from the end of a run, so the next due time is unknown (0) while a run is active.
	hasCommittedRun := stored.State.Active > 0 && stored.Due() == 0
	return keepsFixedDelay && hasCommittedRun && stored.State.LastDue > now.UnixNano()
}

// keepMissedInBothSchedules finds the next due time of a job whose schedule is changed while the job is
// late. A past due time may still run only if newSchedule has it too. ok is false if there is no such
// time, or the old schedule cannot be read.
//
// For example, an hourly job has not run at 1:00 and 2:00, and is changed to even hours at 2:30. Then
// out.Next is 2:00, and out.Missed holds 1:00, which never runs.
func (d *DueTimes) keepMissedInBothSchedules(job string, newSchedule *schedule.Schedule, old StoredJob, now time.Time) (out DueAfterPut, ok bool) {
	if old.Job.Definition.FixedDelay > 0 || old.Job.Definition.Schedule == "" {
		return out, false // the job had no series of due times to compare
	}
	oldSchedule, err := d.scheduleOfMissed(job, old, now)
	if err != nil {
		return out, false
	}
	beforeFirstMissed := time.Unix(0, old.Due()-1) // 1 ns earlier, so that the search includes old.Due()
	firstInBoth, ok := newSchedule.WithFormer(oldSchedule, now).NextInBoth(beforeFirstMissed)
	if !ok || firstInBoth.After(now) {
		return out, false
	}
	beforeFirstInBoth := firstInBoth.Add(-time.Nanosecond)
	onlyInOld := d.UnrecordedUpTo(job, old.withScheduleOfMissed(oldSchedule), beforeFirstInBoth, store.Reason_REASON_EDIT)
	return DueAfterPut{Next: firstInBoth.UnixNano(), Missed: onlyInOld}, true
}

// firstDueOfNewJob decides when a job is first due that does not exist yet. Normally that is the next due
// time after now. But a deployment may be a little late: a job for 12:00 today that is put at 12:05 still
// runs. That applies only to a date or a start that the schedule names, or to its very last due time.
//
// The result has Ended set if there is no need to create the job: it would be removed at once, or it was
// removed after its last allowed run and startOver is false.
func (d *DueTimes) firstDueOfNewJob(job string, def *store.Definition, startOver bool, now time.Time) (out DueAfterPut, err error) {
	if def.Schedule == "" {
		return out, nil
	}
	sched, err := d.Schedules.Get(def.Schedule, job)
	if err != nil {
		return out, err
	}
	next, hasNext := sched.Next(now)
	_, explicitDateJustPassed := sched.LastDate(now.Add(-latePutMax), now)
	_, startJustPassed := justStarted(sched, now)
	if !hasNext || explicitDateJustPassed || startJustPassed {
		if out.Next, out.CommandID, err = d.justMissedDue(job, sched, now); err != nil || out.Next != 0 {
			return out, err
		}
	}
	switch {
	case hasNext:
		out.Next = next.UnixNano()
		if !startOver {
			out.Ended, err = d.wasRemovedAfterMaxRuns(job, def)
		}
	case def.RemoveAfter: // the job asks to be removed after its last due time
		out.Ended = true
	case isOfGroup(job) && sched.HasEnd(): // a list of subscriptions also has the canceled ones
	default:
		err = ErrPassed
	}
	return out, err
}

// justMissedDue returns the last due time of sched that has passed at most latePutMax ago, so that a job
// which is deployed a little late still runs. It is 0 if there is none, or if an earlier version of the job
// has handled it. With putID as the ID of the command, the job runs once even if all nodes create it.
func (d *DueTimes) justMissedDue(job string, sched *schedule.Schedule, now time.Time) (due int64, putID []byte, err error) {
	last, ok := sched.Last(now.Add(-latePutMax), now)
	fixedDelay := sched.Is(schedule.KindAfter) // counts from now, so it has missed nothing
	if !ok || fixedDelay {
		return 0, nil, nil
	}
	if isOfGroup(job) { // its schedule stays after the run, so a repeated call finds it without an ID
		due, err = d.unlessGroupHad(job, last.UnixNano())
		return due, nil, err
	}
	err = d.View(func(r *store.Reader) error {
		newestVersion, wasDue, err := d.wasDueAt(r, job, last)
		if err != nil || wasDue {
			return err
		}
		due = last.UnixNano()
		putID, err = latePutCommandID(r, job, due, newestVersion)
		return err
	})
	return due, putID, err
}

// unlessGroupHad returns a due time, or 0 if a removed schedule of the same group has left a record of it. A start that
// an edit has left out does not count.
func (d *DueTimes) unlessGroupHad(series string, due int64) (int64, error) {
	had := false
	err := d.View(func(r *store.Reader) error {
		return eachExecution(r, series, due, func(_ string, x *store.Execution) (more bool, _ error) {
			had = x.Due == due && store.IsGroupRun(x) && x.Reason != store.Reason_REASON_EDIT
			return x.Due == due && !had, nil
		})
	})
	if had {
		return 0, err
	}
	return due, err
}

// latePutCommandID returns the ID for a Put command that creates a job just after its due time. All nodes
// compute the same ID, and the state machine applies an ID only once. So the job runs once, even if every
// node sends the Put.
func latePutCommandID(r *store.Reader, job string, due int64, newestVersion uint64) ([]byte, error) {
	st, err := r.Schedule(job)
	// While the deletion of a job of this name is under way, the Put is refused. Return no ID then:
	// the state machine remembers its answer to an ID, and would repeat the refusal to every retry.
	if err != nil || store.LeftToDelete(st) > 0 {
		return nil, err
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "late\x00%s\x00%d\x00%d", job, due, newestVersion))
	return sum[:16], nil
}

// wasDueAt reports whether a stored version of a job, perhaps deleted since, may have run the due time at: its
// schedule has that time, and it was not replaced before then. If not, newestVersion is the number of the
// newest version, 0 if there is none.
func (d *DueTimes) wasDueAt(r *store.Reader, job string, at time.Time) (newestVersion uint64, wasDue bool, err error) {
	err = r.Versions(job, 0, func(n uint64, v *store.Version) (more bool, _ error) { // oldest first
		previousLastedUntilDue := v.At >= at.UnixNano()-clockSlack // v replaced it at v.At
		if wasDue && previousLastedUntilDue {
			return false, nil
		}
		newestVersion = n
		wasDue = d.versionHasDueTime(job, v, at)
		return true, nil
	})
	return newestVersion, wasDue, err
}

// versionHasDueTime reports whether at is a due time by the schedule of one version of a job. A fixed
// delay has no due times that are known in advance.
func (d *DueTimes) versionHasDueTime(job string, v *store.Version, at time.Time) bool {
	def := v.Definition
	if v.Deleted || def.Schedule == "" || def.FixedDelay != 0 {
		return false
	}
	sched, err := d.Schedules.Get(def.Schedule, job)
	return err == nil && sched.Due(at)
}

// wasRemovedAfterMaxRuns reports whether a removed job had all its runs (MaxRuns), and was removed after them
// (RemoveAfter). Adding such a job would run it again.
func (d *DueTimes) wasRemovedAfterMaxRuns(job string, def *store.Definition) (had bool, err error) {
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
