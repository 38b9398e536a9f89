package chronos

import (
	"context"
	"sync/atomic"
	"time"
)

// definingRun keeps the jobs of Func and Define declared during one call of Run.
type definingRun struct {
	s      *Scheduler
	starts *startRuns
	began  time.Time
	early  int                  // calls before Run
	spared atomic.Bool          // a stored job waits for a late call
	logged map[*definedJob]bool // late calls with a mistake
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
	return &definingRun{s: s, starts: starts, began: time.Now(), early: len(l.all), logged: map[*definedJob]bool{}}
}

// end lets late calls return that still wait.
func (r *definingRun) end() {
	l := r.s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.caughtUp)
	l.caughtUp = nil
}

// declareFirst declares the jobs from before Run. If one of them has a mistake, it changes nothing.
func (r *definingRun) declareFirst(ctx context.Context) error {
	if r.early == 0 {
		return nil
	}
	_, jobs, _ := r.s.defined.split()
	if err := r.s.checkDefined(jobs); err != nil {
		return err
	}
	if err := r.s.defined.mistakes(); err != nil {
		return err
	}
	if err := r.s.declareDefined(ctx, r.removes); err != nil {
		return err
	}
	return r.s.defined.mistakes() // another node may have taken a job meanwhile
}

// removes decides about a stored job that no call has named so far.
func (r *definingRun) removes(stored Job) bool {
	mayComeLate := r.early == 0 || stored.Labels[lateLabel] != ""
	if !mayComeLate || time.Since(r.began) >= lateGrace {
		return true
	}
	r.spared.Store(true)
	return false
}

// follow declares the jobs of late calls until ctx ends. It removes those that no call has named by lateGrace.
func (r *definingRun) follow(ctx context.Context) {
	for failed := false; ; {
		var again <-chan time.Time
		switch {
		case failed:
			again = time.After(redeclarePause)
		case r.spared.Swap(false):
			again = time.After(lateGrace - time.Since(r.began))
		}
		select {
		case <-r.s.defined.added:
		case <-again:
		case <-ctx.Done():
			return
		}
		err := r.catchUp(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			r.s.log.Warn("chronos: cannot declare the jobs of Func and Define yet; trying again", "error", err)
		}
		failed = err != nil
	}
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
	if err := s.declareDefined(ctx, r.removes); err != nil {
		return err
	}
	good, _, bad := l.split()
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
