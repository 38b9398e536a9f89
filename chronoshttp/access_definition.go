package chronoshttp

import (
	"errors"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/caution"
)

// storeIfAllowed calls store, which gives a job a definition, if the caller may do that, and may use the other jobs
// that the definition reaches. It answers with the job.
func (c *call) storeIfAllowed(j chronos.Job, store func() (chronos.Job, error)) error {
	if err := c.require(Access{Action: c.route.action, Job: j.ID, Definition: &j}); err != nil {
		return err
	}
	for _, check := range []func(*chronos.Job) error{c.requireHandler, c.requireFollowed, c.requireKey} {
		if err := check(&j); err != nil {
			return err
		}
	}
	stored, err := store()
	if bad := (*chronos.FieldError)(nil); errors.As(err, &bad) && bad.Field == "Job.Follow.Job" && !c.canRead(AllJobs) {
		bad.Reason = "has to be the ID of a job that does not follow this one, not even through others" // the scheduler names those
	}
	if err != nil {
		return err
	}
	return c.sendJob(stored)
}

// requireUse refuses a definition unless the caller may do to another job what the request does to this one. So an
// Authorize that decides by the action alone refuses none. The answer has the field, but not the other job.
func (c *call) requireUse(j *chronos.Job, other, field, reason string) error {
	err := c.require(Access{Action: c.route.action, Job: other, Definition: j})
	if refused := (problem{}); errors.As(err, &refused) {
		refused.Errors, refused.Detail = []fieldProblem{{field, reason}}, field+" "+reason
		return refused
	}
	return err
}

// requireHandler refuses the function of another job, which the definition could call with any payload.
func (c *call) requireHandler(j *chronos.Job) error {
	owner := caution.JobOfHandler(c.sched(), j.Handler)
	if owner == "" {
		return nil
	}
	return c.requireUse(j, owner, "definition.handler", "is unknown, or belongs to a job that you may not use")
}

// requireFollowed refuses to follow a job that the caller may not read: a follower gets its outputs and errors.
func (c *call) requireFollowed(j *chronos.Job) error {
	followed := j.Follow.Job
	if len(j.Follow.Labels) > 0 { // any job may get these labels later
		followed = AllJobs
	}
	if followed == "" || c.ask(Access{Action: ActionRead, Job: followed, Definition: j}) == nil {
		return nil
	}
	return c.requireUse(j, followed, "definition.follow", "reaches jobs that you may not read")
}

// requireKey refuses the concurrency key of another job, whose slots the definition could take. Keys have no index,
// so it reads all jobs, unless the answer is clear without that.
func (c *call) requireKey(j *chronos.Job) error {
	if j.Concurrency.Key == "" || c.ask(Access{Action: c.route.action, Job: AllJobs, Definition: j}) == nil {
		return nil
	}
	if old, err := c.sched().Get(c.ctx, j.ID); err == nil && old.Concurrency == j.Concurrency {
		return nil
	}
	for other, err := range c.sched().Jobs(c.ctx, nil) {
		if err == nil && other.Concurrency.Key == j.Concurrency.Key {
			err = c.requireUse(j, other.ID, "definition.concurrency.key", "belongs to a job that you may not use")
		}
		if err != nil {
			return err
		}
	}
	return nil
}
