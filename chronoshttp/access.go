package chronoshttp

import (
	"cmp"
	"errors"
	"net/http"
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

// Access is what Config.Authorize allows or refuses. For a list of all jobs, or a stream of all
// events, it is called once, with an empty Job. If it allows that, the caller sees all jobs. To cancel or
// redrive the executions of several jobs, it is called with an empty Job, and then for each of them. For the
// followers of an execution, it is also called for each follower, and those that it refuses are left out.
type Access struct {
	Action    Action
	Job       string // empty: no particular one
	Execution string // empty: no particular one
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
