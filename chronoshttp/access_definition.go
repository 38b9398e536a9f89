package chronoshttp

import (
	"bytes"
	"cmp"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// storeIfAllowed checks that the caller may store the definition j, and may use the other jobs that j refers to. It
// then calls store, and answers with the stored job.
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
	var bad *chronos.FieldError
	isAboutFollow := errors.As(err, &bad) && bad.Field == "Job.Follow.Job"
	if isAboutFollow && c.followsAnother(j) && !c.canRead(AllJobs) {
		bad.Reason = "makes the jobs follow each other in a circle" // the scheduler's text names jobs that the caller may not read
	}
	if err != nil {
		return err
	}
	return c.sendJob(stored)
}

// followsAnother reports whether j follows one other job by a valid ID. An error about its Follow then means a circle.
func (c *call) followsAnother(j *chronos.Job) bool {
	_, err := c.sched().Get(c.ctx, j.Follow.Job)
	return !errors.Is(err, chronos.ErrInvalid) && j.Follow.Job != j.ID && len(j.Follow.Labels) == 0
}

// keeps reports whether a put leaves a part of the stored job unchanged, so that this part needs no permission. same
// compares the part. If it is unchanged, keeps sets j.Version to the stored version, or the put could bring back what the
// program removes meanwhile. A rollback does not store j, so keeps is false for it.
func (c *call) keeps(j *chronos.Job, same func(old chronos.Job) bool) bool {
	old, err := c.sched().Get(c.ctx, j.ID)
	if err != nil || c.route.action != ActionPut || j.Version > old.Version || !same(old) {
		return false
	}
	j.Version = cmp.Or(j.Version, old.Version)
	return true
}

// requireUse refuses a definition that uses another job, unless the caller may take the request's action on that job, too.
// So an Authorize that looks only at the action refuses no definition. The refusal names the field, but not the other job.
func (c *call) requireUse(j *chronos.Job, other, field, reason string) error {
	err := c.require(Access{Action: c.route.action, Job: other, Definition: j})
	if refused, ok := errors.AsType[problem](err); ok {
		refused.Errors = []apijson.FieldProblem{{Field: field, Detail: reason}}
		refused.Detail = field + " " + reason
		return refused
	}
	return err
}

// requireHandler checks that the caller may use the job that owns the definition's handler, because the definition could
// call that handler with any payload.
func (c *call) requireHandler(j *chronos.Job) error {
	owner := bridge.Of(c.sched()).JobOfHandler(j.Handler)
	sameCall := func(old chronos.Job) bool { return old.Handler == j.Handler && bytes.Equal(old.Payload, j.Payload) }
	if owner == "" || c.keeps(j, sameCall) {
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

// requireKey checks that the caller may use each job with the definition's concurrency key, because the definition could
// take their slots. Keys have no index, so it reads all jobs, unless the caller may use them all or the share is unchanged.
func (c *call) requireKey(j *chronos.Job) error {
	if j.Concurrency.Key == "" {
		return nil
	}
	mayUseAll := c.ask(Access{Action: c.route.action, Job: AllJobs, Definition: j}) == nil
	sameShare := func(old chronos.Job) bool { return shareOf(old.Concurrency) == shareOf(j.Concurrency) }
	if mayUseAll || c.keeps(j, sameShare) {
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

// shareOf returns the settings that decide how much of its concurrency key a job takes, with the defaults filled in.
func shareOf(c chronos.Concurrency) chronos.Concurrency {
	if c.Rate == 0 {
		c.Limit = cmp.Or(c.Limit, 1)
		c.Per = 0 // it serves only RatePerGroup
	}
	c.Per = cmp.Or(c.Per, time.Minute)
	c.PerGroup = 0
	c.RatePerGroup = 0
	return c
}
