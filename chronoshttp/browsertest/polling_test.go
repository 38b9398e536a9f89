package browsertest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// unflushable is the writer of a typical logging middleware.
type unflushable struct{ http.ResponseWriter }

// withholding is a proxy that passes the headers on, and keeps the body in its buffer.
type withholding struct{ http.ResponseWriter }

func (withholding) Write(b []byte) (int, error)   { return len(b), nil }
func (w withholding) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func pollWithoutEvents(_ *testing.T, d *desk) {
	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: d.s, Logger: quiet, Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "", nil }})
	d.must(err)
	var obstacle atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasSuffix(r.URL.Path, "/events"):
		case obstacle.Load() == "middleware":
			w = unflushable{w}
		case obstacle.Load() == "proxy":
			w = withholding{w}
		}
		h.ServeHTTP(w, r)
	}))
	defer server.Close()
	defer h.Close()
	for _, name := range []string{"middleware", "proxy"} {
		obstacle.Store(name)
		d.open(server.URL+"/", "jobs")
		d.put(chronos.Job{ID: "behind-a-" + name, Handler: "h"})
		d.has("#live", "polling")
		d.has("#list", "behind-a-"+name)
	}
	obstacle.Store("")
	d.has("#live", "live")
}
