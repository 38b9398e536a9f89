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
	zoneCheckEvery      = time.Minute
	checkEverySimulated = 24 * time.Hour // with Config.SimulatedClock; also for the check of the clock
	// adjustRetry is how soon the planner looks again if a job could not be moved.
	adjustRetry = 10 * time.Second
)

// adjustDueTimes keeps the jobs' next due times in step with the clock and with the time-zone data,
// until ctx ends. It scans all jobs when it starts, when the clock was set back, and when the data
// has changed.
func (p *Planner) adjustDueTimes(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { p.watchClock(ctx) })
	every := zoneCheckEvery
	if p.cfg.SimulatedClock {
		every = checkEverySimulated
	}
	for scansLeft := 1; ; {
		wait := every
		if p.cfg.Schedules.Refresh(p.cfg.time()) {
			p.cfg.Logger.Info("chronos: time-zone data has changed; computing next due times again")
			scansLeft = 2 // a Fire made from the old data may be committed during the first scan
		}
		setBack, jobsChangedByFastClock := p.clock.takeChanges()
		if setBack != nil {
			scansLeft = max(scansLeft, 1)
		}
		if scansLeft > 0 {
			if p.tryCorrectAllJobs(ctx, setBack) {
				scansLeft--
			} else {
				wait = min(wait, adjustRetry)
			}
		}
		done, retrySoon := p.tryCorrectJobsOfFastNode(ctx, jobsChangedByFastClock)
		if retrySoon {
			wait = min(wait, adjustRetry)
		}
		if !done {
			scansLeft = max(scansLeft, 1)
		}
		if !p.clock.waitForChange(ctx, wait) {
			return
		}
	}
}

// tryCorrectJobsOfFastNode is for jobs that were changed on a node whose clock runs ahead, so that their
// next due times may be too late. It tries once to correct those times. If that fails, it queues the jobs
// for another try. retrySoon means that there was no error, only a concurrent change to a job.
func (p *Planner) tryCorrectJobsOfFastNode(ctx context.Context, jobs map[string]bool) (done, retrySoon bool) {
	changedMeanwhile, err := p.correctJobsOfFastNode(ctx, jobs)
	if err != nil && ctx.Err() == nil {
		p.logRetry(err)
		p.clock.retryJobsLater(jobs)
		return false, false
	}
	if changedMeanwhile {
		p.clock.retryJobsLater(jobs)
		return false, true
	}
	return true, false
}

// tryCorrectAllJobs makes one try to correct the next due times of all jobs. If another is needed, it
// keeps setBack for that, and returns false. setBack is nil unless the clock was set back.
func (p *Planner) tryCorrectAllJobs(ctx context.Context, setBack *clockSetBack) (done bool) {
	incomplete, err := p.correctAllJobs(ctx, setBack)
	if err != nil && ctx.Err() == nil {
		p.logRetry(err)
		p.clock.retryLater(setBack)
		return false
	}
	if incomplete && setBack != nil { // the scan came to its end, but has left some jobs
		p.clock.retryLater(setBack.markedAsScanned())
	}
	return !incomplete
}

// correctAllJobs corrects each next due time that is wrong because the clock was set back or
// time-zone data has changed. again means that another scan is needed, because the clock is not
// set yet or a job was changed meanwhile.
func (p *Planner) correctAllJobs(ctx context.Context, setBack *clockSetBack) (again bool, err error) {
	justObserved := setBack != nil && setBack.trustOwnClock && !setBack.scannedBefore
	if setBack == nil { // it may have happened unseen, for example before a restart
		var ownClockUnset bool
		if setBack, ownClockUnset, err = p.inferSetBackFromLog(p.now()); err != nil || ownClockUnset {
			return ownClockUnset, err
		}
	} else if setBack.scannedBefore { // jobs that were put or resumed since that scan must not move into the past
		setBack.rewindTo = p.now()
	}
	if setBack != nil { // retries, start deadlines and rate limits also wait for times by the wrong clock
		if err := p.shortenWaits(setBack, p.now()); err != nil {
			return false, err
		}
		if err := p.recheckRates(ctx, p.now()); err != nil {
			return false, err
		}
	}
	moved, again, err := p.correctInBatches(ctx, setBack)
	if err != nil {
		return false, err
	}
	if justObserved || (setBack != nil && moved > 0) {
		p.cfg.Logger.Warn("chronos: the clock had run ahead and was set back; jobs continue by the time that it shows now",
			"duration", time.Duration(setBack.amount).Round(time.Second), "count", moved)
	}
	return again, nil
}

// correctInBatches goes through all jobs, some at a time, and corrects their next due times. setBack is
// nil unless the clock was set back. again means that a job was changed meanwhile, and needs another look.
func (p *Planner) correctInBatches(ctx context.Context, setBack *clockSetBack) (moved int, again bool, err error) {
	for from := ""; ; {
		work, next, err := p.findCorrections(from, p.now(), setBack)
		if err != nil {
			return 0, false, err
		}
		n, stale, err := p.commitCorrections(ctx, work)
		if err != nil {
			return 0, false, err
		}
		moved, again = moved+n, again || stale
		if from = next; from == "" {
			return moved, again, nil
		}
		if !sleep(ctx, time.Millisecond) { // leaves time to start the jobs that are due
			return 0, false, ctx.Err()
		}
	}
}

// commitCorrections commits commands that correct jobs, and returns how many jobs got another next due
// time. stale means that a command was refused, because somebody else has changed its job meanwhile.
func (p *Planner) commitCorrections(ctx context.Context, work []*raftfsm.Command) (corrected int, stale bool, err error) {
	if len(work) == 0 {
		return 0, false, nil
	}
	results, err := p.cfg.Propose(ctx, work)
	if err != nil {
		return 0, false, err
	}
	for i, res := range results {
		switch {
		case res.Code != raftfsm.Code_CODE_OK:
			stale = true
		case changesNextDue(work[i]):
			corrected++
		}
	}
	return corrected, stale, nil
}

// changesNextDue reports whether a command gives its job another next due time. A Resume always sets
// one. A Fire replaces the current one, ExpectDue, by NextDue.
func changesNextDue(cmd *raftfsm.Command) bool {
	if fire := cmd.GetFire(); fire != nil {
		return fire.NextDue != fire.ExpectDue
	}
	return cmd.GetResume() != nil
}

// correctJobsOfFastNode corrects next due times that another node has set too far ahead, because its
// clock is fast. If that node wrote 13:00 into the log and it is 12:00 here, its jobs are treated as if
// the clock had been set back an hour. again means that a job was changed meanwhile, and needs another try.
func (p *Planner) correctJobsOfFastNode(ctx context.Context, jobs map[string]bool) (again bool, err error) {
	if len(jobs) == 0 {
		return false, nil
	}
	now := p.now()
	setBack, ownClockUnset, err := p.inferSetBackFromLog(now)
	if err != nil || setBack == nil || ownClockUnset {
		return false, err
	}
	setBack.trustOwnClock = true // between two nodes, the leader's clock counts as right
	var work []*raftfsm.Command
	err = p.cfg.View(func(r *store.Reader) error {
		for id := range jobs {
			decode := func() (*store.Job, error) { return r.Job(id) }
			work = append(work, p.dueTimeCorrections(r, id, decode, now, setBack)...)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	moved, again, err := p.commitCorrections(ctx, work)
	if moved > 0 && p.clock.mayLog("another clock") {
		p.cfg.Logger.Warn("chronos: the clock of another node runs ahead; jobs that it has changed go by the leader's clock",
			"duration", time.Duration(setBack.amount).Round(time.Second), "count", moved)
	}
	return again, err
}

// findCorrections looks at some jobs, starting at the ID from. It returns the commands for each whose
// next due time does not match its schedule, and the ID at which to continue.
func (p *Planner) findCorrections(from string, now int64, setBack *clockSetBack) (work []*raftfsm.Command, next string, err error) {
	n := 0
	err = p.cfg.View(func(r *store.Reader) error {
		return r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
			if n == jobsPerScan {
				next = id
				return false, nil
			}
			n++
			work = append(work, p.dueTimeCorrections(r, id, decode, now, setBack)...)
			return true, nil
		})
	})
	return work, next, err
}

// dueTimeCorrections returns the commands that correct a job's next due time after the time-zone data
// has changed or the clock was set back; none if it is right. setBack is nil unless the clock was set
// back. Jobs that cannot be read, or are about to fire, are left to planFire.
func (p *Planner) dueTimeCorrections(r *store.Reader, id string, decode func() (*store.Job, error), now int64, setBack *clockSetBack) []*raftfsm.Command {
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
	if isPausedForMove(st) { // an earlier correction has stopped halfway
		return finishMoveByPause(id, job, st, sched, now)
	}
	aboutToFire := st.NextDue != 0 && st.NextDue <= now+int64(p.cfg.LookAhead)
	if st.Paused || aboutToFire {
		return nil
	}
	handledUpTo := latestTimeReached(r, job, st) // the job must not become due before this
	if setBack != nil && setBack.mayRewind(job, st, now) {
		if cmds := p.rewindSchedule(r, id, job, st, sched, setBack, now); len(cmds) > 0 {
			return cmds
		}
		handledUpTo = min(handledUpTo, now) // later times are from the wrong clock
	}
	if job.Definition.FixedDelay > 0 || st.NextDue == 0 { // no due time that depends on a time zone
		return nil
	}
	if fire := zoneCorrection(sched, id, job, st, handledUpTo, now); fire != nil {
		return []*raftfsm.Command{{Now: now, Body: &raftfsm.Command_Fire{Fire: fire}}}
	}
	return nil
}

// latestTimeReached returns the latest time that a job is known to have reached: its last due time,
// its last edit, or the newest time in the log. New time-zone data must not make it due before
// that.
func latestTimeReached(r *store.Reader, job *store.Job, st *store.Schedule) int64 {
	return max(st.LastDue, job.UpdatedAt, r.Applied().GetLogTime())
}

// zoneCorrection checks a job's stored next due time, which new time-zone data may have made wrong. It is
// wrong if sched no longer has that time, or has an earlier one still to come. If it is right, the result
// is nil.
//
// Otherwise the result is a Fire command that runs nothing. It sets the first due time after both now and
// handledUpTo, up to which the job's due times are done. It also records as missed the past due times that
// only the new data has.
func zoneCorrection(sched *schedule.Schedule, id string, job *store.Job, st *store.Schedule, handledUpTo, now int64) *raftfsm.Fire {
	next := nextAfter(sched, max(handledUpTo, now))
	hasEarlier := next != 0 && next < st.NextDue
	if sched.Due(time.Unix(0, st.NextDue)) && !hasEarlier {
		return nil
	}
	fire := emptyFire(id, job, st)
	fire.NextDue = next
	if missed := unrecordedPastDueTimes(sched, job, st, now); missed != nil {
		fire.Spans = []*raftfsm.Span{missed}
	}
	return fire
}

// unrecordedPastDueTimes returns the range of a job's due times that have passed without a record, nil
// if there are none. The caller has found that the time-zone data has changed, so that is the reason
// recorded: for example, new data moves today's run from 10:00 to 9:00 UTC, and it is 9:30.
// The job must have a next due time.
func unrecordedPastDueTimes(sched *schedule.Schedule, job *store.Job, st *store.Schedule, now int64) *raftfsm.Span {
	recordedUpTo := st.LastDue
	firstMissed := nextAtOrAfter(sched, max(recordedUpTo+1, scheduleAppliesFrom(job, st)))
	if firstMissed == 0 || firstMissed > now {
		return nil
	}
	span := &raftfsm.Span{From: firstMissed, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_ZONE}
	span.Count, span.To, span.More = countDue(sched, firstMissed, now, recountMax)
	return span
}

// scheduleAppliesFrom returns from when on a job's current schedule counts: just after its last edit, or
// from its next due time if the edit has kept an overdue one. The job must have a next due time.
func scheduleAppliesFrom(job *store.Job, st *store.Schedule) int64 {
	return min(job.UpdatedAt+1, st.NextDue)
}

// nextAtOrAfter returns the first due time that is not before from, 0 if there is none.
func nextAtOrAfter(sched *schedule.Schedule, from int64) int64 { return nextAfter(sched, from-1) }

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
