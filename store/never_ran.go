package store

import "slices"

// NeverRan reports whether a record is for due times, or runs after other jobs, that were skipped, missed or dropped.
func NeverRan(x *Execution) bool {
	status := x.GetStatus()
	return (status == Status_STATUS_SKIPPED || status == Status_STATUS_MISSED || status == Status_STATUS_DROPPED) && x.Origin != Origin_ORIGIN_TRIGGER
}

// IsLateItem reports whether an item has ended without a failure, because it has expired or missed its deadline.
func IsLateItem(x *Execution) bool {
	isLate := x.Reason == Reason_REASON_EXPIRED || x.Reason == Reason_REASON_DEADLINE
	return isLate && x.Origin == Origin_ORIGIN_TRIGGER && (x.Status == Status_STATUS_MISSED || x.Status == Status_STATUS_CANCELED)
}

// StoredParents returns how many records an execution has of the results that have caused it. In formats 1 to 7, a
// pause only counts them.
func StoredParents(x *Execution) uint64 {
	if x.ParentsDropped || (x.Reason == Reason_REASON_PAUSED && x.Obligation == Obligation_OBLIGATION_UNKNOWN) {
		return 0
	}
	return x.ParentCount
}

// KeepsResults reports whether a record has results that the pause of a follower has skipped, and that are still owed. x
// may be nil.
func KeepsResults(x *Execution) bool {
	return x.GetOwedSince() != 0 && x.Reason == Reason_REASON_PAUSED && StoredParents(x) > 0
}

// WhyNoMakeUp returns what in its record keeps work that never ran from running later, "" if nothing does.
func WhyNoMakeUp(x *Execution) string {
	switch {
	case x.Reason == Reason_REASON_DEPTH:
		return "too many jobs follow each other"
	case x.Reason == Reason_REASON_MAX_RUNS:
		return "it stands for a schedule without runs; raise MaxRuns, or dismiss it"
	case x.ParentsDropped:
		return "its results were beyond what a paused follower keeps; dismiss it"
	case StoredParents(x) < x.ParentCount:
		return "below feature level 8, a pause keeps no results for a follower"
	}
	return ""
}

// IsByProgram reports whether the program has paused a group, and neither a person nor a failure. p may be nil.
func IsByProgram(p *GroupPause) bool { return p != nil && p.Actor == "" }

// HasLeft reports whether the schedule that has made a record was removed since. g is the group's present one, or nil.
// A run that has passed to a later schedule (see MustPassTo) counts as made by that one.
func HasLeft(g *GroupSchedule, exec string, x *Execution) bool {
	if g == nil || g.Removed || g.State.Generation != KeyGeneration(exec) {
		return true
	}
	hasPassed := x.ScheduleCreatedAt != 0 && x.ScheduleCreatedAt == g.CreatedAt
	return g.LeftAfter != 0 && x.Due <= g.LeftAfter && !hasPassed
}

// IsAfterEnd reports whether Until ends the present schedule of a group before a due time. g may be nil.
func IsAfterEnd(g *GroupSchedule, due int64) bool {
	until := g.GetTiming().GetUntil()
	return until != 0 && due > until
}

// HasLapsed reports whether an edit has put Until before a due time, even if the schedule has gone on since. g may be nil.
func HasLapsed(g *GroupSchedule, due int64) bool {
	return slices.ContainsFunc(g.GetLapses(), func(l *Lapse) bool { return l.After < due && due <= l.Through })
}

// NewestLapse returns what the last end of a group's schedule has cut off, nil if there is nothing. g may be nil.
func NewestLapse(g *GroupSchedule) *Lapse {
	if n := len(g.GetLapses()); n > 0 {
		return g.Lapses[n-1]
	}
	return nil
}

// IsBackfilled reports whether one of a job's backfills covers its due times from first to last.
func IsBackfilled(backfills []*BackfillCount, first, last int64) bool {
	return slices.ContainsFunc(backfills, func(b *BackfillCount) bool { return !b.Closed && b.First <= first && last <= b.Last })
}

// A Debtor is a job, as far as it decides whether its work that never ran is still open.
type Debtor struct {
	Job        string
	State      *Schedule
	Definition *Definition // also of a job that has removed itself; nil if a caller has deleted it
}

// Debtor reads what IsOpen needs of a job besides its two records, which may be nil.
func (r records) Debtor(id string, job *Job, st *Schedule) (Debtor, error) {
	d := Debtor{Job: id, State: st}
	switch {
	case !job.GetDeleted():
		d.Definition = job.GetDefinition()
	case st.GetRemovedByItself():
		last, err := r.Version(id, job.Version-1) // the deletion is a version of its own
		d.Definition = last.GetDefinition()
		return d, err
	}
	return d, nil
}

// IsOpen reports whether work that never ran has still to be done. It has not if its job or schedule is gone or has ended
// before it, if later runs have used up MaxRuns, or if a backfill has covered it.
// The record of a schedule without runs is open until MaxRuns allows one.
func (r records) IsOpen(d Debtor, exec string, x *Execution) (bool, error) {
	if d.Definition == nil || d.State.GetGeneration() != x.Generation {
		return false, nil
	}
	isOpenIn := func(st *Schedule) bool {
		allowsRun := d.Definition.MaxRuns == 0 || st.Runs < uint64(d.Definition.MaxRuns)
		if x.Reason != Reason_REASON_MAX_RUNS {
			return allowsRun
		}
		hasSchedule := x.Group != "" || d.Definition.Schedule != ""
		return hasSchedule && !allowsRun && st.Runs <= x.RunsBefore
	}
	switch {
	case IsGroupRun(x):
		g, err := r.GroupSchedule(d.Job, x.Group)
		return !HasLeft(g, exec, x) && !IsAfterEnd(g, x.Due) && !HasLapsed(g, x.Due) && isOpenIn(g.State), err
	case x.Origin == Origin_ORIGIN_SCHEDULE:
		backfills, err := r.Backfills(d.Job)
		return isOpenIn(d.State) && !IsBackfilled(backfills, x.Due, max(x.Due, x.RangeTo)), err
	}
	return true, nil
}

// Owes reports whether no later run makes up for a due time of a schedule in a job with some policies.
func Owes(policies *Definition, schedule string, fixedDelay int64) bool {
	return (policies.GetMisfire() == Misfire_MISFIRE_ALL && fixedDelay == 0) || hasOnlyDates(schedule)
}
