package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/findings"
)

// pauseInAllJobs answers "chronos pause --all-jobs".
func (c *command) pauseInAllJobs(ctx context.Context, group, note string) error {
	a, err := c.connectToServer()
	if err != nil {
		return err
	}
	defer a.close()
	var done apijson.PausedInAllJobs
	if err := a.call(ctx, http.MethodPost, "/groups:pause", apijson.PauseGroup{Group: group, Note: note}, &done); err != nil {
		return err
	}
	switch {
	case c.json:
		err = c.printJSON(done)
	case done.Pause == nil:
		err = c.say("Somebody has just resumed group %q again.", group)
	case done.WasPaused:
		err = c.say("It was paused before. %s", c.sentenceOfPause(*done.Pause))
	default:
		err = c.say("Group %q is paused in all jobs. Its running attempts finish.", group)
	}
	if found, readErr := a.readGroupJobs(ctx, "", group, false); readErr == nil { // the user need not be allowed to read
		found.JobsHidden = false // the pause applies to those, too
		c.warnOfGroupGaps(ctx, a, found)
	}
	return err
}

// resumeInAllJobs answers "chronos resume --all-jobs".
func (c *command) resumeInAllJobs(ctx context.Context, group string) error {
	a, err := c.connectToServer()
	if err != nil {
		return err
	}
	defer a.close()
	var whole json.RawMessage
	if err := a.call(ctx, http.MethodPost, "/groups:resume", apijson.Group{Group: group}, &whole); err != nil {
		return err
	}
	if c.json {
		return c.printJSON(whole)
	}
	var done struct {
		WasPaused bool `json:"was_paused"`
		Skipped   []job
	}
	if err := json.Unmarshal(whole, &done); err != nil {
		return err
	}
	if done.WasPaused {
		err = c.say("The pause of group %q in all jobs has ended.", group)
	} else {
		err = c.say("Group %q has no pause in all jobs, so nothing has changed.", group)
	}
	var pauses []skipped
	for _, j := range done.Skipped {
		pauses = append(pauses, j.skippedIn(group))
	}
	if err == nil {
		err = c.reportSkipped(ctx, a, pauses...)
	}
	if err != nil {
		return err
	}
	return c.printPausesLeft(ctx, a, group)
}

// printPausesLeft names the jobs in which a group has a pause of its own.
func (c *command) printPausesLeft(ctx context.Context, a *api, group string) error {
	found, err := a.readGroupJobs(ctx, "", group, false)
	if err != nil {
		c.warn("Warning: cannot check for its pauses in single jobs: %v", err)
		return nil
	}
	for _, g := range found.Jobs {
		if g.Pause == nil {
			continue
		}
		text := sentence(fmt.Sprintf("In %s, it stays %s", g.Job, c.describePause(*g.Pause)))
		if err := c.printAdviceBelow(text, []string{groupCommand("why", g.Job, group)}); err != nil {
			return err
		}
	}
	c.warnOfGroupGaps(ctx, a, found)
	return nil
}

// pauseThatOutlasts returns the pause in all jobs that still holds a group after an action, such as ":resume-group", in
// one job. That is only a hint, so it ignores errors.
func (a *api) pauseThatOutlasts(ctx context.Context, action, job, group string) *apijson.PausedGroup {
	if action != ":resume-group" {
		return nil
	}
	found, _ := a.readGroupJobs(ctx, job, group, false)
	return found.PauseInAllJobs
}

// sentenceOfPause says since when, by whom and why a group is paused.
func (c *command) sentenceOfPause(p apijson.PausedGroup) string {
	return sentence(fmt.Sprintf("Group %q is %s", p.Group, c.describePause(p)))
}

func pausedWords(p apijson.PausedGroup) string {
	if p.InAllJobs {
		return "paused in all jobs"
	}
	return "paused"
}

// resumeGroupCommand returns the command that ends a pause which a group has in a job.
func resumeGroupCommand(job string, p apijson.PausedGroup) string {
	if p.InAllJobs {
		return resumeInAllJobsCommand(p.Group)
	}
	return groupCommand("resume", job, p.Group)
}

func resumeInAllJobsCommand(group string) string {
	return "chronos resume --all-jobs --group " + findings.ShellWord(group)
}
