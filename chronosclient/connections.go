package chronosclient

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

// connections keeps requests off the pooled connections to a machine that is lost, which net/http would hand out one after
// the other. It works through httptrace, because the pool may be hidden behind the caller's own RoundTripper.
type connections struct {
	http     *http.Client
	failedAt atomic.Pointer[time.Time] // when a connection last gave no answer
}

// shortestSilence is for how long an answer has to be overdue before the end of its context counts against the connection.
const shortestSilence = 100 * time.Millisecond

// maxAnswer bounds the memory that a wrong server can take. The scheduler's answers have a few MiB at most.
const maxAnswer = 64 << 20

// A response is an answer whose body has been read.
type response struct {
	*http.Response
	body []byte
}

// exchange sends a request, which the server may hold for the time wait, and reads the answer.
func (c *connections) exchange(req *http.Request, wait time.Duration) (_ response, maybeSent bool, _ error) {
	for {
		began := time.Now()
		ctx, trip := c.watch(req.Context())
		resp, err := c.fetch(req.WithContext(ctx))
		t := trip.state()
		switch {
		case err == nil:
		case t.isDiscarded && !t.connected && ctx.Err() == nil:
			req.Body, _ = req.GetBody() // it is in memory
			continue
		case ctx.Err() == nil || time.Since(began) >= wait+shortestSilence:
			c.noteFailure(req, t)
		}
		return resp, t.maybeSent(), err
	}
}

func (c *connections) fetch(req *http.Request) (response, error) {
	resp, err := c.http.Do(req)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return response{resp, body}, err
}

// A trip records what the transport has done with one request.
type trip struct {
	mu sync.Mutex
	tripState
}

type tripState struct {
	asked, connected bool // the transport has looked for a connection, and has got one
	conn             net.Conn
	isShared         bool // conn carries other requests, too (HTTP/2)
	isDiscarded      bool // conn was closed before the request was written
}

func (t *trip) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
}

func (t *trip) state() tripState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tripState
}

// maybeSent reports whether the request may have left. That includes a transport that does not report its connections.
func (t tripState) maybeSent() bool { return t.connected || !t.asked }

// watch returns a context that records the trip of a request, and discards each suspect connection that it gets.
func (c *connections) watch(ctx context.Context) (context.Context, *trip) {
	t := &trip{}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { t.update(func() { t.asked = true }) },
		GotConn: func(got httptrace.GotConnInfo) {
			discards := c.isSuspect(got)
			if discards {
				cut(got.Conn)
			}
			t.update(func() {
				t.conn = got.Conn
				t.isDiscarded = discards
				t.connected = t.connected || !discards
			})
		},
		WroteHeaderField: func(name string, _ []string) {
			if name == ":authority" {
				t.update(func() { t.isShared = true })
			}
		},
	}), t
}

// isSuspect reports whether a connection was already idle when another one failed.
func (c *connections) isSuspect(got httptrace.GotConnInfo) bool {
	failedAt := c.failedAt.Load()
	return failedAt != nil && got.IdleTime > time.Since(*failedAt)
}

// noteFailure takes the connection of a request without an answer out of use, and with it all that are idle.
func (c *connections) noteFailure(req *http.Request, t tripState) {
	if t.conn == nil {
		return
	}
	now := time.Now()
	c.failedAt.Store(&now)
	if t.isShared && !req.Close { // net/http closes the others
		c.retire(req, t.conn)
	}
}

// retireWithin limits the time for writing a few bytes to an open connection.
const retireWithin = 100 * time.Millisecond

// retire keeps new requests off the shared connection on which a request has failed. Closing it would break its other
// requests, although the server may only be slow. So retire sends "OPTIONS *", which has no effect, as its last request.
func (c *connections) retire(failed *http.Request, conn net.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), retireWithin)
	defer cancel()
	var isBlocked atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) { isBlocked.Store(got.Conn == conn) },
		WroteHeaders: func() {
			isBlocked.Store(false)
			cancel()
		},
	})
	server := &url.URL{Scheme: failed.URL.Scheme, Host: failed.URL.Host, Path: "*"}
	last := &http.Request{Method: http.MethodOptions, URL: server, Header: http.Header{}, Close: true}
	if resp, err := c.http.Do(last.WithContext(ctx)); err == nil {
		_ = resp.Body.Close()
	}
	if isBlocked.Load() {
		cut(conn)
	}
}

// cut closes a connection without the last message of TLS, which could block.
func cut(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	_ = conn.Close()
}
