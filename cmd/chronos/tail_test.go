package main

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// network carries requests to a server, unless it is down.
type network struct {
	mu     sync.Mutex
	server http.RoundTripper // nil while it is down
	hangUp context.CancelFunc
}

func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.server == nil {
		return nil, errors.New("network is down")
	}
	ctx, cancel := context.WithCancel(r.Context())
	n.hangUp = cancel
	return n.server.RoundTrip(r.WithContext(ctx))
}

// switchTo ends the newest request, and sends further ones to another server.
func (n *network) switchTo(server http.RoundTripper) {
	n.mu.Lock()
	n.server = server
	n.hangUp()
	n.mu.Unlock()
	synctest.Wait()
}

// tailWithOutages returns what tail shows of four runs. The network is down during the first and the
// third.
func (i *incident) tailWithOutages() string {
	server := i.transport
	n := &network{server: server}
	i.transport = n
	stop := i.watch("tail", "rebuild-index")
	for _, to := range []http.RoundTripper{nil, server, nil, server} {
		n.switchTo(to)
		time.Sleep(time.Minute)
		if _, err := i.s.Trigger(i.t.Context(), "rebuild-index", chronos.TriggerRequest{}); err != nil {
			i.t.Fatal(err)
		}
		time.Sleep(time.Minute)
	}
	return stop()
}

func TestTailContinues(t *testing.T) {
	inIncident(t, func(t *testing.T, i *incident) {
		time.Sleep(time.Minute)
		out := i.tailWithOutages()
		if strings.Count(out, "starts on") != 4 || strings.Count(out, "succeeded") != 4 || strings.Contains(out, "missing") {
			t.Errorf("not each run once:\n%s", out)
		}
	})
}

// The server cannot continue from an event that it has not kept.
func TestTailReportsGaps(t *testing.T) {
	out := &buffer{}
	c := &command{out: out, errOut: out, json: true}
	_, _ = c.readEvents(strings.NewReader("id: 7\nevent: reset\ndata: {\"reason\":\"reconnected\"}\n\n"), "1", false)
	if out.String() != "events are missing here\n" {
		t.Errorf("it says %q", out)
	}
}

// An event that is cut off has not been shown, so the next stream must begin with it.
func TestTailAfterHalfAnEvent(t *testing.T) {
	c := &command{out: &buffer{}, json: true}
	last, _ := c.readEvents(strings.NewReader("id: 1\nevent: job.put\ndata: {}\n\nevent: beat\ndata: {}\n\nid: 2\nevent: job.put\ndata: {"), "0", false)
	if last != "1" {
		t.Errorf("continues after %q", last)
	}
}

func TestTailEndsWhenTheTokenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, status := newTerminal(t), http.StatusOK
		w.env["CHRONOS_TOKEN"] = "old"
		w.transport = inProcess{http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			now := status
			status = http.StatusUnauthorized
			w.WriteHeader(now)
		})}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		out := &buffer{}
		if text, code := w.callInto(ctx, out, out, "tail"); code != exitFailed || !strings.Contains(text, "refuses the token") {
			t.Errorf("exit code %d: %s", code, text)
		}
	})
}

func TestTailOfPostponedAttempt(t *testing.T) {
	x := apijson.Execution{Attempt: 2, ReadyAt: time.Now().Add(time.Hour), Attempts: []apijson.Attempt{{Status: "pending", Reason: "postponed"}}}
	if text, _, _ := (event{Kind: "execution.retrying", Execution: &x}).describe(); !strings.HasPrefix(text, "attempt 2 asked to run again in ") {
		t.Error(text)
	}
}
