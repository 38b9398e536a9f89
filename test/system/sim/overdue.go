package sim

import (
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// alarm is a process's word that a job is overdue.
type alarm struct {
	proc       *proc
	job        string
	deadline   int64 // when it had to succeed
	reportedAt int64 // when it was said
}

// listen notes which jobs a process reports as overdue, until it is closed or killed.
func (p *proc) listen() {
	events := p.scheduler.Events(context.Background())
	p.w.running.Go(func() {
		for e := range events {
			if e.Kind == chronos.EventJobOverdue && !p.killed() {
				p.w.log.overdue(p, e)
			}
			if e.Dropped > 0 {
				p.droppedEvents.Store(true)
			}
		}
	})
}

func (l *log) overdue(p *proc, e chronos.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.note(p.String(), e.Job, "OVERDUE since %s", formatTime(nanos(e.At)))
	l.alarms = append(l.alarms, alarm{p, e.Job, nanos(e.At), now()})
}

// checkOverdue checks the alarms that nodes raise when a job has not succeeded within its time limit
// (p.Within). Each alarm must be justified, no process may repeat one, and none may be missing. It
// skips edited jobs, because it cannot know which edit restarted the period.
func (k *checker) checkOverdue(id string, dump *jobDump) {
	p := k.planOf(dump, 1)
	if len(dump.versions) != 1 || p == nil || p.Within == 0 {
		return
	}
	periodStarts := k.countsFrom(dump)
	reportersByDeadline := map[int64][]*proc{}
	for _, a := range k.log.alarms {
		if a.job != id {
			continue
		}
		k.log.count("alarms checked", 1)
		if slices.Contains(reportersByDeadline[a.deadline], a.proc) {
			k.violation("overdue", id, a.reportedAt, "%s says twice that it is overdue since %s", a.proc, formatTime(a.deadline))
		}
		reportersByDeadline[a.deadline] = append(reportersByDeadline[a.deadline], a.proc)
		k.checkAlarm(a, p.Within, periodStarts)
	}
	if slices.ContainsFunc(k.byJob[id], func(c *call) bool { return c.op == "pause" || c.op == "resume" }) {
		return // a paused job is not overdue, so no alarm can be demanded
	}
	for i, start := range periodStarts {
		until := k.w.pausedAt
		if i+1 < len(periodStarts) {
			until = min(until, periodStarts[i+1]) // the next success may come after the final pause
		}
		if deadline := start + int64(p.Within); len(reportersByDeadline[deadline]) == 0 {
			k.checkMissingAlarm(id, deadline, until)
		}
	}
}

// checkAlarm checks a node's report that a job has not succeeded within its time limit. The deadline
// must have passed, and the limit must count from a resume or from one of resets: the sorted times
// of the job's put and successes.
func (k *checker) checkAlarm(a alarm, within time.Duration, resets []int64) {
	singleNode := !slices.ContainsFunc(k.w.allProcs, func(p *proc) bool { return p.name != k.w.allProcs[0].name })
	countedFrom := a.deadline - int64(within)
	next, found := slices.BinarySearch(resets, countedFrom)
	if found {
		next++
	}
	switch {
	case !found && !k.resumed(a.job, countedFrom):
		k.violation("overdue", a.job, a.reportedAt, "%s says that it is overdue since %s, and nothing had happened %v before", a.proc, formatTime(a.deadline), within)
	case a.reportedAt < a.deadline:
		k.violation("overdue", a.job, a.reportedAt, "%s says too early that it is overdue since %s", a.proc, formatTime(a.deadline))
	case singleNode && next < len(resets) && resets[next] <= a.deadline:
		// The job succeeded in time. In a cluster, the reporting node may not have known that yet.
		k.violation("overdue", a.job, a.reportedAt, "%s says that it is overdue since %s, and it had succeeded at %s", a.proc, formatTime(a.deadline), formatTime(resets[next]))
	}
}

// countsFrom lists, in order, when a job's SucceedWithin period began: at the put, and at each
// success.
func (k *checker) countsFrom(dump *jobDump) []int64 {
	out := []int64{nanos(dump.versions[0].At)}
	for _, r := range dump.records {
		if r.Status == chronos.StatusSucceeded {
			out = append(out, nanos(r.EndedAt))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// resumed reports whether a resume may have been committed at that time, from which the job's
// time counts anew.
func (k *checker) resumed(id string, at int64) bool {
	return slices.ContainsFunc(k.byJob[id], func(c *call) bool {
		return c.op == "resume" && c.begin <= at && (c.acked() && at <= c.end || c.uncertain || c.endPos == 0)
	})
}

// checkMissingAlarm checks a job that was overdue from deadline to until, which no node reported.
// That is a violation if most members ran, and dropped no events, for long enough to report it.
func (k *checker) checkMissingAlarm(id string, deadline, until int64) {
	reportDueBy := deadline + int64(2*k.w.profile.Lease+5*time.Second) // a node without contact delays its report
	if until <= reportDueBy {
		return
	}
	witnesses := 0
	for _, p := range k.w.allProcs {
		stopped, died := p.stopped.Load(), p.died.Load()
		ranThroughout := p.opened != 0 && p.opened < deadline && (stopped == 0 || stopped > reportDueBy) && (died == 0 || died > reportDueBy)
		if ranThroughout && !p.droppedEvents.Load() {
			witnesses++
		}
	}
	if witnesses > len(k.w.names)/2 {
		k.violation("overdue", id, deadline, "nobody says that it is overdue from %s to %s, and %d processes were there", formatTime(deadline), formatTime(until), witnesses)
	}
}
