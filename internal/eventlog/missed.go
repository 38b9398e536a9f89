package eventlog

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
	// outageQuiet is how long the log waits for more missed due times before it writes the summary.
	// outageMax limits the whole wait.
	outageQuiet = 2 * time.Second
	outageMax   = 10 * time.Minute
	// outageJobs limits how many jobs are counted, and outageNamed how many are named.
	outageJobs  = 10_000
	outageNamed = 10
)

// outage collects the due times that passed while no node could fire them, and their outcomes.
type outage struct {
	began, newest time.Time
	first, last   int64 // due times
	late          int   // how many of them run late
	notRun        map[store.Reason]uint64
	jobs          map[string]*missedJob
}

type missedJob struct {
	job      string
	priority int32
	runs     bool // late
}

// logIfLate logs an execution that runs late, and the policy that makes it run.
func (l *Log) logIfLate(now time.Time, c *raftfsm.Change) {
	x := c.Execution
	if x.Origin != store.Origin_ORIGIN_SCHEDULE || c.At-x.Due <= lateAfter || x.Status != store.Status_STATUS_PENDING {
		return
	}
	j := l.addToOutage(now, c.Job, x.Due, x.Due)
	l.outage.late++
	j.runs, j.priority = true, x.Priority
	l.write(now, slog.LevelInfo, "chronos: running late; the due time was missed", 1, "job", c.Job, "execution", store.JoinID(c.Job, c.Exec),
		"due", time.Unix(0, x.Due).UTC(), "late", time.Duration(c.At-x.Due).Round(time.Millisecond), "policy", policyOf(c.Definition))
}

// policyOf names what made a missed due time run late: the job's misfire policy, or its schedule if
// that has no other due time.
func policyOf(def *store.Definition) string {
	specs, err := schedule.Parse(def.GetSchedule())
	if err == nil && len(specs) == 1 && (specs[0].Kind == schedule.KindAt || specs[0].Kind == schedule.KindAfter) {
		return specs[0].Kind.String()
	}
	return strings.ToLower(strings.TrimPrefix(def.GetMisfire().String(), "MISFIRE_"))
}

// logMissed counts due times that do not run, because no node could fire them in time.
func (l *Log) logMissed(now time.Time, c *raftfsm.Change) {
	x := c.Execution
	switch x.Reason {
	case store.Reason_REASON_CATCH_UP, store.Reason_REASON_CATCH_UP_MAX, store.Reason_REASON_WINDOW:
	default:
		return
	}
	l.addToOutage(now, c.Job, x.Due, max(x.Due, x.RangeTo))
	l.outage.notRun[x.Reason] += max(c.Instants, 1)
}

// addToOutage adds missed due times of a job to the next summary (sumOutage), and returns what the
// summary has about the job.
func (l *Log) addToOutage(now time.Time, job string, first, last int64) *missedJob {
	o := &l.outage
	if o.began.IsZero() {
		*o = outage{began: now, first: first, last: last, notRun: map[store.Reason]uint64{}, jobs: map[string]*missedJob{}}
	}
	o.newest, o.first, o.last = now, min(o.first, first), max(o.last, last)
	l.wakeBy(now.Add(outageQuiet))
	j := o.jobs[job]
	if j == nil {
		j = &missedJob{job: job}
		if len(o.jobs) < outageJobs {
			o.jobs[job] = j
		}
	}
	return j
}

// sumOutage writes one line about all due times that were missed while nothing could be fired, for
// example because no node was running. It waits until no further one has come for outageQuiet. If
// all is set, it does so at once.
func (l *Log) sumOutage(now time.Time, all bool) {
	o := &l.outage
	if o.began.IsZero() {
		return
	}
	if due := earlier(o.newest.Add(outageQuiet), o.began.Add(outageMax)); !all && now.Before(due) {
		l.wakeBy(due)
		return
	}
	total, level := uint64(o.late), slog.LevelInfo
	for _, n := range o.notRun {
		total += n
	}
	args := []any{"count", total, "first", time.Unix(0, o.first).UTC(), "last", time.Unix(0, o.last).UTC(), "run_late", o.late}
	for _, reason := range slices.Sorted(maps.Keys(o.notRun)) {
		args = append(args, reasonName(reason), o.notRun[reason])
	}
	jobs := slices.SortedFunc(maps.Values(o.jobs), byImportance)
	if slices.ContainsFunc(jobs, func(j *missedJob) bool { return !j.runs }) {
		level = slog.LevelWarn
	}
	var names []string
	for _, j := range jobs[:min(len(jobs), outageNamed)] {
		names = append(names, j.job)
	}
	l.write(now, level, "chronos: due times were missed while nothing could be fired", 1, append(args, "jobs", len(jobs), "most_important", names)...)
	*o = outage{}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// byImportance orders jobs: first those of which nothing runs, then by priority.
func byImportance(a, b *missedJob) int {
	if a.runs != b.runs {
		if b.runs {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.job, b.job))
}
