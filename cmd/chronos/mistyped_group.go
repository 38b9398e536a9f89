package main

import (
	"context"
	"strconv"
)

// warnOfMissingPayload warns if a trigger without a payload gets none from a schedule, in a job whose groups have schedules.
func (c *command) warnOfMissingPayload(ctx context.Context, a *api, jobID, group string) {
	var j job
	if a.get(ctx, jobPath(jobID, ""), &j) != nil {
		return // a caller may trigger a job without being allowed to read it
	}
	const consequence = "so the run gets the job's payload, which may be empty"
	switch {
	case group != "":
		c.warnOfMistypedGroup(ctx, a, j, group, consequence)
	case j.State.Schedules > 0:
		c.warn("Warning: %s runs for its groups, but --group is empty, %s.", jobID, consequence)
	}
}

// warnOfMistypedGroup warns if other groups of a job have schedules, and this one has none.
func (c *command) warnOfMistypedGroup(ctx context.Context, a *api, j job, group, consequence string) {
	if j.State.Schedules == 0 {
		return
	}
	found, err := a.currentSchedule(ctx, schedulePath(j.ID, group))
	if found == nil && err == nil {
		c.warn("Warning: group %s has no schedule in %s, %s. Check the name: chronos schedules %s", strconv.Quote(group), j.ID, consequence, j.ID)
	}
}
