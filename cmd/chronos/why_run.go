package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// explainRun returns the findings about a single run, such as one customer's among thousands that sleep.
func (c *command) explainRun(ctx context.Context, a *api, id string) ([]finding, error) {
	var cluster status
	if err := a.get(ctx, "/cluster", &cluster); err != nil {
		return nil, err
	}
	var x run
	if err := a.get(ctx, "/executions/"+escaped(id), &x); err != nil {
		return nil, err
	}
	e := &explanation{command: c, isOfOneRun: true, programStopped: a.programStopped}
	e.job.ID = x.Job
	if !x.Final { // the job of an ended run may be gone
		if err := a.get(ctx, jobPath(x.Job, ""), &e.job); err != nil {
			return nil, err
		}
	}
	verdict, err := a.verdictOn(ctx, e.job, cluster)
	if err != nil {
		return nil, err
	}
	e.keepVerdict(verdict, func(f finding) bool { return f.concernsRun(x) })
	if !x.Final {
		e.aboutScheduler(cluster)
		e.aboutPause()
	}
	if err := e.aboutRun(ctx, a, x); err != nil {
		return nil, err
	}
	if unwanted, err := a.isUnwanted(ctx, &x); err != nil {
		return nil, err
	} else if last := &e.findings[len(e.findings)-1]; unwanted && last.Do != noAdvice {
		last.Text += " It need not run later."
		last.Do = noAdvice
	}
	if err := e.aboutLineOfRun(ctx, a, x); err != nil {
		return nil, err
	}
	if err := e.aboutAfterFailure(ctx, a); err != nil {
		return nil, err
	}
	return slices.Concat(e.findings, e.verdict), nil // the server's advice is for the whole job
}

// aboutRun says where a run stands. The run must have been read by its ID.
func (e *explanation) aboutRun(ctx context.Context, a *api, x run) error {
	repair, err := a.repairOf(ctx, x)
	if err != nil {
		return err
	}
	subject := "The " + e.command.subjectOf(x)
	switch {
	case !x.Final:
		if err := e.aboutUnfinished(ctx, a, x); err != nil {
			return err
		}
	case isAmong(x.Status, unsuccessful) && x.Reason != "replaced" && !x.Dismissed:
		e.addFinding("failed", repair.advice(afterFix, x.ID, ""), "%s %s: %s%s", subject, failureVerb(x), sentence(reasonOf(x)), expiryNote(x))
		e.findings[len(e.findings)-1].Output = x.lastLines()
	case x.isLateItem() && !x.Dismissed:
		e.addFinding(string(x.Status), noAdvice, "%s %s", subject, lateItemText(x))
	case x.neverRan() && !x.Dismissed && x.Reason != "depth" && x.Reason != "max_runs":
		e.addFinding(string(x.Status), repair.advice("to run it now: ", x.ID, ""), "%s never ran: %s", subject, sentence(outcomeText(x)))
	default:
		e.addFinding(string(x.Status), noAdvice, "%s has ended: %s", subject, sentence(outcomeText(x)))
	}
	last := &e.findings[len(e.findings)-1]
	last.Execution = x.ID
	last.Text += endedCallsText(x)
	last.setTimeline(x)
	return nil
}

// aboutUnfinishedWithSteps is aboutUnfinished for a run from a list, with its time line.
func (e *explanation) aboutUnfinishedWithSteps(ctx context.Context, a *api, x run) error {
	if err := e.aboutUnfinished(ctx, a, x); err != nil {
		return err
	}
	x, err := a.withSteps(ctx, x)
	e.findings[len(e.findings)-1].setTimeline(x)
	return err
}

// aboutUnfinished adds a finding that says where an unfinished run is running, or what it waits for.
func (e *explanation) aboutUnfinished(ctx context.Context, a *api, x run) error {
	subject := "The " + e.command.subjectOf(x)
	if x.isInWait() && x.Missing == "" {
		return e.aboutWait(ctx, a, subject, x)
	}
	x = x.withWaitOfCall()
	parallel := e.job.Definition.Parallel
	inParallel := parallel > 0 && x.Waiting == "overlap" && x.Origin == "trigger" && x.Group == ""
	retryAdvice := noAdvice
	if x.awaitsRetry() && !e.programStopped {
		retryAdvice = "if the cause is gone, end the wait: " + e.retryCommand(x)
	}
	switch {
	case e.programStopped && wasInterrupted(x):
		e.addFinding("interrupted", noAdvice, "%s was interrupted in attempt %d. It starts again with the program.", subject, x.Attempt)
	case x.Status == "running":
		text := subject + " has been running for at most " + runningAtMost(x)
		text += inCallText(x.CallSize)
		if x.Attempt > 1 {
			text += fmt.Sprintf(", in attempt %d", x.Attempt)
		}
		e.addFinding("running", noAdvice, "%s on node %s.", text, x.Node)
	case x.Missing != "": // what the run needs, such as `handler "report"`
		e.addBlocker("nobody", "start a program that has it", "%s waits: no running node has %s.", subject, x.Missing)
	case x.Waiting == "room" && !e.programStopped && parallel > 0:
		e.addBlocker("capacity", "wait, or raise Job.Parallel or Options.Concurrency", "%s waits until a node has capacity. Each node runs at most %s of the job at once.", subject, plural(parallel, e.job.limitedUnit()))
	case x.Waiting == "room" && !e.programStopped: // "room" is the API's word for free capacity
		e.addBlocker("capacity", "wait, or raise Options.Concurrency, or Options.PayloadMemory for large payloads", "%s waits until a node has capacity.", subject)
	case x.Waiting == "key":
		e.addBlocker("concurrency-key", "wait, or raise the limit or rate of the key",
			"%s waits for others with the concurrency key %q.", subject, valueOf(e.job.Definition.Concurrency).Key)
	case x.Waiting == apijson.WaitingBatch:
		e.aboutCallWait(subject, x)
	case x.Waiting == "group_rate":
		e.addBlocker("group-rate", "wait, or raise Concurrency.RatePerGroup", "%s waits: that group has used up its rate.", subject)
	case x.Waiting == "paused" && x.Group != "" && !e.job.State.Paused:
		e.addBlocker("group-held", groupCommand("paused-groups", e.job.ID, x.Group), "%s waits for the end of that group's pause.", subject)
	case x.Waiting == "paused", inParallel && e.job.State.Paused:
		e.addBlocker("held", "chronos resume "+e.job.ID, "%s waits for the end of the pause.", subject)
	case inParallel:
		e.addFinding("parallel", noAdvice, "%s waits for its turn: triggers start oldest first, at most %d at once on each node (Job.Parallel).", subject, parallel)
	case x.Waiting == "overlap" && x.Group != "":
		e.addFinding("group", noAdvice, "%s waits for its turn in that group.", subject)
	case x.Waiting == "overlap":
		e.addBlocker("overlap", noAdvice, "%s waits until the one before it has ended.", subject)
	case x.Sleeping:
		e.addFinding("sleeping", noAdvice, "%s sleeps until %s, %s.", subject, e.command.formatTime(x.ReadyAt), fromNow(x.ReadyAt))
	case wasCutOff(x.lastAttempt()):
		e.addFinding("retry", retryAdvice, "%s was interrupted in attempt %d. The next is %s.", subject, x.Attempt, dueText(x.ReadyAt))
	case x.Error != "":
		e.addFinding("retry", retryAdvice, "%s has another attempt %s. Attempt %d ended with: %s", subject, dueText(x.ReadyAt), x.Attempt, sentence(firstLine(x.Error)))
		e.findings[len(e.findings)-1].Output = x.restOfError()
	case x.ReadyAt.After(time.Now()):
		e.addFinding("later", noAdvice, "%s is %s.", subject, dueText(x.ReadyAt))
	default:
		e.addFinding("due", noAdvice, "%s is due.", subject)
	}
	return nil
}

// retryCommand returns the command that ends the wait of a run, and of the others that the question covers.
func (e *explanation) retryCommand(x run) string {
	switch {
	case e.isOfOneRun:
		return "chronos retry " + x.ID
	case e.group != "":
		return groupCommand("retry", e.job.ID, e.group) + " --all"
	}
	return "chronos retry " + e.job.ID + " --all"
}
