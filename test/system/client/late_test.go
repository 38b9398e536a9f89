package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// lateBound is how long after the deadline of its context a request may still begin, as ErrUncertain says.
const lateBound = 5 * time.Second

// withNewClients runs a test with and without NoRepeat. Each client has yet to make its first request.
func withNewClients(t *testing.T, test func(r *rig.Node, b *balancer, c *chronosclient.Client)) {
	t.Helper()
	for _, noRepeat := range []bool{false, true} {
		t.Run(fmt.Sprint("NoRepeat=", noRepeat), func(t *testing.T) {
			alone(t, func(r *rig.Node, b *balancer, _ *chronosclient.Client) {
				b.faultsEachRequest = true
				test(r, b, must(chronosclient.New(chronosclient.Config{URL: "http://workers", HTTPClient: &http.Client{Transport: b}, NoRepeat: noRepeat})))
			})
		})
	}
}

func bill() request { return request{Key: "bill", Group: "ann", At: time.Now().Add(time.Hour)} }

// giveUp makes a call whose request the balancer holds beyond the caller's deadline, and returns that request.
func giveUp(r *rig.Node, b *balancer, call func(context.Context) error) (held *exchange) {
	ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
	defer cancel()
	b.atNextWrite(func(e *exchange) *http.Response {
		held, e.Request = e, e.WithContext(r.Ctx)
		<-ctx.Done()
		return nil
	})
	rig.WantError(r.T, call(ctx), chronosclient.ErrUncertain)
	return held
}

func TestHeldTriggerDoesNotUndoAnErasure(t *testing.T) {
	for _, isFirstCall := range []bool{true, false} {
		withNewClients(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
			if !isFirstCall {
				must(c.Get(r.Ctx, "job"))
			}
			held := giveUp(r, b, func(ctx context.Context) error { return errOf(c.Trigger(ctx, "job", bill())) })
			time.Sleep(lateBound)
			must(c.Erase(r.Ctx, "ann"))
			held.deliver()
			equal(r.T, "items", r.MustGet("job").State.Triggers, 0)

			held.Header.Del("Chronos-Deadline")
			held.deliver()
			equal(r.T, "items in the control", r.MustGet("job").State.Triggers, 1)
		})
	}
}

func TestHeldRequestWithoutABodyHasNoEffect(t *testing.T) {
	withNewClients(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		must(c.Get(r.Ctx, "job"))
		held := giveUp(r, b, func(ctx context.Context) error { return c.Delete(ctx, "job", chronosclient.DeleteOptions{Erase: true}) })
		time.Sleep(lateBound)
		held.deliver()
		equal(r.T, "reading the job", errOf(r.Get(r.Ctx, "job")), nil)
	})
}

// The headers arrive in time.
func TestHeldBodyHasNoEffect(t *testing.T) {
	withNewClients(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		must(c.Get(r.Ctx, "job"))
		held := giveUp(r, b, func(ctx context.Context) error { return errOf(c.Trigger(ctx, "job", bill())) })
		ends := make(chan struct{})
		time.AfterFunc(lateBound, func() { close(ends) })
		held.Body = heldBody{io.NopCloser(strings.NewReader(string(held.body))), ends}
		b.next().ServeHTTP(httptest.NewRecorder(), held.Request)
		equal(r.T, "items", r.MustGet("job").State.Triggers, 0)
	})
}

func TestHeldCopyThatTheSchedulerHasForgottenHasNoEffect(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		b.ignoresRequestIDs = true
		deliver := b.holdBack()
		must(c.Trigger(r.Ctx, "job", bill()))
		must(c.Erase(r.Ctx, "ann"))
		time.Sleep(10*time.Second + lateBound)
		deliver()
		equal(t, "items", r.MustGet("job").State.Triggers, 0)
	})
}

// shiftTime changes the time in the header of an answer.
func shiftTime(resp *http.Response, by time.Duration) *http.Response {
	resp.Header.Set("Chronos-Time", fmt.Sprint(time.Now().Add(by).UnixMilli()))
	return resp
}

func TestDeadlinesCostAHealthyServiceLittle(t *testing.T) {
	const calls = 5
	for name, c := range map[string]struct {
		proxy func(*exchange) *http.Response
		extra int // requests
	}{
		"direct": {func(e *exchange) *http.Response { return e.deliver() }, 1},
		"ignores deadlines": {func(e *exchange) *http.Response {
			e.Header.Del("Chronos-Deadline")
			resp := e.deliver()
			resp.Header.Del("Chronos-Time")
			return resp
		}, 0},
		"strips the time": {func(e *exchange) *http.Response {
			resp := e.deliver()
			resp.Header.Del("Chronos-Time")
			return resp
		}, 1},
		"caches reads": {func(e *exchange) *http.Response {
			if e.Method == http.MethodGet {
				return shiftTime(e.deliver(), -time.Hour)
			}
			return e.deliver()
		}, 1},
		"clocks differ": {func(e *exchange) *http.Response { return shiftTime(e.deliver(), -2*time.Second) }, 1},
		"clock jumps":   {func(e *exchange) *http.Response { return shiftTime(e.deliver(), -time.Hour) }, calls},
		"replaces errors": {func(e *exchange) *http.Response {
			resp := e.deliver()
			if resp.StatusCode >= 400 {
				return &http.Response{StatusCode: resp.StatusCode, Body: http.NoBody}
			}
			return resp
		}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			withNewClients(t, func(r *rig.Node, b *balancer, client *chronosclient.Client) {
				b.fault = c.proxy
				for range calls {
					ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
					must(client.Trigger(ctx, "job", request{At: time.Now().Add(time.Hour)}))
					cancel()
					must(client.Get(r.Ctx, "job"))
					time.Sleep(time.Minute)
				}
				equal(r.T, "items", r.MustGet("job").State.Triggers, calls)
				equal(r.T, "extra requests", b.requests-2*calls, c.extra)
			})
		})
	}
}

// slowUploads delays each body, as a buffering proxy does, and counts them.
func slowUploads(b *balancer, d time.Duration) (uploads *int) {
	uploads = new(int)
	b.fault = func(e *exchange) *http.Response {
		if len(e.body) > 0 {
			*uploads++
			time.Sleep(d)
		}
		return e.deliver()
	}
	return uploads
}

func TestNewClientUploadsALargeBodyOnce(t *testing.T) {
	withNewClients(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		uploads := slowUploads(b, 9*time.Second)
		must(c.Trigger(r.Ctx, "job", request{Payload: make([]byte, 100_000)}))
		equal(r.T, "uploads", *uploads, 1)
	})
}

func TestUploadWithNoRepeatMayTakeAnyTime(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, _ *chronosclient.Client) {
		c := must(chronosclient.New(chronosclient.Config{URL: "http://workers", HTTPClient: &http.Client{Transport: b}, NoRepeat: true}))
		uploads := slowUploads(b, 5*time.Minute)
		ctx, cancel := context.WithTimeout(r.Ctx, 6*time.Minute)
		defer cancel()
		must(c.Trigger(ctx, "job", request{}))
		equal(t, "uploads with a deadline", *uploads, 1)
		must(c.Trigger(r.Ctx, "job", request{}))
		equal(t, "uploads in all", *uploads, 3)
		equal(t, "records", r.CountRecords("job"), 2)
	})
}

// The time in an answer is that of its end, not that of its request.
func TestWriteAfterAWaitNeedsOneRequest(t *testing.T) {
	withNewClients(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		id := r.MustTrigger("job", chronos.TriggerRequest{At: time.Now().Add(9 * time.Second)}).ID
		must(c.Wait(r.Ctx, id))
		before := b.requests
		ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
		defer cancel()
		must(c.Trigger(ctx, "job", request{}))
		equal(r.T, "requests", b.requests-before, 1)
	})
}

func TestDeadlinesFollowTheClockOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, clocks := rig.NewCluster(t, "a", "b", "c"), map[string]*testhook.Clock{"a": {}, "b": {}, "c": {}}
		nodes.Change = func(o *chronos.Options) { testhook.Of(o).Clock = clocks[o.Node] }
		nodes.Open(nodes.Names...)
		defer nodes.CloseAll()
		b, _ := newBalancer(t)
		b.faultsEachRequest = true
		for name, s := range nodes.Nodes {
			nodes.Run(name, "h")
			b.add(name, s)
		}
		nodes.MustPut(chronos.Job{ID: "job", Handler: "h"})
		c := must(chronosclient.New(chronosclient.Config{URL: "http://workers", HTTPClient: &http.Client{Transport: b}, NoRepeat: true}))
		extraRequests := func() int {
			const calls = 6
			before := b.requests
			for range calls {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				must(c.Trigger(ctx, "job", request{}))
				cancel()
			}
			return b.requests - before - calls
		}
		equal(t, "of a new client", extraRequests(), 1)

		clocks[nodes.Follower()].Set(time.Hour)
		time.Sleep(15 * time.Second)
		equal(t, "with a wrong follower", extraRequests(), 0)

		for _, step := range []struct {
			ahead time.Duration
			extra int
		}{{2 * time.Hour, 1}, {0, 0}} {
			for _, clock := range clocks {
				clock.Set(step.ahead)
			}
			time.Sleep(15 * time.Second)
			equal(t, fmt.Sprint("after a step to ", step.ahead), extraRequests(), step.extra)
		}
	})
}
