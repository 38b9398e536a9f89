package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// An exchange is one request on its way. deliver lets a node serve it, and may be called any number of times.
type exchange struct {
	*http.Request
	body    []byte
	deliver func() *http.Response
}

// balancer gives requests to its nodes in turn.
type balancer struct {
	t       *testing.T
	maxBody int64
	// ignoresRequestIDs makes the nodes recognize no repeat, as if they had forgotten the request.
	ignoresRequestIDs bool
	// faultsEachRequest also counts and faults the write by which a new client learns the time. A node refuses that one,
	// so a fault that is meant for a write with an effect would be wasted on it.
	faultsEachRequest bool
	// fault returns the answer to a request, nil if that is lost. Without one, the request is delivered.
	fault func(*exchange) *http.Response

	mu       sync.Mutex
	nodes    map[string]*chronoshttp.Handler
	requests int
}

func newBalancer(t *testing.T) (*balancer, *chronosclient.Client) {
	b := &balancer{t: t, nodes: map[string]*chronoshttp.Handler{}}
	c, err := chronosclient.New(chronosclient.Config{URL: "http://workers", HTTPClient: &http.Client{Transport: b}})
	if err != nil {
		t.Fatal(err)
	}
	return b, c
}

// add serves a node, in place of an earlier one with its name.
func (b *balancer) add(name string, s *chronos.Scheduler) {
	h, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s, Logger: rig.Quiet, NoDashboard: true, AllowErase: true, AllowPayloads: true, MaxBody: b.maxBody,
		Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "web", nil },
	})
	if err != nil {
		b.t.Fatal(err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nodes[name] = h
}

func (b *balancer) remove(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nodes[name].Close()
	delete(b.nodes, name)
}

func (b *balancer) next() http.Handler {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	return b.nodes[slices.Sorted(maps.Keys(b.nodes))[b.requests%len(b.nodes)]]
}

func (b *balancer) uncount() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests--
}

func (b *balancer) RoundTrip(r *http.Request) (*http.Response, error) {
	e := &exchange{Request: r.Clone(r.Context())}
	if b.ignoresRequestIDs {
		e.Header.Del("Chronos-Request-Id")
	}
	e.body, _ = io.ReadAll(r.Body)
	e.deliver = func() *http.Response {
		w, served := httptest.NewRecorder(), e.Clone(e.Context())
		served.Body = io.NopCloser(bytes.NewReader(e.body))
		b.next().ServeHTTP(w, served)
		return w.Result()
	}
	if e.Header.Get("Chronos-Deadline") == "0" && !b.faultsEachRequest {
		defer b.uncount()
		return e.deliver(), nil
	}
	fault := b.fault
	if fault == nil {
		fault = func(e *exchange) *http.Response { return e.deliver() }
	}
	switch resp := fault(e); {
	case r.Context().Err() != nil:
		return nil, context.Cause(r.Context())
	case resp == nil:
		return nil, errors.New("connection reset")
	default:
		return resp, nil
	}
}

// atNextWrite applies a fault to the next request that writes.
func (b *balancer) atNextWrite(fault func(*exchange) *http.Response) {
	b.fault = func(e *exchange) *http.Response {
		if e.Method == http.MethodGet || e.Method == http.MethodOptions {
			return e.deliver()
		}
		b.fault = nil
		return fault(e)
	}
}

// loseAnswer loses the answer to the next write. meanwhile runs before the client repeats it.
func (b *balancer) loseAnswer(meanwhile func()) {
	b.atNextWrite(func(e *exchange) *http.Response {
		e.deliver()
		meanwhile()
		return nil
	})
}

// holdBack lets the next write fail, and returns a function that delivers it after all.
func (b *balancer) holdBack() (deliver func()) {
	var held *exchange
	b.atNextWrite(func(e *exchange) *http.Response {
		held, e.Request = e, e.WithContext(b.t.Context())
		return nil
	})
	return func() { held.deliver() }
}

// alone runs a test with one scheduler, which has the job "job". Its handler returns the payload.
func alone(t *testing.T, test func(r *rig.Node, b *balancer, c *chronosclient.Client)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("h", func(ctx context.Context, x chronos.Execution) error {
			chronos.SetOutput(ctx, x.Payload)
			return nil
		})
		r.MustPut(chronos.Job{ID: "job", Handler: "h", Payload: []byte("of the job"), Overlap: chronos.OverlapAllowAll})
		r.Start()
		b, c := newBalancer(r.T)
		b.add("one", r.Scheduler)
		test(r, b, c)
	})
}

// must returns the result of a call that has to succeed.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errOf[T any](_ T, err error) error { return err }

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
