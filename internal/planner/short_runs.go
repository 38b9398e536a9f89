package planner

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/store"
)

// Retention begins a minute after the planner, when the clock is set, the jobs are declared, and the runs that are late
// have started. But if the last run of the planner has not lasted that long, this one may not either, and begins with it.

const (
	// scansAtStart is how many times jobsPerScan jobs that round checks.
	scansAtStart = 10
	// overtime is how long it may hold up the end of a run, if the last runs have all cut it short.
	overtime = time.Second
	// trustedGap is how far that round believes the clock, which may not be set yet, beyond a reading of a minute ago or more.
	trustedGap = 24 * time.Hour
)

// A lastRun is what a run of the planner knows of the one before it.
type lastRun struct {
	wasShort bool
	reading  time.Time // of the clock, a minute ago or more; zero if there is none
}

// noteRun counts this run as short in advance.
func (p *Planner) noteRun() (last lastRun) {
	p.cfg.Notes().Edit(func(n *duties.Notes) {
		if now := p.cfg.time(); now.Sub(n.NewReading).Abs() >= pruneEvery {
			n.OldReading = n.NewReading
			n.NewReading = now
		}
		last = lastRun{wasShort: n.ShortRuns > 0 && !p.cfg.SimulatedClock, reading: n.OldReading}
		n.ShortRuns++
	})
	return last
}

// present returns the time from which retention counts ages.
func (j *janitor) present() time.Time {
	now := j.cfg.time()
	if !j.trustedUntil.IsZero() && now.After(j.trustedUntil) {
		return j.trustedUntil
	}
	return now
}

// catchUp is the round of retention that follows a short run. It does not give way to the planner, which may be behind
// for all of each run.
func (j *janitor) catchUp(run context.Context, last lastRun) error {
	if err := j.updateLimits(); err != nil {
		return err
	}
	if !last.reading.IsZero() {
		j.trustedUntil = last.reading.Add(trustedGap)
		defer func() { j.trustedUntil = time.Time{} }()
	}
	if j.cfg.Notes().Begin(duties.Retention, 0) { // the start must wait for this duty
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
	j.cfg.Notes().Done(duties.Retention)
	return nil
}

// continueScan applies retention to the jobs after those that earlier runs have checked.
func (j *janitor) continueScan(ctx context.Context) (err error) {
	var scanned int
	j.cfg.Notes().Edit(func(n *duties.Notes) { scanned = n.JobsScanned })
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
		j.cfg.Notes().Edit(func(n *duties.Notes) { n.JobsScanned = scanned })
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
