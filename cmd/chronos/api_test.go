package main

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos"
)

type failingTransport struct{ requests *int }

func (t failingTransport) RoundTrip(*http.Request) (*http.Response, error) {
	*t.requests++
	return nil, errors.New("connection refused")
}

// A command that uses the shared client fails at once, and with the words of the others.
func TestFailuresOfTheSharedClient(t *testing.T) {
	serve := func(status int, body string, header http.Header) http.RoundTripper {
		return recorded(func(w http.ResponseWriter, _ *http.Request) {
			maps.Copy(w.Header(), header)
			w.WriteHeader(status)
			io.WriteString(w, body)
		})
	}
	requests := 0
	for _, transport := range []http.RoundTripper{
		failingTransport{&requests},
		serve(502, "<html>", nil),
		serve(307, "", http.Header{"Location": {"/elsewhere"}}),
		serve(401, "", http.Header{"Www-Authenticate": {"Basic"}}),
		serve(503, `{"type": "#no-leader", "status": 503, "code": "no-leader", "detail": "chronos: no leader"}`, nil),
	} {
		w := newTerminal(t)
		w.transport = transport
		if got, want := w.want(exitFailed, "trigger", "job"), w.want(exitFailed, "pause", "job"); got != want {
			t.Errorf("trigger says %q, and pause %q", got, want)
		}
	}
	if requests != 2 {
		t.Errorf("two commands have made %d requests", requests)
	}
}

func TestLargeRequestsWaitForTheirTurn(t *testing.T) {
	for _, args := range [][]string{{"trigger", "job"}, {"pause", "job"}} {
		synctest.Test(t, func(t *testing.T) {
			posts := 0
			w := newTerminal(t)
			w.transport = recorded(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); len(body) > 0 {
					posts++
				}
				if posts < 3 {
					w.WriteHeader(http.StatusServiceUnavailable)
					io.WriteString(w, `{"type": "#too-many-streams", "status": 503, "code": "too-many-streams"}`)
					return
				}
				w.WriteHeader(http.StatusConflict)
				io.WriteString(w, `{"type": "#conflict", "status": 409, "code": "conflict", "detail": "it had its turn"}`)
			})
			if got := w.want(exitFailed, args...); !strings.Contains(got, "it had its turn") {
				t.Errorf("%v says %q after %d requests", args, got, posts)
			}
		})
	}
}

func TestCommandGivesUpOnABusyServer(t *testing.T) {
	for _, args := range [][]string{{"trigger", "job"}, {"pause", "job"}} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			w := newTerminal(t)
			w.transport = recorded(func(w http.ResponseWriter, _ *http.Request) {
				requests++
				if requests > 200 {
					t.Fatalf("%v does not give up", args)
				}
				w.WriteHeader(http.StatusServiceUnavailable)
				io.WriteString(w, `{"type": "#too-many-streams", "status": 503, "code": "too-many-streams", "detail": "no room"}`)
			})
			if got := w.want(exitFailed, args...); !strings.Contains(got, "no room") {
				t.Errorf("%v says %q", args, got)
			}
		})
	}
}

// recorded is a transport whose answers have a status line as those of a server.
type recorded http.HandlerFunc

func (h recorded) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// Each item of the client has a random key, whose column would take the room of the error.
func TestRunsLeavesOutTemporaryKeys(t *testing.T) {
	inBank(t, chronos.Job{}, func(t *testing.T, b *bank) {
		b.r.MustTrigger("book", chronos.TriggerRequest{Key: chronos.TemporaryKeyPrefix + "random"})
		if out := b.want(exitDone, "runs", "book"); strings.Contains(out, "KEY") {
			t.Error(out)
		}
	})
}

// A decoder that checks an answer before it decodes it keeps the whole answer, and reads it several times.
func TestListDecodesAPageAsItArrives(t *testing.T) {
	item := `{"id":"` + strings.Repeat("x", 1000) + `"}`
	page := `{"items":[` + strings.Repeat(item+",", pageMax-1) + item + `]}`
	a := &api{base: "http://host", client: &http.Client{Transport: roundTripper(func(*http.Request) (*http.Response, error) {
		return success(page), nil
	})}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	n := 0
	for _, err := range counted(a.list(t.Context(), "/executions", url.Values{}, 0, nil), &n) {
		if err != nil {
			t.Fatal(err)
		}
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; n != pageMax || allocated > 2*uint64(len(page)) {
		t.Errorf("%d items in %d bytes have taken %d bytes", n, len(page), allocated)
	}
}
