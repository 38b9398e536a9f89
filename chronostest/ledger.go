package chronostest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
)

const (
	recordsAround = 4  // how many records a message shows on each side of a due time
	maxLines      = 60 // of a list in a message
)

// Executions returns a job's records up to now, oldest due time first. Groups whose schedules share a due time are
// sorted by name. If the job never existed, it ends the test.
func (k *Kit) Executions(job string) []chronos.Execution {
	k.tb.Helper()
	synctest.Wait()
	q := chronos.Query{Job: job, To: time.Now()}
	rows := collect(k, "the ledger of "+job, k.Scheduler().Executions(context.Background(), q))
	if len(rows) == 0 {
		k.mustHaveExisted(job)
	}
	slices.Reverse(rows)
	sortTiesByGroup(rows)
	return rows
}

// Ledger returns the records of Executions as lines, with times in Options.Zone:
//
//	2026-03-29T03:00:00+02:00 succeeded
//	2026-03-29T03:05:00+02:00 failed after 3 attempts
//	2026-03-29T03:10:00+02:00 skipped(overlap)
//	2026-03-29T03:15:00+02:00 to 2026-03-29T04:00:00+02:00, 10 instants missed(catch_up)
//	2026-03-29T04:00:01+02:00 trigger succeeded
//	2026-03-29T04:05:00+02:00 running, attempt 2
//	2026-03-29T04:10:00+02:00 pending(room)
//	2026-03-29T04:15:00+02:00 pending(instant) after 2 attempts
//	2026-03-29T04:16:00+02:00 trigger for "order/7" succeeded
//	2026-03-29T04:17:00+02:00 trigger pending(signal)
//	2026-03-29T09:00:00+02:00 for "customer/4711" succeeded
//
// The word after pending is what the execution waits for. The number of attempts is shown if
// there was more than one. The records of a job for every node end in "on" and the node. A
// record with a group names it after "for".
func (k *Kit) Ledger(job string) []string {
	k.tb.Helper()
	rows := k.Executions(job)
	lines := make([]string, len(rows))
	for i, x := range rows {
		lines[i] = k.formatRecord(x)
	}
	return lines
}

// formatRecord returns one line of Ledger, such as "2026-03-29T03:05:00+02:00 failed after 3
// attempts".
func (k *Kit) formatRecord(x chronos.Execution) string {
	var b strings.Builder
	b.WriteString(k.formatTime(x.Due))
	if !x.RangeTo.IsZero() && x.Count > 1 {
		floor := ""
		if x.CountIsFloor {
			floor = "at least "
		}
		fmt.Fprintf(&b, " to %s, %s%d instants", k.formatTime(x.RangeTo), floor, x.Count)
	}
	if x.Origin != chronos.OriginSchedule && x.Origin != "" {
		b.WriteString(" " + string(x.Origin))
	}
	if x.Group != "" {
		fmt.Fprintf(&b, " for %q", x.Group)
	}
	b.WriteString(" " + outcome(x.Status, x.Reason))
	if x.Waiting != chronos.WaitingNone {
		b.WriteString("(" + string(x.Waiting) + ")")
	}
	b.WriteString(attemptsSuffix(x))
	if x.Target != "" {
		b.WriteString(" on " + x.Target)
	}
	return b.String()
}

// attemptsSuffix returns ", attempt 2" for a running execution and " after 2 attempts" for any
// other, or "" if there was at most one attempt.
func attemptsSuffix(x chronos.Execution) string {
	made := x.Attempt
	switch {
	case x.Status == chronos.StatusRunning && made > 1:
		return fmt.Sprintf(", attempt %d", made)
	case x.Status == chronos.StatusPending:
		made = 0 // x.Attempt may count one that is assigned and has not begun
		if n := len(x.Attempts); n > 0 {
			made = x.Attempts[n-1].Number
		}
	}
	if made > 1 {
		return fmt.Sprintf(" after %d attempts", made)
	}
	return ""
}

// formatTime formats a time in Options.Zone.
func (k *Kit) formatTime(t time.Time) string { return t.In(k.options.Zone).Format(time.RFC3339Nano) }

func outcome(status chronos.Status, reason chronos.Reason) string {
	if reason == chronos.ReasonNone {
		return string(status)
	}
	return string(status) + "(" + string(reason) + ")"
}

// AssertLedger fails the test unless Ledger returns exactly these lines. The message shows both,
// and where they differ.
func (k *Kit) AssertLedger(job string, want ...string) {
	k.tb.Helper()
	got := k.Ledger(job)
	if slices.Equal(got, want) {
		return
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	k.tb.Errorf("chronostest: the ledger of %s is not as expected, from line %d on\n\tgot\n%s\n\twant\n%s%s",
		job, at+1, formatLines(got, at), formatLines(want, at), k.describeJob(job))
}

// formatLines indents lines for a failure message. Of more than maxLines, it shows those around
// lines[focus], and says how many it leaves out.
func formatLines(lines []string, focus int) string {
	if len(lines) == 0 {
		return "\t\tnothing"
	}
	from := 0
	if len(lines) > maxLines {
		from = max(0, min(focus-maxLines/2, len(lines)-maxLines))
	}
	to := min(from+maxLines, len(lines))
	text := "\t\t" + strings.Join(lines[from:to], "\n\t\t")
	if from > 0 {
		text = fmt.Sprintf("\t\t(%d before)\n", from) + text
	}
	if to < len(lines) {
		text += fmt.Sprintf("\n\t\t(%d after)", len(lines)-to)
	}
	return text
}

// AssertRan fails the test unless the job was due at the given time, ran and succeeded. It
// returns the record. The message says why the job did not run.
//
// If the job's schedule has no record for that time, AssertRan checks the job's other executions, such as
// items. An item is due at its TriggerRequest.At, or else when it was enqueued. An item that was
// replaced, or canceled before it was due, counts only if no other execution is due then.
func (k *Kit) AssertRan(job string, due time.Time) chronos.Execution {
	k.tb.Helper()
	return k.AssertStatus(job, due, chronos.StatusSucceeded, chronos.ReasonNone)
}

// AssertStatus fails the test unless the job was due at the given time with this result: for example
// StatusSkipped with ReasonOverlap, StatusMissed with ReasonCatchUp, or StatusFailed with ReasonNone. It
// returns the record. If there are several records, as for a job on every node or for the schedules of several groups,
// all must have this result. [Kit.AssertRan] says when an item is due.
func (k *Kit) AssertStatus(job string, due time.Time, status chronos.Status, reason chronos.Reason) chronos.Execution {
	k.tb.Helper()
	rows := k.recordsAt(job, due)
	if len(rows) == 0 {
		k.tb.Errorf("chronostest: %s at %s: want %s, but %s%s", job, k.formatTime(due), outcome(status, reason), k.whyNoRecord(job, due), k.describeAround(job, due))
		return chronos.Execution{}
	}
	for _, x := range rows {
		if x.Status != status || x.Reason != reason {
			k.tb.Errorf("chronostest: %s at %s: want %s, got %s: %s%s", job, k.formatTime(due), outcome(status, reason),
				strings.TrimPrefix(k.formatRecord(x), k.formatTime(x.Due)+" "), k.explain(x), k.describeAround(job, due))
			return x
		}
	}
	return rows[0]
}

// AssertNotDue fails the test if the job, or the schedule of one of its groups, was or will be due at the given time,
// whether it runs or not.
//
// An item is due at its TriggerRequest.At, or else when it was enqueued. AssertNotDue ignores items
// that were canceled before they were due. If the job or their group has a schedule, it also ignores items without an At.
func (k *Kit) AssertNotDue(job string, at time.Time) {
	k.tb.Helper()
	j := k.job(job)
	schedules := k.schedulesByGroup(j)
	rows := slices.DeleteFunc(k.recordsAt(job, at), func(x chronos.Execution) bool {
		if x.Origin == chronos.OriginSchedule {
			return false
		}
		hasSchedule := !j.Schedule.IsZero() || !schedules[x.Group].IsZero()
		return canceledBefore(x, at) || (x.At.IsZero() && hasSchedule)
	})
	omitted := at.After(j.State.LastDue) && at.Before(j.State.NextDue) // after a move to another zone
	_, groupIsDue := k.groupDueAt(j, at)
	scheduledAhead := at.After(time.Now()) && (groupIsDue || (isDue(j.Schedule, at) && !omitted))
	if len(rows) > 0 && !at.After(time.Now()) {
		k.tb.Errorf("chronostest: %s was due at %s, and should not have been: %s%s", job, k.formatTime(at), outcome(rows[0].Status, rows[0].Reason), k.describeAround(job, at))
	} else if len(rows) > 0 || scheduledAhead {
		k.tb.Errorf("chronostest: %s will be due at %s, and should not be%s", job, k.formatTime(at), k.describeAround(job, at))
	}
}

func canceledBefore(x chronos.Execution, t time.Time) bool {
	return x.Status == chronos.StatusCanceled && x.EndedAt.Before(t)
}

// recordsAt returns the records for one due time of a job's schedule. That includes a record for a range of due
// times, such as ten missed ones, if at is one of them. If the schedule has no record, it returns the job's
// other executions that are due then. Replaced and canceled items count only if there are no others.
func (k *Kit) recordsAt(job string, at time.Time) (rows []chronos.Execution) {
	k.tb.Helper()
	schedules := k.schedulesByGroup(k.job(job))
	var others, calledOff []chronos.Execution
	for _, x := range k.Executions(job) {
		inside := x.Count > 1 && !at.Before(x.Due) && !at.After(x.RangeTo) && isDue(schedules[x.Group], at)
		if !dueOf(x).Equal(at) && !x.At.Equal(at) && !inside {
			continue
		}
		switch {
		case x.Origin == chronos.OriginSchedule:
			rows = append(rows, x)
		case x.Reason == chronos.ReasonReplaced || canceledBefore(x, at):
			calledOff = append(calledOff, x)
		default:
			others = append(others, x)
		}
	}
	if len(rows) == 0 {
		rows = others
	}
	if len(rows) == 0 {
		rows = calledOff
	}
	return rows
}

// dueOf returns the later of x.Due and x.At. The Due of an item is when it was triggered, even if it is to
// start later.
func dueOf(x chronos.Execution) time.Time {
	if x.At.After(x.Due) {
		return x.At
	}
	return x.Due
}

// byDueTime returns a job's Executions in the order of dueOf.
func (k *Kit) byDueTime(job string) []chronos.Execution {
	k.tb.Helper()
	rows := k.Executions(job)
	slices.SortStableFunc(rows, func(a, b chronos.Execution) int { return dueOf(a).Compare(dueOf(b)) })
	return rows
}

func isDue(s chronos.Schedule, at time.Time) bool {
	t, ok := s.Next(at.Add(-1))
	return ok && t.Equal(at)
}

// whyNoRecord explains, for a failure message, why the ledger of a job has no record for a time.
func (k *Kit) whyNoRecord(job string, at time.Time) string {
	k.tb.Helper()
	j := k.job(job)
	switch {
	case j.State.Schedules > 0 && !isDue(j.Schedule, at):
		return k.whyNoRecordOfGroup(j, at)
	case j.Schedule.IsZero():
		return "it was not due then: the job has no schedule, and no item for that time"
	case !isDue(j.Schedule, at):
		return "it was not due then: " + k.describeNearestDue(j.Schedule, at)
	case at.After(time.Now()):
		return "that is still ahead: it is " + k.formatTime(time.Now())
	case j.State.Paused:
		return fmt.Sprintf("it is paused since %s (%q), and what falls into a pause gets its row at the resume", k.formatTime(j.State.PausedAt), j.State.PauseNote)
	case !at.After(j.State.CreatedAt):
		return "the job was put only at " + k.formatTime(j.State.CreatedAt)
	case !j.State.NextDue.IsZero() && !j.State.NextDue.After(at):
		return "nobody has fired it: " + k.nodesText()
	}
	return "there is no row: retention has taken it, or the job had its last execution (MaxRuns) before, or it counts from a later change, of " + k.formatTime(j.State.UpdatedAt)
}

// describeNearestDue names the due times before and after at, for a failure message.
func (k *Kit) describeNearestDue(s chronos.Schedule, at time.Time) string {
	next, ok := s.Next(at)
	after := "never afterwards"
	if ok {
		after = "next at " + k.formatTime(next)
	}
	if last, ok := previousDue(s, at); ok {
		return "it is due at " + k.formatTime(last) + ", and " + after
	}
	return "it is due " + after
}

// previousDue finds the last due time up to at. A schedule only iterates forward, so it tries ever
// longer periods, up to a year, and skips those with too many due times.
func previousDue(s chronos.Schedule, at time.Time) (time.Time, bool) {
	const tooMany = 10_000
	for _, back := range []time.Duration{time.Minute, time.Hour, 25 * time.Hour, 32 * 24 * time.Hour, 367 * 24 * time.Hour} {
		var last time.Time
		n := 0
		for t := range s.Between(at.Add(-back), at) {
			last = t
			if n == tooMany {
				break
			}
			n++
		}
		if !last.IsZero() && n < tooMany {
			return last, true
		}
	}
	return time.Time{}, false
}

// describeAround returns the end of a failure message: the job's schedule, and its records just
// before and after at.
func (k *Kit) describeAround(job string, at time.Time) string {
	k.tb.Helper()
	rows := k.byDueTime(job)
	i, _ := slices.BinarySearchFunc(rows, at, func(x chronos.Execution, at time.Time) int { return dueOf(x).Compare(at) })
	from := max(0, i-recordsAround)
	to := min(len(rows), i+recordsAround+1)
	var lines []string
	for _, x := range rows[from:to] {
		line := k.formatRecord(x)
		if !x.At.IsZero() {
			line += ", due at " + k.formatTime(x.At)
		}
		if x.Error != "" {
			line += fmt.Sprintf(" (%.200s)", x.Error)
		}
		lines = append(lines, line)
	}
	return k.describeJob(job) + "\n\tits ledger around then\n" + formatLines(lines, 0)
}

// describeJob returns a line for a failure message with the job's schedule, its next due time and
// the current time.
func (k *Kit) describeJob(job string) string {
	k.tb.Helper()
	j := k.job(job)
	text := "no schedule"
	if !j.Schedule.IsZero() {
		text = fmt.Sprintf("%s (%s)", j.Schedule, j.Schedule.Describe())
	}
	if j.State.Schedules > 0 {
		text += fmt.Sprintf(" of its own, and the schedules of %d groups", j.State.Schedules)
	}
	next := whyIdle(j)
	if times := k.nextDueTimes(j); len(times) > 0 {
		next = "is next due at " + k.formatTime(times[0])
	}
	return fmt.Sprintf("\n\tthe job: %s; it %s; now it is %s", text, next, k.formatTime(time.Now()))
}

// explain says, for a failure message, why an execution has its status.
func (k *Kit) explain(x chronos.Execution) string {
	k.tb.Helper()
	switch {
	case x.Status == chronos.StatusSucceeded:
		return "it ran"
	case x.Status == chronos.StatusRunning:
		return "it is still running; AdvanceToEnd lets it end"
	case x.Status == chronos.StatusPending:
		return cmp.Or(k.whyWaiting(x), whyPending(x))
	case x.Error != "":
		return fmt.Sprintf("%.300s", x.Error)
	case x.Reason == chronos.ReasonPaused && x.Group != "":
		return "the group or its job was paused then"
	case x.Status == chronos.StatusSkipped && x.Reason == chronos.ReasonOverlap && x.Group != "" && x.Origin == chronos.OriginSchedule:
		return "it was due while another execution of its group was unfinished (Job.Overlap)"
	case x.Status == chronos.StatusSkipped && x.Reason == chronos.ReasonOverlap && x.Group != "":
		return "another trigger of its group was unfinished (Job.TriggerOverlap)"
	case x.Status == chronos.StatusSkipped && x.Reason == chronos.ReasonOverlap:
		return "it was due while another execution of the job was unfinished (Job.Overlap)"
	}
	if text, ok := reasons[x.Reason]; ok {
		return text
	}
	return "the documentation of chronos.Reason explains it"
}

// whyPending explains, for a failure message, what a pending execution waits for.
func whyPending(x chronos.Execution) string {
	switch x.Waiting {
	case chronos.WaitingCapacity:
		return "no node that is up has its handler and room for it"
	case chronos.WaitingInstant:
		if x.Sleeping {
			return "it sleeps until " + x.ReadyAt.UTC().Format(time.RFC3339) + "; AdvanceToEnd gets there"
		}
		return "it waits for its next attempt, at " + x.ReadyAt.UTC().Format(time.RFC3339) + "; AdvanceToEnd gets there"
	case chronos.WaitingOverlap:
		if x.Group != "" {
			return "it waits for earlier triggers of its group (Job.Concurrency.PerGroup)"
		}
		return "it waits until another execution of the job has ended (Job.Overlap)"
	case chronos.WaitingPaused:
		return "the pause of its job holds it; call Resume"
	case chronos.WaitingGroupRate:
		return "its group has used up its rate (Job.Concurrency.RatePerGroup)"
	case chronos.WaitingKey:
		return "it waits for a place of its concurrency key (Job.Concurrency)"
	}
	return "it has not begun"
}

var reasons = map[chronos.Reason]string{
	chronos.ReasonOverlap:    "another execution of the job came (Job.Overlap)",
	chronos.ReasonDeadline:   "it could not start in time (Job.StartDeadline, Retry.MaxElapsed)",
	chronos.ReasonPaused:     "the job was paused then",
	chronos.ReasonExpired:    "Job.Expires allowed no further attempt",
	chronos.ReasonWindow:     "nobody could fire it in time, and it is older than Job.CatchUpWindow",
	chronos.ReasonCatchUp:    "nobody could fire it in time, and Job.Misfire chose others, or none",
	chronos.ReasonCatchUpMax: "nobody could fire it in time, and Job.CatchUpMax others were made up for",
	chronos.ReasonBuffer:     "Job.BufferMax others were waiting already",
	chronos.ReasonEdit:       "it had not fired when the job was changed",
	chronos.ReasonZone:       "it had passed when new time-zone data made it due",
	chronos.ReasonRestore:    "it is from before a backup was restored",
	chronos.ReasonDeleted:    "the job was deleted or not declared, or the schedule of the group was removed",
	chronos.ReasonShutdown:   "its node stopped, and the job is AtMostOnce",
	chronos.ReasonRequest:    "somebody asked for it",
	chronos.ReasonStuck:      "the handler ignored its ended context",
	chronos.ReasonNode:       "the job is for every node, and there was none",
	chronos.ReasonMaxLost:    "as many of its attempts were lost as Job.Retry.MaxLost allows",
	chronos.ReasonReplaced:   "a newer trigger of its group replaced it (TriggerRequest.Replace)",
	chronos.ReasonDepth:      "more than 16 jobs followed each other (Job.Follow)",
	chronos.ReasonMaxRuns:    "earlier schedules had used up Job.MaxRuns",
}
