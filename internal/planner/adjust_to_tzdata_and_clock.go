package planner

import (
	"context"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// How often the planner checks the machine's time-zone data.
const (
	zoneCheckEvery       = time.Minute
	zoneCheckEverySteady = 24 * time.Hour
	// adjustRetry is how soon the planner looks again if a job could not be moved.
	adjustRetry = 10 * time.Second
)

// adjustDueTimes keeps the jobs' next due times in step with the clock and with the time-zone data,
// which another program may update at any time. It looks at all jobs when it starts and when the
// clock was set back.
//
// After the data of a zone in use has changed, it looks twice: a fire that was made from the old
// data may be committed during the first look.
func (p *Planner) adjustDueTimes(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { p.watchClock(ctx) })
	every := zoneCheckEvery
	if p.cfg.SimulatedClock { // simulated time: the data stays the same
		every = zoneCheckEverySteady
	}
	for scansLeft := 1; ; {
		wait := every
		if p.cfg.Schedules.Refresh(p.cfg.time()) {
			p.cfg.Logger.Info("chronos: time-zone data has changed; computing next due times again")
			scansLeft = 2
		}
		setBack, changedAhead := p.clock.takeChanges()
		if setBack != nil {
			scansLeft = max(scansLeft, 1)
		}
		if scansLeft > 0 {
			incomplete, err := p.adjustAllJobs(ctx, setBack)
			switch {
			case err != nil && ctx.Err() == nil:
				p.logRetry(err)
				p.clock.retryLater(setBack)
				wait = min(wait, adjustRetry)
			case incomplete:
				p.clock.retryLater(setBack.repeat())
				wait = min(wait, adjustRetry)
			default:
				scansLeft--
			}
		}
		// Correct the jobs that a node with a fast clock has changed. If that does not succeed, a scan
		// of all jobs follows. A scan may doubt this clock (mayMoveBack), so their list is kept, too.
		if incomplete, err := p.adjustJobs(ctx, changedAhead); err != nil && ctx.Err() == nil {
			p.logRetry(err)
			p.clock.retryJobsLater(changedAhead)
			scansLeft = max(scansLeft, 1)
		} else if incomplete {
			p.clock.retryJobsLater(changedAhead)
			scansLeft, wait = max(scansLeft, 1), min(wait, adjustRetry)
		}
		if !p.clock.waitForChange(ctx, wait) {
			return
		}
	}
}

// adjustAllJobs moves each job whose next due time is wrong, because the clock was set back (back)
// or time-zone data has changed. again means that another look is needed, because the clock is not
// set yet or a job was changed meanwhile.
func (p *Planner) adjustAllJobs(ctx context.Context, back *clockSetBack) (again bool, err error) {
	if back == nil { // this process has seen no step, but the log may show one
		var clockUnset bool
		if back, clockUnset, err = p.compareWithLog(p.now()); err != nil || clockUnset {
			return clockUnset, err
		}
	} else if back.repeated { // jobs that were put or resumed since the first look must not move into the past
		back.since = p.now()
	}
	if back != nil { // retries, start deadlines and rate limits also wait for times by the wrong clock
		if err := p.shortenWaits(back, p.now()); err != nil {
			return false, err
		}
		if err := p.recheckRates(ctx, p.now()); err != nil {
			return false, err
		}
	}
	moved, again, err := p.moveMisplacedJobs(ctx, back)
	if err != nil {
		return false, err
	}
	if back != nil && (back.witnessed && !back.repeated || moved > 0) { // this process has just seen the step, or it affected a job
		p.cfg.Logger.Warn("chronos: the clock had run ahead and was set back; jobs continue by the time that it shows now",
			"duration", time.Duration(back.by).Round(time.Second), "count", moved)
	}
	return again, nil
}

// moveMisplacedJobs goes through all jobs, some at a time, and corrects their next due times. back is
// nil unless the clock was set back. again means that a job was changed meanwhile, and needs another look.
func (p *Planner) moveMisplacedJobs(ctx context.Context, back *clockSetBack) (moved int, again bool, err error) {
	for from := ""; ; {
		work, next, err := p.findMisplaced(from, p.now(), back)
		if err != nil {
			return 0, false, err
		}
		n, stale, err := p.proposeMoves(ctx, work)
		if err != nil {
			return 0, false, err
		}
		moved, again = moved+n, again || stale
		if from = next; from == "" {
			return moved, again, nil
		}
		if !sleep(ctx, time.Millisecond) { // fires come first
			return 0, false, ctx.Err()
		}
	}
}

// proposeMoves commits commands that move jobs, and returns how many jobs have moved. stale reports
// whether one of them was changed by another caller at the same time.
func (p *Planner) proposeMoves(ctx context.Context, work []*raftfsm.Command) (moved int, stale bool, err error) {
	if len(work) == 0 {
		return 0, false, nil
	}
	results, err := p.cfg.Propose(ctx, work)
	if err != nil {
		return 0, false, err
	}
	for i, res := range results {
		fire := work[i].GetFire()
		// A job moves by a pause and a Resume, or by a Fire that replaces its current due time (ExpectDue).
		setsDueTime := work[i].GetResume() != nil || fire != nil && fire.NextDue != fire.ExpectDue
		switch {
		case res.Code != raftfsm.Code_CODE_OK:
			stale = true
		case setsDueTime: // the others only pause, or correct records
			moved++
		}
	}
	return moved, stale, nil
}

// adjustJobs moves jobs back whose next due time was set by a clock that is ahead of this one. again
// means that a job was changed meanwhile, and needs another look.
func (p *Planner) adjustJobs(ctx context.Context, jobs map[string]bool) (again bool, err error) {
	if len(jobs) == 0 {
		return false, nil
	}
	now := p.now()
	back, isUnset, err := p.compareWithLog(now)
	if err != nil || back == nil || isUnset {
		return false, err
	}
	// Trust this clock over the other node's: act as if this process had seen that one being corrected.
	back.witnessed = true
	var work []*raftfsm.Command
	err = p.cfg.View(func(r *store.Reader) error {
		for id := range jobs {
			decode := func() (*store.Job, error) { return r.Job(id) }
			work = append(work, p.commandsToMove(r, id, decode, now, back)...)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	moved, again, err := p.proposeMoves(ctx, work)
	if moved > 0 && p.clock.mayLog("another clock") {
		p.cfg.Logger.Warn("chronos: the clock of another node runs ahead; jobs that it has changed go by the leader's clock",
			"duration", time.Duration(back.by).Round(time.Second), "count", moved)
	}
	return again, err
}

// findMisplaced looks at some jobs, starting at the ID from. It returns the commands for each whose
// next due time does not match its schedule, and the ID at which to continue.
func (p *Planner) findMisplaced(from string, now int64, back *clockSetBack) (work []*raftfsm.Command, next string, err error) {
	n := 0
	err = p.cfg.View(func(r *store.Reader) error {
		return r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
			if n == jobsPerScan {
				next = id
				return false, nil
			}
			n++
			work = append(work, p.commandsToMove(r, id, decode, now, back)...)
			return true, nil
		})
	})
	return work, next, err
}

// commandsToMove returns the commands that correct a job's next due time after the time-zone data has
// changed or the clock was set back; none if it is right. back is nil unless the clock was set back.
// Jobs that cannot be read, or are about to fire, are left to planFire.
func (p *Planner) commandsToMove(r *store.Reader, id string, decode func() (*store.Job, error), now int64, back *clockSetBack) []*raftfsm.Command {
	job, err := decode()
	if err != nil || job == nil || job.Deleted || job.Definition.Schedule == "" {
		return nil
	}
	st, err := r.Schedule(id)
	if err != nil || st == nil {
		return nil
	}
	sched, err := p.cfg.Schedules.Get(job.Definition.Schedule, id)
	if err != nil {
		return nil
	}
	if isPausedForMove(st) { // a planner has paused it to move it, and has not resumed it
		return finishMove(id, job, st, sched, now)
	}
	aboutToFire := st.NextDue != 0 && st.NextDue <= now+int64(p.cfg.LookAhead)
	if st.Paused || aboutToFire {
		return nil
	}
	reached := accountedUntil(r, job, st) // new time-zone data must not make the job due before this
	if back != nil && back.mayMoveBack(job, st, now) {
		if cmds := p.moveBack(r, id, job, st, sched, back, now); len(cmds) > 0 {
			return cmds
		}
		reached = min(reached, now) // later times are from the wrong clock
	}
	if job.Definition.FixedDelay > 0 || st.NextDue == 0 { // no due time that depends on a time zone
		return nil
	}
	if fire := fireToMove(sched, id, job, st, reached, now); fire != nil {
		return []*raftfsm.Command{{Now: now, Body: &raftfsm.Command_Fire{Fire: fire}}}
	}
	return nil
}

// accountedUntil returns the latest time that a job is known to have reached: its last due time,
// its last edit, or the newest time in the log. New time-zone data must not make it due before
// that.
func accountedUntil(r *store.Reader, job *store.Job, st *store.Schedule) int64 {
	return max(st.LastDue, job.UpdatedAt, r.Applied().GetLogTime())
}

// fireToMove returns a Fire that runs nothing and only corrects a job's next due time after the
// time-zone data has changed. It returns nil if the schedule still has that time, and no earlier one to
// come. Due times up to reached count as handled, so the new one lies after both reached and now.
// Passed due times that only the new data has are recorded as missed.
func fireToMove(sched *schedule.Schedule, id string, job *store.Job, st *store.Schedule, reached, now int64) *raftfsm.Fire {
	next := nextAfter(sched, max(reached, now))
	hasEarlier := next != 0 && next < st.NextDue
	if sched.Due(time.Unix(0, st.NextDue)) && !hasEarlier {
		return nil
	}
	fire := emptyFire(id, job, st)
	fire.NextDue = next
	if missed := missedByZoneChange(sched, job, st, now); missed != nil {
		fire.Spans = []*raftfsm.Span{missed}
	}
	return fire
}

// missedByZoneChange returns the range of due times that have passed without a record, because only
// new time-zone data gives them to the job. It returns nil if there are none.
func missedByZoneChange(sched *schedule.Schedule, job *store.Job, st *store.Schedule, now int64) *raftfsm.Span {
	// Count from the last edit, because the job may have had another schedule before. If the edit has
	// kept an earlier missed due time as NextDue, count from there; the -1 includes it.
	countAfter := min(job.UpdatedAt, st.NextDue-1)
	firstMissed := nextAfter(sched, max(st.LastDue, countAfter)) // up to LastDue, all are recorded
	if firstMissed == 0 || firstMissed > now {
		return nil
	}
	span := &raftfsm.Span{From: firstMissed, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_ZONE}
	span.Count, span.To, span.More = countDue(sched, firstMissed, now, recountMax)
	return span
}

// recountMax limits how many due times are counted after a change of time-zone data or clock.
const recountMax = 10_000

// nextAfter returns the first due time after a time, 0 if there is none.
func nextAfter(sched *schedule.Schedule, after int64) int64 {
	t, ok := sched.Next(time.Unix(0, after))
	if !ok {
		return 0
	}
	return t.UnixNano()
}
