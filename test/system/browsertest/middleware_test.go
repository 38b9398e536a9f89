package browsertest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// A program returns its router, in which it has mounted h at /chronos.
type program func(h http.Handler) http.Handler

// browse opens the page of the job "report" in a program, by the dashboard's path.
func browse(t *testing.T, p program, path string) *desk {
	d := &desk{browser: newBrowser(t)}
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: quiet})
	d.must(err)
	t.Cleanup(func() { _ = s.Close() })
	d.s = s
	d.put(chronos.Job{ID: "report", Handler: "h"})

	anybody := func(*http.Request, chronoshttp.Access) (string, error) { return "ann", nil }
	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s, Logger: quiet, Authorize: anybody})
	d.must(err)
	router := p(h)
	d.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if cause := recover(); cause != nil {
				t.Errorf("%s panics: %v", r.RequestURI, cause)
			}
		}()
		router.ServeHTTP(w, r)
	}))
	t.Cleanup(d.server.Close)
	t.Cleanup(h.Close)
	d.call(network.ClearBrowserCookies, cdp.Empty{}) // all ports share their cookies
	d.run(chromedp.Navigate(d.server.URL + path + "#/jobs/report"))
	return d
}

// pauseWorks checks that a write of the page reaches the scheduler.
func (d *desk) pauseWorks() {
	d.t.Helper()
	d.button("Pause report")
	d.confirm()
	job, err := d.s.Get(d.t.Context(), "report")
	d.must(err)
	if !job.State.Paused {
		d.t.Error("the job is not paused")
	}
}

// pauseFails checks that the page answers a write with this advice.
func (d *desk) pauseFails(advice string) {
	d.t.Helper()
	d.button("Pause report")
	d.click("#dialog-confirm")
	d.has("dialog .wrong", advice)
	eval[bool](d.browser, "document.querySelector('dialog').close(), true")
	d.dialogClosed()
}

// TestMiddleware imitates what TestFrameworks has from the real routers, on one page.
func TestMiddleware(t *testing.T) {
	var guard atomic.Value // the http.HandlerFunc that gets the writes
	var inner http.Handler
	d := browse(t, func(h http.Handler) http.Handler {
		inner = http.StripPrefix("/chronos", h)
		mux := http.NewServeMux()
		mux.Handle("GET /chronos/{$}", http.RedirectHandler("/chronos", http.StatusMovedPermanently))
		mux.Handle("GET /chronos", inner)
		mux.Handle("GET /chronos/", inner)
		mux.HandleFunc("GET /login", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<h1>Sign in</h1>") })
		mux.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) { guard.Load().(http.HandlerFunc)(w, r) })
		return mux
	}, "/chronos/")

	for advice, refuse := range map[string]http.HandlerFunc{
		"sign in":               func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/login", http.StatusFound) },
		"Reload":                func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<h1>Sign in</h1>") },
		"CSRF":                  func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) },
		"may have taken effect": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
	} {
		guard.Store(refuse)
		d.pauseFails(advice)
	}

	eval[string](d.browser, "document.cookie = '_csrf=token'")
	guard.Store(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-CSRF-Token") != "token" {
			t.Error("the write lacks the token of the cookie")
		}
		inner.ServeHTTP(w, r)
	}))
	d.pauseWorks()
}

func TestPageWithoutItsFiles(t *testing.T) {
	d := browse(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/assets/") {
				http.NotFound(w, r)
				return
			}
			h.ServeHTTP(w, r)
		})
	}, "/")
	d.has("#unstarted", "middleware")
}
