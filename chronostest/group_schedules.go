package chronostest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// groupSchedules returns the schedules of a job's groups, sorted by group.
func (k *Kit) groupSchedules(j chronos.Job) []chronos.GroupSchedule[[]byte] {
	k.tb.Helper()
	if j.State.Schedules == 0 {
		return nil
	}
	return collect(k, "the schedules of "+j.ID, k.Scheduler().Schedules(context.Background(), j.ID, ""))
}

// schedulesByGroup returns all schedules of a job. Its own is under "".
func (k *Kit) schedulesByGroup(j chronos.Job) map[string]chronos.Schedule {
	k.tb.Helper()
	all := map[string]chronos.Schedule{"": j.Schedule}
	for _, g := range k.groupSchedules(j) {
		all[g.Group] = g.Schedule
	}
	return all
}

// nextDueTimes returns the next due times of a job and of its groups, earliest first.
func (k *Kit) nextDueTimes(j chronos.Job) []time.Time {
	k.tb.Helper()
	times := []time.Time{j.State.NextDue}
	for _, g := range k.groupSchedules(j) {
		times = append(times, g.NextDue)
	}
	slices.SortFunc(times, time.Time.Compare)
	return slices.DeleteFunc(times, time.Time.IsZero)
}

// groupDueAt returns the first group of a job whose schedule has a due time.
func (k *Kit) groupDueAt(j chronos.Job, at time.Time) (_ chronos.GroupSchedule[[]byte], found bool) {
	k.tb.Helper()
	for _, g := range k.groupSchedules(j) {
		omitted := at.After(time.Now()) && at.Before(g.NextDue) // after a move to another zone
		if at.Equal(g.NextDue) || (isDue(g.Schedule, at) && !omitted) {
			return g, true
		}
	}
	return chronos.GroupSchedule[[]byte]{}, false
}

// whyNoRecordOfGroup is whyNoRecord for a time that the job's own schedule does not have.
func (k *Kit) whyNoRecordOfGroup(j chronos.Job, at time.Time) string {
	k.tb.Helper()
	switch g, found := k.groupDueAt(j, at); {
	case !found:
		return "it was not due then: none of its groups has that due time"
	case at.After(time.Now()):
		return "that is still ahead: it is " + k.formatTime(time.Now())
	case !g.NextDue.IsZero() && !g.NextDue.After(at):
		return "nobody has fired it: " + k.nodesText()
	default:
		return fmt.Sprintf("there is no row: %q got its schedule later, or had its last execution (MaxRuns) before, or retention has taken it", g.Group)
	}
}

// shareDueTime reports whether schedules have made two records for the same time.
func shareDueTime(a, b chronos.Execution) bool {
	return a.Origin == chronos.OriginSchedule && b.Origin == chronos.OriginSchedule && a.Due.Equal(b.Due)
}

// sortTiesByGroup sorts neighbors that share a due time, so that a ledger does not depend on the order in which
// groups got their schedules.
func sortTiesByGroup(rows []chronos.Execution) {
	for len(rows) > 0 {
		n := 1
		for n < len(rows) && shareDueTime(rows[0], rows[n]) {
			n++
		}
		slices.SortStableFunc(rows[:n], func(a, b chronos.Execution) int { return strings.Compare(a.Group, b.Group) })
		rows = rows[n:]
	}
}
