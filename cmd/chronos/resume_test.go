package main

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// afterHold runs a test after a restore with Hold of some customers' jobs, and of one that a person had paused.
func afterHold(t *testing.T, customers int, test func(r *rig.Node, w *terminal)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		jobs := []chronos.Job{{ID: "billing", Handler: "h"}}
		for n := range customers {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprintf("digest/%04d", n), Handler: "h"})
		}
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		r.Must(r.Pause(r.Ctx, "billing", "the tax rate changes"))
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.Opts.InMemory = false // so that the restored state outlasts a stop
		r.Opts.Dir = r.T.TempDir()
		r.StopFor(time.Hour)
		r.Must(r.RestoreWith(r.Ctx, &file, chronos.RestoreOptions{CarryOn: true, Hold: true}))
		r.Start()
		w := terminalOf(r.T, r.Scheduler)
		w.width = 0
		test(r, w)
	})
}

// Status shows a hold for as long as it lasts, and its advice resumes only what the restore has paused.
func TestHoldIsShownAndEnded(t *testing.T) {
	afterHold(t, 3, func(r *rig.Node, w *terminal) {
		const advice = "resume --all --note RestoreOptions.Hold"
		w.says(exitDone, "status", advice)
		w.says(exitDone, "resume digest/0000", "not paused")
		w = restartAfter(r, 25*time.Hour)
		w.says(exitDone, "status", "RestoreOptions.Hold has paused", advice)
		w.says(exitDone, advice, "2 jobs are resumed.")
		w.says(exitDone, "status", "chronos resume billing", "!RestoreOptions.Hold")
		w.says(exitDone, "status", " 1 paused")
		w.says(exitDone, "jobs --paused", "billing")
		w.says(exitDone, "resume --all --json", `"count":1`)
		w.says(exitDone, "resume --all", "0 jobs are resumed.")
	})
}

func TestResumeAllContinuesAfterAFailure(t *testing.T) {
	const customers = pageMax + 300 // so that the rest has two pages
	afterHold(t, customers, func(r *rig.Node, w *terminal) {
		server, isBroken := w.transport, true
		w.transport = roundTripper(func(req *http.Request) (*http.Response, error) {
			switch {
			case strings.HasSuffix(req.URL.Path, "digest/0003:resume"):
				if err := r.Delete(r.Ctx, "digest/0003"); err != nil {
					return nil, err
				}
			case isBroken && strings.HasSuffix(req.URL.Path, "digest/0200:resume"):
				return nil, rig.ErrBoom
			}
			time.Sleep(time.Second)
			return server.RoundTrip(req)
		})
		began := time.Now()
		out := w.want(exitFailed, "resume", "--all")
		var first int
		if _, rest, _ := strings.Cut(out, "job digest/0200: cannot reach the server: "+rig.ErrBoom.Error()+"; "); !strings.Contains(rest, "continues with the rest") {
			r.T.Fatalf("the command says: %s", out)
		} else if _, err := fmt.Sscanf(rest, "%d jobs", &first); err != nil || first < 200 || first > 200+requestsMax {
			r.T.Errorf("it has not stopped at the failure: %s", out)
		}
		if took := time.Since(began); took != 5*time.Second {
			r.T.Errorf("a listing and four rounds of requests take %v", took)
		}
		isBroken = false
		out = w.want(exitDone, "resume", "--all") // takes between 10 and 20 s
		if !strings.Contains(out, fmt.Sprintf("%d jobs are resumed.", customers-first)) || strings.Count(out, "so far") != 1 {
			r.T.Errorf("the second time, it says: %s", out)
		}
	})
}

// Each of a million requests would otherwise open a connection of its own.
func TestTransportKeepsAConnectionForEachRequest(t *testing.T) {
	var connections atomic.Int32
	var arrived sync.WaitGroup
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived.Done()
		arrived.Wait()
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()
	a := &api{client: &http.Client{Transport: newTransport()}, base: server.URL}
	defer a.client.CloseIdleConnections()
	for range 3 {
		var requests sync.WaitGroup
		arrived.Add(requestsMax)
		for range requestsMax {
			requests.Go(func() {
				if err := a.get(t.Context(), "/", nil); err != nil {
					t.Error(err)
				}
			})
		}
		requests.Wait()
	}
	if n := connections.Load(); n > 2*requestsMax {
		t.Errorf("%d connections for three rounds of %d requests", n, requestsMax)
	}
}

func TestResumeRefusesWrongUse(t *testing.T) {
	w := newTerminal(t)
	for line, want := range map[string]string{
		"resume":                    "needs the ID of a job",
		"resume --all billing":      "--all takes no job",
		"resume --all --note=":      "--note is empty",
		"resume billing --note tax": "needs --all",
	} {
		w.says(exitUsage, line, want)
	}
}
