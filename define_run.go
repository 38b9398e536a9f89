package chronos

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/store"
)

// definingRun keeps the jobs of Func and Define declared during one call of Run.
type definingRun struct {
	s      *Scheduler
	starts *startRuns
	began  time.Time
	early  []*definedJob // the calls before Run

	failed bool                 // the last try must be repeated
	looked bool                 // it has looked for stored jobs that no call names
	spared atomic.Bool          // one of them waits for a late call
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
	return &definingRun{s: s, starts: starts, began: time.Now(), early: slices.Clone(l.all), logged: map[*definedJob]bool{}}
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

// declare declares the jobs. It looks for jobs to remove the first time, and once more for those that it has spared.
func (r *definingRun) declare(ctx context.Context) error {
	graceIsOver := time.Since(r.began) >= lateGrace && r.spared.Swap(false)
	if graceIsOver {
		r.looked = false
	}
	done, err := r.s.declareDefined(ctx, r.removes, r.looked)
	r.looked = r.looked || done
	return err
}

// removes decides about a stored job that no call has named so far. If the program may be about to, the job stays
// for lateGrace, and beyond that while another node has its function.
func (r *definingRun) removes(stored Job) bool {
	callsAreLate := len(r.early) == 0 || r.s.defined.count() > len(r.early)
	switch mayComeLate := callsAreLate || stored.Labels[lateLabel] != "" || stored.State.Paused; {
	case !mayComeLate:
		return true
	case time.Since(r.began) < lateGrace:
		r.spared.Store(true)
		return false
	default:
		return stored.Labels[lateLabel] == "" || !r.s.anotherNodeHas(stored.Handler)
	}
}

// anotherNodeHas reports whether another live node has a handler, or may have it.
func (s *Scheduler) anotherNodeHas(handler string) (found bool) {
	err := s.view(func(r *store.Reader) error {
		return r.Sessions(func(node string, session *store.Session) (bool, error) {
			found = node != s.options.Node && !session.Expired && slices.Contains(session.Handlers, handler)
			return !found, nil
		})
	})
	return found || err != nil
}

// follow declares the jobs of late calls until ctx ends.
func (r *definingRun) follow(ctx context.Context) {
	for {
		var again <-chan time.Time
		switch {
		case r.failed:
			again = time.After(redeclarePause)
		case r.spared.Load():
			again = time.After(lateGrace - time.Since(r.began))
		}
		select {
		case <-r.s.defined.added:
		case <-again:
		case <-ctx.Done():
			return
		}
		r.noteResult(ctx, r.catchUp(ctx))
	}
}

// noteResult notes whether a try has failed, and logs the first of a series that does.
func (r *definingRun) noteResult(ctx context.Context, err error) {
	if err != nil && !r.failed && ctx.Err() == nil {
		r.s.log.Warn("chronos: cannot declare the jobs of Func and Define yet; trying again", "error", err)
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
