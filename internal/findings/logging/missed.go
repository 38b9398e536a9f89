package logging

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// lateAfter is how late a due time must be to count as missed, as in the planner.
	lateAfter = int64(time.Second)
	// outageQuietPeriod is how long the log waits for more missed due times before it writes the summary.
	// outageWaitMax limits the whole wait.
	outageQuietPeriod = 2 * time.Second
	outageWaitMax     = 10 * time.Minute
	// outageJobsMax limits how many jobs are counted, and outageNamed how many are named.
	outageJobsMax = 10_000
	outageNamed   = 10
)

// outage collects the due times that passed while no node could fire them, and their outcomes.
type outage struct {
	began, lastAddedAt time.Time
	firstDue, lastDue  int64
	late               int // how many due times run late
	notRun             map[store.Reason]uint64
	jobs               map[string]*missedJob
}

type missedJob struct {
	job      string
	priority int32
	runsLate bool
	leftOut  map[string]uint64 // due times that do not run in spite of MisfireAll, by the field that is the reason
}

// limitingFields names the fields that can keep MisfireAll from running a due time.
var limitingFields = map[store.Reason]string{
	store.Reason_REASON_WINDOW:       "Job.CatchUpWindow",
	store.Reason_REASON_CATCH_UP_MAX: "Job.CatchUpMax",
	store.Reason_REASON_OVERLAP:      "Job.Overlap",
	store.Reason_REASON_BUFFER:       "Job.BufferMax",
	store.Reason_REASON_DEADLINE:     "Job.StartDeadline",
	store.Reason_REASON_EXPIRED:      "Job.Expires",
}

// logIfLate logs a new execution that its schedule has created more than lateAfter past its due time, as
// after downtime. It also counts the execution for the summary line about that outage.
func (l *Log) logIfLate(now time.Time, c *raftfsm.Change) {
	x := c.Execution
	if x.Origin != store.Origin_ORIGIN_SCHEDULE || x.KeptForRedrive || c.At-x.Due <= lateAfter {
		return
	}
	if l.cfg.Missed != nil && !l.cfg.Missed(store.SeriesID(c.Job, x.Group), c.Definition, x.Due) { // the planner logs overload
		return
	}
	if x.Status != store.Status_STATUS_PENDING {
		if isLeftOut(c) {
			l.countNotRun(now, c)
		}
		return
	}
	entry := l.addToOutage(now, c.Job, x.Due, x.Due)
	l.outage.late++
	entry.runsLate = true
	entry.priority = x.Priority
	l.write(now, slog.LevelInfo, "chronos: running late; the due time was missed", oneEvent, "job", c.Job, "execution", store.JoinID(c.Job, c.Exec),
		"due", time.Unix(0, x.Due).UTC(), "late", time.Duration(c.At-x.Due).Round(time.Millisecond), "policy", policyOf(c.Definition))
}

// policyOf names, for a log line, why a missed due time still runs. For At and After,
// that is the kind of the schedule. For any other it is the job's misfire policy, in lower case.
func policyOf(def *store.Definition) string {
	specs, err := schedule.Parse(def.GetSchedule())
	if err == nil && len(specs) == 1 && (specs[0].Kind == schedule.KindAt || specs[0].Kind == schedule.KindAfter) {
		return specs[0].Kind.String()
	}
	return strings.ToLower(strings.TrimPrefix(def.GetMisfire().String(), "MISFIRE_"))
}

// logMissed counts due times that passed during an outage and will not run, for the outage's summary line.
func (l *Log) logMissed(now time.Time, c *raftfsm.Change) {
	switch c.Execution.Reason {
	case store.Reason_REASON_CATCH_UP, store.Reason_REASON_CATCH_UP_MAX, store.Reason_REASON_WINDOW, store.Reason_REASON_EXPIRED:
		l.countNotRun(now, c) // the job's rules for catching up have dropped them
	default: // not caused by an outage
	}
}

// countNotRun adds a record to the outage. It stands for c.Instants due times (0 means one), from x.Due to x.RangeTo.
func (l *Log) countNotRun(now time.Time, c *raftfsm.Change) {
	x := c.Execution
	count := max(c.Instants, 1)
	entry := l.addToOutage(now, c.Job, x.Due, max(x.Due, x.RangeTo))
	l.outage.notRun[x.Reason] += count
	if !isLeftOut(c) {
		return
	}
	if entry.leftOut == nil {
		entry.leftOut = map[string]uint64{}
	}
	entry.leftOut[limitingFields[x.Reason]] += count
}

// isLeftOut reports whether another field has kept MisfireAll from running a missed due time.
func isLeftOut(c *raftfsm.Change) bool {
	return c.Definition.GetMisfire() == store.Misfire_MISFIRE_ALL && limitingFields[c.Execution.Reason] != ""
}

// addToOutage notes that a job has missed the due times from firstDue to lastDue. An outage, such as a
// time when no node ran, gets one summary line for all jobs. It returns the job's entry in that summary
// for the caller to fill in.
func (l *Log) addToOutage(now time.Time, job string, firstDue, lastDue int64) *missedJob {
	summary := &l.outage
	if summary.began.IsZero() { // the first miss of this outage
		*summary = outage{began: now, firstDue: firstDue, lastDue: lastDue, notRun: map[store.Reason]uint64{}, jobs: map[string]*missedJob{}}
	}
	summary.lastAddedAt = now
	summary.firstDue = min(summary.firstDue, firstDue)
	summary.lastDue = max(summary.lastDue, lastDue)
	l.scheduleSummaries(now.Add(outageQuietPeriod))
	entry := summary.jobs[job]
	if entry == nil {
		entry = &missedJob{job: job}
		if len(summary.jobs) < outageJobsMax { // limits memory; further jobs are not listed
			summary.jobs[job] = entry
		}
	}
	return entry
}

// summarizeOutage writes one line about all due times that were missed in an outage, such as a time when no node
// ran. It waits until no miss has been added for outageQuietPeriod, but at most outageWaitMax in all. With
// flush it does not wait.
func (l *Log) summarizeOutage(now time.Time, flush bool) {
	summary := &l.outage
	if summary.began.IsZero() {
		return
	}
	if due := earlier(summary.lastAddedAt.Add(outageQuietPeriod), summary.began.Add(outageWaitMax)); !flush && now.Before(due) {
		l.scheduleSummaries(due)
		return
	}
	total := uint64(summary.late)
	level := slog.LevelInfo
	for _, n := range summary.notRun {
		total += n
	}
	args := []any{"count", total, "first", time.Unix(0, summary.firstDue).UTC(), "last", time.Unix(0, summary.lastDue).UTC(), "run_late", summary.late}
	for _, reason := range slices.Sorted(maps.Keys(summary.notRun)) {
		args = append(args, reasonName(reason), summary.notRun[reason])
	}
	jobs := slices.SortedFunc(maps.Values(summary.jobs), byImportance)
	if slices.ContainsFunc(jobs, func(j *missedJob) bool { return !j.runsLate }) {
		level = slog.LevelWarn // some job does not even run late
	}
	var names []string
	for _, j := range jobs[:min(len(jobs), outageNamed)] {
		names = append(names, j.job)
	}
	l.write(now, level, "chronos: due times were missed while nothing could be fired", oneEvent, append(args, "jobs", len(jobs), "most_important", names,
		"advice", "if you need due times that do not run late, call RedriveAll with Query.NeverRan")...)
	for _, j := range jobs {
		for _, field := range slices.Sorted(maps.Keys(j.leftOut)) {
			l.write(now, slog.LevelWarn, "chronos: due times are left out in spite of MisfireAll; run them with RedriveAll and Query.NeverRan", oneEvent,
				"job", j.job, "count", j.leftOut[field], "reason", field,
				"advice", "before the next outage, raise the limit that reason names; for Job.Overlap, choose OverlapQueue")
		}
	}
	*summary = outage{}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// byImportance orders jobs that have missed due times, for a log line that names only the first few. Jobs
// that do not even run late come first, then those with a higher priority, then lower IDs.
func byImportance(a, b *missedJob) int {
	if a.runsLate != b.runsLate {
		if b.runsLate {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.job, b.job))
}
