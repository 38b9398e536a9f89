package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/chronoshttp"
)

// A site is a server that has declared its jobs, and holds the directory.
type site struct {
	config
	s   *chronos.Scheduler
	api http.Handler
}

// newSite returns a site whose requests go to answer.
func newSite(t *testing.T, answer func(*site, http.ResponseWriter, *http.Request)) *site {
	st := &site{config: config{options: chronos.Options{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, token: "secret"}}
	st.s = st.open(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	chronos.Define(st.s, chronos.Job{ID: "welcome"}, welcome)
	chronos.Define(st.s, chronos.Job{ID: "other", RunAtStart: true}, func(context.Context, chronos.Execution, struct{}) error {
		stop()
		return nil
	})
	must(t, st.s.Run(ctx))

	api, err := chronoshttp.New(chronoshttp.Config{Scheduler: st.s, Authorize: st.authorize})
	must(t, err)
	st.api = api
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { answer(st, w, r) }))
	t.Cleanup(server.Close)
	st.addr = server.Listener.Addr().String()
	return st
}

func (st *site) open(t *testing.T) *chronos.Scheduler {
	s, err := chronos.New(st.options)
	must(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

func (st *site) answer(w http.ResponseWriter, r *http.Request) { st.api.ServeHTTP(w, r) }

// enqueuesOnce runs the command, and checks that one item waits and that the jobs are unchanged.
func (st *site) enqueuesOnce(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, st.enqueue(ctx, "welcome", "welcome/ada", "ada"))
	must(t, st.s.Close())

	s := st.open(t)
	items := 0
	for x, err := range s.Executions(ctx, chronos.Query{Job: "welcome"}) {
		must(t, err)
		items++
		if x.Status != chronos.StatusPending {
			t.Errorf("the item is %s", x.Status)
		}
	}
	if items != 1 {
		t.Errorf("there are %d items", items)
	}
	for _, id := range []string{"welcome", "other"} {
		job, err := s.Get(ctx, id)
		must(t, err)
		if job.Version != 1 {
			t.Errorf("%s has the version %d", id, job.Version)
		}
	}
}

func TestServerIsUp(t *testing.T) {
	st := newSite(t, (*site).answer)
	withoutAccess := st.config
	withoutAccess.token = "wrong"
	if err := withoutAccess.enqueue(t.Context(), "welcome", "welcome/eve", "eve"); !errors.Is(err, chronosclient.ErrUnauthenticated) {
		t.Errorf("with a wrong token: %v", err)
	}
	st.enqueuesOnce(t)
}

func TestServerIsDown(t *testing.T) {
	st := newSite(t, (*site).answer)
	must(t, st.s.Close())
	st.enqueuesOnce(t)
}

func TestServerStarts(t *testing.T) {
	var ready atomic.Bool
	st := newSite(t, func(st *site, w http.ResponseWriter, r *http.Request) {
		if !ready.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		st.answer(w, r)
	})
	st.enqueuesOnce(t)
}

func TestServerStopsBeforeItAnswers(t *testing.T) {
	st := newSite(t, func(st *site, _ http.ResponseWriter, r *http.Request) {
		st.answer(httptest.NewRecorder(), r)
		st.s.Close()
		panic(http.ErrAbortHandler)
	})
	st.enqueuesOnce(t)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
