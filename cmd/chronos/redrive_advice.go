package main

import (
	"context"
)

// A person may follow advice hours after it was printed. So if a job has Expires, each redrive by ID that the command
// advises has --unexpired.

// unexpiredFlag is what a redrive by ID needs so that it runs nothing that has expired.
const unexpiredFlag = " --unexpired"

func (j job) expires() bool { return j.Definition.Expires != 0 }

// unexpiredFlag returns unexpiredFlag if the job has Expires, and otherwise "".
func (j job) unexpiredFlag() string {
	if j.expires() {
		return unexpiredFlag
	}
	return ""
}

// jobOrZero reads a job. It returns the zero job if that is gone.
func (a *api) jobOrZero(ctx context.Context, id string) (j job, err error) {
	if err = a.get(ctx, jobPath(id, ""), &j); isNotFound(err) {
		return j, nil
	}
	return j, err
}

const (
	afterFix       = "fix the cause, then: "
	afterKeptSteps = "a redrive has kept failed steps. Make sure that no fallback has done their work, then repeat them: "
)

// runRepair is what the advice for one unsuccessful run depends on.
type runRepair struct {
	run run // read by its ID
	job job
}

// repairOf returns the repair of a run that was read by its ID.
func (a *api) repairOf(ctx context.Context, x run) (runRepair, error) {
	j, err := a.jobOrZero(ctx, x.Job)
	return runRepair{x, j}, err
}

// repairOfListed is repairOf for a run from a list. Lists do not say what speaks against a redrive.
func (a *api) repairOfListed(ctx context.Context, x run) (runRepair, error) {
	if err := a.get(ctx, "/executions/"+escaped(x.ID), &x); err != nil && !isNotFound(err) {
		return runRepair{}, err
	}
	return a.repairOf(ctx, x)
}

// advice says what to do about the run. If a plain redrive helps, the advice begins with opening, and the command names
// target, which is the run or its job. Each redrive ends with flags.
func (r runRepair) advice(opening, target, flags string) string {
	switch {
	case r.run.Expired:
		return "it has expired, so give it up: chronos dismiss " + r.run.ID
	case r.run.KeptSteps:
		return afterKeptSteps + "chronos redrive " + r.run.ID + r.job.unexpiredFlag() + " --failed-steps" + flags
	case isExecution(target):
		flags = r.job.unexpiredFlag() + flags
	}
	return opening + "chronos redrive " + target + flags
}
