package browsertest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// unflushable is the writer of a typical logging middleware.
type unflushable struct{ http.ResponseWriter }

// withholding is a proxy that passes the headers on, and keeps the body in its buffer.
type withholding struct{ http.ResponseWriter }

func (withholding) Write(b []byte) (int, error)   { return len(b), nil }
func (w withholding) Unwrap() http.ResponseWriter { return w.ResponseWriter }

type obstacle func(http.ResponseWriter) http.ResponseWriter

func (d *desk) obstructed(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if wrap := d.obstacle.Load(); wrap != nil && strings.HasSuffix(r.URL.Path, "/events") {
			w = (*wrap)(w)
		}
		next.ServeHTTP(w, r)
	})
}

func pollBehindMiddleware(_ *testing.T, d *desk) {
	d.poll(func(w http.ResponseWriter) http.ResponseWriter { return unflushable{w} }, "behind-a-middleware")
}

func pollBehindProxy(t *testing.T, d *desk) {
	testlong.SkipUnlessAsked(t)
	d.poll(func(w http.ResponseWriter) http.ResponseWriter { return withholding{w} }, "behind-a-proxy", "by-the-next-poll")
}

// poll checks that new jobs appear while no events pass, and that the stream comes back afterwards.
func (d *desk) poll(wrap obstacle, jobs ...string) {
	d.visit("jobs")
	d.wait("document.querySelector('#list > *')")
	d.obstacle.Store(&wrap)
	d.server.CloseClientConnections()
	for _, id := range jobs {
		d.put(chronos.Job{ID: id, Handler: "h"})
		d.has("#live", "polling")
		d.has("#list", id)
	}
	d.obstacle.Store(nil)
	eval[bool](d.browser, "dispatchEvent(new Event('online'))") // saves the wait for the next try
	d.has("#live", "live")
	d.visit("cluster")
}
