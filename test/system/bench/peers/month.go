package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Running a million daily jobs for thirty days takes most of an hour. So only the last day runs, and
// fillWithMonth copies its records and events to the earlier days. It writes through package store, which keeps
// the digest and the query index up to date.

const (
	day      = 24 * time.Hour
	daysKept = 30
	// crowdLead is how long before a crowd the clock is set, so that the planner can look ahead.
	crowdLead = 2 * time.Second
)

// crowdOfDay returns when the daily jobs are due on a day, counted from 1.
func crowdOfDay(n int) time.Time { return time.Date(2030, time.March, n, 9, 0, 0, 0, time.UTC) }

// customerID returns the ID that putCustomers gives a job.
func customerID(i int) string { return fmt.Sprintf("customer/%08d", i) }

// fillWithMonth fills a directory with daily jobs that have run on daysKept days.
func fillWithMonth(c *child) error {
	clock, options := &testhook.Clock{}, chronos.Options{Dir: c.Dir}
	testhook.Of(&options).Clock = clock
	if err := c.runLastDay(options, clock); err != nil {
		return err
	}
	st, err := store.Open(store.Options{Dir: c.Dir, Logger: logger(), SmallCache: true})
	if err != nil {
		return err
	}
	const jobsPerCommit = 250
	for from, n := 0, c.Settings.Sizes.Customers; from < n && err == nil; from += jobsPerCommit {
		tx := st.Begin()
		for i := from; i < min(from+jobsPerCommit, n) && err == nil; i++ {
			err = addEarlierDays(tx, customerID(i))
		}
		err = errors.Join(err, tx.Commit(), c.ctx.Err())
	}
	if err == nil {
		err = addEarlierEvents(st)
	}
	if err := errors.Join(err, st.Close()); err != nil {
		return err
	}
	return c.takeSnapshots(options)
}

// runLastDay puts the jobs, and runs each of them once.
func (c *child) runLastDay(options chronos.Options, clock *testhook.Clock) (err error) {
	n, due := c.Settings.Sizes.Customers, crowdOfDay(daysKept)
	clock.Set(time.Until(due.Add(-time.Hour)))
	s, err := c.open(options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.putCustomers(c.ctx, (*scheduler).putJobs, n, chronos.Cron("0 9 * * *"), func(int) bool { return true }); err != nil {
		return err
	}
	var ran atomic.Int64
	stop, err := s.putAndRun(func(context.Context, chronos.Execution) error {
		ran.Add(1)
		return nil
	}, nil)
	if err != nil {
		return err
	}
	clock.Set(time.Until(due.Add(-crowdLead)))
	awaitCount(c.ctx, &ran, n)
	return stop()
}

// addEarlierDays copies the only execution of a job to each earlier day, and backdates the job by daysKept
// days.
func addEarlierDays(tx *store.Tx, id string) error {
	job, err := tx.Job(id)
	if err != nil {
		return err
	}
	keyOn := func(n int) string { return store.ScheduledKey(crowdOfDay(n).UnixNano(), job.Generation) }
	x, err := tx.Execution(id, keyOn(daysKept))
	if err != nil || x.GetStatus() != store.Status_STATUS_SUCCEEDED {
		return errors.Join(err, fmt.Errorf("%s has not succeeded", id))
	}
	for n := daysKept; n >= 1 && err == nil; n-- {
		if n < daysKept {
			moveBackOneDay(x)
			err = tx.NoExecution(id, keyOn(n))
		}
		x.PreviousSuccessUpTo = keyOn(n - 1)
		err = errors.Join(err, tx.PutExecution(id, keyOn(n), x))
	}
	state, stateErr := tx.Schedule(id)
	if err := errors.Join(err, stateErr); err != nil {
		return err
	}
	state.Rows, state.Runs = daysKept, daysKept
	job.CreatedAt -= int64(daysKept * day)
	job.UpdatedAt -= int64(daysKept * day)
	// Delete the record of the job's creation: it expires only once, so its removal is not a daily cost.
	return errors.Join(tx.PutSchedule(id, state), tx.PutJob(id, job), tx.DeleteChange(id, store.ChangeID(job.Generation)))
}

// moveBackOneDay moves all times of an execution back by a day. It varies the measured times by up to half a
// millisecond, or backups and snapshots would compress better than real data does.
func moveBackOneDay(x *store.Execution) {
	by := int64(day) + rand.Int64N(1e6) - 5e5
	x.Due -= int64(day)
	x.ReadyAt -= int64(day)
	x.CreatedAt -= by
	x.FirstStart -= by
	x.EndedAt -= by
	for _, a := range x.History {
		a.Started -= by
		a.Ended -= by
	}
}

// addEarlierEvents deletes all events, and writes the events of executions again for each day. The copies
// differ only in their times.
func addEarlierEvents(st *store.Store) error {
	var records []*store.Events
	var numbers []uint64
	tx := st.Begin()
	err := tx.Events(0, func(first uint64, rec *store.Events) (bool, error) {
		records, numbers = append(records, rec), append(numbers, first)
		return true, nil
	})
	for _, first := range numbers {
		err = errors.Join(err, tx.DeleteEvents(first))
	}
	tx.Applied().Events, tx.Applied().EventRecords = 0, 0
	err = errors.Join(err, tx.Commit())
	for back := daysKept - 1; back >= 0 && err == nil; back-- {
		tx := st.Begin()
		for _, rec := range records {
			err = errors.Join(err, addEvents(tx, rec, time.Duration(back)*day))
		}
		err = errors.Join(err, tx.Commit())
	}
	return err
}

// addEvents appends the events of executions in rec to the store's events, and subtracts earlier from their
// times.
func addEvents(tx *store.Tx, rec *store.Events, earlier time.Duration) error {
	events, err := store.EventList(rec)
	moved, w := &store.Events{}, store.EventWriter{PacksItems: true}
	for _, ev := range events {
		ev.At -= int64(earlier)
		if ev.Exec != "" {
			w.Add(&ev)
			moved.List = w.List
			moved.Count++
		}
	}
	if err != nil || moved.Count == 0 {
		return err
	}
	applied := tx.Applied()
	first := applied.Events + 1
	applied.Events += uint64(moved.Count)
	applied.EventRecords++
	return tx.PutEvents(first, moved)
}

// takeSnapshots gives the directory the two snapshots of its whole state that a month would have left.
func (c *child) takeSnapshots(options chronos.Options) (err error) {
	testhook.Of(&options).Raft = func(config *raftfsm.Config) {
		config.SnapshotThreshold, config.SnapshotInterval = 1, 100*time.Millisecond
	}
	s, err := c.open(options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	for i := range 2 {
		before := s.Status().SnapshotIndex
		if _, err := s.Put(c.ctx, chronos.Job{ID: "snapshot", Handler: "noop", Priority: i}); err != nil {
			return err
		}
		for s.Status().SnapshotIndex == before && pause(c.ctx, 10*time.Millisecond) {
		}
	}
	return c.ctx.Err()
}
