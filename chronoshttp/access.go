package chronoshttp

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"

	"github.com/chronos-go/chronos"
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
	ActionPause     Action = "pause"
	ActionResume    Action = "resume"
	ActionRollback  Action = "rollback"
	ActionTrigger   Action = "trigger"
	ActionBackfill  Action = "backfill"
	ActionCancel    Action = "cancel"
	ActionTerminate Action = "terminate"
	ActionRedrive   Action = "redrive"
	ActionBackup    Action = "backup"  // only with Config.AllowBackup
	ActionPayload   Action = "payload" // reads the payload of a trigger; only with Config.AllowPayloads
)

// actions are all there are.
var actions = []Action{
	ActionRead, ActionPut, ActionDelete, ActionPause, ActionResume, ActionRollback,
	ActionTrigger, ActionBackfill, ActionCancel, ActionTerminate, ActionRedrive, ActionBackup, ActionPayload,
}

// AllJobs as Access.Job stands for every job, including future ones. No job has this ID. Config.Authorize is asked
// about it where it cannot be asked about each job: for totals, a backup, and a definition that follows labels or has
// a concurrency key. Refuse it to every caller who is refused any job.
const AllJobs = "*"

// Access is what Config.Authorize allows or refuses. It is first asked about the request as a whole, and then about
// each other job that the request uses or shows. A list leaves out the jobs that the caller may not read. The page
// about [access] lists the questions.
//
// [access]: https://github.com/chronos-go/chronos/blob/main/docs/http.md#access
type Access struct {
	Action    Action
	Job       string // empty: the request names none, as a list of all jobs does
	Execution string // empty: no particular one
	// Definition is the job that a put or a rollback is about to store; do not change it. It is nil in all other
	// requests, and in the first question about these two, which comes before their body is read. If Definition.ID is
	// not Job, the definition uses that other job: its handler, its results, or its concurrency key.
	Definition *chronos.Job
	// Probe reports that nothing will be done: the dashboard asks which actions it may offer.
	Probe bool
}

// authorize asks your program (Config.Authorize) whether a request may do something. It returns the
// name of the caller, or the answer that refuses the request.
func (h *Handler) authorize(r *http.Request, a Access) (string, *problem) {
	if h.config.Authorize == nil {
		h.log.Warn("chronoshttp: everything is refused, because Config.Authorize is not set")
		return "", &problem{Status: http.StatusForbidden, Code: codeForbidden,
			Detail: "nobody has access yet: the program has to set Config.Authorize of chronoshttp, a function that says who may do what"}
	}
	actor, err := h.config.Authorize(r, a)
	if err == nil {
		return actor, nil
	}
	if a.Probe {
		return "", &problem{Status: http.StatusForbidden}
	}
	h.log.Info("chronoshttp: refused", "action", a.Action, "job", a.Job, "execution", a.Execution, "remote", r.RemoteAddr, "error", err)
	if errors.Is(err, ErrUnauthenticated) {
		return "", &problem{Status: http.StatusUnauthorized, Code: codeUnauthenticated, Detail: "say who you are", challenge: cmp.Or(h.config.Challenge, defaultChallenge)}
	}
	return "", &problem{Status: http.StatusForbidden, Code: codeForbidden, Detail: "you may not do this (" + string(a.Action) + ")"}
}

// request returns the request for a further question, with its body unread: Config.Authorize may check a signature.
func (c *call) request() *http.Request {
	if c.body != nil {
		c.r.Body = io.NopCloser(bytes.NewReader(c.body))
	}
	return c.r
}

// require returns the answer that refuses a request, unless the caller is allowed something.
func (c *call) require(a Access) error {
	if _, refused := c.h.authorize(c.request(), a); refused != nil {
		return *refused
	}
	return nil
}

// allows reports whether the caller is allowed something. It logs no refusal, because the request goes on.
func (c *call) allows(a Access) bool {
	_, err := c.h.config.Authorize(c.request(), a)
	return err == nil
}

// may is allows for a job that a request may meet many times. It asks only once.
func (c *call) may(action Action, job string) bool {
	a := Access{Action: action, Job: job}
	allowed, known := c.answers[a]
	if !known {
		allowed = c.allows(a)
		c.answers[a] = allowed
	}
	return allowed
}

// reads reports whether the caller may read a job.
func (c *call) reads(job string) bool { return c.may(ActionRead, job) }
