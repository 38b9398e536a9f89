package dispatch

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxRetryAfter is the longest delay that a response can request.
const maxRetryAfter = 24 * time.Hour

// evaluate decides from a response how the attempt has ended. SuccessCodes are a success, or any
// 2xx if there are none. Of the failures, these allow a retry: 408, 425, 429, 5xx, RetryCodes, and
// a response with a Retry-After header. All others are permanent, and 410 (Gone) also pauses the
// job if PauseOnGone is set.
func (w *Webhook) evaluate(resp *http.Response, now time.Time) callResult {
	code := resp.StatusCode
	r := callResult{httpStatus: code, httpVersion: resp.ProtoMajor}
	if w.success(code) {
		return r
	}
	err := fmt.Errorf("webhook answered %s", statusText(code))
	if code >= 300 && code < 400 {
		err = w.redirectError(resp, err)
	}
	wait, asked := retryAfter(resp.Header.Get("Retry-After"), now)
	switch {
	case code == http.StatusGone && w.PauseOnGone:
		r.pause = true
		r.err = Permanent(err)
	case wait > 0:
		r.err = RetryAfter(wait, err)
	case asked || w.retryable(code):
		r.err = err
	default:
		r.err = Permanent(err)
	}
	return r
}

func (w *Webhook) success(code int) bool {
	if len(w.SuccessCodes) > 0 {
		return slices.Contains(w.SuccessCodes, code)
	}
	return code >= 200 && code < 300
}

// retryable reports whether a status means a failure that may be temporary.
func (w *Webhook) retryable(code int) bool {
	switch code {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return true
	}
	return code >= 500 || slices.Contains(w.RetryCodes, code)
}

// redirectError extends the error for a redirect that was not followed: where it leads, why it was
// not followed, and what to do.
func (w *Webhook) redirectError(resp *http.Response, err error) error {
	to, locErr := resp.Location()
	if locErr != nil {
		return err
	}
	why := "which is not followed; put the final address into URL, or set FollowRedirects"
	if w.FollowRedirects > 0 {
		why = "which is not followed: it is one too many, or it would drop the method and the payload; " +
			"put the final address into URL"
	}
	return fmt.Errorf("%w, a redirect to %s, %s", err, w.shown(to.String()), why)
}

// statusText returns the code with its standard name. It does not repeat the server's own text.
func statusText(code int) string {
	return strings.TrimSpace(strconv.Itoa(code) + " " + http.StatusText(code))
}

// retryAfter reads a Retry-After header. valid reports whether it has a number of seconds or a
// date, and so requests another attempt. If that time has passed, wait is 0, and the job's own
// retry delay applies.
func retryAfter(value string, now time.Time) (wait time.Duration, valid bool) {
	value = strings.TrimSpace(value)
	if value == "" {
		return 0, false
	}
	if strings.Trim(value, "0123456789") == "" {
		seconds, err := strconv.ParseInt(value, 10, 64)
		if err != nil || seconds > int64(maxRetryAfter/time.Second) { // too long for an int64, too
			return maxRetryAfter, true
		}
		return time.Duration(seconds) * time.Second, true
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0, false
	}
	return min(max(at.Sub(now), 0), maxRetryAfter), true
}
