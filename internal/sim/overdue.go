package sim

import (
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// alarm is a process's word that a job is overdue.
type alarm struct {
	proc *proc
	job  string
	by   int64 // when it had to succeed
	at   int64 // when it was said
}

// listen notes which jobs a process reports as overdue, until it is closed or killed.
func (p *proc) listen() {
	events := p.s.Events(context.Background())
	p.w.running.Go(func() {
		for e := range events {
			if e.Kind == chronos.EventJobOverdue && !p.killed() {
				p.w.log.overdue(p, e)
			}
			if e.Dropped > 0 {
				p.deaf.Store(true)
			}
		}
	})
}

func (l *log) overdue(p *proc, e chronos.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.note(p.String(), e.Job, "OVERDUE since %s", clock(nanos(e.At)))
	l.alarms = append(l.alarms, alarm{p, e.Job, nanos(e.At), now()})
}

// checkOverdue checks the alarms about overdue jobs. Each must be right, and each process may
// report it once. A job that was overdue for long must have been reported.
//
// It looks only at jobs that were put once, because it cannot be seen from outside which of several
// edits counted.
func (k *checker) checkOverdue(id string, j *jobDump) {
	p := k.planOf(j, 1)
	if len(j.versions) != 1 || p == nil || p.Within == 0 {
		return
	}
	from := k.countsFrom(j)
	said := map[int64][]*proc{}
	for _, a := range k.log.alarms {
		if a.job != id {
			continue
		}
		k.log.count("alarms checked", 1)
		if slices.Contains(said[a.by], a.proc) {
			k.fault("overdue", id, a.at, "%s says twice that it is overdue since %s", a.proc, clock(a.by))
		}
		said[a.by] = append(said[a.by], a.proc)
		k.checkAlarm(a, p.Within, from)
	}
	if slices.ContainsFunc(k.byJob[id], func(c *call) bool { return c.op == "pause" || c.op == "resume" }) {
		return // a paused job is not overdue, so no alarm can be demanded
	}
	for i, f := range from {
		until := k.w.pausedAt
		if i+1 < len(from) {
			until = min(until, from[i+1]) // what goes on while all are paused may succeed yet
		}
		if deadline := f + int64(p.Within); len(said[deadline]) == 0 {
			k.checkMissingAlarm(id, deadline, until)
		}
	}
}

// checkAlarm checks that an alarm is justified. Its deadline (a.by) must have passed, and must count
// from a resume or from one of resets, the sorted times of the job's put and successes. Only a
// single node is sure to know of a later success.
func (k *checker) checkAlarm(a alarm, within time.Duration, resets []int64) {
	singleNode := !slices.ContainsFunc(k.w.all, func(p *proc) bool { return p.name != k.w.all[0].name })
	countedFrom := a.by - int64(within)
	next, found := slices.BinarySearch(resets, countedFrom)
	if found {
		next++
	}
	switch {
	case !found && !k.resumed(a.job, countedFrom):
		k.fault("overdue", a.job, a.at, "%s says that it is overdue since %s, and nothing had happened %v before", a.proc, clock(a.by), within)
	case a.at < a.by:
		k.fault("overdue", a.job, a.at, "%s says too early that it is overdue since %s", a.proc, clock(a.by))
	case singleNode && next < len(resets) && resets[next] <= a.by:
		k.fault("overdue", a.job, a.at, "%s says that it is overdue since %s, and it had succeeded at %s", a.proc, clock(a.by), clock(resets[next]))
	}
}

// countsFrom lists, in order, when a job's SucceedWithin period began: at the put, and at each
// success.
func (k *checker) countsFrom(j *jobDump) []int64 {
	out := []int64{nanos(j.versions[0].At)}
	for _, r := range j.rows {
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
		return c.op == "resume" && c.begin <= at && (c.acked() && at <= c.end || c.unsure || c.endPos == 0)
	})
}

// checkMissingAlarm judges a job that was overdue from by to until without an alarm. That is a fault if
// most members were running, and lost no events, for long enough to report it.
func (k *checker) checkMissingAlarm(id string, by, until int64) {
	late := by + int64(2*k.w.pro.Lease+5*time.Second) // a node waits for a lease when it is out of touch
	if until <= late {
		return
	}
	there := 0
	for _, p := range k.w.all {
		stopped, died := p.stopped.Load(), p.died.Load()
		if p.opened != 0 && p.opened < by && (stopped == 0 || stopped > late) && (died == 0 || died > late) && !p.deaf.Load() {
			there++
		}
	}
	if there > len(k.w.names)/2 {
		k.fault("overdue", id, by, "nobody says that it is overdue from %s to %s, and %d processes were there", clock(by), clock(until), there)
	}
}
