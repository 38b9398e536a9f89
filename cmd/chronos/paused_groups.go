package main

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/findings"
	"github.com/chronos-go/chronos/store"
)

// isByPerson reports whether a pause is not the program's own, and waits for no repair.
func isByPerson(g apijson.PausedGroup) bool { return g.PausedBy != "" && g.Failed == "" }

// pauseOf returns the pause of a group, nil if it has none.
func (a *api) pauseOf(ctx context.Context, jobID, group string) (pause *apijson.PausedGroup, _ error) {
	pauses := a.list(ctx, jobPath(jobID, ":paused-groups"), url.Values{"group": {group}}, 1, new(bool))
	err := eachItem(pauses, func(g apijson.PausedGroup) error {
		pause = &g
		return nil
	})
	return pause, err
}

// pausedGroupsCommand lists the paused groups of a job.
func (c *command) pausedGroupsCommand() *cobra.Command {
	var group string
	var limit int
	var allJobs bool
	cmd := &cobra.Command{
		Use: "paused-groups JOB | --all-jobs", Short: "List the paused groups of a job",
		Long: "List the paused groups of a job, by name. With --group, explain the pause of\none, and say what ends it. With --all-jobs, list the groups that are paused in\nall jobs, also those that have no work, if you may read all jobs.",
		Example: `  chronos paused-groups bookings
  chronos paused-groups bookings --group account/17`,
		Args: func(cmd *cobra.Command, args []string) error {
			if allJobs && len(args) == 0 {
				return notBoth(cmd, "all-jobs", "group")
			}
			return needsJobOrAllJobs(&allJobs, needs("the ID of a job"))(cmd, args)
		},
		ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			query := url.Values{}
			if err := checkGroupFlag(cmd, group, args); err != nil {
				return err
			}
			path, none := "/groups:paused", "no group is paused in all jobs, or you may not read all jobs"
			if !allJobs {
				path, none = jobPath(args[0], ":paused-groups"), args[0]+" has no paused group"
			}
			if group != "" {
				query.Set("group", group)
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			more := false
			items := a.list(cmd.Context(), path, query, limit, &more)
			switch {
			case c.json:
				return c.printItems(items, &more)
			case group != "":
				return c.printPauseOfGroup(cmd.Context(), a, args[0], group, items)
			}
			t, err := c.pausedGroupsTable(items)
			return c.printTable(t, err, none, more)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "only this `GROUP`")
	cmd.Flags().BoolVar(&allJobs, "all-jobs", false, "in place of a job: the groups that are paused in all jobs")
	limitFlag(cmd, &limit, 100)
	return cmd
}

func (c *command) pausedGroupsTable(items iter.Seq2[json.RawMessage, error]) (*table, error) {
	t := c.table([]string{"WHY", "BY", "GROUP"}, "GROUP", "SINCE", "BY", "WHY")
	return t, eachItem(items, func(g apijson.PausedGroup) error {
		why := cell{text: g.PauseNote}
		if g.InAllJobs {
			why.text = strings.TrimSuffix("in all jobs: "+g.PauseNote, ": ")
		}
		if x := (*run)(g.Failure); x != nil {
			why = cell{strings.TrimSuffix(string(x.Status)+": "+firstLine(x.Error), ": "), yellow}
		}
		t.add(cell{text: g.Group}, cell{text: c.formatTime(g.PausedAt)}, cell{text: g.PausedBy}, why)
		return nil
	})
}

func (c *command) printPauseOfGroup(ctx context.Context, a *api, jobID, group string, items iter.Seq2[json.RawMessage, error]) error {
	e := &explanation{command: c, job: job{ID: jobID}, programStopped: a.programStopped}
	if err := eachItem(items, func(g apijson.PausedGroup) error { return e.aboutPausedGroup(ctx, a, g) }); err != nil {
		return err
	}
	if len(e.findings) == 0 {
		c.warn("group %q of %s is not paused", group, jobID)
	}
	return c.printFindings(e.findings)
}

// checkGroupFlag refuses an empty --group and an empty ID among jobs. Each is most likely a variable that nobody has set.
func checkGroupFlag(cmd *cobra.Command, group string, jobs []string) error {
	if group == "" && cmd.Flags().Changed("group") {
		return usageError("--group is empty")
	}
	if slices.Contains(jobs, "") {
		return usageError("the ID of the job is empty")
	}
	return nil
}

// changeGroup posts an action, such as ":pause-group", for a group of each job. It prints result, such as "is paused".
func (c *command) changeGroup(ctx context.Context, ids []string, group, action string, body any, result string) error {
	a, err := c.connectToServer()
	if err != nil {
		return err
	}
	defer a.close()
	for _, id := range ids {
		var whole json.RawMessage
		if err := a.call(ctx, http.MethodPost, jobPath(id, action), body, &whole); err != nil {
			return err
		}
		var j job
		if err := json.Unmarshal(whole, &j); err != nil {
			return err
		}
		c.warnOfMistypedGroup(ctx, a, j, group, "so this affects only its triggers")
		inAllJobs := a.pauseThatOutlasts(ctx, action, id, group)
		switch {
		case c.json:
			err = c.printJSON(whole)
		case inAllJobs != nil:
			err = c.printAdviceBelow(c.sentenceOfPause(*inAllJobs)+" So it still waits in "+id+".", []string{resumeInAllJobsCommand(group)})
		case j.State.Paused:
			err = c.say("group %s of %s %s; %s", strconv.Quote(group), id, result, pauseText(c, j))
		default:
			err = c.say("group %s of %s %s; the job has %s", strconv.Quote(group), id, result, plural(j.State.PausedGroups, "paused group"))
		}
		if err != nil {
			return err
		}
		if err := c.reportSkipped(ctx, a, j.skippedIn(group)); err != nil {
			return err
		}
	}
	return nil
}

// groupsExplained is how many paused groups "chronos why" describes.
const groupsExplained = 3

// aboutPausedGroups adds the findings about the job's paused groups.
func (e *explanation) aboutPausedGroups(ctx context.Context, a *api) error {
	id := e.job.ID
	n := e.job.State.PausedGroups
	if n == 0 {
		return nil
	}
	if n > groupsExplained {
		e.addFinding("groups-paused", "chronos paused-groups "+id, "%d of its groups are paused. These are the first %d.", n, groupsExplained)
	}
	return eachItem(a.list(ctx, jobPath(id, ":paused-groups"), url.Values{}, groupsExplained, new(bool)), func(g apijson.PausedGroup) error {
		return e.aboutPausedGroup(ctx, a, g)
	})
}

// aboutPausedGroup says why a group is paused, and what ends that.
func (e *explanation) aboutPausedGroup(ctx context.Context, a *api, g apijson.PausedGroup) error {
	if x := (*run)(g.Failure); x != nil && g.PauseNote != store.EndingNote {
		if v := e.judgedRun(findings.Blocked, x.ID); v != nil {
			return e.leavePauseTo(ctx, a, v, *x)
		}
	}
	advice := func(text string) string {
		if e.programStopped { // the commands need a running program
			return noAdvice
		}
		return text
	}
	text := fmt.Sprintf("Group %q is %s since %s", g.Group, pausedWords(g), e.command.formatTime(g.PausedAt))
	resume := advice(resumeGroupCommand(e.job.ID, g))
	x := (*run)(g.Failure)
	isUnwanted, err := a.isUnwanted(ctx, x)
	goOn := "Or let the group go on without the failed work."
	switch {
	case err != nil:
		return err
	case isUnwanted:
		e.addBlocker("group-failed", resume, "%s, because a run has failed. Its schedule has ended, so go on without it.", text)
		return nil
	case g.PauseNote == store.EndingNote:
		e.addBlocker("group-paused", advice(groupCommand("end-group", e.job.ID, g.Group)), "%s, because EndGroup has not finished.", text)
		return nil
	case x != nil:
		repair, err := a.repairOfListed(ctx, *x)
		if err != nil {
			return err
		}
		text += ", because a run has failed: " + sentence(errorText(*x))
		if repair.run.Expired {
			goOn = resumeAfterDismissal
		} else {
			text += " A redrive puts it back at the head of the group, and ends the pause."
		}
		e.addBlocker("group-failed", advice(repair.advice(afterFix, x.ID, "")), "%s", text)
		added := &e.findings[len(e.findings)-1]
		added.Execution = x.ID
		added.setTimeline(repair.run)
		added.Output = x.restOfError()
	case g.Failed != "":
		e.addBlocker("group-failed", groupCommand("runs", e.job.ID, g.Group)+" --failed --verbose", "%s, because runs have failed. The pause ends when each is redriven.", text)
	default:
		if g.PausedBy != "" {
			text += " by " + g.PausedBy
		}
		if g.PauseNote != "" {
			text += ": " + g.PauseNote
		}
		e.addBlocker("group-paused", resume, "%s", sentence(text))
		return nil
	}
	e.addFinding("group-resume", resume, "%s", goOn)
	return nil
}

// leavePauseTo leaves a pause by a failure to the server's finding, and adds the steps and the error of the failed run.
func (e *explanation) leavePauseTo(ctx context.Context, a *api, v *finding, failed run) error {
	if err := a.get(ctx, "/executions/"+escaped(failed.ID), &failed); err != nil && !isNotFound(err) { // lists omit steps
		return err
	}
	f := finding{Code: "group-failed", Execution: failed.ID, Output: failed.restOfError()}
	f.setTimeline(failed)
	e.addDerived(v, f, "redrive")
	e.addDerived(v, finding{Code: "group-resume"}, "resume")
	return nil
}

// resumeAfterDismissal follows the advice to dismiss the failure that has paused a group.
const resumeAfterDismissal = "A dismissal leaves the pause. Let the group go on without the expired work."

// groupCommand returns a command for a group, which the user can paste into a shell.
func groupCommand(name, jobID, group string) string {
	return "chronos " + name + " " + jobID + " --group " + findings.ShellWord(group)
}
