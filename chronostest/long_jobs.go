package chronostest

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// newestRun returns the newest execution of a job that has had an attempt. A long job often has
// newer records, which were skipped.
func (k *Kit) newestRun(job string) chronos.Execution {
	k.tb.Helper()
	for _, x := range slices.Backward(k.byDueTime(job)) {
		if x.Status == chronos.StatusRunning || len(x.Attempts) > 0 {
			return x
		}
	}
	k.tb.Fatalf("chronostest: %s has not run yet%s", job, k.describeAround(job, time.Now()))
	return chronos.Execution{}
}

// toRedrive returns the newest run of a job. If that has succeeded, or there is none, it prefers the newest
// trigger that has ended without running.
func (k *Kit) toRedrive(job string) chronos.Execution {
	k.tb.Helper()
	all := k.Executions(job)
	if !slices.ContainsFunc(all, chronos.Execution.Ran) || k.newestRun(job).Status == chronos.StatusSucceeded {
		for _, x := range slices.Backward(all) {
			if x.Origin == chronos.OriginTrigger && x.Final() && !x.Ran() {
				return x
			}
		}
	}
	return k.newestRun(job)
}

// AssertProgress fails the test unless the newest run of a job shows this progress. A node commits the calls of
// chronos.Progress every few seconds, so first advance the clock by a few seconds.
func (k *Kit) AssertProgress(job string, done, total int64) {
	k.tb.Helper()
	if x := k.newestRun(job); x.Progress.Done != done || x.Progress.Total != total {
		k.tb.Errorf("chronostest: %s at %s: want progress %d of %d, got %d of %d", job, k.formatTime(x.Due), done, total, x.Progress.Done, x.Progress.Total)
	}
}

// AssertCheckpoint fails the test unless the newest run of a job has a checkpoint to continue from.
func (k *Kit) AssertCheckpoint(job string) {
	k.tb.Helper()
	if x := k.newestRun(job); !x.HasCheckpoint {
		k.tb.Errorf("chronostest: %s has no checkpoint (%s); chronos.Checkpoint saves one, and success removes it", job, k.formatRecord(x))
	}
}

// Logs returns what the ended attempts of a job's newest run have logged through
// chronos.NewLogHandler, oldest first.
func (k *Kit) Logs(job string) []chronos.AttemptLog {
	k.tb.Helper()
	logs, err := k.Scheduler().Logs(context.Background(), k.newestRun(job).ID)
	if err != nil {
		k.tb.Fatalf("chronostest: reading the logs of %s: %v", job, err)
	}
	return logs
}

// AssertLogged fails the test unless the Logs of a job contain a text.
func (k *Kit) AssertLogged(job, text string) {
	k.tb.Helper()
	var lines []string
	for _, log := range k.Logs(job) {
		if strings.Contains(log.Text, text) {
			return
		}
		lines = append(lines, strings.Split(strings.TrimSpace(log.Text), "\n")...)
	}
	k.tb.Errorf("chronostest: %s has not logged %q with its context through chronos.NewLogHandler; its ended attempts logged\n%s", job, text, formatLines(lines, 0))
}

// Redrive repeats the newest run of a job, lets time pass until it has ended, and returns it. It
// continues from its checkpoint, unless the options say StartOver. If that run has succeeded, Redrive
// takes the newest trigger that was skipped, missed or canceled before it ran.
func (k *Kit) Redrive(job string, o chronos.RedriveOptions) chronos.Execution {
	k.tb.Helper()
	x, err := k.Scheduler().RedriveWith(context.Background(), k.toRedrive(job).ID, o)
	if err != nil {
		k.tb.Fatalf("chronostest: Redrive of %s: %v", job, err)
	}
	return k.awaitEnd(x.ID)
}

// Backfill starts a backfill, lets time pass until its executions have ended, and returns how they
// ended. For a dry run, or to cancel one halfway, call StartBackfill of the Scheduler.
func (k *Kit) Backfill(job string, req chronos.BackfillRequest) chronos.BackfillProgress {
	k.tb.Helper()
	started, err := k.Scheduler().StartBackfill(context.Background(), job, req)
	if err != nil {
		k.fatalJob("Backfill of", job, err)
	}
	q := chronos.Query{Job: job, From: req.From, To: req.To, Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}}
	for _, x := range collect(k, "the ledger of "+job, k.Scheduler().Executions(context.Background(), q)) {
		if x.Origin == chronos.OriginBackfill {
			k.awaitEnd(x.ID)
		}
	}
	progress, err := k.Scheduler().BackfillStatus(context.Background(), job, started.ID)
	if err != nil {
		k.tb.Fatalf("chronostest: Backfill of %s has started nothing: %v", job, err)
	}
	return progress
}
