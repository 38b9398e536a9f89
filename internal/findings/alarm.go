package findings

import "slices"

// The rules about work only name a trouble. This file decides how urgent it is.

// An urgency says whether a finding can wait, needs a look, or wakes somebody. Users see the first two as warnings.
type urgency int

const (
	onList  urgency = iota - 1
	warning         // the zero value, so that no finding gets on the list by accident
	critical
)

var (
	// alwaysCritical has the troubles that say by themselves that a job has stopped.
	alwaysCritical = []Code{Overdue, PausedByFailure, Nobody, Trouble, RestoreHeld}
	// ofSlots has the codes of work that waits for a node, a key or memory.
	ofSlots = []Code{ParallelFull, Capacity, ConcurrencyKey, Memory}
)

// judge gives each finding about work its urgency.
func (l *look) judge(ofWork []*Finding) {
	for _, f := range ofWork {
		j := l.jobs[f.Subject.Job] // nil if f is about a whole kind
		f.isMuted = l.isAboutMuted(f)
		switch {
		case slices.Contains(alwaysCritical, f.Code):
			f.urgency = critical
		case f.isMuted:
			f.urgency = onList
		case l.raisesAlarm(j, f):
			f.urgency = critical
			f.isByTests = true
		case l.canWait(j, f):
			f.urgency = onList
		}
	}
}

// raisesAlarm reports whether a trouble must wake somebody. docs/findings.md#the-alarm has the three tests for users.
func (l *look) raisesAlarm(j *job, f *Finding) bool {
	if f.mayBeIntended {
		return false
	}
	return (j != nil && (l.hasStopped(j, f) || j.losesMuch(f))) || l.fallsBehind(f)
}

// canWait reports whether a trouble that raises no alarm belongs on the list.
func (l *look) canWait(j *job, f *Finding) bool {
	switch f.Code {
	case Dropped, RestoreLeftOut:
		return false
	case Failing:
		since := j.streak.firstEnd
		return since == 0 || !l.hasLasted(since, listedFor)
	}
	return !l.hasLasted(f.Since.UnixNano(), listedFor)
}

// hasStopped reports whether nothing of a job has succeeded since a trouble began, for long.
func (l *look) hasStopped(j *job, f *Finding) bool {
	if j.state.Paused { // it cannot succeed, and the pause has findings of its own
		return false
	}
	patience := longPatience
	if j.unfinished()+int(j.state.Failures) >= many {
		patience = shortPatience
	}
	isOld := func(since int64) bool {
		return since != 0 && l.hasLasted(max(since, j.state.LastSuccess), patience) && l.hasLasted(l.resumedAt(j), patience)
	}
	return isOld(j.failsSince(f)) || isOld(l.standsStillSince(j, f))
}

// failsSince returns since when all work of a job fails, and 0 if it does not or the finding is about something else.
// A few failed items prove nothing, because a quiet job may have had no others.
func (j *job) failsSince(f *Finding) int64 {
	s := j.streak
	hasAllSchedules := s.schedules > 0 && s.schedules >= int(j.state.GroupSchedules)
	isProof := s.hasOwnRun || hasAllSchedules || s.count >= many || (s.count >= several && s.harms&retried != 0)
	if !isProof || s.harms&f.harm() == 0 {
		return 0
	}
	return s.since
}

// standsStillSince returns since when a trouble holds up all work of a job, 0 if it does not.
func (l *look) standsStillSince(j *job, f *Finding) int64 {
	group := f.Subject.Group
	since := f.holdsSince
	if f.Code == Hung && l.byIdentity[identity{code: GroupBehind, job: j.id, group: group}] != nil {
		since = f.Since.UnixNano()
	}
	switch {
	case slices.Contains(ofSlots, f.Code) && !l.awaitsOrdinaryAttempt(j, f):
		return max(f.Since.UnixNano(), j.longRunning.last)
	case f.Code == Hung && j.hung.count >= many: // slots are free, but all that has started hangs
		return j.hung.first
	case group == "" || since == 0:
		return since
	case j.unfinished() < several && j.stuckSchedules < max(int(j.state.GroupSchedules), 1): // a quiet job, and one bad item
		return 0
	case since <= j.state.LastSuccess && !l.hasSucceededLast(j, group): // other groups go on
		return 0
	case l.wasFailing(j, group):
		return 0
	}
	return since
}

// awaitsOrdinaryAttempt reports whether work waits for an attempt that takes no longer than is usual or declared. That
// is one of its own job, or one that has had its concurrency key all the time.
func (l *look) awaitsOrdinaryAttempt(j *job, f *Finding) bool {
	key := j.def.ConcurrencyKey
	heldSince, isHeld := l.keyHeldSince[key]
	return j.running > j.longRunning.count || (isHeld && !l.keyHeldLong[key] && heldSince < f.Since.Add(longWait).UnixNano())
}

// hasSucceededLast reports whether the newest success of a job is that of a group.
func (l *look) hasSucceededLast(j *job, group string) bool {
	if j.newestSuccess == nil && len(j.state.NewestSuccesses) > 0 {
		j.newestSuccess = l.execution(j, j.state.NewestSuccesses[0])
	}
	return j.newestSuccess != nil && j.newestSuccess.Group == group
}

// losesMuch reports whether a finding is about a loss that is much of its job's work. A schedule that is stuck leaves out
// all its runs, but has only one execution to count. So those are weighed against the other schedules.
func (j *job) losesMuch(f *Finding) bool {
	stuck := j.stuckSchedules
	areManyStuck := stuck >= several && stuck+j.omissions.count >= many && stuck*alarmShare >= int(j.state.GroupSchedules)
	return j.heavyHarms&f.harm() != 0 || (f.hasStuckSchedule && areManyStuck)
}

// isMuch rounds the share down, so that the answer does not waver if exactly each fifth execution is lost.
func isMuch(harmed, all int) bool { return harmed >= max(many, all/alarmShare) }

// fallsBehind reports whether work has waited an hour, in which its backlog has grown, and that is not shrinking.
func (l *look) fallsBehind(f *Finding) bool {
	k := l.kindsByName[f.Subject.Kind]
	isBacklog := slices.Contains(ofSlots, f.Code) || slices.Contains([]Code{GroupBehind, Behind, Blocked}, f.Code)
	if k == nil || !isBacklog || !l.hasLasted(f.Since.UnixNano(), weighedSpan) {
		return false
	}
	hour := l.lastHour(k)
	if l.growth(k) < 0 && hour.belowPeak >= many { // a smaller dip is chance
		return false
	}
	if f.Code == Blocked { // what waits behind a failure weighs no more than if it had failed
		return isMuch(hour.backlogGrowth, hour.backlogGrowth+hour.succeeded)
	}
	return hour.backlogGrowth >= many
}
