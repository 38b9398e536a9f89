package dispatch

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The webhooks of one batch share a deadline, so workers become free just when those in the queue time out.
func TestNoRequestAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, requests := twoConnections(t)
		d, rec := start(t, Config{Client: client})
		webhooks := webhooksTo("http://slow/", 2*128)
		for _, a := range webhooks {
			a.Timeout = time.Second
		}
		d.Assign(webhooks)
		time.Sleep(2 * time.Second)
		wantEnds(t, rec, map[string]int{"timed out after 1s": len(webhooks)})
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests, want 2", n)
		}
		for _, r := range rec.all() {
			if !strings.HasSuffix(r.Error, ": "+context.DeadlineExceeded.Error()) {
				t.Fatalf("the error is %q", r.Error)
			}
		}
	})
}

// A worker may take an attempt whose deadline has passed before its timer has run.
func TestLateTimerSendsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, requests := twoConnections(t)
		d, rec := start(t, Config{Client: client})
		d.Assign(webhooksTo("http://slow/sent", 2))
		synctest.Wait()
		queued := webhooksTo("http://slow/queued", 1)
		queued[0].Timeout = time.Second
		d.Assign(queued)
		wantWorkers(t, d, 2, 1)
		queued[0].webhookTimer.Stop()
		time.Sleep(time.Minute)
		wantEnds(t, rec, map[string]int{"succeeded after 1m0s": 2, "timed out after 1m0s": 1})
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests, want 2", n)
		}
	})
}

func TestTimeoutIsNamedInBothProtocols(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		for _, stallsAt := range []string{"/head", "/body"} {
			testEnded := make(chan struct{})
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/body" {
					_, _ = io.WriteString(w, "the beginning")
					_ = http.NewResponseController(w).Flush()
				}
				<-testEnded
			}))
			server.EnableHTTP2 = http2
			server.StartTLS()
			results := make(chan Result, 1)
			d := New(Config{Client: server.Client(), Report: func(r Result) { results <- r }})
			webhooks := webhooksTo(server.URL+stallsAt, 1)
			webhooks[0].Timeout = 200 * time.Millisecond
			d.Assign(webhooks)
			if r := <-results; r.Outcome != TimedOut || !strings.HasSuffix(r.Error, context.DeadlineExceeded.Error()) {
				t.Errorf("HTTP/2: %v, %s: %v, %q", http2, stallsAt, r.Outcome, r.Error)
			}
			close(testEnded)
			d.Close()
			server.Close()
		}
	}
}

// Webhooks that wait for a worker do not hold their payloads in memory.
func TestQueuedWebhookLoadsNoPayload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := twoConnections(t)
		d, rec := start(t, Config{Client: client})
		loaded := make(chan struct{}, 10)
		webhooks := webhooksTo("http://slow/", cap(loaded))
		for _, a := range webhooks {
			a.Timeout = time.Second
			a.LoadPayload = func(context.Context) ([]byte, error) {
				loaded <- struct{}{}
				return nil, nil
			}
		}
		d.Assign(webhooks)
		wantWorkers(t, d, 2, 8)
		if len(loaded) != 2 {
			t.Errorf("%d payloads are loaded, want 2", len(loaded))
		}
		time.Sleep(time.Second)
		wantEnds(t, rec, map[string]int{"timed out after 1s": 10})
	})
}

// deadlineTransport is a transport of the program. It waits until the context of a request ends.
type deadlineTransport struct{ check func(context.Context) }

func (d deadlineTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	d.check(req.Context())
	<-req.Context().Done()
	return nil, req.Context().Err()
}

func TestOwnCodeSeesTheDeadlineOfAWebhook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checked := make(chan time.Duration, 2)
		check := func(ctx context.Context) {
			deadline, _ := ctx.Deadline()
			checked <- time.Until(deadline)
		}
		plainClient, _ := twoConnections(t)
		ownTransport, ownPayload := webhooksTo("http://slow/", 1), webhooksTo("http://fast/", 1)
		ownPayload[0].LoadPayload = func(ctx context.Context) ([]byte, error) {
			check(ctx)
			return nil, nil
		}
		for client, webhooks := range map[*http.Client][]*Attempt{{Transport: deadlineTransport{check}}: ownTransport, plainClient: ownPayload} {
			d, _ := start(t, Config{Client: client})
			d.Assign(webhooks)
			if left := <-checked; left != webhookTimeout {
				t.Errorf("%s: the context ends in %v, want %v", webhooks[0].ID, left, webhookTimeout)
			}
		}
	})
}
