package dispatch

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"sync"
)

// A receiver may close an idle connection while a request is on its way. The sender cannot tell that
// from a receiver that died after its work. net/http then sends the request again, and does so once for
// every idle connection. So an attempt counts its requests, and sends the second, which is the last,
// over a new connection.

var errNoAnswer = errors.New("the receiver closed the connection without an answer")

// send sends the request of an attempt: at most twice, and at most once with AtMostOnce.
func (d *Dispatcher) send(req *http.Request, a *Attempt) (*http.Response, error) {
	switch {
	case a.AtMostOnce:
		return sendAtMost(1, d.atMostOnceClient(), req, a)
	case transportOf(d.client) == nil: // a custom transport cannot be asked for a new connection
		return sendAtMost(2, d.client, req, a)
	}
	resp, err := sendAtMost(1, d.client, req, a)
	if !errors.Is(err, errNoAnswer) {
		return resp, err
	}
	again := req.Clone(req.Context())
	if again.Body, err = req.GetBody(); err != nil {
		return nil, err
	}
	return sendAtMost(1, d.resendClient(), again, a)
}

// sendAtMost sends a request, and returns errNoAnswer if net/http would send it more than most times.
// The request's context must end when the response has been read.
func sendAtMost(most int, client *http.Client, req *http.Request, a *Attempt) (*http.Response, error) {
	ctx, cancel := context.WithCancel(req.Context())
	c := &sendCount{most: most, cancel: cancel}
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: c.getConn, GotConn: c.gotConn, WroteHeaderField: c.wroteHeaderField, GotFirstResponseByte: c.answered,
	})
	resp, err := roundTrip(*client, req.WithContext(ctx), a)
	if err != nil && c.wasExceeded() {
		return nil, errNoAnswer
	}
	return resp, err
}

// sendCount follows a request through net/http, and stops it when it has been sent often enough.
// Its methods are the hooks of a ClientTrace.
type sendCount struct {
	most   int
	cancel context.CancelFunc

	mu         sync.Mutex
	unanswered int  // requests since the last response; a redirect begins a new count
	http2      bool // other requests share the connection
	discarded  bool // the connection was closed before the request was written
	exceeded   bool
}

func (c *sendCount) getConn(string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopAtLimit()
}

// gotConn closes a connection that the request must not use. Ending the context is not enough: over
// HTTP/1, net/http writes the request before it looks at that. A request that may be sent again passes
// over idle connections, because the receiver may have closed them along with the first.
func (c *sendCount) gotConn(info httptrace.GotConnInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopAtLimit()
	c.discarded = !c.http2 && (c.exceeded || (c.unanswered > 0 && info.WasIdle))
	if c.discarded {
		_ = info.Conn.Close()
	}
}

func (c *sendCount) stopAtLimit() {
	if c.unanswered >= c.most {
		c.exceeded = true
		c.cancel()
	}
}

// wroteHeaderField counts a request at the one header that each has, before it is on the wire.
func (c *sendCount) wroteHeaderField(name string, _ []string) {
	const hostOfHTTP1, hostOfHTTP2 = "Host", ":authority"
	if name != hostOfHTTP1 && name != hostOfHTTP2 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.discarded {
		c.unanswered++
		c.http2 = name == hostOfHTTP2
	}
}

func (c *sendCount) answered() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unanswered = 0
}

func (c *sendCount) wasExceeded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exceeded
}
