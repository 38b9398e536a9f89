// Package scheduleend says which due times lie beyond the end of their schedule. An edit can put Until before due times that
// already have a record. Nodes start no attempt for those, no bulk repair runs them, and a finding reports only
// those that are half done.
//
// The edit itself changes no execution. So it is atomic, and can be taken back.
package scheduleend

import (
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// An End is what Until has cut off a schedule. The zero End excludes nothing.
type End struct {
	last  int64                // 0 if the schedule goes on
	group *store.GroupSchedule // nil for a job's own schedule
}

// OfJob returns the end of a job's own schedule. def may be nil.
func OfJob(def *store.Definition) End { return End{last: schedule.EndOf(def.GetSchedule())} }

// OfGroup returns the end of a group's schedule, which may be nil.
func OfGroup(g *store.GroupSchedule) End {
	last := g.GetTiming().GetUntil()
	if last == 0 { // records up to format 9 may have only the text
		last = schedule.EndOf(g.GetTiming().GetSchedule())
	}
	return End{last, g}
}

// Read returns the end of a group's schedule, or without a group that of the job's.
func Read(r *store.Reader, job, group string) (End, error) {
	if group != "" {
		g, err := r.GroupSchedule(job, group)
		return OfGroup(g), err
	}
	rec, err := r.Job(job)
	return OfJob(rec.GetDefinition()), err
}

// Excludes reports whether a due time lies beyond the end.
func (e End) Excludes(due int64) bool {
	return (e.last != 0 && due > e.last) || store.HasLapsed(e.group, due)
}

// Mark is stored as the error of an execution that a node has canceled because it lies beyond the end. The record has
// no other trace of that cause, so the text is part of the stored form: do not reword it.
const Mark = "Schedule.Until has ended the schedule before this due time"

// HasCanceled reports whether a node has ended an execution in this way, whatever its schedule says by now.
func HasCanceled(x *store.Execution) bool {
	return x.Status == store.Status_STATUS_CANCELED && x.Error == Mark && x.CanceledBy == "" // a redrive keeps the error until its attempt
}
