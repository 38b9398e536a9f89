package main

import (
	"context"
	"net/url"
	"strings"
	"time"
)

// A person may follow advice hours after it was printed. So each redrive that the command advises for a job with Expires
// has --unexpired.

// expiry says what advice has to mind about a job's Expires.
type expiry int

const (
	noExpiry       expiry = iota // the job has no Expires
	filteredExpiry               // --unexpired leaves out what has expired
	unknownExpiry                // the server is too old to tell what has expired, so no redrive is safe
)

// expiryOf returns the expiry of a job, given whether it has Expires.
func (a *api) expiryOf(ctx context.Context, jobID string, expires bool) expiry {
	switch {
	case !expires:
		return noExpiry
	case isUnknownCall(a.requireRiskFilters(ctx, jobID)):
		return unknownExpiry
	}
	return filteredExpiry
}

// readExpiry is expiryOf for a job that the caller has not read. The job may be gone.
func (a *api) readExpiry(ctx context.Context, jobID string) (expiry, error) {
	var j job
	if err := a.get(ctx, jobPath(jobID, ""), &j); err != nil && !isNotFound(err) {
		return noExpiry, err
	}
	return a.expiryOf(ctx, jobID, j.expires()), nil
}

func (j job) expires() bool { return j.Definition.Expires != "" }

// flag returns what a redrive needs so that it runs nothing that has expired.
func (e expiry) flag() string {
	if e == noExpiry {
		return ""
	}
	return " --unexpired"
}

// unknownExpiryAdvice takes the place of a redrive if the expiry is unknownExpiry.
func unknownExpiryAdvice(jobID string) string {
	return "this server cannot tell what has expired, so redrive only what is still wanted: chronos runs " + jobID + " --verbose"
}

const (
	afterFix       = "fix the cause, then: "
	afterKeptSteps = "a redrive has kept failed steps. Make sure that no fallback has done their work, then repeat them: "
)

// runRepair is what the advice for one unsuccessful run depends on.
type runRepair struct {
	run    run // read by its ID
	expiry expiry
}

// repairOf returns the repair of a run that was read by its ID.
func (a *api) repairOf(ctx context.Context, x run) (runRepair, error) {
	e, err := a.readExpiry(ctx, x.Job)
	return runRepair{x, e}, err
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
	case r.expiry == unknownExpiry:
		return unknownExpiryAdvice(r.run.Job)
	case r.run.KeptSteps:
		return afterKeptSteps + "chronos redrive " + r.run.ID + r.expiry.flag() + " --failed-steps" + flags
	}
	return opening + "chronos redrive " + target + r.expiry.flag() + flags
}

// adviceOnRecentFailures says what to do about the failures of a job that have ended within recent.
func (a *api) adviceOnRecentFailures(ctx context.Context, j job) (string, error) {
	e := a.expiryOf(ctx, j.ID, j.expires())
	if e == unknownExpiry {
		return unknownExpiryAdvice(j.ID), nil
	}
	n, err := a.countRecentFailures(ctx, j.ID, e)
	if err != nil && !isUnknownCall(err) {
		return "", err
	}
	selection := j.ID + " --all --since 24h"
	var parts []string
	if n.keptSteps > 0 { // first, because the plain redrive would take these runs, too
		parts = append(parts, afterKeptSteps+"chronos redrive "+selection+e.flag()+" --kept-steps --failed-steps --dry-run")
	}
	if n.unexpired > n.keptSteps || n.keptSteps+n.expired == 0 {
		parts = append(parts, afterFix+"chronos redrive "+selection+e.flag()+" --dry-run")
	}
	if n.expired > 0 {
		parts = append(parts, "give up what has expired: chronos dismiss "+selection+" --expired --dry-run")
	}
	return strings.Join(parts, "; "), nil
}

// failureCounts divides open failures by their repairs. keptSteps is a part of unexpired.
type failureCounts struct{ expired, unexpired, keptSteps int }

func (a *api) countRecentFailures(ctx context.Context, jobID string, e expiry) (n failureCounts, err error) {
	open := url.Values{
		"job": {jobID}, "status": unsuccessful, "replaced": {"false"}, "dismissed": {"false"},
		"ended_from": {timeParam(time.Now().Add(-recent))},
	}
	unexpired := with(open, "expired", "false")
	if n.unexpired, err = a.countSelected(ctx, unexpired); err != nil {
		return n, err
	}
	if n.keptSteps, err = a.countSelected(ctx, with(unexpired, "kept_steps", "true")); err != nil || e == noExpiry {
		return n, err
	}
	n.expired, err = a.countSelected(ctx, with(open, "expired", "true"))
	return n, err
}
