package planner

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/lives"
	"github.com/chronos-go/chronos/store"
)

// Retention begins a minute after the planner, when the clock is set, the jobs are declared, and the runs that are late
// have started. But if the last run of the planner has not lasted that long, this one may not either, and begins with it.

const (
	// scansAtStart is how many times jobsPerScan jobs that round checks.
	scansAtStart = 10
	// overtime is how long it may hold up the end of a run, if the last runs have all cut it short.
	overtime = time.Second
)

// countRun counts this run as short in advance, and returns how many short runs came before it.
func (p *Planner) countRun() (before int) {
	p.cfg.Notes().Edit(func(n *lives.Notes) {
		before = n.ShortRuns
		n.ShortRuns++
	})
	return before
}

// catchUp is the round of retention that follows a short run. It does not give way to the planner, which may be behind
// for all of each run.
func (j *janitor) catchUp(run context.Context) error {
	if mustWait := j.cfg.Notes().Begin(lives.Retention, 0); mustWait {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(run), overtime)
		defer cancel()
		if err := j.pruneAtStart(ctx); ctx.Err() == nil {
			return err
		}
	}
	return j.pruneAtStart(run)
}

// pruneAtStart begins with the steps that continue where the last run has ended.
func (j *janitor) pruneAtStart(ctx context.Context) error {
	j.patience = 0
	if err := j.removeOldEvents(ctx); err != nil {
		return err
	}
	if err := j.continueScan(ctx); err != nil {
		return err
	}
	if _, err := j.pruneExpired(ctx, &news{}); err != nil {
		j.expiredBefore = minTime
		return err
	}
	j.cfg.Notes().Done(lives.Retention)
	return nil
}

// continueScan applies retention to the jobs after those that earlier runs have checked.
func (j *janitor) continueScan(ctx context.Context) (err error) {
	var scanned int
	j.cfg.Notes().Edit(func(n *lives.Notes) { scanned = n.JobsScanned })
	if j.scanFrom, err = j.jobAt(scanned); err != nil {
		return err
	}
	for i := 0; i < scansAtStart && ctx.Err() == nil; i++ {
		if j.scanFrom == "" { // the scan begins anew
			scanned = 0
		}
		work, err := j.findJobsToPrune(nil, false, true)
		if err != nil {
			return err
		}
		if err := j.commitUntilDone(ctx, work); err != nil {
			return err
		}
		scanned += jobsPerScan
		j.cfg.Notes().Edit(func(n *lives.Notes) { n.JobsScanned = scanned })
		if j.scanFrom == "" {
			break
		}
	}
	return ctx.Err()
}

// jobAt returns the ID of the job that has so many before it, or "" if there is none.
func (j *janitor) jobAt(position int) (found string, err error) {
	err = j.cfg.View(func(r *store.Reader) error {
		return r.Jobs("", func(id string, _ func() (*store.Job, error)) (bool, error) {
			if position == 0 {
				found = id
			}
			position--
			return position >= 0, nil
		})
	})
	return found, err
}
