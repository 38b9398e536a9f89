package chronostest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
)

// patience is how much virtual time AdvanceToEnd and RunNow let pass: more than
// any chain of retries that somebody would want to see the end of.
const patience = 366 * 24 * time.Hour

// Advance lets d of virtual time pass. When it returns, everything that has come due has begun,
// and what takes no time has ended. The next due time may already have its record, because
// executions are committed up to a second ahead.
func (k *Kit) Advance(d time.Duration) {
	k.tb.Helper()
	if d < 0 {
		k.tb.Fatalf("chronostest: Advance: %v is negative, and no clock goes back", d)
	}
	time.Sleep(d)
	synctest.Wait()
}

// AdvanceTo is Advance up to a time, which must not have passed.
func (k *Kit) AdvanceTo(t time.Time) {
	k.tb.Helper()
	if time.Until(t) < 0 {
		k.tb.Fatalf("chronostest: AdvanceTo: it is %s, and past %s already", k.formatTime(time.Now()), k.formatTime(t))
	}
	k.Advance(time.Until(t))
}

// AdvanceToDue is Advance up to the next time at which one of the given jobs is due, or any job
// if none is given. It returns that time in UTC. The schedules of groups count, and retries do not.
// If nothing will ever be due, it ends the test and says why for each job.
func (k *Kit) AdvanceToDue(jobs ...string) time.Time {
	k.tb.Helper()
	due, why := k.nextDue(jobs)
	if due.IsZero() {
		k.tb.Fatalf("chronostest: AdvanceToDue: nothing is due any more: %s", why)
	}
	k.AdvanceTo(due)
	return due.UTC()
}

// AdvanceToTrigger is Advance up to the time of a job's next waiting trigger (TriggerRequest.At).
// It returns that time in UTC. If no trigger waits, it ends the test.
func (k *Kit) AdvanceToTrigger(job string) time.Time {
	k.tb.Helper()
	at := k.job(job).State.NextTrigger
	if at.IsZero() {
		k.tb.Fatalf("chronostest: AdvanceToTrigger: no trigger of %s waits%s", job, k.describeAround(job, time.Now()))
	}
	k.AdvanceTo(at)
	return at.UTC()
}

// nextDue returns the earliest future due time of the named jobs, or of all if none is named. If
// there is none, due is zero, and why gives the reason for each job.
func (k *Kit) nextDue(jobs []string) (due time.Time, why string) {
	k.tb.Helper()
	now := time.Now()
	consider := func(t time.Time) {
		if t.After(now) && (due.IsZero() || t.Before(due)) {
			due = t
		}
	}
	var reasons []string
	for _, j := range k.jobs(jobs) {
		for _, t := range k.nextDueTimes(j) {
			consider(t)
		}
		// Executions are committed ahead of time, so NextDue may already be past a pending one.
		q := chronos.Query{Job: j.ID, From: now.Add(1), Status: []chronos.Status{chronos.StatusPending}}
		for x, err := range k.Scheduler().Executions(context.Background(), q) {
			if err != nil {
				k.tb.Fatalf("chronostest: reading the ledger of %s: %v", j.ID, err)
			}
			if x.Origin == chronos.OriginSchedule {
				consider(x.Due)
			}
		}
		reasons = append(reasons, j.ID+" "+whyIdle(j))
	}
	if len(reasons) == 0 {
		reasons = []string{"there are no jobs"}
	}
	return due, strings.Join(reasons, "; ")
}

// Jobs returns all stored jobs, sorted by ID, for example for chronos.Simulate.
func (k *Kit) Jobs() []chronos.Job {
	k.tb.Helper()
	return k.jobs(nil)
}

// jobs reads the named jobs, or all.
func (k *Kit) jobs(names []string) (out []chronos.Job) {
	k.tb.Helper()
	for _, name := range names {
		out = append(out, k.job(name))
	}
	if len(names) > 0 {
		return out
	}
	for j, err := range k.Scheduler().Jobs(context.Background(), nil) {
		if err != nil {
			k.tb.Fatalf("chronostest: reading the jobs: %v", err)
		}
		out = append(out, j)
	}
	return out
}

func (k *Kit) job(name string) chronos.Job {
	k.tb.Helper()
	j, err := k.Scheduler().Get(context.Background(), name)
	if err != nil {
		k.fatalJob("reading job", name, err)
	}
	return j
}

// whyIdle says why a job has no next due time.
func whyIdle(j chronos.Job) string {
	switch {
	case j.State.Paused:
		return fmt.Sprintf("is paused (%q)", j.State.PauseNote)
	case j.State.Retiring:
		return "is no longer declared"
	case j.State.Schedules > 0:
		return "has only schedules that are paused, have ended, or wait for a run"
	case j.Schedule.IsZero():
		return "has no schedule"
	case j.State.Exhausted:
		return "has had its last due time"
	case j.State.Unfinished > 0:
		return "is unfinished, and counts from its end"
	}
	return "has no next due time"
}

// AdvanceToEnd lets time pass until the newest execution of a job has ended, including its
// retries, sleeps and children, and returns it. If the schedules of several groups share that due time, it waits for all,
// and returns the last of Executions. If one has not ended after a year, the test ends.
//
// A chronos.Await times out, unless its signal is sent before or meanwhile. Without a timeout, the signal has an hour or two
// to come. Then the test ends with its name, also if a child waits for it. For a later signal, call Advance first.
func (k *Kit) AdvanceToEnd(job string) chronos.Execution {
	k.tb.Helper()
	rows := k.Executions(job)
	for i, row := range slices.Backward(rows) {
		// Prefer the item that has replaced this item. It may have the same Due, and come earlier in rows.
		skip := row.Reason == chronos.ReasonReplaced && i > 0
		if row.Due.After(time.Now()) || skip {
			continue
		}
		for _, x := range rows[:i] {
			if shareDueTime(x, row) && x.Group != row.Group {
				k.awaitEnd(x.ID)
			}
		}
		return k.awaitEnd(row.ID)
	}
	k.tb.Fatalf("chronostest: AdvanceToEnd: no execution of %s has come due yet%s", job, k.describeAround(job, time.Now()))
	return chronos.Execution{}
}

// awaitEnd lets virtual time pass until an execution has ended, and returns it. It ends the test after a year, or
// sooner if the execution lacks a signal.
func (k *Kit) awaitEnd(id string) chronos.Execution {
	k.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	s := k.Scheduler()
	var x chronos.Execution
	ended := make(chan error, 1)
	go func() { // one call for the whole time, because an end that nothing waits for is committed later
		var err error
		x, err = s.Wait(ctx, id)
		ended <- err
	}()
	for looks := time.Tick(signalPatience); ; {
		var err error
		select {
		case err = <-ended:
			if synctest.Wait(); err == nil {
				return x
			}
		case <-looks:
			synctest.Wait()
		}
		row, _ := k.Scheduler().Execution(context.Background(), id)
		switch {
		case err != nil:
			k.tb.Fatalf("chronostest: %s is not over: %s (%v)%s", id, k.formatRecord(row), err, strings.TrimSuffix(": "+k.whyWaiting(row), ": "))
		case k.lacksSignal(row):
			k.tb.Fatalf("chronostest: %s does not end by itself: %s: %s", id, k.formatRecord(row), k.whyWaiting(row))
		}
	}
}
