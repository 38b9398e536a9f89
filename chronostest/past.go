package chronostest

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing/synctest"

	"github.com/chronos-go/chronos"
)

// collect reads a whole list of the scheduler, once the schedulers are idle.
func collect[T any](k *Kit, what string, items iter.Seq2[T, error]) (out []T) {
	k.tb.Helper()
	synctest.Wait()
	for item, err := range items {
		if err != nil {
			k.tb.Fatalf("chronostest: reading %s: %v", what, err)
		}
		out = append(out, item)
	}
	return out
}

func (k *Kit) labels(selector string) chronos.LabelQuery {
	k.tb.Helper()
	q, err := chronos.ParseLabels(selector)
	if err != nil {
		k.tb.Fatalf("chronostest: %v", err)
	}
	return q
}

// JobsMatching returns the jobs that a selector such as "team in (a, b)" picks, sorted by ID.
func (k *Kit) JobsMatching(selector string) []chronos.Job {
	k.tb.Helper()
	return collect(k, "the jobs", k.Scheduler().JobsMatching(context.Background(), k.labels(selector), ""))
}

// Failures returns the executions that failed, timed out or were lost, oldest due time first. The
// selector picks their jobs by labels; "" picks all.
func (k *Kit) Failures(selector string) []chronos.Execution {
	k.tb.Helper()
	q := chronos.Query{Labels: k.labels(selector), Status: []chronos.Status{chronos.StatusFailed, chronos.StatusTimedOut, chronos.StatusLost}}
	failures := collect(k, "the failures", k.Scheduler().Executions(context.Background(), q))
	slices.Reverse(failures)
	return failures
}

// AssertNoFailures fails the test if any job has Failures. The message lists them with their errors.
func (k *Kit) AssertNoFailures() {
	k.tb.Helper()
	var lines []string
	for _, x := range k.Failures("") {
		lines = append(lines, fmt.Sprintf("%s %s: %s", x.Job, k.formatRecord(x), k.explain(x)))
	}
	if len(lines) > 0 {
		k.tb.Errorf("chronostest: want no failures, got\n%s", formatLines(lines, 0))
	}
}

// Changes returns a job's audit log of puts, pauses, resumes and deletions, oldest first.
func (k *Kit) Changes(job string) []chronos.JobChange {
	k.tb.Helper()
	changes := collect(k, "the changes of "+job, k.Scheduler().Changes(context.Background(), chronos.ChangeQuery{Job: job}))
	if len(changes) == 0 {
		k.mustHaveExisted(job)
	}
	slices.Reverse(changes)
	return changes
}

// AssertChanges fails the test unless these are all Changes of a job. Each is "put", "paused",
// "resumed" or "deleted", with its actor if it has one: "paused by ann". Use it to check that a
// restart changes nothing.
func (k *Kit) AssertChanges(job string, want ...string) {
	k.tb.Helper()
	var got []string
	for _, c := range k.Changes(job) {
		line := strings.TrimPrefix(string(c.Kind), "job.")
		if c.Actor != "" {
			line += " by " + c.Actor
		}
		got = append(got, line)
	}
	if !slices.Equal(got, want) {
		k.tb.Errorf("chronostest: the changes of %s are not as expected\n\tgot\n%s\n\twant\n%s", job, formatLines(got, 0), formatLines(want, 0))
	}
}

// EventsAfter returns the events up to now that follow the one with this cursor, or all for "".
// No time passes.
func (k *Kit) EventsAfter(cursor string) (events []chronos.Event) {
	k.tb.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	stream := k.Scheduler().EventsAfter(ctx, cursor)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for e := range stream {
			events = append(events, e)
		}
	}()
	synctest.Wait()
	cancel()
	<-done
	return events
}

// Parents returns the ended executions that have started a job's newest execution (Job.Follow), oldest first.
func (k *Kit) Parents(job string) []chronos.Parent {
	k.tb.Helper()
	return collect(k, "the parents of "+job, k.Scheduler().Parents(context.Background(), k.newestRun(job).ID))
}
