package chronoshttp

import (
	"bytes"
	"cmp"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// storeIfAllowed calls store, which gives a job a definition, if the caller may do that, and may use the other jobs
// that the definition reaches. It answers with the job.
func (c *call) storeIfAllowed(j *chronos.Job, store func() (chronos.Job, error)) error {
	if err := c.require(Access{Action: c.route.action, Job: j.ID, Definition: j}); err != nil {
		return err
	}
	for _, check := range []func(*chronos.Job) error{c.requireHandler, c.requireFollowed, c.requireKey} {
		if err := check(j); err != nil {
			return err
		}
	}
	stored, err := store()
	if bad := (*chronos.FieldError)(nil); errors.As(err, &bad) && bad.Field == "Job.Follow.Job" && c.followsAnother(j) && !c.canRead(AllJobs) {
		bad.Reason = "makes the jobs follow each other in a circle" // the scheduler names all of them
	}
	if err != nil {
		return err
	}
	return c.sendJob(stored)
}

// followsAnother reports whether Follow has only the valid ID of another job, so that only a circle can be wrong with it.
func (c *call) followsAnother(j *chronos.Job) bool {
	_, err := c.sched().Get(c.ctx, j.Follow.Job)
	return !errors.Is(err, chronos.ErrInvalid) && j.Follow.Job != j.ID && len(j.Follow.Labels) == 0
}

// keeps reports whether a put leaves something as the stored job has it, which needs no permission. It then ties the
// put to that version: otherwise it could bring back what your program takes away meanwhile. A rollback cannot be tied.
func (c *call) keeps(j *chronos.Job, same func(old chronos.Job) bool) bool {
	old, err := c.sched().Get(c.ctx, j.ID)
	if err != nil || c.route.action != ActionPut || j.Version > old.Version || !same(old) {
		return false
	}
	j.Version = cmp.Or(j.Version, old.Version)
	return true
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
	owner := bridge.Of(c.sched()).JobOfHandler(j.Handler)
	if owner == "" || c.keeps(j, func(old chronos.Job) bool { return old.Handler == j.Handler && bytes.Equal(old.Payload, j.Payload) }) {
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
	if j.Concurrency.Key == "" || c.ask(Access{Action: c.route.action, Job: AllJobs, Definition: j}) == nil ||
		c.keeps(j, func(old chronos.Job) bool { return shareOf(old.Concurrency) == shareOf(j.Concurrency) }) {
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

// shareOf returns what a job takes of its concurrency key, with the defaults that a stored job has.
func shareOf(c chronos.Concurrency) chronos.Concurrency {
	if c.Rate == 0 {
		c.Limit = cmp.Or(c.Limit, 1)
	}
	c.Per, c.PerGroup = cmp.Or(c.Per, time.Minute), 0
	return c
}
