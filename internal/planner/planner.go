package planner

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// batchMax limits how many commands one pass collects.
	batchMax = 4_000
	// sleepMax limits a sleep, so that the planner notices a change of the wall clock.
	sleepMax = int64(time.Second)
	// sleepMaxSimulated is the same limit for a clock that nobody changes.
	sleepMaxSimulated = int64(24 * time.Hour)
	// unplannableDelay is how long the planner puts a job aside that cannot be planned.
	unplannableDelay = int64(time.Minute)
	// retryDelay is the pause after a proposal that failed.
	retryDelay = 100 * time.Millisecond
)

// Config is what a planner needs from its scheduler.
type Config struct {
	View      func(func(*store.Reader) error) error
	Propose   func(context.Context, []*raftfsm.Command) ([]*raftfsm.Result, error)
	Schedules *schedule.Cache
	LookAhead time.Duration
	Retention Retention // of jobs that set none of their own
	// Now is the wall clock. Nil: time.Now.
	Now func() time.Time
	// SimulatedClock means that nothing but time moves the clock, and that the time-zone data stays the
	// same. Then the planner checks both rarely, and also runs retention rarely. It is for
	// simulated years, which would spend most of their time on these checks.
	SimulatedClock bool
	// DiskFull reports whether only jobs with RunOnFullDisk can start. Nil: they all can.
	DiskFull func() bool
	Logger   *slog.Logger
}

// Planner turns the due index into Fire commands.
type Planner struct {
	cfg            Config
	agenda         agenda
	firstDueFinder firstDueFinder
	janitor        *janitor
	indexer        *indexer
	clock          *clock
	wake           chan struct{}
	diskFull       bool // the disk was full in the newest pass
}

// New returns a planner. It does nothing until Run.
func New(cfg Config) *Planner {
	p := &Planner{cfg: cfg, janitor: newJanitor(cfg), indexer: newIndexer(cfg), clock: newClock(), wake: make(chan struct{}, 1)}
	p.agenda.reset()
	p.firstDueFinder.reset()
	return p
}

// Observe tells the parts of the planner what an applied batch of commands has changed, and wakes the planner
// if there may be new work. Every node calls it, although only one plans. It never blocks.
func (p *Planner) Observe(eff *raftfsm.Effects) {
	// Note the jobs that may have old records to remove, and those changed by a node whose clock is ahead.
	// Only the node that plans needs this. Another one checks all jobs when it takes over.
	if thisNodePlans := p.janitor.observe(eff); thisNodePlans {
		p.clock.noteChangesDatedInFuture(eff, p.now())
	}
	p.firstDueFinder.observe(eff)
	p.indexer.observe(eff)
	if replacesState(eff) {
		p.agenda.reset()
		p.wakeUp()
	} else if p.agenda.observe(eff) {
		p.wakeUp()
	}
}

// replacesState reports whether a batch has replaced the whole state.
func replacesState(eff *raftfsm.Effects) bool {
	snapshotInstalled, backupRestored := eff.Restored, eff.Loaded
	return snapshotInstalled || backupRestored
}

// wakeUp makes the planner begin a pass now.
func (p *Planner) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Trouble returns the jobs that cannot be planned, and why.
func (p *Planner) Trouble() map[string]string {
	p.agenda.mu.Lock()
	defer p.agenda.mu.Unlock()
	return maps.Clone(p.agenda.whyUnplannable)
}

// Run plans until ctx ends. It starts with a look at the whole due index. It returns when all
// goroutines that it started have ended.
func (p *Planner) Run(ctx context.Context) {
	p.agenda.reset()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { p.janitor.run(ctx) })
	tasks.Go(func() { p.indexer.run(ctx) })
	tasks.Go(func() { p.adjustDueTimes(ctx) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-timer.C:
		}
		if err := p.pass(ctx); err != nil && ctx.Err() == nil {
			p.logRetry(err)
			if !sleep(ctx, retryDelay) {
				return
			}
		}
		timer.Reset(p.idleTime())
	}
}

// logRetry logs that planning has failed and is tried again.
func (p *Planner) logRetry(err error) {
	p.cfg.Logger.Log(context.Background(), raftfsm.RetryLevel(err), "chronos: planning is held up and will be tried again", "error", err)
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// idleTime returns how long the planner can sleep until it has to act. The sleep is limited, so that
// the planner notices when somebody sets the wall clock.
func (p *Planner) idleTime() time.Duration {
	_, wakeAt := p.agenda.nextTimes(int64(p.cfg.LookAhead))
	now, longest := p.now(), sleepMax
	if p.cfg.SimulatedClock {
		longest = sleepMaxSimulated
	}
	if wakeAt > now+longest {
		return time.Duration(longest)
	}
	return time.Duration(max(wakeAt-now, 0))
}

// pass plans everything that is due by now plus the look-ahead.
func (p *Planner) pass(ctx context.Context) error {
	work, err := p.collect()
	if err != nil {
		return err
	}
	if len(work) == 0 {
		return nil
	}
	return p.propose(ctx, work)
}

// item is one command, and the due entry it answers.
type item struct {
	entry    store.DueEntry
	cmd      *raftfsm.Command
	priority int32
}

// isBarrier reports whether the command is the empty one that lets the state machine continue its
// work. Only that one answers no due entry.
func (it item) isBarrier() bool { return it.entry.Kind == 0 }

// byDueThenPriority orders work by due time. Among equal due times the highest priority comes first, and
// so receives free capacity first.
func byDueThenPriority(a, b item) int {
	return cmp.Or(cmp.Compare(a.entry.At, b.entry.At), cmp.Compare(b.priority, a.priority))
}

// collect returns the commands for all that is due within the look-ahead, earliest first. It reads
// the due index, and the entries that were put aside until now. If the state machine has left
// work for the next log entry, collect adds a Barrier, an empty command.
func (p *Planner) collect() ([]item, error) {
	p.refreshDiskFull()
	now := p.now()
	until := now + int64(p.cfg.LookAhead)
	from, toRevisit, machineHasWorkLeft := p.agenda.startScan(now)
	// Where the next pass starts to read, and the due time for which the planner wakes up next. These
	// values apply if the scan reaches the end of the index.
	nextScanFrom, firstUnplanned := until+1, int64(maxTime)
	var work []item
	err := p.cfg.View(func(r *store.Reader) error {
		for _, e := range toRevisit {
			p.plan(r, e, now, &work)
		}
		return r.Due(from, func(e store.DueEntry) (bool, error) {
			if e.At > until || len(work) >= batchMax {
				nextScanFrom, firstUnplanned = min(e.At, until+1), e.At
				return false, nil
			}
			if !p.agenda.isPutAside(e) {
				p.plan(r, e, now, &work)
			}
			return true, nil
		})
	})
	if err != nil { // the next pass repeats all of this one
		nextScanFrom = from
		for _, e := range toRevisit {
			p.agenda.revisitAt(e, now)
		}
	}
	p.agenda.endScan(nextScanFrom, firstUnplanned)
	slices.SortStableFunc(work, byDueThenPriority)
	if machineHasWorkLeft && (p.diskFull || err != nil) { // a later pass sends the Barrier
		p.agenda.barrierStillNeeded()
	} else if machineHasWorkLeft {
		work = append(work, item{cmd: &raftfsm.Command{Now: now, Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}})
	}
	return work, err
}

// plan adds the command for one entry of the due index to work. If the entry has to wait, plan puts
// it aside for a later pass.
func (p *Planner) plan(r *store.Reader, e store.DueEntry, now int64, work *[]item) {
	if p.diskFull && !runsOnFullDisk(r, e.Job) {
		p.agenda.revisitAt(e, now+fullDiskDelay) // so that it does not block the jobs that do run
		return
	}
	if earliest := earliestCommitTime(e); earliest > now {
		p.agenda.revisitAt(e, earliest)
		return
	}
	if cmd, priority := p.commandFor(r, e, now); cmd != nil {
		*work = append(*work, item{e, cmd, priority})
	}
}

// earliestCommitTime returns from when on the command for a due entry may be committed. Most are
// committed ahead of their time, so that no disk write delays the start.
func earliestCommitTime(e store.DueEntry) int64 {
	switch e.Kind {
	case store.DueResume, store.DueRate:
		return e.At // committed ahead, it would end the pause or the rate limit too early
	case store.DueTrigger:
		return e.At // until then, the trigger may still be moved or canceled
	case store.DueDeadline:
		return e.At + 1 // the execution may still start at e.At
	}
	return minTime
}

// commandFor returns the command for an entry of the due index, nil if the entry is outdated or has
// to wait. Only a Fire has a priority, that of its job.
func (p *Planner) commandFor(r *store.Reader, e store.DueEntry, now int64) (cmd *raftfsm.Command, priority int32) {
	cmd = &raftfsm.Command{Now: now}
	switch e.Kind {
	case store.DueResume:
		return p.endPause(r, e, now), 0
	case store.DueRate: // a rate limit may let more executions start
		concurrencyKey := e.Exec // this kind of entry has no execution, and reuses the field
		cmd.Body = &raftfsm.Command_CheckRate{CheckRate: &raftfsm.CheckRate{Key: concurrencyKey, At: e.At}}
	case store.DueTick: // the next due time of the job's schedule
		var fire *raftfsm.Fire
		if fire, priority = p.fireOrPutAside(r, e, now); fire == nil {
			return nil, 0
		}
		cmd.Body = &raftfsm.Command_Fire{Fire: fire}
	case store.DueReady: // the next attempt of an execution may start
		cmd.Body = &raftfsm.Command_Ready{Ready: &raftfsm.Ready{Job: e.Job, Execution: e.Exec, ReadyAt: e.At}}
	case store.DueDeadline: // an execution has not started in time
		cmd.Body = &raftfsm.Command_Ready{Ready: &raftfsm.Ready{Job: e.Job, Execution: e.Exec, ReadyAt: e.At, Deadline: true}}
	case store.DueTrigger: // a trigger that was made for a later time
		cmd.Body = &raftfsm.Command_StartTriggers{StartTriggers: &raftfsm.StartTriggers{Job: e.Job, ExpectAt: e.At}}
	}
	return cmd, priority
}

// fireOrPutAside returns the Fire for a job that is due and the job's priority, or nil if there is nothing
// to commit now. After an error it puts the entry aside, so that other jobs continue: briefly
// if the store cannot be read, for longer if the job's schedule is invalid.
func (p *Planner) fireOrPutAside(r *store.Reader, e store.DueEntry, now int64) (*raftfsm.Fire, int32) {
	fire, priority, err := p.planFire(r, e, now)
	var invalid *scheduleError
	if err != nil && !errors.As(err, &invalid) {
		p.agenda.revisitAt(e, now+int64(retryDelay))
		p.logRetry(err)
		return nil, 0
	}
	if err != nil {
		p.putAsideUnplannable(e, now, err)
		return nil, 0
	}
	if fire != nil {
		p.agenda.clearTrouble(e.Job)
	}
	return fire, priority
}

// putAsideUnplannable keeps a job that cannot be planned away from the planner for unplannableDelay. The other
// jobs continue, and Trouble returns this one.
func (p *Planner) putAsideUnplannable(e store.DueEntry, now int64, err error) {
	p.agenda.revisitAt(e, now+unplannableDelay)
	if p.agenda.setTrouble(e.Job, err.Error()) {
		p.cfg.Logger.Error("chronos: job cannot be scheduled, put it again with a valid definition", "job", e.Job, "error", err)
	}
}

// propose commits the commands of work. Each handles something that is due (an entry), or is a barrier: an
// empty command that lets the state machine continue unfinished work. After an error, the planner's next
// pass plans them all again. An entry whose command was refused is planned again after a delay.
func (p *Planner) propose(ctx context.Context, work []item) error {
	cmds := make([]*raftfsm.Command, len(work))
	for i, it := range work {
		cmds[i] = it.cmd
	}
	results, err := p.cfg.Propose(ctx, cmds)
	if err != nil {
		for _, it := range work {
			if it.isBarrier() {
				p.agenda.barrierStillNeeded()
				continue
			}
			p.agenda.rescanFrom(it.entry.At)
		}
		return err
	}
	p.putAsideRefused(work, results)
	return nil
}
