package simulate

import (
	"time"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// job is a job with what the simulation has found out about it.
type job struct {
	*Job
	result         JobResult
	due            time.Time // the current due time
	next           time.Time // the one after it, zero if there is none; not of a fixed delay
	runs           int
	typical, slow  timeline
	followers      []Link
	groups         map[string]*group
	sharedRunStart time.Time // start of the newest execution that stands for all ends before it
	counted        int       // due times that count against its share

	slots      heap.Heap[time.Time] // the ends of the runs of groups that have the slots of Parallel
	pacedUntil time.Time            // takes their place in a sample

	// These are set if it stands for the schedule of a group.
	owner  *job
	weight int
}

func newJob(in *Job, until time.Time) *job {
	j := &job{Job: in, result: JobResult{Job: in.ID, Until: until, Samples: in.Samples, Typical: in.Typical, Slow: in.Slow, Schedules: in.Schedules, Sampled: in.Sampled}}
	j.slots.Less = time.Time.Before
	j.typical.duration = in.Typical
	j.slow.duration = in.Slow
	j.setNote()
	return j
}

// setNote explains what the numbers of a job leave out, for example because the job is paused.
func (j *job) setNote() {
	switch {
	case j.Schedules > 0 && j.Retiring:
		j.result.Note = "no program declares it, so the schedules of its groups are not due"
	case j.Schedules > 0 && j.Schedule == nil && !j.Paused:
		j.result.Note = "it is due by the schedules of its groups"
	case j.Follows != "" && j.Schedule == nil && !j.Paused:
		j.result.Note = "it has no schedule, and follows " + j.Follows
	case j.Schedule == nil && j.Schedules == 0:
		j.result.Note = "it has no schedule, and is due when it is triggered"
	case j.Paused && !j.PausedUntil.IsZero() && (j.OnlyDates || j.KeptMax > 0):
		j.result.Note = "it is paused, and its due times wait until " + j.PausedUntil.UTC().Format(time.RFC3339) + "; those before the period are not counted"
	case j.Paused && !j.PausedUntil.IsZero():
		j.result.Note = "it is paused, and not due until " + j.PausedUntil.UTC().Format(time.RFC3339)
	case j.Paused:
		j.result.Note = "it is paused, and not due until it is resumed"
	case j.isFixedDelay() && j.result.Samples == 0:
		j.result.Note = "its delay counts from the end of each execution, and without a past these are taken to take no time"
	case j.isFixedDelay():
		j.result.Note = "its delay counts from the end of each execution, and these are taken to take the typical time"
	case j.EveryNode:
		j.result.Note = "it is for every node, and counted for one"
	case j.Follows != "":
		j.result.Note = "it also follows " + j.Follows
	}
}

// isFixedDelay reports whether due times count from the end of the last execution.
func (j *job) isFixedDelay() bool { return j.Schedule.Is(schedule.KindAfter) }

// begin sets j.due to the job's first due time, and reports whether it lies between from and to and
// the job has runs left. A job with a fixed delay is due a set time after its previous execution
// has ended.
func (j *job) begin(from, to time.Time) bool {
	j.runs = j.Runs
	if j.Paused && !j.keepsDueTimes() { // the schedule counts from the end of the pause
		from = later(from, j.PausedUntil)
	}
	ok := true
	switch {
	case !j.isFixedDelay():
		j.due, ok = j.Schedule.Next(from.Add(-time.Nanosecond)) // from itself may be due
		if ok && j.hadInOtherZone(j.due) {
			j.due = j.NextDue
		}
	case j.NextDue.Before(from):
		j.due, ok = j.Schedule.Next(from) // as if an execution had just ended
	default:
		j.due = j.NextDue // the delay is already running
	}
	return ok && !j.due.After(to) && j.hasRunsLeft()
}

// hadInOtherZone reports whether the job omits a due time soon after an edit, because it has handled that local
// time in its former zone. The sign of this is a stored next due time that is later in the schedule.
func (j *job) hadInOtherZone(due time.Time) bool {
	soonAfterEdit := due.After(j.UpdatedAt) && due.Sub(j.UpdatedAt) <= schedule.MaxMove
	omitted := !j.LastDue.IsZero() && due.After(j.LastDue) && due.Before(j.NextDue)
	return soonAfterEdit && omitted && j.Schedule.HasFixedTimes() && j.Schedule.Due(j.NextDue)
}

// hasRunsLeft reports whether MaxRuns allows another run. Due times up to LastDue are among the
// Runs already.
func (j *job) hasRunsLeft() bool {
	return j.MaxRuns == 0 || j.runs < j.MaxRuns || !j.due.After(j.LastDue)
}

// step moves to the next due time, and reports whether there is one up to the given time. A fixed
// delay counts from the end of the current execution; for other schedules, plannedStart has set
// j.next.
func (j *job) step(to time.Time) bool {
	if j.isFixedDelay() {
		duration := j.result.Typical
		if j.due.Equal(j.SkipDue) {
			duration = 0 // a skipped execution takes no time
		}
		j.next, _ = j.Schedule.Next(j.due.Add(duration))
	}
	if j.isKept() && !j.OnlyDates && j.counted >= j.KeptMax && j.next.Before(j.PausedUntil) {
		j.next, _ = j.Schedule.Next(j.PausedUntil.Add(-time.Nanosecond))
	}
	j.due = j.next
	return !j.due.IsZero() && !j.due.After(to) && j.hasRunsLeft()
}

// keepsDueTimes reports whether the due times of the job's pause run at its end.
func (j *job) keepsDueTimes() bool { return j.OnlyDates || (j.KeptMax > 0 && !j.isFixedDelay()) }

// isKept reports whether the current due time waits for the end of a pause.
func (j *job) isKept() bool { return j.isPausedAt(j.due) && j.keepsDueTimes() }

// plannedStart returns the current due time with its jitter, or the end of the pause that keeps it, and sets j.next.
// A fixed delay has neither.
func (j *job) plannedStart() time.Time {
	if j.isFixedDelay() {
		return j.due
	}
	j.next, _ = j.Schedule.Next(j.due)
	if j.isKept() {
		return j.PausedUntil
	}
	return j.due.Add(j.Schedule.Offset(j.ID, j.due, j.next))
}

// simulateFire decides what happens at the job's current due time: when the execution starts, or
// why it does not. It also returns when the execution ends.
func (j *job) simulateFire(limits rates) (fire Fire, end time.Time) {
	fire = Fire{Job: j.ID, Due: j.due.UTC()}
	start := j.plannedStart()
	if j.due.Equal(j.SkipDue) { // a user has asked to skip this due time
		fire.Status = store.Status_STATUS_SKIPPED
		fire.Reason = store.Reason_REASON_REQUEST
		j.countDueTime(&fire)
		return fire, time.Time{}
	}
	policy := j.Overlap
	if j.isKept() && policy != store.Overlap_OVERLAP_ALLOW_ALL {
		policy = store.Overlap_OVERLAP_QUEUE
	}
	j.decideStart(&fire, policy, j.due, start, limits, false)
	j.countDueTime(&fire)
	if fire.Start.IsZero() {
		j.result.Lost++ // the overlap policy has refused it
	} else if j.due.After(j.LastDue) { // earlier ones are already counted for MaxRuns
		j.runs++
	}
	end = fire.Start.Add(j.result.Typical)
	if stopsEarlier(policy) && !j.next.IsZero() && j.next.Before(end) {
		end = j.next // the next execution cancels this one
	}
	return fire, end
}

// decideStart sets in fire when an execution starts, given the overlap policy and the rate limit,
// or why it does not. j.typical, where every execution takes the job's median time, decides that.
// j.slow, where each takes the 95th percentile, only counts overlaps.
func (j *job) decideStart(fire *Fire, policy store.Overlap, due, earliest time.Time, limits rates, isWork bool) {
	fire.Overlap = j.typical.busyUntil.After(due)
	if fire.Overlap {
		j.result.Overlaps++
	}
	if j.slow.busyUntil.After(due) {
		j.result.SlowOverlaps++
	}
	fire.Start, fire.Status, fire.Reason = j.typical.applyOverlap(policy, due, earliest, j.BufferMax, isWork)
	j.slow.applyOverlap(policy, due, earliest, j.BufferMax, isWork)
	if !fire.Start.IsZero() {
		wait := limits.delay(j, fire.Start)
		fire.Start = fire.Start.Add(wait).UTC()
		j.typical.delay(wait, isWork)
		j.slow.delay(wait, isWork)
	}
}

// stopsEarlier reports whether a new execution stops one that still runs.
func stopsEarlier(policy store.Overlap) bool {
	return policy == store.Overlap_OVERLAP_CANCEL_OTHER || policy == store.Overlap_OVERLAP_TERMINATE_OTHER
}

// countDueTime counts a due time of the job.
func (j *job) countDueTime(f *Fire) {
	j.counted++
	j.result.addDueTimes(f.Due, 1)
}

// addDueTimes counts n due times at one time, and notes the first and the last time.
func (r *JobResult) addDueTimes(due time.Time, n int) {
	r.Instants += n
	if r.First.IsZero() {
		r.First = due
	}
	r.Last = due
}

// timeline is a job under the assumption that all its executions take the same time.
type timeline struct {
	duration  time.Duration
	busyUntil time.Time   // until when earlier executions are unfinished, the buffer included
	runUntil  time.Time   // likewise without work, which makes no due time skip
	waiting   []time.Time // when the runs in the buffer start
}

// delay lets the newest execution end later.
func (t *timeline) delay(by time.Duration, isWork bool) {
	t.busyUntil = t.busyUntil.Add(by)
	if !isWork {
		t.runUntil = t.busyUntil
	}
}

// applyOverlap returns when a new execution starts, given the job's policy for executions that
// overlap, and records how long the job is then busy. If the policy refuses the execution, it
// returns the zero Time, a status and a reason.
func (t *timeline) applyOverlap(policy store.Overlap, due, start time.Time, bufferMax int, isWork bool) (time.Time, store.Status, store.Reason) {
	for len(t.waiting) > 0 && !t.waiting[0].After(due) { // it has started by now
		t.waiting = t.waiting[1:]
	}
	switch {
	case policy == store.Overlap_OVERLAP_ALLOW_ALL:
		t.busyUntil = later(t.busyUntil, start.Add(t.duration))
	case !t.busyUntil.After(due) || stopsEarlier(policy): // the job is idle, or the running execution is stopped
		t.busyUntil = start.Add(t.duration)
	case policy == store.Overlap_OVERLAP_QUEUE, !t.runUntil.After(due),
		policy == store.Overlap_OVERLAP_BUFFER_ONE && len(t.waiting) == 0,
		policy == store.Overlap_OVERLAP_BUFFER_ALL && len(t.waiting) < bufferMax:
		start = later(start, t.busyUntil)
		if !isWork {
			t.waiting = append(t.waiting, start)
		}
		t.busyUntil = start.Add(t.duration)
	case policy == store.Overlap_OVERLAP_BUFFER_ALL: // the buffer is full
		return time.Time{}, store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER
	default:
		return time.Time{}, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP
	}
	t.delay(0, isWork)
	return start, 0, 0 // not refused, so no status or reason
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
