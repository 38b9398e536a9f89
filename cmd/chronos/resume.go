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
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
)

// resumeCommand lets the schedules of jobs go on.
func (c *command) resumeCommand() *cobra.Command {
	var all bool
	var note, group string
	cmd := &cobra.Command{
		Use: "resume JOB... | --all", Short: "Let a paused job or group go on",
		Long: "Let the schedule of a paused job go on, from now. Its due times of the pause do\nnot run. The reminders and items that the pause has held do.\n\nWith --group, that group goes on. A run whose failure has paused it stays\nfailed: to run that first, use \"chronos redrive\" instead.",
		Example: `  chronos resume nightly-report
  chronos resume bookings --group account/17
  chronos resume --all --note "the database moves"
  ` + resumeHeld,
		ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(checkGroupFlag(cmd, group, args), notBoth(cmd, "group", "all"), refuseEmptyFilters(cmd, args, "note")); err != nil {
				return err
			}
			switch {
			case note != "" && !all:
				return usageError("--note selects many jobs, and needs --all")
			case all && len(args) > 0:
				return usageError("--all takes no job")
			case all:
				return c.resumeAll(cmd.Context(), note)
			}
			if err := needsSome("the ID of a job")(cmd, args); err != nil {
				return err
			}
			if group != "" {
				return c.changeGroup(cmd.Context(), args, ":resume-group", map[string]any{"group": group}, "is not paused now")
			}
			return c.changeJobs(cmd.Context(), args, ":resume", nil)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "resume every paused job")
	cmd.Flags().StringVar(&note, "note", "", "only jobs whose pause has this `TEXT` in its note")
	cmd.Flags().StringVar(&group, "group", "", "resume only this `GROUP` of the job")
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
	n, err := a.resumePaused(ctx, note, func(n int) { c.warn("%d so far", n) })
	switch {
	case err != nil && n > 0:
		return fmt.Errorf("%w; %s resumed, and the same command continues with the rest", err, jobsAre(n))
	case err != nil:
		return err
	case c.json:
		return c.printJSON(count{N: n})
	}
	return c.say("%s resumed.", jobsAre(n))
}

// resumePaused resumes each job whose pause note contains note, and returns their number. It stops at the first failure.
// Its requests run side by side, so that the scheduler commits them together. Every ten seconds, it calls report with its count.
func (a *api) resumePaused(ctx context.Context, note string, report func(int)) (int, error) {
	const reportEvery = 10 * time.Second
	reported := time.Now()
	listing, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var resumed atomic.Int64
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
			report(int(resumed.Load()))
		}
		requests.Go(func() {
			defer func() { <-slots }()
			var refused *apiError
			err := a.call(ctx, http.MethodPost, jobPath(j.ID, ":resume"), nil, new(job))
			isDeleted := errors.As(err, &refused) && refused.Status == http.StatusNotFound
			switch {
			case err == nil:
				resumed.Add(1)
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
	return int(resumed.Load()), err
}

func jobsAre(n int) string {
	if n == 1 {
		return "1 job is"
	}
	return plural(n, "job") + " are"
}
