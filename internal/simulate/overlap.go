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
	collecting    time.Time // start of the newest execution that stands for all ends before it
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
	case j.after() && j.row.Samples == 0:
		j.row.Note = "its delay counts from the end of each execution, and without a past these are taken to take no time"
	case j.after():
		j.row.Note = "its delay counts from the end of each execution, and these are taken to take the typical time"
	case j.EveryNode:
		j.row.Note = "it is for every node, and counted for one"
	case j.Follows != "":
		j.row.Note = "it also follows " + j.Follows
	}
}

// after reports whether due times count from the end of the last execution.
func (j *job) after() bool { return j.Schedule.Is(schedule.KindAfter) }

// begin finds the first due time, and reports whether there is one.
func (j *job) begin(from, to time.Time) bool {
	j.runs = j.Runs
	if j.Paused { // the schedule counts from the end of the pause
		from = later(from, j.PausedUntil.Add(1))
	}
	at, ok := j.Schedule.Next(from.Add(-1))
	if j.after() {
		if at, ok = j.Schedule.Next(from); !j.NextDue.Before(from) {
			at, ok = j.NextDue, true
		}
	}
	j.due = at
	return ok && !at.After(to) && j.left()
}

// left reports whether MaxRuns allows another run. Due times up to LastDue are among the
// Runs already.
func (j *job) left() bool {
	return j.MaxRuns == 0 || j.runs < j.MaxRuns || !j.due.After(j.LastDue)
}

// step goes on to the next due time, and reports whether there is one.
func (j *job) step(to time.Time) bool {
	if j.after() {
		takes := j.row.Typical
		if j.due.Equal(j.SkipDue) {
			takes = 0
		}
		j.next, _ = j.Schedule.Next(j.due.Add(takes))
	}
	j.due = j.next
	return !j.due.IsZero() && !j.due.After(to) && j.left()
}

// simulateFire decides what happens at the job's current due time: when the execution starts, or
// why it does not. It also returns when the execution ends.
func (j *job) simulateFire(limits rates) (f Fire, end time.Time) {
	f = Fire{Job: j.ID, Due: j.due.UTC()}
	start := j.due
	if !j.after() { // which has no jitter
		j.next, _ = j.Schedule.Next(j.due)
		start = start.Add(j.Schedule.Offset(j.ID, j.due, j.next))
	}
	if j.due.Equal(j.SkipDue) {
		f.Status, f.Reason = store.Status_STATUS_SKIPPED, store.Reason_REASON_REQUEST
		j.countInstant(&f)
		return f, time.Time{}
	}
	f.Start, f.Overlap, f.Status, f.Reason = j.typical.applyOverlap(j.Overlap, j.due, start, j.BufferMax)
	if _, over, _, _ := j.slow.applyOverlap(j.Overlap, j.due, start, j.BufferMax); over {
		j.row.SlowOverlaps++
	}
	if !f.Start.IsZero() {
		wait := limits.delay(j, f.Start)
		f.Start = f.Start.Add(wait)
		j.typical.busy, j.slow.busy = j.typical.busy.Add(wait), j.slow.busy.Add(wait)
	}
	j.countDue(&f)
	end = f.Start.Add(j.row.Typical)
	if ends := j.Overlap == store.Overlap_OVERLAP_CANCEL_OTHER || j.Overlap == store.Overlap_OVERLAP_TERMINATE_OTHER; ends && !j.next.IsZero() && j.next.Before(end) {
		end = j.next
	}
	return f, end
}

// countDue adds what happens at a due time to the numbers of its job.
func (j *job) countDue(f *Fire) {
	if f.Overlap {
		j.row.Overlaps++
	}
	if f.Start.IsZero() {
		j.row.Lost++
	} else {
		f.Start = f.Start.UTC()
		if j.due.After(j.LastDue) {
			j.runs++
		}
	}
	j.countInstant(f)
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
	takes   time.Duration
	busy    time.Time   // until when earlier executions are unfinished, the buffer included
	waiting []time.Time // when those in the buffer start
}

// applyOverlap decides by the overlap policy what happens at a due time. It returns when the
// execution starts. If it does not start, at is the zero Time, and status and reason are those that
// the ledger would have. over reports whether an earlier execution is unfinished.
func (l *lane) applyOverlap(policy store.Overlap, due, start time.Time, bound int) (at time.Time, over bool, status store.Status, reason store.Reason) {
	for len(l.waiting) > 0 && !l.waiting[0].After(due) {
		l.waiting = l.waiting[1:]
	}
	over = l.busy.After(due)
	if !over || policy == store.Overlap_OVERLAP_ALLOW_ALL || policy == store.Overlap_OVERLAP_TERMINATE_OTHER || policy == store.Overlap_OVERLAP_CANCEL_OTHER {
		if policy == store.Overlap_OVERLAP_ALLOW_ALL {
			l.busy = later(l.busy, start.Add(l.takes))
		} else {
			l.busy = start.Add(l.takes) // what ran ends
		}
		return start, over, 0, 0
	}
	switch {
	case policy == store.Overlap_OVERLAP_QUEUE,
		policy == store.Overlap_OVERLAP_BUFFER_ONE && len(l.waiting) == 0, policy == store.Overlap_OVERLAP_BUFFER_ALL && len(l.waiting) < bound:
		start = later(start, l.busy)
		l.waiting = append(l.waiting, start)
		l.busy = start.Add(l.takes)
		return start, true, 0, 0
	case policy == store.Overlap_OVERLAP_BUFFER_ALL:
		return time.Time{}, true, store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER
	}
	return time.Time{}, true, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
