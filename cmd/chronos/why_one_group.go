package main

import (
	"context"
	"net/url"
	"slices"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/findings"
)

// explainGroup is explain for one group of a job, such as a customer. It leaves out the troubles of other groups.
func (c *command) explainGroup(ctx context.Context, a *api, id, group string) ([]finding, error) {
	var cluster status
	if err := a.get(ctx, "/cluster", &cluster); err != nil {
		return nil, err
	}
	e := &explanation{command: c, group: group, programStopped: a.programStopped}
	if err := a.get(ctx, jobPath(id, ""), &e.job); err != nil {
		return nil, err
	}
	g, err := a.readGroup(ctx, e.job, group)
	if err != nil {
		return nil, err
	}
	verdict, err := a.verdictOn(ctx, e.job, cluster)
	if err != nil {
		return nil, err
	}
	e.keepVerdict(verdict, g.isConcerned)
	e.narrowRepairs()
	e.aboutScheduler(cluster)
	if e.job.State.Retiring {
		e.aboutSchedule(false)
	}
	e.aboutScheduleOfGroup(g)
	e.aboutPause()
	if g.pause != nil {
		if err := e.aboutPausedGroup(ctx, a, *g.pause); err != nil {
			return nil, err
		}
	}
	for _, x := range g.unfinished {
		if err := e.aboutUnfinishedWithSteps(ctx, a, x); err != nil {
			return nil, err
		}
		if err := e.aboutLineOfRun(ctx, a, x); err != nil {
			return nil, err
		}
	}
	e.aboutMemory(cluster, len(g.unfinished) > 0)
	e.aboutHandler(cluster)
	e.aboutLast(g.newest)
	e.aboutLateItems(g.late)
	if err := e.aboutFailuresOfGroup(ctx, a, g); err != nil {
		return nil, err
	}
	if err := e.aboutAfterFailure(ctx, a); err != nil {
		return nil, err
	}
	e.aboutAlarmLabel()
	if g.schedule != nil {
		e.job = job{ID: id} // the job's own due times say nothing about the group
		e.job.State.NextDue = g.schedule.NextDue
		e.aboutNext(len(g.unfinished)+len(g.failed) > 0)
	}
	return slices.Concat(e.verdict, e.findings), nil
}

// groupState is what "chronos why" reads about one group.
type groupState struct {
	name                       string
	schedule                   *apijson.GroupSchedule // nil if it has none
	pause                      *apijson.PausedGroup   // nil if it has none
	newest, unfinished, failed []run
	owed                       []run // the newest that a finding counts
	late                       lateItems
}

func (a *api) readGroup(ctx context.Context, j job, group string) (g groupState, err error) {
	g.name = group
	if j.State.Schedules > 0 { // without sync, which needs a leader
		if err := a.get(ctx, schedulePath(j.ID, group), &g.schedule); err != nil && !isNotFound(err) {
			return g, err
		}
	}
	if j.State.PausedGroups > 0 {
		if g.pause, err = a.pauseOf(ctx, j.ID, group); err != nil {
			return g, err
		}
	}
	scope := url.Values{"job": {j.ID}, "group": {group}}
	if g.newest, err = a.runs(ctx, scope, 1); err != nil {
		return g, err
	}
	g.unfinished, err = a.typicalUnfinished(ctx, scope)
	if err == nil && len(g.unfinished) == 0 { // a trigger may wait for its time
		g.unfinished, err = a.runs(ctx, with(scope, "status", "pending"), 1)
	}
	if err != nil {
		return g, err
	}
	g.owed, err = a.runs(ctx, with(with(scope, "owed", "true"), "dismissed", "false"), failuresMax)
	if err != nil {
		return g, err
	}
	if g.late, err = a.readLateItems(ctx, scope); err != nil {
		return g, err
	}
	g.failed, err = a.unresolvedFailures(ctx, scope)
	return g, err
}

// aboutScheduleOfGroup says when a group runs, and whether its last run has succeeded.
func (e *explanation) aboutScheduleOfGroup(g groupState) {
	s := g.schedule
	switch {
	case s == nil && len(g.newest) == 0:
		advice := "check the name: chronos runs " + e.job.ID
		if e.job.State.Schedules > 0 {
			advice = "check the name: chronos schedules " + e.job.ID
		}
		e.addFinding("unknown-group", advice, "Group %q has no schedule and no runs in %s.", g.name, e.job.ID)
	case s == nil:
		e.addFinding("no-schedule", noAdvice, "Group %q has no schedule: it runs only when it is triggered.", g.name)
	case s.NextDue.IsZero() && !s.Paused && !e.job.State.Retiring && len(g.unfinished) == 0:
		e.addBlocker("exhausted", noAdvice, "The schedule of group %q has no further due time: %s", g.name, sentence(s.InWords))
	default:
		e.addFinding("group-schedule", noAdvice, "Group %q has its own schedule: %s", g.name, sentence(s.InWords))
	}
	if len(g.newest) > 0 && isAmong(g.newest[0].Status, []string{"succeeded", "canceled", "terminated"}) {
		x := g.newest[0]
		e.addFinding(string(x.Status), noAdvice, "Its newest run ended at %s: %s", e.command.formatTime(x.EndedAt), sentence(outcomeText(x)))
	}
}

// aboutFailuresOfGroup names the run to redrive by its ID, because the job's newest failure may be another group's.
func (e *explanation) aboutFailuresOfGroup(ctx context.Context, a *api, g groupState) error {
	if len(g.failed) == 0 {
		return nil
	}
	id := g.failed[0].ID
	if !slices.ContainsFunc(e.findings, func(f finding) bool { return f.Execution == id }) {
		var x run // fetched again, because lists omit logs and output
		if err := a.get(ctx, "/executions/"+escaped(id), &x); err != nil {
			return err
		}
		if v := e.judgedRun(findings.Failing, id); v != nil {
			e.leaveFailureTo(v, e.describeFailure(x))
		} else if err := e.aboutRun(ctx, a, x); err != nil {
			return err
		}
	}
	if len(g.failed) > 1 {
		e.addFinding("failed-before", groupCommand("runs", e.job.ID, g.name)+" --failed --verbose", "It has earlier failures that did not run again.")
	}
	return nil
}
