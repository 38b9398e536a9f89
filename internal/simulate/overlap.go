package simulate

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// job is a job with what the simulation has found out about it.
type job struct {
	*Job
	row           JobResult
	due           time.Time // the current due time
	next          time.Time // the one after it, zero if there is none; not of a fixed delay
	runs          int
	typical, slow lane
	followers     []Link
	batchStart    time.Time // start of the newest execution that stands for all ends before it
}

func newJob(in *Job, until time.Time) *job {
	j := &job{Job: in, row: JobResult{Job: in.ID, Until: until, Samples: in.Samples, Typical: in.Typical, Slow: in.Slow}}
	j.typical.takes, j.slow.takes = in.Typical, in.Slow
	j.setNote()
	return j
}

// setNote explains what the numbers of a job leave out, for example because the job is paused.
func (j *job) setNote() {
	switch {
	case j.Follows != "" && j.Schedule == nil && !j.Paused:
		j.row.Note = "it has no schedule, and follows " + j.Follows
	case j.Schedule == nil:
		j.row.Note = "it has no schedule, and is due when it is triggered"
	case j.Paused && !j.PausedUntil.IsZero():
		j.row.Note = "it is paused, and not due until " + j.PausedUntil.UTC().Format(time.RFC3339)
	case j.Paused:
		j.row.Note = "it is paused, and not due until it is resumed"
	case j.isFixedDelay() && j.row.Samples == 0:
		j.row.Note = "its delay counts from the end of each execution, and without a past these are taken to take no time"
	case j.isFixedDelay():
		j.row.Note = "its delay counts from the end of each execution, and these are taken to take the typical time"
	case j.EveryNode:
		j.row.Note = "it is for every node, and counted for one"
	case j.Follows != "":
		j.row.Note = "it also follows " + j.Follows
	}
}

// isFixedDelay reports whether due times count from the end of the last execution.
func (j *job) isFixedDelay() bool { return j.Schedule.Is(schedule.KindAfter) }

// begin finds the first due time, and reports whether there is one.
func (j *job) begin(from, to time.Time) bool {
	j.runs = j.Runs
	if j.Paused { // the schedule counts from the end of the pause
		from = later(from, j.PausedUntil.Add(1))
	}
	ok := true
	switch {
	case !j.isFixedDelay():
		j.due, ok = j.Schedule.Next(from.Add(-time.Nanosecond)) // from itself may be due
	case j.NextDue.Before(from):
		j.due, ok = j.Schedule.Next(from) // as if an execution had just ended
	default:
		j.due = j.NextDue // the delay is already running
	}
	return ok && !j.due.After(to) && j.hasRunsLeft()
}

// hasRunsLeft reports whether MaxRuns allows another run. Due times up to LastDue are among the
// Runs already.
func (j *job) hasRunsLeft() bool {
	return j.MaxRuns == 0 || j.runs < j.MaxRuns || !j.due.After(j.LastDue)
}

// step moves to the next due time, and reports whether there is one up to the given time. A fixed
// delay counts from the end of the current execution; for other schedules, simulateFire has set
// j.next.
func (j *job) step(to time.Time) bool {
	if j.isFixedDelay() {
		takes := j.row.Typical
		if j.due.Equal(j.SkipDue) {
			takes = 0
		}
		j.next, _ = j.Schedule.Next(j.due.Add(takes))
	}
	j.due = j.next
	return !j.due.IsZero() && !j.due.After(to) && j.hasRunsLeft()
}

// simulateFire decides what happens at the job's current due time: when the execution starts, or
// why it does not. It also returns when the execution ends.
func (j *job) simulateFire(limits rates) (f Fire, end time.Time) {
	f = Fire{Job: j.ID, Due: j.due.UTC()}
	start := j.due
	if !j.isFixedDelay() { // a fixed delay has no jitter
		j.next, _ = j.Schedule.Next(j.due)
		start = start.Add(j.Schedule.Offset(j.ID, j.due, j.next))
	}
	if j.due.Equal(j.SkipDue) {
		f.Status, f.Reason = store.Status_STATUS_SKIPPED, store.Reason_REASON_REQUEST
		j.countInstant(&f)
		return f, time.Time{}
	}
	j.decideStart(&f, j.Overlap, j.due, start, limits)
	j.countInstant(&f)
	if f.Start.IsZero() {
		j.row.Lost++
	} else if j.due.After(j.LastDue) { // earlier ones are already counted for MaxRuns
		j.runs++
	}
	end = f.Start.Add(j.row.Typical)
	if stopsEarlier(j.Overlap) && !j.next.IsZero() && j.next.Before(end) {
		end = j.next
	}
	return f, end
}

// decideStart sets in f when an execution starts, given the overlap policy and the rate limit, or
// why it does not. It assumes the job's typical duration, and also counts whether there would be an
// overlap if all executions were slow.
func (j *job) decideStart(f *Fire, policy store.Overlap, due, earliest time.Time, limits rates) {
	f.Overlap = j.typical.busyUntil.After(due)
	if f.Overlap {
		j.row.Overlaps++
	}
	if j.slow.busyUntil.After(due) {
		j.row.SlowOverlaps++
	}
	f.Start, f.Status, f.Reason = j.typical.applyOverlap(policy, due, earliest, j.BufferMax)
	j.slow.applyOverlap(policy, due, earliest, j.BufferMax)
	if !f.Start.IsZero() {
		wait := limits.delay(j, f.Start)
		f.Start = f.Start.Add(wait).UTC()
		j.typical.busyUntil, j.slow.busyUntil = j.typical.busyUntil.Add(wait), j.slow.busyUntil.Add(wait)
	}
}

// stopsEarlier reports whether a new execution stops one that still runs.
func stopsEarlier(policy store.Overlap) bool {
	return policy == store.Overlap_OVERLAP_CANCEL_OTHER || policy == store.Overlap_OVERLAP_TERMINATE_OTHER
}

// countInstant adds a due time to the number of them.
func (j *job) countInstant(f *Fire) {
	j.row.Instants++
	if j.row.First.IsZero() {
		j.row.First = f.Due
	}
	j.row.Last = f.Due
}

// lane is a job under the assumption that all its executions take the same time.
type lane struct {
	takes     time.Duration
	busyUntil time.Time   // until when earlier executions are unfinished, the buffer included
	waiting   []time.Time // when those in the buffer start
}

// applyOverlap adds an execution to the lane, and returns when the overlap policy lets it start. If
// the policy refuses it, the result is the zero Time with the status and reason for the ledger.
func (l *lane) applyOverlap(policy store.Overlap, due, start time.Time, bufferMax int) (time.Time, store.Status, store.Reason) {
	for len(l.waiting) > 0 && !l.waiting[0].After(due) { // it has started by now
		l.waiting = l.waiting[1:]
	}
	switch {
	case policy == store.Overlap_OVERLAP_ALLOW_ALL:
		l.busyUntil = later(l.busyUntil, start.Add(l.takes))
	case !l.busyUntil.After(due) || stopsEarlier(policy):
		l.busyUntil = start.Add(l.takes)
	case policy == store.Overlap_OVERLAP_QUEUE,
		policy == store.Overlap_OVERLAP_BUFFER_ONE && len(l.waiting) == 0,
		policy == store.Overlap_OVERLAP_BUFFER_ALL && len(l.waiting) < bufferMax:
		start = later(start, l.busyUntil)
		l.waiting = append(l.waiting, start)
		l.busyUntil = start.Add(l.takes)
	case policy == store.Overlap_OVERLAP_BUFFER_ALL:
		return time.Time{}, store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER
	default:
		return time.Time{}, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP
	}
	return start, 0, 0
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
