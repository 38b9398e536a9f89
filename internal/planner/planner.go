package planner

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/fakeclock"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// batchMax limits how many commands one pass collects. The most urgent job waits for at most one pass.
	batchMax = 1_200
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
	View            func(func(*store.Reader) error) error
	Propose         func(context.Context, []*raftfsm.Command) ([]*raftfsm.Result, error)
	Schedules       *schedule.Cache
	LookAhead       time.Duration
	Retention       Retention // of jobs that set none of their own
	ChosenRetention Retention // the same without the defaults
	// ReadRetention returns the present value of Retention, which other programs can change. Nil: it never changes.
	ReadRetention func(*store.Reader) (Retention, error)
	// Now is the wall clock. Nil: time.Now.
	Now func() time.Time
	// SimulatedClock means that nothing but time moves the clock, and that the time-zone data stays the
	// same. Then the planner checks both rarely, and also runs retention rarely. It is for
	// simulated years, which would spend most of their time on these checks.
	SimulatedClock bool
	// SharesEntries lets the runs of groups start up to 100 ms late if many follow each other closely.
	SharesEntries bool
	// Notes returns what earlier processes have left. Nil: there were none.
	Notes func() *duties.Notebook
	// BeforePass lets a test decide when a pass begins. It may be nil.
	BeforePass func()
	// DiskFull reports whether only jobs with RunOnFullDisk can start. Nil: they all can.
	DiskFull func() bool
	// StateFull is the same for the due times of schedules only.
	StateFull func() bool
	Logger    *slog.Logger
}

// Planner turns the due index into Fire commands.
type Planner struct {
	cfg            Config
	agenda         agenda
	attendance     attendance
	crowd          crowd
	hold           hold
	density        density
	payloads       payloadCount // of the current pass
	series         SeriesReader // likewise
	passLength     int          // how many tasks the next pass takes; 0 means batchMax
	overload       logonce.Condition
	firstDueFinder firstDueFinder
	janitor        *janitor
	indexer        *indexer
	clock          *clock
	slots          slotCheck
	wake           chan struct{}
	sharesWakeUps  bool // with the node's other checks; on a fake clock they cost nothing
	diskFull       bool // the disk was full in the newest pass
	stateFull      bool // likewise Config.StateFull
}

// New returns a planner. It does nothing until Run.
func New(cfg Config) *Planner {
	if cfg.Notes == nil {
		notes := &duties.Notebook{}
		cfg.Notes = func() *duties.Notebook { return notes }
	}
	p := &Planner{cfg: cfg, indexer: newIndexer(cfg), clock: newClock(), wake: make(chan struct{}, 1)}
	p.janitor = newJanitor(cfg, p.Behind)
	p.slots.changed = make(chan struct{}, 1)
	p.sharesWakeUps = !fakeclock.InUse()
	p.overload.Patience = overloadPatience
	p.agenda.reset()
	p.hold.reset(false)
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
		p.slots.observe(eff)
	} else {
		p.attendance.observeLeader(eff, p.now())
	}
	p.firstDueFinder.observe(eff)
	p.indexer.observe(eff)
	if p.hold.observe(eff, p.now()) {
		p.wakeUp()
	}
	if replacesState(eff) || eff.Returned {
		p.agenda.reset()
		p.wakeUp()
	} else if p.agenda.observe(eff, p.now()) {
		p.wakeUp()
	}
}

// replacesState reports whether a batch has replaced the whole state.
func replacesState(eff *raftfsm.Effects) bool {
	snapshotInstalled := eff.Restored
	backupRestored := eff.Loaded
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

// Run plans until ctx ends. It starts at the beginning of the due index. It returns when all
// goroutines that it started have ended.
func (p *Planner) Run(ctx context.Context) { p.RunAfter(ctx, nil) }

// RunAfter is Run, but timers wait until hold has returned; see hold.go. hold may be nil.
func (p *Planner) RunAfter(ctx context.Context, hold func(context.Context)) {
	p.agenda.reset()
	defer p.agenda.reset() // a node that does not plan lines nothing up
	defer p.overload.Forget()
	defer p.hold.reset(false)
	defer func() { p.attendance.sign(p.now(), 0) }()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	last := p.noteRun()
	if p.beginHold(hold != nil) {
		tasks.Go(func() {
			if hold(ctx); ctx.Err() == nil {
				p.hold.end()
				p.wakeUp()
			}
		})
	}
	tasks.Go(func() { p.janitor.run(ctx, last) })
	tasks.Go(func() { p.indexer.run(ctx) })
	tasks.Go(func() { p.adjustDueTimes(ctx) })
	tasks.Go(func() { p.freeSlots(ctx) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-timer.C:
		}
		if p.cfg.BeforePass != nil {
			p.cfg.BeforePass()
		}
		var err error
		p.attend(func() { err = p.pass(ctx) })
		if err != nil && ctx.Err() == nil {
			p.logRetry(err)
			if sleep.For(ctx, retryDelay) != nil {
				return
			}
		}
		idle := p.idleTime()
		if err == nil && idle > 0 {
			p.noteTimersStarted()
		}
		p.attendance.sign(p.now(), idle)
		p.logOverload()
		timer.Reset(idle)
	}
}

// logRetry logs that planning has failed and is tried again.
func (p *Planner) logRetry(err error) {
	p.cfg.Logger.Log(context.Background(), raftfsm.RetryLevel(err), "chronos: planning is held up and will be tried again", "error", err)
}

// idleTime returns how long the planner can sleep until it has to act. The sleep is limited, so that
// the planner notices when somebody sets the wall clock.
func (p *Planner) idleTime() time.Duration {
	wakeAt := min(p.agenda.wakeAt(int64(p.cfg.LookAhead)), p.hold.wakeAt())
	now := p.now()
	longest := sleepMax
	if wakeAt > now+sleepMax && p.sharesWakeUps {
		longest = int64(aligned.Until(time.Duration(sleepMax)))
	}
	if p.cfg.SimulatedClock {
		longest = sleepMaxSimulated
	}
	if wakeAt > now+longest {
		return time.Duration(longest)
	}
	return time.Duration(max(wakeAt, now) - now)
}
