package chronosclient

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"
)

// These errors can be told apart with errors.Is. If the context of a call has ended, the call's error also matches
// the context's error.
var (
	// ErrInvalid means that an argument is not valid, or too large.
	ErrInvalid = errors.New("chronosclient: invalid")
	// ErrNotFound means that the job or execution does not exist. The 404 of a proxy does not match it.
	ErrNotFound = errors.New("chronosclient: not found")
	// ErrConflict means that the job is not at the version that was expected, or that its state does not allow the call.
	// Trigger returns it together with ErrUncertain if it has repeated its request for so long that the key may have expired.
	ErrConflict = errors.New("chronosclient: conflict")
	// ErrUnauthenticated means that the credentials are missing or wrong.
	ErrUnauthenticated = errors.New("chronosclient: not authenticated")
	// ErrForbidden means that the caller may not do this.
	ErrForbidden = errors.New("chronosclient: forbidden")
	// ErrUnavailable means that the call gave up while the scheduler could not be reached, or could not work.
	ErrUnavailable = errors.New("chronosclient: the scheduler is unavailable")
	// ErrUncertain accompanies another error if the call may have taken effect, also in part, or may still do so.
	// Your program can safely repeat a call of Trigger after this error only if the first call had a TriggerRequest.Key.
	//
	// However long a network or proxy holds a request, no node begins it more than 5 seconds after its time limit. That
	// limit is the deadline of the context, or if sooner, 10 seconds after the request was sent; timeouts double that, up
	// to 80 seconds. With NoRepeat and no deadline, it is 80 seconds, or twice the time of a slower upload. A node that
	// has begun a request commits for at most 3 seconds after it sees the connection end.
	//
	// The limit counts on the cluster's clock, so it grows if that is set back. There is none at a node that ignores
	// the header Chronos-Deadline or does not get it, or for a request that follows three answers 408 in a row.
	ErrUncertain = errors.New("chronosclient: the outcome is uncertain")
)

// ResponseError describes an HTTP response that refuses a request, or that does not come from the scheduler. Use
// errors.As to get it from the error of a call.
type ResponseError struct {
	Status int
	// Code is one of the codes in https://github.com/chronos-go/chronos/blob/main/docs/http.md#problems.
	// It is empty if another server has answered, such as a proxy.
	Code string
	// Detail is the scheduler's explanation. The text of another server is left out, because it may quote credentials.
	Detail string
	// Challenge is the header WWW-Authenticate.
	Challenge string
	// Location is where a redirect leads, without credentials or a query.
	Location string

	problem problem
}

// codeBusy is the code with which a node refuses a large request that cannot wait for its turn.
const codeBusy = "too-many-streams"

// codeLate is the code with which a node refuses a write after its deadline.
const codeLate = "late"

// problem is the body of the scheduler's refusals.
type problem struct {
	Type, Title, Code, Detail       string
	Stored                          []string
	Version                         uint64
	Time                            int64
	Uncertain, Unchanged, Unapplied bool
}

// Error returns the status and the explanation.
func (e *ResponseError) Error() string {
	status := strings.TrimSpace(fmt.Sprint(e.Status, " ", http.StatusText(e.Status)))
	switch {
	case e.Code != "":
		return status + ": " + strings.TrimPrefix(e.Detail, "chronos: ")
	case e.Location != "":
		return status + ": the server redirects to " + e.Location + "; check Config.URL"
	}
	return status + ", which is no answer of the scheduler; check Config.URL, and what is in front of it"
}

// Is reports whether target is this package's error for the status, such as ErrNotFound for the scheduler's 404.
func (e *ResponseError) Is(target error) bool {
	switch e.Status {
	case http.StatusUnauthorized:
		return target == ErrUnauthenticated
	case http.StatusForbidden:
		return target == ErrForbidden
	case http.StatusRequestEntityTooLarge:
		return target == ErrInvalid
	case http.StatusBadRequest:
		return target == ErrInvalid && e.Code != ""
	case http.StatusNotFound:
		return target == ErrNotFound && e.Code != ""
	case http.StatusConflict, http.StatusPreconditionFailed:
		return target == ErrConflict && e.Code != ""
	}
	return false
}

// isTransient reports whether the same request may get another answer later, or from another node.
func (e *ResponseError) isTransient() bool {
	if e.Status == http.StatusNotImplemented || e.Code == "internal" {
		return false
	}
	return e.Status >= 500 || e.Status == http.StatusTooManyRequests || e.Status == http.StatusRequestTimeout
}

// mayFollowEffect reports whether a request with this answer may have changed something. Among the answers with a
// status of 500 or more, only a missing leader, a full disk and a busy node rule that out.
// The others can come after a commit.
func (e *ResponseError) mayFollowEffect() bool {
	isRefusal := (300 <= e.Status && e.Status < 500) || e.Code == "no-leader" || e.Code == "disk-full" || e.Code == codeBusy
	return !isRefusal || e.problem.Uncertain || len(e.problem.Stored) > 0
}

// refusal returns the ResponseError in err if it has the given status, and otherwise nil.
func refusal(err error, status int) *ResponseError {
	var e *ResponseError
	if errors.As(err, &e) && e.Status == status {
		return e
	}
	return nil
}

func invalid(field, reason string) error { return fmt.Errorf("%w %s: %s", ErrInvalid, field, reason) }

// checkText refuses invalid UTF-8. JSON would replace the invalid bytes, so two keys or groups could become the same.
func checkText(field, text string) error {
	if !utf8.ValidString(text) {
		return invalid(field, "is not valid UTF-8")
	}
	return nil
}

// checkName refuses an empty name, which is most likely a variable that nobody has set.
func checkName(field, name string) error {
	if name == "" {
		return invalid(field, "is empty")
	}
	return checkText(field, name)
}

// checkSize refuses a field with more bytes than the scheduler takes.
func checkSize(field string, size, most int) error {
	if size > most {
		return invalid(field, fmt.Sprintf("has %d bytes; at most %d are allowed", size, most))
	}
	return nil
}

// checkJob refuses an ID that would name another route or job: a colon begins an action, and a tilde stands for a slash.
func checkJob(field, id string) error {
	if strings.ContainsAny(id, ":~") {
		return invalid(field, fmt.Sprintf("%q has a colon or a tilde; use letters, digits, '.', '_', '-' and '/'", id))
	}
	return checkName(field, id)
}
