package chronoshttp

import (
	"cmp"
	"errors"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

var paramHistory = param{name: "history", kind: "boolean", doc: "true: also the jobs in which it has only ended executions, even deleted jobs"}

// listGroupJobs answers with what a group has in each job that the caller may read.
func listGroupJobs(c *call) error {
	limit, limitErr := c.pageSize()
	withHistory, historyErr := c.isTrue("history")
	if err := cmp.Or(limitErr, historyErr); err != nil {
		return err
	}
	group := c.param("group")
	if group == "" {
		return invalid("group", "is required")
	}
	if _, err := c.hasExecutions(chronos.Query{Group: group}); err != nil { // it checks the name
		return renameField(err, "Query.Group", "group")
	}
	only := c.param(paramJob.name)
	isWanted := func(job string) bool { return (only == "" || job == only) && c.canRead(job) }
	q := ledger.GroupJobs{Group: group, After: c.param("cursor"), Limit: limit + 1, Wanted: isWanted, WithHistory: withHistory}
	jobs, err := q.List(c.ctx, bridge.Of(c.sched()).Source)
	if err != nil {
		return err
	}
	out := apijson.GroupJobs{Items: []apijson.GroupInJob{}, JobsHidden: only == "" && !c.canRead(AllJobs)}
	out.CanPause = c.ask(Access{Action: ActionPause, Job: AllJobs, Probe: true}) == nil
	out.CanResume = c.ask(Access{Action: ActionResume, Job: AllJobs, Probe: true}) == nil
	if out.PauseInAllJobs, err = c.pauseInAllJobsOf(group); err != nil {
		return err
	}
	size := 0
	for i, work := range jobs {
		if i == limit || size >= pageBytes {
			out.NextCursor = jobs[i-1].Job
			break
		}
		shown := c.showGroupWork(work)
		if shown.Pause, err = c.pauseOfGroup(work.Job, group); err != nil {
			return err
		}
		if shown.Schedule, err = c.scheduleOfGroup(work.Job, group); err != nil {
			return err
		}
		size += payloadSize(shown.Schedule)
		out.Items = append(out.Items, shown)
	}
	return c.send(out)
}

func (c *call) showGroupWork(work ledger.GroupWork) apijson.GroupInJob {
	phases := work.Unfinished
	out := apijson.GroupInJob{
		Job: work.Job, Due: phases[ledger.PhaseDue], Booked: phases[ledger.PhaseBooked], Sleeping: phases[ledger.PhaseSleeping],
		Retrying: phases[ledger.PhaseRetrying], Running: phases[ledger.PhaseRunning], Failed: work.Failed, NeverRan: work.NeverRan,
		CanEnd: true,
	}
	for _, n := range phases {
		out.Unfinished += n
	}
	for _, action := range []Action{ActionCancel, ActionRedrive, ActionResume} {
		out.CanEnd = out.CanEnd && c.ask(Access{Action: action, Job: work.Job, Probe: true}) == nil
	}
	return out
}

// pauseOfGroup returns nil if the group is not paused in the job.
func (c *call) pauseOfGroup(job, group string) (*apijson.PausedGroup, error) {
	for g, err := range bridge.CallsOf(c.sched()).PausedGroups(c.ctx, job, group) {
		if err != nil {
			return nil, err
		}
		if g.Group != group {
			break
		}
		shown, err := c.showPausedGroup(g)
		return &shown, err
	}
	return nil, nil
}

// scheduleOfGroup returns nil if the group has no schedule in the job.
func (c *call) scheduleOfGroup(job, group string) (*apijson.GroupSchedule, error) {
	withPayload, err := c.showsPayloads(job)
	if err != nil {
		return nil, err
	}
	g, err := c.sched().ScheduleOf(c.ctx, job, group)
	if errors.Is(err, chronos.ErrNotFound) {
		return nil, nil
	}
	shown := c.showGroupSchedule(job, g, withPayload, false)
	return &shown, err
}

// payloadSize returns how many bytes the payload adds to an answer. g may be nil.
func payloadSize(g *apijson.GroupSchedule) int {
	switch {
	case g == nil:
		return 0
	case g.Payload != nil:
		return len(*g.Payload)
	}
	return len(g.PayloadBase64)
}
