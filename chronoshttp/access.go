package chronoshttp

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// ErrUnauthenticated is what Config.Authorize returns if it does not know the caller. The
// response is 401, with Config.Challenge.
var ErrUnauthenticated = errors.New("chronoshttp: not authenticated")

// Action is the kind of a request, for Config.Authorize.
type Action string

// The actions.
const (
	ActionRead      Action = "read" // every GET, the pages, and simulate
	ActionPut       Action = "put"
	ActionDelete    Action = "delete"
	ActionPause     Action = "pause" // a job, or one of its groups
	ActionResume    Action = "resume"
	ActionRollback  Action = "rollback"
	ActionTrigger   Action = "trigger" // also sends a signal, and sets the schedule of a group
	ActionBackfill  Action = "backfill"
	ActionCancel    Action = "cancel" // also removes the schedule of a group; with redrive and resume, ends a group
	ActionTerminate Action = "terminate"
	ActionRedrive   Action = "redrive" // also ends the delay of a retry, and dismisses failures
	ActionBackup    Action = "backup"  // only with Config.AllowBackup
	ActionPayload   Action = "payload" // reads or searches the payload of a trigger or of a group's schedule; only with Config.AllowPayloads

	ActionRecover      Action = "recover"       // also to see the plan; only with Config.AllowRecover
	ActionRemoveMember Action = "remove_member" // only with Config.AllowRemoveMember
	ActionErase        Action = "erase"         // a group in all jobs, or a job; only with Config.AllowErase
)

// actions are all there are.
var actions = []Action{
	ActionRead, ActionPut, ActionDelete, ActionPause, ActionResume, ActionRollback,
	ActionTrigger, ActionBackfill, ActionCancel, ActionTerminate, ActionRedrive, ActionBackup, ActionPayload,
	ActionRecover, ActionRemoveMember, ActionErase,
}

// disabled returns why the program allows an action to nobody, or "" if Config.Authorize decides. These actions need
// an option, because a program may have an Authorize from before they existed that allows everything.
func (c *Config) disabled(action Action) string {
	switch {
	case action == ActionBackup && !c.AllowBackup:
		return "backups have the secrets of webhooks, so the program has to allow them: Config.AllowBackup of chronoshttp"
	case action == ActionRecover && !c.AllowRecover:
		return "a recovery can lose writes, so the program has to allow it: Config.AllowRecover of chronoshttp. " +
			"Without that, save the state, and recover with peers.json or from the backup"
	case action == ActionRemoveMember && !c.AllowRemoveMember:
		return "the program has to allow the removal of members: Config.AllowRemoveMember of chronoshttp"
	case action == ActionErase && !c.AllowErase:
		return "an erasure cannot be undone, so the program has to allow it: Config.AllowErase of chronoshttp"
	}
	return ""
}

// requireForCluster refuses an action that concerns all jobs, unless the program has enabled it, and the caller may
// take it for AllJobs.
func (c *call) requireForCluster() error {
	if err := c.requireEnabled(); err != nil {
		return err
	}
	return c.require(Access{Action: c.route.action, Job: AllJobs})
}

// requireEnabled refuses an action that the program allows to nobody.
func (c *call) requireEnabled() error {
	if why := c.h.config.disabled(c.route.action); why != "" {
		return problem{Status: http.StatusForbidden, Code: codeForbidden, Detail: why}
	}
	return nil
}

// AllJobs is the Access.Job of a request that concerns every job, including future jobs. No job has this ID. Refuse it
// to every caller who is refused any job.
//
// The handler asks Config.Authorize about AllJobs where it cannot ask about each job: for totals, a backup, a change of
// the members, and a definition that follows labels or has a concurrency key.
const AllJobs = "*"

// Access is what Config.Authorize allows or refuses. The handler first asks about the request as a whole, and then
// about each other job that the request uses or shows. A list leaves out the jobs that the caller may not read.
//
// The rest of this comment matters only if some callers may use only some jobs. Refuse [AllJobs] to those callers, and
// check the labels, concurrency keys and webhooks of their definitions, as the example does.
//
// # What a caller sees
//
// Any error of Authorize hides a job from lists, counts, events and findings, even [ErrUnauthenticated]. To learn why a
// job is missing, set Config.Logger to the level Debug.
//
//   - Without AllJobs, /kinds, /activity, the backups, a recovery and the removal of a member answer 403. /cluster
//     leaves out the queues, and /findings the findings about a kind with several jobs. /changes:notable leaves out a
//     change unless it names all its jobs, and the caller may read them all.
//   - A trigger with the parameter wait also needs [ActionRead] for its job. Payload previews need [ActionPayload] for
//     each execution. A search in payloads needs it for the job, and then for each execution that it finds.
//     So the duration of a search can betray a payload that is refused only by its execution. The search skips a job
//     whose payloads are refused, also in a bulk call, and says so with payloads_hidden.
//   - A signal needs only [ActionTrigger]. Without ActionRead, a refusal does not describe the execution. For a signal by
//     key, Execution is empty. The filter awaited_by needs ActionRead, or the action of its call, for the parent's job.
//   - A call that changes many executions first asks about each job. If Authorize refuses a job that the caller may
//     read, the answer is 403. The executions of unreadable jobs are skipped.
//   - The dashboard, "chronos status", "chronos why" and the event "status" need requests without a Job. These requests
//     reveal the nodes with their addresses, labels and load, the sizes of state and disk, and the state of backups.
//     Event IDs and fencing tokens tell every caller how busy the scheduler is.
//
// No index finds the jobs of one team, so a list or count without AllJobs may read the records of all jobs. If you have
// very many jobs, let such callers name a job or a period.
//
// # What a definition may use
//
// For a put or a rollback, the handler asks again with Definition set, and then about each other job that the
// definition uses. The caller needs:
//
//   - for a handler that belongs to another job, the same action for that job;
//   - for Follow.Job, ActionRead or the same action for that job, and for Follow.Labels one of the two for AllJobs;
//   - for a concurrency key, the same action for AllJobs, or for each job that has the key.
//
// A put needs no permission to keep its handler with the same payload, or its key with the same limit and rate. A
// rollback always needs both permissions, and Follow is checked each time.
//
// A handler from Func or Define belongs to the job of that call. A handler from Handle belongs to no job, so everybody
// may use it unless you refuse the Definition. A handler that the answering node lacks belongs to the job of the same
// name, even if there is no such job. To share such a handler, allow an Access whose Job and Definition.Handler are
// both that name. Share only names that no job has, because a definition could then follow that job. If Job.Handler
// gives the function of a Define another name, refuse that name to the same callers as the job.
//
// A job with a label starts the jobs that follow this label, and passes them its output. So refuse a Definition that
// adds, changes or removes another team's label, compared with the stored job. An edit of a declared job must keep the
// label chronos.owner. Likewise, refuse new concurrency keys of other teams. If you check keys and Follow.Labels
// yourself, you can allow AllJobs wherever Definition is set.
//
// Authorize is asked when a definition is stored, not when the job runs. If your program gives a team's job the handler
// of another job, the team can call that handler with any payload. If the team's job follows another job, the team sees
// when the other job has ended.
type Access struct {
	Action    Action
	Job       string // empty: the request names none, as a list of all jobs does
	Execution string // empty: no particular one
	// Definition is the job that a put or a rollback is about to store; do not change it. It is nil for other requests.
	// It is also nil in the first call of Authorize for a put or a rollback, before the handler has read the body.
	//
	// If Job differs from Definition.ID, the definition wants to use the handler, the results or the concurrency key of
	// Job. For a handler that this node lacks, Job is the handler's name. Check Definition.Labels yourself: a job with
	// a label starts the jobs that follow this label.
	Definition *chronos.Job
	// Probe reports that nothing will be done: the dashboard asks which actions it may offer.
	Probe bool
}

// authorize asks your program (Config.Authorize) whether a request may do something. It returns the
// name of the caller, or the answer that refuses the request.
func (h *Handler) authorize(r *http.Request, a Access) (string, *problem) {
	if h.config.Authorize == nil {
		h.log.Warn("chronoshttp: everything is refused, because Config.Authorize is not set",
			"advice", "set Config.Authorize; see https://github.com/chronos-go/chronos/blob/main/docs/http.md#access")
		return "", &problem{Status: http.StatusForbidden, Code: codeForbidden,
			Detail: "nobody has access yet: the program has to set Config.Authorize of chronoshttp, a function that says who may do what"}
	}
	actor, err := h.config.Authorize(r, a)
	if err == nil {
		return actor, nil
	}
	refused := h.refusal(r, a, err)
	return "", &refused
}

// refusal converts an error of Config.Authorize to an answer, and logs it.
func (h *Handler) refusal(r *http.Request, a Access, err error) problem {
	if !a.Probe {
		h.log.Info("chronoshttp: refused", "action", a.Action, "job", bridge.Shorten(a.Job), "execution", bridge.Shorten(a.Execution),
			"remote", r.RemoteAddr, "error", forLog(err))
	}
	if errors.Is(err, ErrUnauthenticated) {
		return problem{Status: http.StatusUnauthorized, Code: codeUnauthenticated, Detail: "say who you are", challenge: cmp.Or(h.config.Challenge, defaultChallenge)}
	}
	return problem{Status: http.StatusForbidden, Code: codeForbidden, Detail: "you may not do this (" + string(a.Action) + ")"}
}

// ask calls Config.Authorize for a further access, and returns its error. A refusal does not end the request. But if the
// request's context has ended, the error may not be a refusal, so ask makes the whole request fail.
func (c *call) ask(a Access) error {
	if c.failure != nil {
		return c.failure
	}
	if c.body != nil { // Authorize may check its signature
		c.r.Body = io.NopCloser(bytes.NewReader(c.body))
	}
	_, err := c.h.config.Authorize(c.r, a)
	readsOneJob := a.Action == ActionRead && a.Job != "" && a.Job != AllJobs && a.Definition == nil
	switch {
	case err == nil:
	case c.ctx.Err() != nil:
		c.failure = c.ctx.Err()
	case readsOneJob:
		c.leftOut++
		c.firstRefusal = cmp.Or(c.firstRefusal, err)
	}
	return err
}

// require asks Config.Authorize for an access that the request needs. It returns a refusal as a 401 or 403 problem.
func (c *call) require(a Access) error {
	if err := c.ask(a); err != nil && c.failure == nil {
		return c.h.refusal(c.r, a, err)
	}
	return c.failure
}

// canRead reports whether the caller may read a job. It remembers recent answers, because a list may meet the job many times.
func (c *call) canRead(job string) bool {
	allowed, _ := c.readable.Of(job, func(job string) (bool, error) { return c.ask(Access{Action: ActionRead, Job: job}) == nil, nil })
	return allowed
}
