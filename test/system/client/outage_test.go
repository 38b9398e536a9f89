package client

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// cutOff loses the next write, or only its answer, and all requests of the following hour. meanwhile runs at its beginning.
func (b *balancer) cutOff(delivered bool, meanwhile func()) {
	b.atNextWrite(func(e *exchange) *http.Response {
		if delivered {
			e.deliver()
		}
		meanwhile()
		until := time.Now().Add(time.Hour)
		b.fault = func(e *exchange) *http.Response {
			if time.Now().Before(until) {
				return nil
			}
			time.Sleep(5 * time.Second) // so it is older than it says
			return e.deliver()
		}
		return nil
	})
}

// withShortHistory runs a test whose job keeps 10 records. crowd gives it more, with temporary keys.
func withShortHistory(t *testing.T, test func(r *rig.Node, b *balancer, c *chronosclient.Client, crowd func())) {
	t.Helper()
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		job := r.MustGet("job")
		job.Retention.Count = 10
		r.MustPut(job)
		test(r, b, c, func() {
			time.Sleep(time.Second)
			must(c.TriggerAll(r.Ctx, "job", make([]request, 100)))
		})
	})
}

func TestCallsOutlastAnOutage(t *testing.T) {
	for _, delivered := range []bool{false, true} {
		withShortHistory(t, func(r *rig.Node, b *balancer, c *chronosclient.Client, crowd func()) {
			crowd() // its keys expire during the outage
			time.Sleep(2 * time.Minute)
			b.cutOff(delivered, func() {})
			must(c.Trigger(r.Ctx, "job", request{Group: "g"}))
			b.cutOff(delivered, crowd)
			must(c.Trigger(r.Ctx, "job", request{Group: "g", Key: "own"}))
			b.cutOff(delivered, func() {})
			must(c.Put(r.Ctx, chronosclient.Job{ID: "ann", Handler: "h"}))
			b.cutOff(delivered, func() {})
			r.Must(c.Delete(r.Ctx, "ann", chronosclient.DeleteOptions{}))
			equal(t, "runs", runsOf(r, "g"), 2)
		})
	}
}

func TestRepeatIsRefusedIfItsKeyMayHaveExpired(t *testing.T) {
	withShortHistory(t, func(r *rig.Node, b *balancer, c *chronosclient.Client, crowd func()) {
		b.ignoresRequestIDs = true // a busy scheduler forgets them before the keys
		for group, trigger := range map[string]func(request) error{
			"one":  func(req request) error { return errOf(c.Trigger(r.Ctx, "job", req)) },
			"list": func(req request) error { return errOf(c.TriggerAll(r.Ctx, "job", []request{req})) },
		} {
			b.cutOff(true, crowd)
			if err := trigger(request{Group: group}); !errors.Is(err, chronosclient.ErrUncertain) || !errors.Is(err, chronosclient.ErrConflict) {
				t.Errorf("%s: %v", group, err)
			}
			equal(t, group, runsOf(r, group), 1)
		}
	})
}

// runsOf counts the calls of the handler for a group, once all have happened.
func runsOf(r *rig.Node, group string) (n int) {
	time.Sleep(time.Second)
	for _, x := range r.Calls() {
		if x.Group == group {
			n++
		}
	}
	return n
}

// Its node has lost the others, and a balancer of connections keeps the client there.
func TestWaitLeavesANodeThatIsCutOff(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, nodes *rig.Cluster) {
		leader, lost := nodes.Leader(), nodes.Follower()
		b, c := newBalancer(t)
		b.add("connection", nodes.Nodes[lost])
		nodes.MustPut(chronos.Job{ID: "job", Handler: "h"})
		x := must(c.Trigger(t.Context(), "job", request{At: time.Now().Add(5 * time.Second)}))
		nodes.Net.Isolate("addr-" + lost)
		b.fault = func(e *exchange) *http.Response {
			resp := e.deliver()
			if e.Close {
				b.add("connection", nodes.Nodes[leader])
			}
			return resp
		}
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		equal(t, "error", errOf(c.Wait(ctx, x.ID)), nil)
	})
}
