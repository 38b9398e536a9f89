// Package groupschedules stores, removes and reads the schedules of groups, for the methods of package chronos.
package groupschedules

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// OfJob gives access to the schedules of one job's groups.
type OfJob struct {
	Job       string
	Log       *commit.Log
	Schedules *schedule.Cache
	// WarnOnce logs a warning, unless the job has had it. Only PutAll and Edit need it.
	WarnOnce func(job, message string, args ...any)

	usedUp *usedUpRuns
}

// A Request is a valid schedule that a group is to have.
type Request struct {
	Group   string
	Timing  *store.Timing
	Payload []byte
}

// PutAll stores count schedules, at most one for each group, and returns how many were new or changed. explain turns
// the refusal of request i into the error of the call.
func (o OfJob) PutAll(ctx context.Context, c *commit.Call, count int, request func(i int) Request, explain func(i int, err error) error) (changed int, err error) {
	if err := c.MakeCurrent(ctx); err != nil { // or a schedule could look unchanged that another node has edited
		return 0, err
	}
	if count > 1 && c.Actor != "" { // or each group would be a notable change of its own
		c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_SCHEDULED, Selection: "a list of groups", Note: c.Note}
	}
	o = o.followingUsedUpRuns()
	commands := putCommands{of: o, count: count, request: request}
	err = c.CommitEach(ctx, commit.Changes{
		Count: count,
		Job:   func(int) string { return "" },
		Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) {
			if count == 1 && c.Actor != "" {
				return o.notedPutCommand(c, request(i))
			}
			return commands.take(i)
		},
		Done: func(i int, out commit.Outcome) error {
			o.warnIfRunsUsedUp(out)
			if out.Err != nil {
				return explain(i, out.Err)
			}
			if out.Res.GetChanged() {
				changed++
			}
			return nil
		},
	})
	return changed, err
}

// Check returns planner.ErrPassed if PutAll would refuse a request for its lack of due times.
func (o OfJob) Check(req Request) error {
	sched, err := o.Schedules.Get(req.Timing.Schedule, store.SeriesID(o.Job, req.Group))
	if err != nil {
		return err
	}
	if _, isDue := sched.Next(o.Log.Now()); isDue {
		return nil
	}
	_, err = o.freshPutCommand(req)
	return err
}

// Remove removes the schedule of a group, if it has one.
func (o OfJob) Remove(ctx context.Context, c *commit.Call, group string) error {
	if err := c.MakeCurrent(ctx); err != nil {
		return err
	}
	_, err := c.Commit(ctx, commit.Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) { return o.RemoveCommand(group) }})
	return err
}

// RemoveCommand returns nil if the group has no schedule, so it needs no feature level.
func (o OfJob) RemoveCommand(group string) (cmd *raftfsm.Command, err error) {
	err = o.Log.View(func(r *store.Reader) error {
		now := o.Log.Now()
		s, err := planner.ReadGroupSeries(r, o.Job, group, now.UnixNano())
		switch {
		case err != nil:
			return err
		case !s.JobExists():
			return o.noJob()
		case s.Record == nil:
			return nil
		}
		body, err := s.Removal(r, o.Schedules, now)
		cmd = &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_UnscheduleGroup{UnscheduleGroup: body}}
		return err
	})
	return cmd, err
}

func (o OfJob) noJob() error { return fmt.Errorf("%w: job %q does not exist", errs.ErrNotFound, o.Job) }

// Erasures returns what removes the schedules that a group has in any job.
func Erasures(r *store.Reader, group string) (all []*raftfsm.Erase, err error) {
	for job := ""; ; {
		if job, err = r.NextJobWithGroupSchedule(job); job == "" {
			return all, err
		}
		g, err := r.GroupSchedule(job, group)
		if err != nil {
			return nil, err
		}
		if g != nil && !g.Removed {
			all = append(all, &raftfsm.Erase{Job: job, What: &raftfsm.Erase_GroupSchedule{GroupSchedule: group}})
		}
	}
}
