package chronoshttp

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// Codes of problems. They are part of the API, and so are the anchors of
// the manual that the type of a problem leads to.
const (
	codeInvalid         = "invalid"
	codeNotFound        = "not-found"
	codeMethod          = "method-not-allowed"
	codeConflict        = "conflict"
	codeRaisesLevel     = "raises-level"
	codePrecondition    = "precondition-failed"
	codeUnauthenticated = "unauthenticated"
	codeForbidden       = "forbidden"
	codeCrossOrigin     = "cross-origin"
	codeTooLarge        = "too-large"
	codeMediaType       = "unsupported-media-type"
	codeNoLeader        = "no-leader"
	codeDiskFull        = "disk-full"
	codeUnavailable     = "unavailable"
	codeBusy            = "too-many-streams"
	codeNoStreaming     = "no-streaming"
	codeTimeout         = "timeout"
	codeLate            = "late"
	codeInternal        = "internal"
	codeStoreFailed     = "store-failed"
)

var titles = map[string]string{
	codeInvalid:         "The request is not valid",
	codeNotFound:        "There is no such thing",
	codeMethod:          "The method is not allowed here",
	codeConflict:        "It is not in a state that allows this",
	codeRaisesLevel:     "It would raise the feature level",
	codePrecondition:    "It is not at the version that was expected",
	codeUnauthenticated: "It is not known who asks",
	codeForbidden:       "This is not allowed",
	codeCrossOrigin:     "The request came from another site",
	codeTooLarge:        "The body is too large",
	codeMediaType:       "The body is not JSON",
	codeNoLeader:        "Nothing can be committed at the moment",
	codeDiskFull:        "The disk is full",
	codeUnavailable:     "The scheduler does not work",
	codeBusy:            "Too many streams of events or large requests are open",
	codeNoStreaming:     "Events cannot be streamed",
	codeTimeout:         "It took too long",
	codeLate:            "The request came too late",
	codeInternal:        "Something went wrong",
	codeStoreFailed:     "The store of the backups does not work",
}

const problemDocs = "https://github.com/chronos-go/chronos/blob/main/docs/http.md#"

// problem is an error with the answer that it leads to.
type problem struct {
	apijson.Problem

	challenge string
	allow     string
	isRoutine bool // it needs no warning in the log, whatever its status
}

// Error makes a problem an error.
func (p problem) Error() string { return p.Code + ": " + p.Detail }

// invalid is a problem with one field.
func invalid(field, detail string) problem {
	return problem{Status: http.StatusBadRequest, Code: codeInvalid, Detail: field + " " + detail, Errors: []apijson.FieldProblem{{Field: field, Detail: detail}}}
}

// sentinels are the errors of chronos and what becomes of them. The first one
// that matches counts.
var sentinels = []struct {
	err    error
	status int
	code   string
}{
	{chronos.ErrInvalid, http.StatusBadRequest, codeInvalid},
	{chronos.ErrNeverDue, http.StatusBadRequest, codeInvalid},
	{chronos.ErrNotFound, http.StatusNotFound, codeNotFound},
	{chronos.ErrTriggersWaiting, http.StatusConflict, codeConflict},
	{chronos.ErrConflict, http.StatusConflict, codeConflict},
	{chronos.ErrRejected, http.StatusConflict, codeConflict},
	{chronos.ErrFenced, http.StatusConflict, codeConflict},
	{chronos.ErrDiskFull, http.StatusInsufficientStorage, codeDiskFull},
	{chronos.ErrNoLeader, http.StatusServiceUnavailable, codeNoLeader},
	{chronos.ErrClosed, http.StatusServiceUnavailable, codeUnavailable},
	{chronos.ErrStopped, http.StatusServiceUnavailable, codeUnavailable}, // ErrDiverged, too
	{chronos.ErrLocked, http.StatusServiceUnavailable, codeUnavailable},
	{chronos.ErrCorrupt, http.StatusInternalServerError, codeInternal},
	{context.DeadlineExceeded, http.StatusGatewayTimeout, codeTimeout},
	{context.Canceled, http.StatusGatewayTimeout, codeTimeout},
}

// problemOf converts an error to the answer that the API gives: status, code and explanation.
func problemOf(err error) problem {
	var p problem
	if errors.As(err, &p) {
		p.Uncertain = p.Uncertain || errors.Is(err, chronos.ErrUncertain)
		return p
	}
	if rise, ok := errors.AsType[*bridge.LevelError](err); ok {
		return levelProblem(rise)
	}
	if errors.Is(err, bridge.ErrOutboxUnavailable) { // only the log gets the driver's text
		return problem{Status: http.StatusServiceUnavailable, Code: codeUnavailable, Uncertain: errors.Is(err, chronos.ErrUncertain),
			Detail: "the item may still wait in the outbox, whose database is unavailable; repeat the request"}
	}
	p = problem{Status: http.StatusInternalServerError, Code: codeInternal, Detail: err.Error()}
	for _, s := range sentinels {
		if errors.Is(err, s.err) {
			p.Status = s.status
			p.Code = s.code
			break
		}
	}
	if bad, ok := errors.AsType[*chronos.FieldError](err); ok {
		p.Errors = []apijson.FieldProblem{{Field: fieldName(bad.Field), Detail: bad.Reason}}
		p.Detail = p.Errors[0].Field + " " + bad.Reason
	}
	p.Uncertain = errors.Is(err, chronos.ErrUncertain)
	return p
}

// fieldName returns the name that a field of the library has in the API:
// "definition.retry.max_attempts" for "Job.Retry.MaxAttempts".
func fieldName(field string) string {
	switch field {
	case "Job.ID", "id":
		return "id"
	case "Job.Note", "note":
		return "note"
	case "Query.After", "ChangeQuery.After":
		return "cursor"
	case "TriggerRequest.Key":
		return "Idempotency-Key"
	}
	kind, rest, ok := strings.Cut(field, ".")
	switch {
	case !ok:
		return field
	case kind == "Job":
		return "definition." + snakeCase(rest)
	}
	return snakeCase(rest)
}

// snakeCase writes "Retry.MaxAttempts" as "retry.max_attempts". A key in brackets stays as it is.
func snakeCase(s string) string {
	s, key, _ := strings.Cut(s, "[")
	var b strings.Builder
	runes := []rune(s)
	for i, r := range runes {
		begins := unicode.IsUpper(r) && i > 0 && unicode.IsLower(runes[i-1])
		if begins {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	if key != "" {
		return b.String() + "[" + key
	}
	return b.String()
}

// sendProblem answers with an error, in the format of RFC 9457 (application/problem+json).
func (h *Handler) sendProblem(w http.ResponseWriter, r *http.Request, p problem) {
	p.Type = problemDocs + p.Code
	p.Title = titles[p.Code]
	p.Detail = bridge.Shorten(p.Detail)
	p.Errors = slices.Clone(p.Errors) // a problem may be shared
	for i, e := range p.Errors {
		p.Errors[i] = apijson.FieldProblem{Field: bridge.Shorten(e.Field), Detail: bridge.Shorten(e.Detail)}
	}
	h.tellTime(w)
	header := w.Header()
	header.Set("Content-Type", "application/problem+json")
	header.Set("Cache-Control", "no-store")
	if p.challenge != "" {
		header.Set("WWW-Authenticate", p.challenge)
	}
	if p.allow != "" {
		header.Set("Allow", p.allow)
	}
	if p.Version != 0 {
		header.Set("ETag", etag(p.Version))
	}
	if p.Status == http.StatusServiceUnavailable {
		header.Set("Retry-After", "1")
	}
	b, err := json.Marshal(p.Problem)
	if err != nil { // a problem has only texts
		h.log.Error("chronoshttp: problem", "error", err,
			"advice", "if this repeats, run chronos status against this node")
	}
	header.Set("Content-Length", strconv.Itoa(len(b)))
	w.WriteHeader(p.Status)
	if r.Method != http.MethodHead {
		_, _ = w.Write(b)
	}
}
