package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// resumeCommand lets the schedules of jobs go on.
func (c *command) resumeCommand() *cobra.Command {
	var all, allJobs bool
	var note, group, before string
	cmd := &cobra.Command{
		Use: "resume JOB... | --all | --all-jobs --group GROUP", Short: "Let a paused job or group go on",
		Long: "Let the schedule of a paused job go on. What the pause has held starts, also the\ndue times of MisfireAll and of fixed dates. Other due times of the pause do not\nrun, but it prints the command that runs them.\n\nWith --group, that group goes on. A run whose failure has paused it stays\nfailed: to run that first, use \"chronos redrive\" instead.\n\n--all-jobs ends the group's pause in all jobs, and names its pauses in single\njobs, which stay.\n\n--groups-before leaves the groups that the program has paused, those that wait\nfor the repair of a failure, and those that are paused in all jobs.",
		Example: `  chronos resume nightly-report
  chronos resume bookings --group account/17
  chronos resume --all-jobs --group account/17
  chronos resume --all --note "the database moves"
  ` + resumeHeld,
		Args: needsJobOrAllJobs(&allJobs, cobra.ArbitraryArgs), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(checkGroupFlag(cmd, group, args), notBoth(cmd, "group", "all"), refuseEmptyFilters(cmd, args, "note", "groups-before")); err != nil {
				return err
			}
			if err := cmp.Or(notBoth(cmd, "groups-before", "all"), notBoth(cmd, "groups-before", "group")); err != nil {
				return err
			}
			switch {
			case note != "" && !all:
				return usageError("--note selects many jobs, and needs --all")
			case all && len(args) > 0:
				return usageError("--all takes no job")
			case all:
				return c.resumeAll(cmd.Context(), note)
			case allJobs:
				return c.resumeInAllJobs(cmd.Context(), group)
			}
			if err := needsSome("the ID of a job")(cmd, args); err != nil {
				return err
			}
			if before != "" {
				return c.resumeGroups(cmd.Context(), args, before)
			}
			if group != "" {
				return c.changeGroup(cmd.Context(), args, group, ":resume-group", apijson.Group{Group: group}, "is not paused now")
			}
			return c.changeJobs(cmd.Context(), args, ":resume", nil)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "resume every paused job")
	cmd.Flags().StringVar(&note, "note", "", "only jobs whose pause has this `TEXT` in its note")
	cmd.Flags().StringVar(&group, "group", "", "resume only this `GROUP` of the job")
	cmd.Flags().BoolVar(&allJobs, "all-jobs", false, "with --group, in place of a job: end its pause in all jobs")
	cmd.Flags().StringVar(&before, "groups-before", "", "resume the groups that somebody had paused by this `TIME`")
	return cmd
}

// heldMark is in the note of each job that a restore has paused. Jobs that were paused before keep their own notes.
const (
	heldMark   = "RestoreOptions.Hold"
	resumeHeld = "chronos resume --all --note " + heldMark
)

func (c *command) resumeAll(ctx context.Context, note string) error {
	a, err := c.connectToServer()
	if err != nil {
		return err
	}
	defer a.close()
	done, err := a.resumePaused(ctx, note, func(n int) { c.warn("%d so far", n) })
	return c.reportResumed(ctx, a, done, jobsAre(done.Count)+" resumed", err)
}

// resumeGroups resumes the groups of some jobs that somebody had paused by a time.
func (c *command) resumeGroups(ctx context.Context, ids []string, before string) error {
	limit, err := c.serverTimeFlag("--groups-before", before)
	if err != nil {
		return err
	}
	a, err := c.connectToServer()
	if err != nil {
		return err
	}
	defer a.close()
	var done resumedMany
	for _, id := range ids {
		err = eachItem(a.list(ctx, jobPath(id, ":paused-groups"), url.Values{"sync": {"true"}}, 0, nil), func(g apijson.PausedGroup) error {
			if !isByPerson(g) || g.InAllJobs || g.PausedAt.After(limit) {
				return nil
			}
			var j job
			if err := a.call(ctx, http.MethodPost, jobPath(id, ":resume-group"), apijson.Group{Group: g.Group}, &j); err != nil {
				return err
			}
			done.add(j.skippedIn(g.Group))
			return nil
		})
		if err != nil {
			break
		}
	}
	summary := plural(done.Count, "group") + " are resumed"
	if done.Count == 1 {
		summary = "1 group is resumed"
	}
	return c.reportResumed(ctx, a, done, summary, err)
}

// reportResumed prints the result of many resumes, which err may have interrupted.
func (c *command) reportResumed(ctx context.Context, a *api, done resumedMany, summary string, err error) error {
	switch {
	case err != nil && done.Count > 0:
		err = fmt.Errorf("%w; %s, and the same command continues with the rest", err, summary)
	case err != nil:
		return err
	case c.json:
		return c.printJSON(done)
	default:
		err = c.say("%s.", summary)
	}
	return cmp.Or(err, c.reportSkipped(ctx, a, done.Skipped...))
}

// resumePaused resumes each job whose pause note contains note. It stops at the first failure.
// Its requests run side by side, so that the scheduler commits them together. Every ten seconds, it calls report with its count.
func (a *api) resumePaused(ctx context.Context, note string, report func(int)) (resumedMany, error) {
	const reportEvery = 10 * time.Second
	reported := time.Now()
	listing, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var mu sync.Mutex // guards done
	var done resumedMany
	var requests sync.WaitGroup
	slots := make(chan struct{}, requestsMax)
	paused := a.list(listing, "/jobs", url.Values{"paused": {"true"}, "sync": {"true"}}, 0, nil)
	err := eachItem(paused, func(j job) error {
		if !strings.Contains(j.State.PauseNote, note) {
			return nil
		}
		slots <- struct{}{}
		if listing.Err() != nil {
			return listing.Err()
		}
		if time.Since(reported) >= reportEvery {
			reported = time.Now()
			mu.Lock()
			report(done.Count)
			mu.Unlock()
		}
		requests.Go(func() {
			defer func() { <-slots }()
			var refused *apiError
			var resumed job
			err := a.call(ctx, http.MethodPost, jobPath(j.ID, ":resume"), nil, &resumed)
			isDeleted := errors.As(err, &refused) && refused.Status == http.StatusNotFound
			switch {
			case err == nil:
				mu.Lock()
				defer mu.Unlock()
				done.add(resumed.skippedIn(""))
			case !isDeleted:
				stop(fmt.Errorf("job %s: %w", j.ID, err))
			}
		})
		return nil
	})
	requests.Wait()
	if cause := context.Cause(listing); cause != nil {
		err = cause
	}
	return done, err
}

func jobsAre(n int) string {
	if n == 1 {
		return "1 job is"
	}
	return plural(n, "job") + " are"
}
