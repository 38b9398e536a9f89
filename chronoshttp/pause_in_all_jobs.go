package chronoshttp

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

var allJobsPauseRoutes = []route{
	{
		method: "GET", path: base + "/groups:paused", action: ActionRead, name: "listGroupsPausedInAllJobs",
		doc:    "List the groups that are paused in all jobs, by name. It is empty for a caller who may not read the job *",
		status: http.StatusOK, result: apijson.PausedGroups{}, run: listGroupsPausedInAllJobs, query: []param{paramLimit, paramCursor, paramSync},
	},
	{
		method: "POST", path: base + "/groups:pause", action: ActionPause, name: "pauseGroupInAllJobs",
		doc:  "Pause one group in every job, also in jobs that are added later. It needs the action for the job *. After an error, repeat it",
		body: apijson.PauseGroup{}, status: http.StatusOK, result: apijson.PausedInAllJobs{}, run: pauseGroupInAllJobs,
	},
	{
		method: "POST", path: base + "/groups:resume", action: ActionResume, name: "resumeGroupInAllJobs",
		doc:  "End what groups:pause has begun; the group's pauses in single jobs stay. It needs the action for the job *. After an error, repeat it",
		body: apijson.Group{}, status: http.StatusOK, result: apijson.ResumedInAllJobs{}, run: resumeGroupInAllJobs,
	},
}

func listGroupsPausedInAllJobs(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	out := apijson.PausedGroups{Items: []apijson.PausedGroup{}}
	if !c.canRead(AllJobs) {
		return c.send(out)
	}
	pauses, err := bridge.CallsOf(c.sched()).AllJobsPauses(c.param("cursor"), limit+1)
	if err != nil {
		return err
	}
	for i, pause := range pauses {
		if i == limit {
			out.NextCursor = pause.Group
			break
		}
		shown, err := c.showPausedGroup(pause)
		if err != nil {
			return err
		}
		out.Items = append(out.Items, shown)
	}
	return c.send(out)
}

func pauseGroupInAllJobs(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	var body apijson.PauseGroup
	if err := c.readBody(&body); err != nil {
		return err
	}
	isNew, err := bridge.CallsOf(c.sched()).PauseInAllJobs(c.asPerson(), body.Group, body.Note)
	if err != nil {
		return err
	}
	pause, err := c.pauseInAllJobsOf(body.Group)
	if err != nil {
		return err
	}
	return c.send(apijson.PausedInAllJobs{WasPaused: !isNew, Pause: pause})
}

func resumeGroupInAllJobs(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	var body apijson.Group
	if err := c.readBody(&body); err != nil {
		return err
	}
	wasPaused, heldSince, err := bridge.CallsOf(c.sched()).ResumeInAllJobs(c.ctx, body.Group)
	if err != nil {
		return err
	}
	out := apijson.ResumedInAllJobs{WasPaused: wasPaused, Skipped: []apijson.Job{}}
	for _, job := range slices.Sorted(maps.Keys(heldSince)) {
		if out.Skipped, err = c.appendIfSkipped(out.Skipped, job, body.Group, heldSince[job]); err != nil {
			return err
		}
	}
	return c.send(out)
}

// appendIfSkipped appends a job in which a pause has skipped due times of a group, if the caller may read that job.
func (c *call) appendIfSkipped(jobs []apijson.Job, id, group string, pausedAt time.Time) ([]apijson.Job, error) {
	if !c.canRead(id) {
		return jobs, nil
	}
	skipped, err := c.skippedSince(id, group, pausedAt)
	if skipped == nil {
		return jobs, err
	}
	j, err := c.sched().Get(c.ctx, id)
	if errors.Is(err, chronos.ErrNotFound) {
		return jobs, nil
	} else if err != nil {
		return nil, err
	}
	shown, err := c.showWholeJob(j, skipped)
	return append(jobs, shown), err
}

// pauseInAllJobsOf returns nil if a group is not paused in all jobs.
func (c *call) pauseInAllJobsOf(group string) (*apijson.PausedGroup, error) {
	pause, err := bridge.CallsOf(c.sched()).AllJobsPause(group)
	if pause == nil {
		return nil, err
	}
	if !c.canRead(AllJobs) { // they see both only where the pause holds work of their own jobs
		pause.PausedBy, pause.PauseNote = "", ""
	}
	shown, err := c.showPausedGroup(*pause)
	return &shown, err
}
