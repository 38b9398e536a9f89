package chronosclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Job is the definition of a job. Its fields mean the same as those of chronos.Job.
type Job struct {
	ID string
	// Schedule is a text such as "CRON_TZ=Europe/Berlin 0 9 * * MON"; see
	// https://github.com/chronos-go/chronos/blob/main/docs/schedules.md. Default: the job has no due times of its own.
	Schedule string
	// Handler is the name under which the scheduler's program has registered the function with Scheduler.Handle.
	Handler string
	// Payload is passed to the handler. At most 256 KiB.
	Payload     []byte
	Labels      map[string]string
	Description string

	Overlap     Overlap       // default OverlapSkip
	Retry       Retry         // default: a failed attempt is not repeated
	Timeout     time.Duration // of an attempt; default: no limit
	Expires     time.Duration // no attempt starts later than this after an item's At, or else its due time; default: no limit
	MaxRuns     int           // ends the schedule after this many runs; default: no limit
	RemoveAfter bool          // deletes the job when its schedule and its executions have ended

	// More has the other fields of the definition, such as "webhook" or "priority", as chronoshttp/openapi.json names
	// them. Get and Put fill it in their results, so you can change such a result and put it without losing these
	// fields.
	More map[string]json.RawMessage

	// Note is stored with the version that Put creates.
	Note string
	// Version is the version that the caller last saw. If it is set, Put returns ErrConflict when the job has another
	// version. MustNotExist requires that the job is new. Reads set it.
	Version uint64
	// State is set by reads and ignored by Put.
	State JobState
}

// MustNotExist as Job.Version makes Put fail with ErrConflict if the job exists.
const MustNotExist = ^uint64(0)

// JobState is what the scheduler knows about a job, apart from its definition.
type JobState struct {
	Generation  uint64    `json:"generation"` // grows when the job is deleted and put again
	Paused      bool      `json:"paused"`
	NextDue     time.Time `json:"next_due"` // zero if the job has no next due time
	Failures    int       `json:"failures"` // final failures in a row
	LastStatus  Status    `json:"last_status"`
	LastEnd     time.Time `json:"last_end"`
	LastSuccess time.Time `json:"last_success"`
	Schedules   int       `json:"schedules"` // how many of its groups have a schedule
}

// Retry says how failed attempts are repeated.
type Retry struct {
	MaxAttempts int           // counting the first; default 20 if Initial, Multiplier or Max is set, and otherwise 1
	Initial     time.Duration // default 1 s
	Multiplier  float64       // default 2
	Max         time.Duration // default 1 h, or Initial if that is longer
	// MaxElapsed allows no attempt later than this after the first failed or postponed one began. It adds no attempts.
	// Default: no limit.
	MaxElapsed time.Duration
	NoJitter   bool // wait the whole delay
	MaxLost    int  // lost attempts after which the execution ends as lost; default: no limit
}

// Overlap is what happens when a job is due, or gets an item, while one of its executions is unfinished.
type Overlap string

// The overlap policies.
const (
	OverlapSkip           Overlap = "skip"            // record the new execution as skipped
	OverlapBufferOne      Overlap = "buffer_one"      // one execution waits, and later executions are skipped
	OverlapBufferAll      Overlap = "buffer_all"      // executions wait in order, up to a limit
	OverlapCancelOther    Overlap = "cancel_other"    // cancel the running execution, and start when it has ended
	OverlapTerminateOther Overlap = "terminate_other" // end the running execution, and start at once
	OverlapAllowAll       Overlap = "allow_all"       // run side by side
	OverlapQueue          Overlap = "queue"           // executions wait in order, without a limit
)

func jobPath(id string) string { return pathOf("/jobs/", id) }

// Get returns a job, with all changes that any node has acknowledged. It needs the action read.
func (c *Client) Get(ctx context.Context, id string) (Job, error) {
	if err := checkJob("id", id); err != nil {
		return Job{}, err
	}
	return c.newCall().readJob(ctx, id)
}

func (c *call) readJob(ctx context.Context, id string) (Job, error) {
	var j jobJSON
	err := c.do(ctx, get(jobPath(id), synced), &j)
	return Job(j), err
}

// ifVersion returns the header that ties a request to a version of a job. With it, a request that is repeated, or arrives
// late, undoes no later change.
func ifVersion(version uint64) http.Header {
	if version == MustNotExist {
		return http.Header{"If-None-Match": {"*"}}
	}
	return http.Header{"If-Match": {`"` + strconv.FormatUint(version, 10) + `"`}}
}

// Put creates a job or replaces its whole definition, and returns the job as stored. An unchanged definition creates no
// new version. It needs the actions read and put.
//
// If the client or a proxy repeats the request, Put does not undo what another caller has changed meanwhile. If it cannot
// tell whether its own change came first, its error matches ErrConflict and ErrUncertain.
func (c *Client) Put(ctx context.Context, job Job) (Job, error) {
	body, err := encodeJob(job)
	if err = cmp.Or(checkJob("Job.ID", job.ID), err); err != nil {
		return Job{}, err
	}
	call := c.newCall()
	for {
		current, err := call.currentVersion(ctx, job)
		if err != nil {
			return Job{}, err
		}
		expected := cmp.Or(job.Version, current)
		var stored jobJSON
		err = call.do(ctx, request{method: http.MethodPut, path: jobPath(job.ID), header: ifVersion(expected), body: body, status: http.StatusOK}, &stored)
		outdated := refusal(err, http.StatusPreconditionFailed)
		if outdated == nil || outdated.Code == "" {
			return Job(stored), err
		}
		mayBeOwn := expected == current && outdated.problem.mayFollowOwnPut(expected)
		call.mayBeRepeated = mayBeOwn
		// With a Version, the same definition from another caller is a conflict. Only a lost answer speaks for this call.
		isSatisfied := job.Version == 0 || (mayBeOwn && call.isUncertain())
		switch {
		case outdated.problem.Unchanged && isSatisfied:
			return call.readJob(ctx, job.ID)
		case mayBeOwn || call.isUncertain() || job.Version != 0:
			return Job{}, call.fail(fmt.Errorf("chronosclient: %w", outdated), nil)
		}
	}
}

// currentVersion returns the stored version of a job, or MustNotExist. A caller that names a version need not be allowed
// to read, and is then taken at its word.
func (c *call) currentVersion(ctx context.Context, job Job) (uint64, error) {
	now, err := c.readJob(ctx, job.ID)
	switch {
	case errors.Is(err, ErrNotFound):
		return MustNotExist, nil
	case errors.Is(err, ErrForbidden) && job.Version != 0:
		return job.Version, nil
	}
	return now.Version, err
}

// mayFollowOwnPut reports whether an earlier copy of the refused put may have replaced the version that it expects.
func (p problem) mayFollowOwnPut(expected uint64) bool {
	next := expected + 1
	if expected == MustNotExist {
		next = 1
	}
	nextIsOfAnother := p.Version == next && !p.Unchanged
	return !p.Unapplied && !nextIsOfAnother
}

// DeleteOptions has the options of Delete.
type DeleteOptions struct {
	// Version is the Job.Version that the caller last saw. If the job has another one, it is not deleted (ErrConflict).
	// Default: any.
	Version uint64
	// DropTriggers cancels the job's delayed items that have not started, and removes the schedules of its groups.
	// Without it, they make Delete return ErrConflict.
	DropTriggers bool
	// Erase also removes the job's executions, versions and changes, as [Client.Erase] does for a group. It implies
	// DropTriggers, and also works for a job that was deleted before. It needs chronoshttp.Config.AllowErase, and only
	// the action erase.
	Erase bool
}

// Delete removes a job, and cancels its unfinished executions. It returns ErrNotFound if there is no such job when the
// call begins. If somebody creates the job anew meanwhile, the new job stays. It needs the actions read and delete.
func (c *Client) Delete(ctx context.Context, id string, o DeleteOptions) error {
	if err := checkJob("id", id); err != nil {
		return err
	}
	call := c.newCall()
	if o.Erase {
		return call.eraseJob(ctx, id, o.Version)
	}
	job, err := call.readJob(ctx, id)
	query := url.Values{"drop_triggers": {strconv.FormatBool(o.DropTriggers)}}
	generation := job.State.Generation
	for err == nil {
		r := request{method: http.MethodDelete, path: jobPath(id), query: query, header: ifVersion(cmp.Or(o.Version, job.Version)), status: http.StatusNoContent}
		refused := call.do(ctx, r, nil)
		outdated := refusal(refused, http.StatusPreconditionFailed)
		if outdated == nil || outdated.Code == "" {
			return refused
		}
		call.mayBeRepeated = !outdated.problem.Unapplied
		job, err = call.readJob(ctx, id)
		isRecreated := err == nil && job.State.Generation != generation
		switch {
		case isRecreated || errors.Is(err, ErrNotFound):
			return nil
		case o.Version != 0:
			return refused
		}
	}
	return err
}
