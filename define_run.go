package chronos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/internal/roster"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// definingRun keeps the jobs of Func and Define declared during one call of Run.
type definingRun struct {
	s      *Scheduler
	starts *startRuns
	began  time.Time
	early  []*definedJob // the calls before Run

	declared  bool                 // the list at least once
	failed    bool                 // the last try must be repeated
	looked    bool                 // it has looked for stored jobs that no call names
	lookAgain time.Time            // it has spared one of them until then; zero if it has spared none
	logged    map[*definedJob]bool // late calls with a mistake

	// For settle:
	sawUnlisted bool                 // a node without a roster was live at the last look
	orphaning   []string             // it has looked for the jobs that these rosters have left behind
	overruled   map[*definedJob]bool // at the last look, another node's definition applied
	unsettled   lasting.Condition
}

// beginDefining makes further calls of Func and Define late ones. Call end after it.
func (s *Scheduler) beginDefining(starts *startRuns) *definingRun {
	l := s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caughtUp = make(chan struct{})
	for _, d := range l.all {
		d.refusal = nil // the state may have changed since the last Run
	}
	return &definingRun{s: s, starts: starts, began: time.Now(), early: slices.Clone(l.all), logged: map[*definedJob]bool{}, overruled: map[*definedJob]bool{}}
}

// end lets late calls return that still wait.
func (r *definingRun) end() {
	l := r.s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.caughtUp)
	l.caughtUp = nil
}

// declareFirst declares the jobs from before Run. If one of them has a mistake, it changes nothing. A full disk is
// no error: the stored jobs run meanwhile, and one of them may be there to free it.
func (r *definingRun) declareFirst(ctx context.Context) error {
	if len(r.early) == 0 {
		return nil
	}
	if err := errors.Join(r.s.checkDefined(ctx), r.s.defined.errorOf(r.early...)); err != nil {
		return err
	}
	err := r.declare(ctx)
	if errors.Is(err, ErrDiskFull) {
		r.noteResult(ctx, err)
		return nil
	}
	return errors.Join(err, r.s.defined.errorOf(r.early...)) // another node may have taken a job meanwhile
}

// declare puts the jobs for which no other node has a newer definition. The first time, it looks for jobs to remove.
func (r *definingRun) declare(ctx context.Context) error {
	pass := definePass{beginsRun: !r.declared, puts: func(d *definedJob, stored *store.Job, all roster.All) bool {
		return isMissing(stored) || !all.Overrule(d.entry)
	}}
	if !r.looked {
		pass.removes = r.removes
	}
	all, err := r.s.declareDefined(ctx, pass)
	if all == nil {
		return err
	}
	if o := &r.s.options; all.HighestRevision() > o.Revision && !r.declared {
		r.s.log.Warn("chronos: a live node has declared a higher revision; its definitions apply to the jobs that both have",
			"owner", o.Owner, "node", o.Node, "revision", o.Revision, "higher_revision", all.HighestRevision())
	}
	r.declared, r.looked, r.sawUnlisted = true, true, all.SomeUnlisted()
	good, _ := r.s.defined.split()
	for _, d := range good {
		r.overruled[d] = all.Overrule(d.entry)
	}
	return nil
}

// removes decides about a stored job that no node has named so far. If a program may be about to, the job stays until
// lateGrace after the start of that program. One with something to lose also waits for the replacement of its node.
func (r *definingRun) removes(stored Job, all roster.All) bool {
	callsAreLate := len(r.early) == 0 || r.s.defined.count() > len(r.early)
	var wait time.Duration
	if callsAreLate || stored.Labels[lateLabel] != "" || stored.State.Paused {
		if wait = lateGrace - time.Since(r.began); wait <= 0 && all.SomePublishedWithin(lateGrace, r.s.now()) {
			wait = lateGrace / 2
		}
	}
	if hasStateToLose(stored) {
		wait = max(wait, all.MayReturnWithin(roster.NewEntry(stored.ID, nil)))
	}
	if until := time.Now().Add(wait); wait > 0 && (r.lookAgain.IsZero() || until.Before(r.lookAgain)) {
		r.lookAgain = until
	}
	return wait <= 0
}

// hasStateToLose reports whether a job would do harm if it were removed and defined again: it would run although it is
// paused or has had its runs, be refused because its schedule has ended, or have lost its items.
func hasStateToLose(j Job) bool {
	if j.State.Retiring { // this node has to watch it, too: the one that has retired it may go
		return false
	}
	if j.Schedule.IsZero() {
		return j.State.Paused || j.State.Unfinished > 0
	}
	return j.State.Paused || j.MaxRuns > 0 || j.State.Exhausted
}

// removeSpared looks once more at the jobs that removes has spared.
func (r *definingRun) removeSpared(ctx context.Context) error {
	r.lookAgain = time.Time{}
	_, err := r.s.declareDefined(ctx, definePass{removes: r.removes})
	if err != nil {
		r.looked = false
	}
	return err
}

// follow declares the jobs of late calls, and follows the other nodes, until ctx ends.
func (r *definingRun) follow(ctx context.Context) {
	for {
		var again, graceIsOver, settle <-chan time.Time
		if r.failed {
			again = time.After(redeclarePause)
		} else if r.declared && r.s.options.Cluster != nil {
			settle = time.After(settleEvery)
		}
		if !r.lookAgain.IsZero() {
			graceIsOver = time.After(time.Until(r.lookAgain))
		}
		select {
		case <-r.s.defined.added:
			r.noteResult(ctx, r.catchUp(ctx))
		case <-again:
			r.noteResult(ctx, r.catchUp(ctx))
		case <-graceIsOver:
			r.noteResult(ctx, r.removeSpared(ctx))
		case <-settle:
			if err := r.settle(ctx); ctx.Err() == nil {
				r.unsettled.Retried(r.s.log, raftfsm.RetryLevel(err), err, cannotDeclare)
			}
		case <-ctx.Done():
			return
		}
	}
}

const cannotDeclare = "chronos: cannot declare the jobs of Func and Define yet; trying again"

// noteResult notes whether a try has failed, and logs the first of a series that does.
func (r *definingRun) noteResult(ctx context.Context, err error) {
	if err != nil && !r.failed && ctx.Err() == nil {
		r.s.log.Warn(cannotDeclare, "error", err)
	}
	r.failed = err != nil
}

// catchUp does for the late calls so far what the start of Run does for the others.
func (r *definingRun) catchUp(ctx context.Context) error {
	s, l := r.s, r.s.defined
	l.mu.Lock()
	defer close(l.caughtUp)
	l.caughtUp = make(chan struct{})
	l.mu.Unlock()

	if err := s.agent.AnnounceHandlers(); err != nil {
		return err
	}
	if err := r.declare(ctx); err != nil {
		return err
	}
	good, bad := l.split()
	for _, d := range bad {
		if !r.logged[d] {
			r.logged[d] = true
			s.log.Error("chronos: a call of Func or Define has a mistake, so its job is not declared", "error", l.errorOf(d))
		}
	}
	var ids []string
	for _, d := range good {
		if d.job.RunAtStart && d.declared.Load() {
			ids = append(ids, d.job.ID)
		}
	}
	return r.starts.run(ctx, ids)
}
