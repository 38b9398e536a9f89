package chronoshttp

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// opaque is the writer of a typical logging middleware.
type opaque struct{ http.ResponseWriter }

type unwrapping struct{ http.ResponseWriter }

func (u unwrapping) Unwrap() http.ResponseWriter { return u.ResponseWriter }

type delegating struct{ http.ResponseWriter }

func (d delegating) FlushError() error { return http.NewResponseController(d.ResponseWriter).Flush() }

// asserting panics if the writer that it wraps cannot flush.
type asserting struct{ http.ResponseWriter }

func (a asserting) Flush() { a.ResponseWriter.(http.Flusher).Flush() }

// framework is like the writers of echo and gin.
type framework struct{ asserting }

func (f framework) Unwrap() http.ResponseWriter { return f.ResponseWriter }

func TestEventsBehindMiddleware(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for name, c := range map[string]struct {
			wrap   func(http.ResponseWriter) http.ResponseWriter
			status int
			blamed string
		}{
			"cannot flush":            {func(w http.ResponseWriter) http.ResponseWriter { return opaque{w} }, 501, "chronoshttp.opaque"},
			"an outer one cannot":     {func(w http.ResponseWriter) http.ResponseWriter { return unwrapping{opaque{w}} }, 501, "chronoshttp.opaque"},
			"learns it only by a try": {func(w http.ResponseWriter) http.ResponseWriter { return delegating{opaque{w}} }, 200, "chronoshttp.delegating"},
			"would panic":             {func(w http.ResponseWriter) http.ResponseWriter { return framework{asserting{opaque{w}}} }, 501, "chronoshttp.opaque"},
			"panics at the try":       {func(w http.ResponseWriter) http.ResponseWriter { return asserting{opaque{w}} }, 200, "chronoshttp.asserting"},
			"flushes and unwraps":     {func(w http.ResponseWriter) http.ResponseWriter { return framework{asserting{w}} }, 200, ""},
			"unwraps":                 {func(w http.ResponseWriter) http.ResponseWriter { return unwrapping{w} }, 200, ""},
		} {
			var log strings.Builder
			h, err := New(Config{Scheduler: r.s, Authorize: anybody, NoDashboard: true, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			if err != nil {
				t.Fatal(err)
			}
			for range 3 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				w := httptest.NewRecorder()
				h.ServeHTTP(c.wrap(w), httptest.NewRequestWithContext(ctx, "GET", base+"/events", nil))
				cancel()
				if w.Code != c.status || w.Flushed != (c.blamed == "") {
					t.Errorf("%s: %d, flushed: %v: %s", name, w.Code, w.Flushed, w.Body)
				}
			}
			if lines := strings.Count(log.String(), "\n"); lines != min(1, len(c.blamed)) || !strings.Contains(log.String(), c.blamed) {
				t.Errorf("%s: the log has %q", name, log.String())
			}
		}
	})
}
