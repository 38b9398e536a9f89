package planner

import (
	"context"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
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

// adjustTodo is what one round of adjustDueTimes leaves to the next.
type adjustTodo struct {
	fullScans int  // how often all jobs still have to be checked
	retrySoon bool // the next round begins after adjustRetry
}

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
	todo := adjustTodo{fullScans: 1}
	for {
		if p.cfg.Schedules.Refresh(p.cfg.time()) {
			p.cfg.Logger.Info("chronos: time-zone data has changed; computing next due times again")
			todo.fullScans = 2 // a due time computed from the old data may be committed during the first scan
		}
		setBack, jobsChangedByFastClock := p.clock.takeChanges()
		if setBack != nil {
			todo.fullScans = max(todo.fullScans, 1)
		}
		if todo.fullScans > 0 {
			p.tryCorrectAllJobs(ctx, setBack, &todo)
		}
		p.tryCorrectJobsOfFastNode(ctx, jobsChangedByFastClock, &todo)
		wait := every
		if todo.retrySoon {
			wait = adjustRetry
			todo.retrySoon = false
		}
		if !p.clock.waitForChange(ctx, wait) {
			return
		}
	}
}

// tryCorrectJobsOfFastNode tries once to correct due times that a node with a fast clock has set. If that
// does not succeed, the next round tries these jobs again, and checks all others, too.
func (p *Planner) tryCorrectJobsOfFastNode(ctx context.Context, jobs map[string]bool, todo *adjustTodo) {
	switch changedMeanwhile, err := p.correctJobsOfFastNode(ctx, jobs); {
	case err != nil && ctx.Err() == nil:
		p.logRetry(err)
	case changedMeanwhile:
		todo.retrySoon = true
	default:
		return
	}
	p.clock.retryJobsLater(jobs)
	todo.fullScans = max(todo.fullScans, 1)
}

// tryCorrectAllJobs makes one scan that corrects the next due times of all jobs. If it fails or leaves some
// out, the next round repeats it. setBack is nil unless the clock was set back.
func (p *Planner) tryCorrectAllJobs(ctx context.Context, setBack *clockSetBack, todo *adjustTodo) {
	switch jobsLeft, err := p.correctAllJobs(ctx, setBack); {
	case err != nil && ctx.Err() == nil:
		p.logRetry(err)
	case !jobsLeft:
		todo.fullScans--
		return
	case setBack != nil:
		setBack.scannedBefore = true
	}
	p.clock.retryLater(setBack)
	todo.retrySoon = true
}

// correctAllJobs corrects each next due time that is wrong because the clock was set back or time-zone
// data has changed. observed is the set-back that this process has seen, if any. again asks for another scan.
func (p *Planner) correctAllJobs(ctx context.Context, observed *clockSetBack) (again bool, err error) {
	if observed != nil {
		return p.correctAfterSetBack(ctx, observed)
	}
	inferred, ownClockUnset, err := p.inferSetBackFromLog(p.now()) // for example, before a restart
	switch {
	case ownClockUnset: // wait until this machine has learned the time
		return true, err
	case err != nil:
		return false, err
	case inferred != nil:
		return p.correctAfterSetBack(ctx, inferred)
	}
	_, again, err = p.correctInBatches(ctx, nil) // only time-zone data can have changed
	return again, err
}

// correctAfterSetBack brings forward all that would wait too long after a fast clock was set back: queues,
// retries, start deadlines, rate limits and schedules. again means that a job was changed meanwhile, and needs
// another scan.
func (p *Planner) correctAfterSetBack(ctx context.Context, setBack *clockSetBack) (again bool, err error) {
	if setBack.scannedBefore { // most jobs have continued since then, and must not move into the past
		setBack.rewindTo = p.now()
	}
	if err := p.rewindQueues(ctx, setBack); err != nil {
		return false, err
	}
	if err := p.shortenWaits(setBack, p.now()); err != nil {
		return false, err
	}
	if err := p.recheckRates(ctx, p.now()); err != nil {
		return false, err
	}
	moved, again, err := p.correctInBatches(ctx, setBack)
	if err != nil {
		return false, err
	}
	if certainAndNew := setBack.trustOwnClock && !setBack.scannedBefore; certainAndNew || moved > 0 {
		p.cfg.Logger.Warn("chronos: the clock had run ahead and was set back; jobs continue by the time that it shows now",
			"duration", time.Duration(setBack.amount).Round(time.Second), "count", moved,
			"advice", "run NTP; see https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#the-clock-was-wrong")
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
		moved += n
		again = again || stale
		from = next
		if from == "" {
			return moved, again, nil
		}
		if sleep.For(ctx, time.Millisecond) != nil { // leaves time to start the jobs that are due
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
	if err := p.rewindQueues(ctx, setBack); err != nil {
		return false, err
	}
	var work []*raftfsm.Command
	err = p.cfg.View(func(r *store.Reader) error {
		series := &SeriesReader{Reader: r}
		for id := range jobs {
			work = append(work, p.dueTimeCorrections(series, id, now, setBack)...)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	moved, again, err := p.commitCorrections(ctx, work)
	if moved > 0 && p.clock.mayLog("another clock") {
		p.cfg.Logger.Warn("chronos: the clock of another node runs ahead; jobs that it has changed go by the leader's clock",
			"duration", time.Duration(setBack.amount).Round(time.Second), "count", moved,
			"advice", "run NTP on all nodes; Member.ClockSkew in Status shows which clock is wrong")
	}
	return again, err
}

// findCorrections looks at some series, starting at the position from. It returns the commands for each whose
// next due time does not match its schedule, and the position at which to continue, "" after the last.
func (p *Planner) findCorrections(from string, now int64, setBack *clockSetBack) (work []*raftfsm.Command, next string, err error) {
	err = p.viewInOrder(func(r *store.Reader) (err error) {
		var ids []string
		ids, next, err = listSomeSeries(r, from)
		series := &SeriesReader{Reader: r}
		for _, id := range ids {
			work = append(work, p.dueTimeCorrections(series, id, now, setBack)...)
		}
		return err
	})
	return work, next, err
}

// visitSomeJobs calls visit for up to jobsPerScan jobs, starting at the ID from. It returns the ID at which
// to continue, "" after the last job.
func visitSomeJobs(r *store.Reader, from string, visit func(id string, decode func() (*store.Job, error)) error) (next string, err error) {
	visited := 0
	err = r.Jobs(from, func(id string, decode func() (*store.Job, error)) (more bool, _ error) {
		if visited == jobsPerScan {
			next = id
			return false, nil
		}
		visited++
		return true, visit(id, decode)
	})
	return next, err
}

// dueTimeCorrections reads a job, and returns the commands that correct its next due time, if that is wrong.
// setBack is nil unless the clock was set back.
func (p *Planner) dueTimeCorrections(r *SeriesReader, id string, now int64, setBack *clockSetBack) []*raftfsm.Command {
	c, ok := p.newJobCorrector(r, id, now)
	if !ok {
		return nil
	}
	aboutToFire := c.st.NextDue != 0 && c.st.NextDue <= now+int64(p.cfg.LookAhead)
	switch {
	case isPausedForMove(c.st): // an earlier correction has stopped halfway
		return c.finishMoveByPause()
	case c.st.Paused || aboutToFire: // resuming or firing computes a new due time anyway
		return nil
	}
	return c.correct(setBack)
}

// newJobCorrector reads a job and its schedule. ok is false if it has no schedule, or cannot be read: the
// planner reports that when the job is due.
func (p *Planner) newJobCorrector(r *SeriesReader, id string, now int64) (c jobCorrector, ok bool) {
	job, st, err := r.asJob(id)
	if err != nil || st == nil || job.Definition.Schedule == "" {
		return c, false
	}
	sched, err := scheduleAfterMoves(r.Reader, p.cfg.Schedules, id, StoredJob{Job: job, State: st}, now)
	return jobCorrector{r: r.Reader, schedules: p.cfg.Schedules, id: id, job: job, st: st, sched: sched, now: now}, err == nil
}

// jobCorrector makes the commands that adjust one job to a corrected clock or to new time-zone data.
type jobCorrector struct {
	r         *store.Reader
	schedules *schedule.Cache
	id        string
	job       *store.Job
	st        *store.Schedule
	sched     *schedule.Schedule
	now       int64
}

// correct returns the commands that adjust the job to a clock that was set back (setBack, nil if it was
// not). If it needs none, correct returns those that adjust it to the present time-zone data.
func (c *jobCorrector) correct(setBack *clockSetBack) []*raftfsm.Command {
	if setBack == nil || !setBack.mayRewind(c.job, c.st, c.now) {
		return c.correctZone(max(c.now, latestTimeReached(c.r, c.job, c.st))) // never back to a time that it has handled
	}
	if cmds := c.rewind(setBack); len(cmds) > 0 {
		return cmds
	}
	return c.correctZone(c.now)
}

// command wraps a Fire in a command that is dated now.
func (c *jobCorrector) command(fire *raftfsm.Fire) *raftfsm.Command {
	return &raftfsm.Command{Now: c.now, Body: &raftfsm.Command_Fire{Fire: fire}}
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
