package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/store"
)

// daysInBackup is how many executions each job has in the backup that is restored.
const daysInBackup = 30

// restoreCase compares a restore with a backup of the same state.
func restoreCase() bench {
	return bench{name: "restore", about: "daily jobs with a month of history: Restore until its index is complete, and Backup", mainFigure: "ratio",
		engines: []engine{{name: "chronos", run: restoreChronos}},
		goals:   []goal{{figure: "ratio", limit: 5}}}
}

// backUpMonth writes the backup of daily jobs whose executions really ran.
func backUpMonth(c *child) (err error) {
	s, err := c.open(chronos.Options{Dir: c.path("data"), Retention: keepAllRecords})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close(), os.RemoveAll(c.path("data"))) }()
	last := time.Now().Add(-time.Hour).Truncate(time.Hour).UTC() // so none is due for almost a day
	jobs := make([]chronos.Job, c.Settings.Sizes.Crowd)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprintf("customer/%08d", i), Handler: "noop", Schedule: chronos.Cron(fmt.Sprintf("0 %d * * *", last.Hour()))}
	}
	stop, err := s.putAndRun((&execCounter{}).handle, jobs)
	if err != nil {
		return err
	}
	month := chronos.BackfillRequest{From: last.AddDate(0, 0, 1-daysInBackup), To: last, Overlap: chronos.OverlapAllowAll}
	errs := make([]error, 128)
	var callers sync.WaitGroup
	for caller := range errs {
		callers.Go(func() {
			for i := caller; i < len(jobs) && errs[caller] == nil; i += len(errs) {
				_, err := s.Backfill(c.ctx, jobs[i].ID, month)
				errs[caller] = errors.Join(err, s.awaitEnds(c.ctx, jobs[i:i+1]))
			}
		})
	}
	callers.Wait()
	return errors.Join(errors.Join(errs...), stop(), s.backUpTo(c.ctx, c.path("backup")))
}

func (s *scheduler) backUpTo(ctx context.Context, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(s.Backup(ctx, file), file.Close())
}

// restoreChronos measures a restore until the last log entry that follows from it, and then a backup.
func restoreChronos(c *child) error {
	jobs := c.Settings.Sizes.Crowd
	prepared, err := c.prepareOnce("backup", fmt.Sprintf("backup-%d", jobs), nil)
	if err != nil {
		return err
	}
	s, err := c.open(chronos.Options{Dir: c.path("data"), Retention: keepAllRecords})
	if err != nil {
		return err
	}
	defer s.Close()
	restore, err := c.measureRestore(s, filepath.Join(prepared, "backup"))
	if err != nil {
		return err
	}
	if err := awaitQuiet(c.ctx); err != nil {
		return err
	}
	began, cpuTime := time.Now(), processorTime()
	if err := s.backUpTo(c.ctx, c.path("backup")); err != nil {
		return err
	}
	backup := time.Since(began)
	c.addFigure("backup", backup.Seconds(), "s")
	c.addFigure("backup cpu", (processorTime() - cpuTime).Seconds(), "s")
	c.addFigure("ratio", restore.Seconds()/backup.Seconds(), "×")
	if err := s.Close(); err != nil {
		return err
	}
	indexed, err := countIndexed(c.path("data"))
	c.checkCount("executions in the complete index", c.minusSimulatedLoss(indexed), int64(jobs*daysInBackup))
	return err
}

// measureRestore returns the time from the call of Restore until the query index is complete. No call reports
// that, so it waits for the last log entry: a scheduler without due jobs commits only the steps that extend the
// index.
func (c *child) measureRestore(s *scheduler, path string) (time.Duration, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	began, cpuTime, memory := time.Now(), processorTime(), watchMemory()
	if err := s.Restore(c.ctx, file); err != nil {
		return 0, err
	}
	c.addFigure("call", time.Since(began).Seconds(), "s")
	stop, err := s.startRun()
	if err != nil {
		return 0, err
	}
	const quiet = 3 * time.Second
	index, ended, used := s.Status().AppliedIndex, time.Now(), processorTime()
	for time.Since(ended) < quiet && pause(c.ctx, 10*time.Millisecond) {
		if applied := s.Status().AppliedIndex; applied != index {
			index, ended, used = applied, time.Now(), processorTime()
		}
	}
	c.addFigure("restore", ended.Sub(began).Seconds(), "s")
	c.addFigure("restore cpu", (used - cpuTime).Seconds(), "s")
	c.addFigure("entries", float64(index), "")
	c.addPeaks(memory.end())
	return ended.Sub(began), stop()
}

// countIndexed counts the successes in the query index of a closed state, if that index is complete.
func countIndexed(dir string) (n int64, err error) {
	st, err := store.Open(store.Options{Dir: dir})
	if err != nil {
		return 0, err
	}
	defer st.Close()
	err = st.View(func(r *store.Reader) error {
		if index, err := r.QueryIndex(); !index.GetComplete() {
			return err
		}
		cursors, err := r.EndedCursors(store.Status_STATUS_SUCCEEDED, store.Always, store.Always)
		for _, cursor := range cursors {
			entry, more := store.IndexEntry{Position: store.PositionAfter(store.Always.To)}, true
			for more && err == nil {
				entry, more, err = cursor.Below(entry.Position)
				if more {
					n++
				}
			}
		}
		return err
	})
	return n, err
}
