package rig

import (
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// Receiver is an HTTP server for webhooks. It is reached through net.Pipe, because a fake
// clock stands still while a socket is read.
type Receiver struct {
	conns  chan net.Conn
	closed chan struct{}
	server *http.Server
	client *http.Client
	answer func(n int, w http.ResponseWriter, r *http.Request)

	Mu   sync.Mutex
	Got  []*http.Request
	Body []string
	At   []time.Time
}

// NewReceiver makes a receiver that answers the nth request with answer.
func NewReceiver(answer func(n int, w http.ResponseWriter, r *http.Request)) *Receiver {
	return &Receiver{answer: answer}
}

// Start serves webhooks, without a real network. It returns the client that reaches this receiver.
func (rc *Receiver) Start() *http.Client {
	rc.conns, rc.closed = make(chan net.Conn), make(chan struct{})
	rc.server = &http.Server{Handler: rc}
	go func() { _ = rc.server.Serve(rc) }()
	rc.client = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		near, far := net.Pipe()
		select {
		case rc.conns <- far:
			return near, nil
		case <-rc.closed:
			return nil, net.ErrClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}}
	return rc.client
}

// Stop closes the server.
func (rc *Receiver) Stop() {
	rc.client.CloseIdleConnections()
	_ = rc.server.Close()
}

// Accept makes it a net.Listener, with Close and Addr.
func (rc *Receiver) Accept() (net.Conn, error) {
	select {
	case c := <-rc.conns:
		return c, nil
	case <-rc.closed:
		return nil, net.ErrClosed
	}
}

// Close ends Accept.
func (rc *Receiver) Close() error { close(rc.closed); return nil }

// Addr returns an empty address.
func (rc *Receiver) Addr() net.Addr { return &net.IPAddr{} }

// ServeHTTP notes a request and answers it.
func (rc *Receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	rc.Mu.Lock()
	rc.Got, rc.Body, rc.At = append(rc.Got, r), append(rc.Body, string(body)), append(rc.At, time.Now())
	n := len(rc.Got)
	rc.Mu.Unlock()
	rc.answer(n, w, r)
}

// Starts lists when requests arrived, as text.
func (rc *Receiver) Starts() string {
	rc.Mu.Lock()
	defer rc.Mu.Unlock()
	var out []string
	for _, t := range rc.At {
		out = append(out, ClockText(t))
	}
	return strings.Join(out, " ")
}

// WithReceiver runs a test with one scheduler on a fake clock, whose webhooks go to an in-memory
// HTTP server. answer writes the response to the n-th request, counted from 1.
func WithReceiver(t *testing.T, opts chronos.Options, answer func(n int, w http.ResponseWriter, r *http.Request), test func(r *Node, rc *Receiver)) {
	t.Helper()
	rc := NewReceiver(answer)
	InMemoryWith(t, opts, func(o *chronos.Options) { o.Client = rc.Start() }, func(r *Node) {
		test(r, rc)
		r.Stop()
		rc.Stop()
	})
}

// AnswerWith answers with these status codes in turn, and with the last one from then on.
func AnswerWith(codes ...int) func(int, http.ResponseWriter, *http.Request) {
	return func(n int, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(codes[min(n, len(codes))-1]) }
}

// WebhookKey and WebhookKey2 are keys that sign webhooks.
var (
	WebhookKey  = "whsec_" + base64.StdEncoding.EncodeToString([]byte("0123456789abcdef01234567"))
	WebhookKey2 = "whsec_" + base64.StdEncoding.EncodeToString([]byte("another key of thirty-two bytes!"))
)
