package planner

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// During a hold, the planner starts no timer: no due time, delayed item, retry or end of a sleep. It is at work meanwhile,
// so the hold is no outage, and causes no misfire.
//
// A hold must lose no work. So the timers of a job wait for at most half of the time that is left until the job's next
// loss: an expiry, a deadline, or a further due time, which would take the place of the one that waits. They go on
// together, because other executions of the job may wait behind a timer.

// A hold is the beginning of a run of the planner.
type hold struct {
	isOn    atomic.Bool
	isNoted bool        // Notes.HeldTimers is set; only the planner's goroutine uses it
	isOwn   atomic.Bool // the present start has set it; a cluster may begin to plan more than once

	mu        sync.Mutex
	timers    map[string][]task // by job
	releaseAt map[string]int64  // by job, if it has something to lose
	next      int64             // the earliest of those times among the jobs with timers
}

// beginHold reports whether this run holds timers. It does not if the last start has ended before they could go on, or a
// process that always lives briefly would start none.
func (p *Planner) beginHold(isWanted bool) bool {
	h := &p.hold
	p.cfg.Notes().Edit(func(n *duties.Notes) { h.isNoted = n.HeldTimers })
	h.reset(isWanted && (!h.isNoted || h.isOwn.Load()))
	return h.isOn.Load()
}

// EndStart tells that the scheduler's Run has ended, so a further hold belongs to another start.
func (p *Planner) EndStart() { p.hold.isOwn.Store(false) }

func (h *hold) reset(isOn bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timers = map[string][]task{}
	h.releaseAt = map[string]int64{}
	h.next = noneKnown
	h.isOn.Store(isOn)
}

func (h *hold) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isOn.Store(false)
	h.releaseAt = nil
	h.next = minTime
}

// noteTimersStarted is called whenever nothing is due.
func (p *Planner) noteTimersStarted() {
	if p.hold.isNoted && !p.hold.isOn.Load() && p.hold.wakeAt() == noneKnown {
		p.hold.isNoted = false
		p.cfg.Notes().Edit(func(n *duties.Notes) { n.HeldTimers = false })
	}
}

// holds reports whether a task is a timer that has to wait, and keeps it then.
func (p *Planner) holds(r *store.Reader, e task, now int64) bool {
	h := &p.hold
	if !h.isOn.Load() || (e.Kind != store.DueTick && e.Kind != store.DueTrigger && e.Kind != store.DueReady) {
		return false
	}
	h.noteLoss(e.Job, p.nextLoss(r, e, now), now)
	if !h.keep(e, now) {
		return false
	}
	if !h.isNoted {
		h.isNoted = true
		h.isOwn.Store(true)
		p.cfg.Notes().Edit(func(n *duties.Notes) { n.HeldTimers = true })
	}
	return true
}

func (h *hold) keep(e task, now int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	at, hasLimit := h.releaseAt[e.Job]
	if !h.isOn.Load() || (hasLimit && at <= now) {
		return false
	}
	h.timers[e.Job] = append(h.timers[e.Job], e)
	if hasLimit {
		h.next = min(h.next, at)
	}
	return true
}

// release returns the timers that have waited long enough.
func (h *hold) release(now int64) (timers []task) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.next > now {
		return nil
	}
	h.next = noneKnown
	for job, ofJob := range h.timers {
		if at, hasLimit := h.releaseAt[job]; !h.isOn.Load() || (hasLimit && at <= now) {
			timers = append(timers, ofJob...)
			delete(h.timers, job)
		} else if hasLimit {
			h.next = min(h.next, at)
		}
	}
	return timers
}

// wakeAt returns when release has timers.
func (h *hold) wakeAt() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.next
}

// noteLoss notes that a job loses work at a time, and reports whether that shortens the wait of its timers. A loss that
// lies in the past is no reason to hurry.
func (h *hold) noteLoss(job string, at, now int64) bool {
	if at == noneKnown || at < now {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	halfway := now + (at-now)/2
	if earlier, has := h.releaseAt[job]; !h.isOn.Load() || (has && earlier <= halfway) {
		return false
	}
	h.releaseAt[job] = halfway
	if len(h.timers[job]) == 0 {
		return false
	}
	h.next = min(h.next, halfway)
	return true
}

// noteEntry is noteLoss for an entry of the due index, which has each expiry, and the deadlines in queues.
func (h *hold) noteEntry(e store.DueEntry, now int64) bool {
	return (e.Kind == store.DueExpiry || e.Kind == store.DueDeadline) && h.isOn.Load() && h.noteLoss(e.Job, e.At, now)
}

// observe notes the losses that threaten new executions, and reports whether the planner should wake up.
func (h *hold) observe(eff *raftfsm.Effects, now int64) (wake bool) {
	if !h.isOn.Load() {
		return false
	}
	for _, added := range eff.DueEntries {
		wake = h.noteEntry(added.Entry, now) || wake
	}
	for i := range eff.Changes {
		if c := &eff.Changes[i]; c.Kind == raftfsm.ExecutionCreated && c.Execution.GetWait() == store.Wait_WAIT_TRIGGER {
			wake = h.noteLoss(c.Job, lossAfter(cmp.Or(c.Execution.TriggerTime, c.Execution.ReadyAt), c.Definition.GetStartDeadline(), now), now) || wake
		}
	}
	return wake
}

// nextLoss returns when a timer loses work by a limit that the due index does not have, noneKnown if it never does.
func (p *Planner) nextLoss(r *store.Reader, e task, now int64) int64 {
	job, _ := r.Job(e.Job) // planning the task reports what cannot be read
	def := definitionFor(r, e.DueEntry, job)
	switch {
	case def == nil:
		return noneKnown
	case e.Kind == store.DueTick:
		return p.nextLossOfSeries(e, def, now)
	case e.Kind == store.DueReady:
		x, _ := r.Execution(e.Job, e.Exec)
		if x.GetAttempts() > 0 {
			return lossAfter(x.FirstStart, def.Retry.GetMaxElapsed(), now)
		}
		return min(lossAfter(e.At, def.StartDeadline, now), lossAfter(x.GetDue(), def.CatchUpWindow, now))
	}
	loss := int64(noneKnown)
	if def.StartDeadline > 0 {
		_ = r.WaitingTriggers(e.Job, store.TriggerEntry{At: now - def.StartDeadline}, func(first store.TriggerEntry) (bool, error) {
			loss = lossAfter(first.At, def.StartDeadline, now)
			return false, nil
		})
	}
	return loss
}

func (p *Planner) nextLossOfSeries(e task, def *store.Definition, now int64) int64 {
	firstFrom := func(int64) int64 { return e.At }
	if sched, err := p.cfg.Schedules.Get(def.Schedule, store.SeriesID(e.Job, e.Exec)); err == nil && def.FixedDelay == 0 {
		firstFrom = func(from int64) int64 {
			if from <= e.At {
				return e.At
			}
			return nextAfter(sched, from-1)
		}
	}
	loss := int64(noneKnown)
	if further := firstFrom(max(now, e.At) + 1); further > e.At {
		loss = further
	}
	for _, within := range []int64{def.Expires, def.StartDeadline, def.CatchUpWindow} {
		if within > 0 {
			loss = min(loss, lossAfter(firstFrom(now-within), within, now))
		}
	}
	return loss
}

// lossAfter returns the end of a period, or noneKnown if it has no beginning or no length, or is over.
func lossAfter(from, within, now int64) int64 {
	if from == 0 || within <= 0 || from+within < now {
		return noneKnown
	}
	return from + within
}
