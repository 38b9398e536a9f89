package planner

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Retention says how much of a job's ledger is kept, and how many versions of its definition; 0 sets
// no limit.
type Retention struct {
	Age      time.Duration
	Count    uint64
	Versions uint64
}

const (
	pruneEvery          = time.Minute
	pruneEverySimulated = time.Hour
	// changesLookedAt is how many changes of a job are looked at for an old one. The first is the oldest,
	// unless a clock ran ahead.
	changesLookedAt = 100
	// slackShare lets a ledger grow a little beyond its limit, so that records are removed in
	// batches: a tenth, and at least slackMin.
	slackShare = 10
	slackMin   = 16
	// jobsPerScan is how many jobs prune checks in addition to the jobs in which an execution has ended, because
	// records also age in idle and deleted jobs.
	jobsPerScan = 2_000
	// giveWayMax limits the total time that one round of retention waits for a planner that is behind. It suffices
	// to start a million jobs that are due together. Without a limit, a lasting overload would fill the disk.
	giveWayMax  = 5 * time.Minute
	giveWayStep = time.Second
)

// rememberFor is how long at least a deleted job is remembered, whatever its retention. A Put of
// the same job must not run a due time again that has just passed. So rememberFor must be longer
// than latePutMax, with a margin because clocks may differ.
const rememberFor = int64(time.Hour)

// janitor proposes what retention demands. It only finds jobs and records, and reads the clock; the state
// machine decides which records to remove.
type janitor struct {
	cfg      Config
	behind   func() time.Duration // Planner.Behind
	patience time.Duration        // what this round has left of giveWayMax
	scanFrom string               // where the scan of all jobs continues
	// expiredBefore is where pruneExpired continues: it has seen all records that ended before this time.
	expiredBefore int64
	trustedUntil  time.Time // zero, except during catchUp

	mu      sync.Mutex
	running bool // run is active; otherwise observe notes nothing
	news    news
	flow    flow
	// expiredKeys is an upper bound for the keys of the records that pruneExpired may have seen, "" before its
	// first scan.
	expiredKeys string
}

// news is what has happened since the last round of retention.
type news struct {
	jobsWithEndedRuns packedIDs
	oldSuccesses      packedIDs // expired records that were kept as the previous success of an execution that has now ended
	stateReplaced     bool
}

func newJanitor(cfg Config, behind func() time.Duration) *janitor {
	return &janitor{cfg: cfg, behind: behind, expiredBefore: minTime}
}

// observe remembers the executions that have ended, for the next call of prune. It
// reports whether the janitor runs, which it does only on the node that plans.
func (j *janitor) observe(eff *raftfsm.Effects) (thisNodePlans bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.running {
		return false
	}
	j.news.stateReplaced = j.news.stateReplaced || replacesState(eff)
	j.flow.pruned += eff.Pruned
	for i := range eff.Changes {
		c := &eff.Changes[i]
		if c.Kind != raftfsm.ExecutionEnded {
			continue
		}
		j.flow.noteEnd(c.Job)
		j.news.jobsWithEndedRuns.add(c.Job)
		success := c.Execution.PreviousSuccessUpTo
		if raftfsm.NoPreviousSuccess < success && success < j.expiredKeys {
			j.news.oldSuccesses.add(store.JoinID(c.Job, success))
		}
	}
	return true
}

// run removes old records and events once a minute, until ctx ends. It has its own goroutine, so that this
// delays no fire.
func (j *janitor) run(ctx context.Context, last lastRun) {
	j.setRunning(true)
	defer j.setRunning(false)
	every := pruneEvery
	if j.cfg.SimulatedClock { // a test that skips years would spend most of its time here
		every = pruneEverySimulated
	}
	report := func(err error) {
		if err != nil && ctx.Err() == nil {
			j.cfg.Logger.Log(ctx, raftfsm.RetryLevel(err), "chronos: retention is held up and will be tried again", "error", err)
		}
	}
	if last.wasShort {
		report(j.catchUp(ctx, last))
	}
	noteLongRun := sync.OnceFunc(func() { j.cfg.Notes().Edit(func(n *duties.Notes) { n.ShortRuns = 0 }) })
	for sleep.For(ctx, every) == nil {
		if err := j.updateLimits(); err != nil {
			report(err)
			continue
		}
		report(j.prune(ctx))
		report(j.removeOldEvents(ctx))
		if ctx.Err() == nil {
			noteLongRun()
		}
	}
}

// updateLimits reads the limits for the next round.
func (j *janitor) updateLimits() error {
	if j.cfg.ReadRetention == nil {
		return nil
	}
	return j.cfg.View(func(r *store.Reader) (err error) {
		j.cfg.Retention, err = j.cfg.ReadRetention(r)
		return err
	})
}

// setRunning notes whether retention runs on this node, and forgets what it has seen so far.
func (j *janitor) setRunning(on bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.running = on
	j.news = news{}
	j.expiredBefore = minTime
	j.expiredKeys = ""
}

// takeNews returns what has happened since its last call.
func (j *janitor) takeNews() (taken news) {
	j.mu.Lock()
	defer j.mu.Unlock()
	taken = j.news
	j.news = news{}
	return taken
}

// prune runs one round of retention. It removes the old records that the query index lists. Then it checks the
// jobs in which an execution has ended since the last round, and jobsPerScan other jobs, so that all jobs get a
// turn.
func (j *janitor) prune(ctx context.Context) error {
	j.patience = giveWayMax
	j.giveWay(ctx)
	news := j.takeNews()
	byIndex, err := j.pruneExpired(ctx, &news)
	if err != nil {
		j.expiredBefore = minTime // the next round finds news.oldSuccesses in the index
		return err
	}
	for last := false; !last; {
		j.giveWay(ctx)
		jobs := news.jobsWithEndedRuns.takePart()
		last = news.jobsWithEndedRuns.isEmpty()
		work, err := j.findJobsToPrune(jobs, byIndex, last)
		if err == nil {
			err = j.commitUntilDone(ctx, work)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// giveWay waits while the planner is behind, so that retention does not slow down a crowd. Call it before reading
// the state, because a Prune carries limits that an edit can outdate.
func (j *janitor) giveWay(ctx context.Context) {
	for j.patience > 0 && j.behind() > 0 && sleep.For(ctx, giveWayStep) == nil {
		j.patience -= giveWayStep
	}
}

// findJobsToPrune returns the commands for jobs with too many or too old records. It looks at the given jobs
// and, with scan, at the next jobsPerScan jobs in the order of IDs. byIndex means that pruneExpired has already
// removed the old records of most of the given jobs, which saves searching them.
func (j *janitor) findJobsToPrune(jobs []string, byIndex, scan bool) ([]*raftfsm.Command, error) {
	var work []*raftfsm.Command
	now := j.present().UnixNano()
	check := func(r *store.Reader, id string, job *store.Job, byIndex bool) error {
		cmds, err := j.cleanupCommands(r, id, job, byIndex, now)
		work = append(work, cmds...)
		return err
	}
	err := j.cfg.View(func(r *store.Reader) error {
		r.InOrder()
		for _, id := range jobs {
			job, err := r.Job(id)
			if err != nil {
				return err
			}
			if err := check(r, id, job, byIndex); err != nil {
				return err
			}
		}
		if !scan {
			return nil
		}
		next, err := visitSomeJobs(r, j.scanFrom, func(id string, decode func() (*store.Job, error)) error {
			job, err := decode()
			if err != nil {
				return err
			}
			return check(r, id, job, false) // this finds what the index does not list, such as old changes
		})
		j.scanFrom = next
		return err
	})
	return work, err
}

// cleanupCommands returns the commands that clean up after a job. Normally they
// remove old records. For a deleted job with unfinished executions or paused groups it repeats the Delete, which ends
// them: the node that began the deletion may be gone.
func (j *janitor) cleanupCommands(r *store.Reader, id string, job *store.Job, byIndex bool, now int64) ([]*raftfsm.Command, error) {
	if job == nil {
		return nil, nil
	}
	st, err := r.Schedule(id)
	if err != nil || st == nil {
		return nil, err
	}
	maxAge := effectiveLimit(job.Definition.GetKeepAge(), int64(j.cfg.Retention.Age))
	mayReturn := store.OnlyKeepsPauses(st) && job.UpdatedAt >= retentionCutoff(job, maxAge, now)
	if job.Deleted && store.LeftToDelete(st) > 0 && !mayReturn {
		// HasExpect without a version means "only if no such job exists", so a new job with this ID stays.
		return []*raftfsm.Command{{Now: now, Body: &raftfsm.Command_Delete{Delete: &raftfsm.Delete{Job: id, HasExpect: true}}}}, nil
	}
	cmds, err := j.dropResultsCommands(r, id, job, st, now)
	if err != nil {
		return nil, err
	}
	prune, err := j.pruneCommandIfNeeded(r, id, job, st, byIndex, now)
	if prune != nil {
		cmds = append(cmds, prune)
	}
	return cmds, err
}
