package chronos

import (
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/roster"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A job exists as long as a live node has it in its code, with the definition of the newest such node. Nodes come and go
// without a call of this one, so Run keeps comparing the stored jobs with the rosters. It leaves what a person has
// edited or deleted as it is.

// settleEvery is how often it does so.
const settleEvery = 2 * time.Second

// settle corrects what other nodes have left behind. While there is nothing to correct, it only reads.
func (r *definingRun) settle(ctx context.Context) error {
	s := r.s
	all, err := s.readRosters()
	if _, token := all.Published(); err != nil || token == 0 { // keepRoster publishes it again
		return err
	}
	if r.sawUnlisted && !all.SomeUnlisted() { // nothing says what such a node has changed
		r.looked = false
		r.noteResult(ctx, r.declare(ctx))
		return nil
	}
	r.sawUnlisted = all.SomeUnlisted()
	wrong, err := r.findWrongJobs(all)
	if err != nil {
		return err
	}
	orphaning := all.Orphaning()
	hasNewOrphans := slices.ContainsFunc(orphaning, func(lock string) bool { return !slices.Contains(r.orphaning, lock) })
	if len(wrong) > 0 || hasNewOrphans {
		pass := definePass{puts: func(d *definedJob, stored *store.Job, all roster.All) bool {
			return wrong[d] && (isMissing(stored) || !all.Overrule(d.entry))
		}}
		if hasNewOrphans {
			pass.removes = r.removes
		}
		if _, err := s.declareDefined(ctx, pass); err != nil {
			return err
		}
	}
	r.orphaning = orphaning
	for d := range wrong {
		r.overruled[d] = false
	}
	return nil
}

// findWrongJobs returns the calls whose jobs another node has removed, or has left with its own definition. A person's
// edit of that definition goes with it.
func (r *definingRun) findWrongJobs(all roster.All) (map[*definedJob]bool, error) {
	good, _ := r.s.defined.split()
	wrong := map[*definedJob]bool{}
	return wrong, r.s.view(func(state *store.Reader) error {
		for _, d := range good {
			stored, removed, err := d.read(state)
			if err != nil {
				return err
			}
			if overruled := all.Overrule(d.entry); overruled || stored == nil {
				r.overruled[d] = overruled
			} else if entry := roster.NewEntry(d.job.ID, stored.Definition); r.overruled[d] || entry != d.entry && all.Made(entry) {
				wrong[d] = true
			}
			if removed {
				wrong[d] = true
			}
		}
		return nil
	})
}

// read returns the stored job of a call, nil if there is none. removed reports whether a declaration has removed or
// retired it. A node does that if it does not know of this one: it has no roster, or this one was cut off.
func (d *definedJob) read(r *store.Reader) (stored *store.Job, removed bool, err error) {
	if stored, err = r.Job(d.job.ID); err != nil || !stored.GetDeleted() {
		return stored, raftfsm.Retired(stored.GetDefinition()), err
	}
	last, err := r.Version(d.job.ID, stored.Version-1) // the deletion is a version, too
	return nil, raftfsm.Retired(last.GetDefinition()), err
}

// wasRemoved reports whether a declaration has removed or retired the job of a call.
func (s *Scheduler) wasRemoved(d *definedJob) (removed bool) {
	err := s.view(func(r *store.Reader) (err error) {
		_, removed, err = d.read(r)
		return err
	})
	return removed && err == nil
}

// isMissing reports whether there is no job, or one that only waits for its removal.
func isMissing(stored *store.Job) bool { return stored == nil || raftfsm.Retired(stored.Definition) }
