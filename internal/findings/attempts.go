package findings

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

// usualDuration is how long a long, but successful, attempt takes.
type usualDuration struct {
	longest time.Duration
	isKnown bool
	// wholeRun is the second longest time that a scheduled run took until its success, 0 if none is known. Unlike an
	// attempt, a run can span a pause or an outage, so the longest one says little.
	wholeRun time.Duration
}

// include takes in the attempts of an execution that has succeeded. x may be nil.
func (u *usualDuration) include(x *execution) {
	if x == nil || x.Status != store.Status_STATUS_SUCCEEDED {
		return
	}
	for _, a := range x.History {
		if a.Status == store.Status_STATUS_SUCCEEDED || a.SleepUntil != 0 {
			u.longest = max(u.longest, time.Duration(a.Ended-a.Started))
			u.isKnown = true
		}
	}
}

// usualFor returns the usual duration of the attempts of an execution, from the history of its schedule, job and kind.
func (l *look) usualFor(x *execution) usualDuration {
	u := l.usualOfJob(x)
	for _, key := range l.groupSchedule(x).GetState().GetNewestSuccesses() { // customers differ in size
		own := l.execution(x.job, key)
		u.include(own)
		u.wholeRun = max(u.wholeRun, wholeRunOf(own))
	}
	return u
}

func (l *look) usualOfJob(x *execution) usualDuration {
	j := x.job
	if j.usual != nil {
		return *j.usual
	}
	u := &usualDuration{}
	j.usual = u
	if j.state.LastSuccess != 0 {
		newest := x.key
		for _, key := range j.state.NewestSuccesses {
			newest = key
		}
		var runs []time.Duration
		l.newestExecutions(j, newest+"\x00", func(earlier *execution) bool {
			u.include(earlier)
			if took := wholeRunOf(earlier); took > 0 {
				runs = append(runs, took)
			}
			return true
		})
		u.wholeRun = secondLongest(runs)
	}
	// Executions differ, and a few records miss the rare long ones. A new job resembles the others with its handler,
	// unless it has a Timeout.
	if !u.isKnown || !j.isScheduled() || j.kind.hasOneJob() {
		ofKind := l.usualOfKind(j.kind)
		u.longest = max(u.longest, ofKind.longest)
		u.isKnown = u.isKnown || (ofKind.isKnown && j.def.Timeout == 0)
	}
	return *u
}

// wholeRunOf returns how long a scheduled run took until its success. It returns 0 for other executions, and for nil.
func wholeRunOf(x *execution) time.Duration {
	if x == nil || x.Status != store.Status_STATUS_SUCCEEDED || x.Origin != store.Origin_ORIGIN_SCHEDULE {
		return 0
	}
	return time.Duration(max(x.EndedAt-x.beginning(), 1))
}

// secondLongest sorts its argument. It returns the only element if there is one, and 0 if there is none.
func secondLongest(all []time.Duration) time.Duration {
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[max(len(all)-2, 0)]
}

// hasHeldUp reports whether more time has passed than work normally waits behind an execution like x.
func (l *look) hasHeldUp(x *execution, since int64) bool {
	return l.hasLasted(since, longWait) && l.hasLasted(since, longWaitFactor*l.usualFor(x).longest)
}

// checkAttempt reports a running attempt that takes far longer than usual, or keeps its schedule from running, unless
// its Timeout allows that.
func (l *look) checkAttempt(x *execution) {
	j := x.job
	if !isFirstOfCall(&j.runningCalls, x) {
		return
	}
	j.running++
	start := l.finder.starts.of(x.Execution)
	if !l.hasLasted(start, longWait) {
		return
	}
	if x.Slot != "" {
		l.keyHeldSince[x.Slot] = min(start, cmp.Or(l.keyHeldSince[x.Slot], start))
	}
	lastSign := max(start, x.Progress.GetAt(), l.lastCheckpoint(x))
	if !l.hasHeldUp(x, lastSign) {
		return
	}
	usual := l.usualFor(x)
	timeout := store.TimeoutOf(j.def, x.Execution)
	isWithinTimeout := timeout > 0 && !l.hasLasted(start, min(timeout, never)+hungAfter)
	isTooLong := !isWithinTimeout && l.isFarTooLong(x, lastSign, usual)
	isAnnounced := isWithinTimeout || (x.Progress != nil && !usual.isKnown)
	if isTooLong || !isAnnounced || x.Failures > 0 {
		l.count(&j.longRunning, x, start)
		l.keyHeldLong[x.Slot] = true
	}
	blocks := l.blocksSchedule(x, start)
	if isWithinTimeout || (!blocks && !isTooLong) {
		return
	}
	text := "an attempt of " + x.owner() + " has run for " + span(l.age(start))
	sharesCall := x.Call != 0 && x.CallSize > 1
	if sharesCall {
		text = "a call of " + plural(int(x.CallSize), "item") + " of job " + j.id + " has run for " + span(l.age(start))
	}
	if usual.isKnown {
		text += " instead of the usual " + span(usual.longest)
	}
	repair := "if it hangs, set Job.Timeout, and run: chronos cancel " + x.id()
	if timeout > 0 { // it does not end an attempt that has started without it
		repair = "if it hangs: chronos cancel " + x.id()
	}
	if blocks {
		text += ", and keeps its schedule from running"
	} else if !usual.isKnown && timeout == 0 {
		text += ", and no earlier success or Timeout says that this is normal"
		repair = "if it needs that long, wait, or set Job.Timeout; if it hangs: chronos cancel " + x.id()
	}
	if sharesCall { // canceling one item does not end the call
		repair = "if it hangs, set Job.Timeout, and restart node " + x.Node + "; the items then run again"
		if j.hungCalls == nil {
			j.hungCalls = map[uint64]string{}
		}
		j.hungCalls[x.Call] = x.Group
	}
	f := &Finding{
		Code: Hung, Subject: x.subject(), Since: timeOf(start), heldKey: x.Slot,
		Text: sentence("%s", text), Repair: repair,
	}
	f.Subject.Node = x.Node
	if usual.isKnown && start >= j.state.LastSuccess-int64(usual.longest) { // an earlier attempt may have ended beside it
		l.count(&j.hung, x, start)
	}
	if blocks {
		f.holdsSince = start
		l.noteStuckSchedule(f, x, start)
	}
	l.add(f)
}

// lastCheckpoint returns when an execution has last saved a checkpoint or a step, 0 if it has not.
func (l *look) lastCheckpoint(x *execution) int64 {
	if !x.HasCheckpoint {
		return 0
	}
	checkpoint, err := l.r.CheckpointHead(x.job.id, x.key)
	l.noteRead(err)
	return checkpoint.GetAt()
}

// isFarTooLong reports whether an attempt should have ended, counting from its start or its last progress.
func (l *look) isFarTooLong(x *execution, since int64, usual usualDuration) bool {
	switch {
	case usual.isKnown:
		return l.hasLasted(since, max(hungAfter, hungFactor*usual.longest))
	case x.Progress != nil:
		return l.hasLasted(since, silentAfter)
	}
	return l.hasLasted(since, hungAfter)
}

// blocksSchedule reports whether a due time has come since a time, and has not run because an execution is unfinished.
func (l *look) blocksSchedule(x *execution, since int64) bool {
	j := x.job
	state := j.state
	if g := l.groupSchedule(x); g != nil {
		state = g.State
	} else if x.Group != "" || x.InPlainGroup || !j.isScheduled() {
		return false
	}
	switch delay := l.fixedDelay(x); {
	case j.state.Paused:
		return false
	case delay > 0 && state.NextDue == 0: // the delay begins at the end of x
		return !state.Exhausted && l.hasLasted(since, delay)
	case j.def.Overlap == store.Overlap_OVERLAP_ALLOW_ALL:
		return false
	}
	return state.LastDue > max(since, x.Due) || (state.NextDue != 0 && l.hasLasted(state.NextDue, longWait))
}

// fixedDelay returns how long the schedule of an execution waits after each run, 0 if it has fixed due times.
func (l *look) fixedDelay(x *execution) time.Duration {
	if g := l.groupSchedule(x); g != nil {
		return time.Duration(g.Timing.GetFixedDelay())
	}
	return time.Duration(x.job.def.FixedDelay)
}

// checkSlots reports a job whose Parallel is filled by attempts that do not end, while its other items wait.
func (l *look) checkSlots(j *job) {
	t := j.longRunning
	if j.def.Parallel == 0 || t.count < int(j.def.Parallel) || t.count < j.running || !j.waits {
		return
	}
	l.add(&Finding{
		Code: ParallelFull, Subject: t.subject, Since: timeOf(t.last), ofWholeJob: true,
		Text:   sentence("all slots of job %s (Parallel: %d) have been taken for %s by attempts that do not end, while its other items wait", j.id, j.def.Parallel, span(l.age(t.last))),
		Repair: "if they wait for items of their own job, give those another job, or raise Job.Parallel; if they hang: chronos cancel " + j.id + " --all --status running",
	})
}
