package main

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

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
