package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestSignalsReachChildren(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		const name = "paid/by card?"
		children := chronos.Define(r.Scheduler, chronos.Job{ID: "a/../orders", Parallel: 2}, func(ctx context.Context, _ chronos.Execution, _ string) error {
			value, err := chronos.Await[string](ctx, name, 0)
			chronos.SetOutput(ctx, []byte(value[:min(len(value), 3)]))
			return err
		})
		r.MustHandleAs("parent", func(ctx context.Context, _ chronos.Execution) error {
			return errOf(children.AwaitAll(ctx, "all", []string{"order/1", "order/../2"}, func(key string) chronos.TriggerRequest { return chronos.TriggerRequest{Key: key} }))
		})
		r.MustPut(chronos.Job{ID: "parent", Handler: "parent"})
		orders := chronosclient.For[string](c, "a/../orders")
		rig.WantError(t, orders.Signal(r.Ctx, "order/1", name, nil), chronosclient.ErrNotFound)
		parent := must(c.Trigger(r.Ctx, "parent", request{})).ID
		time.Sleep(5 * time.Second)
		ids := map[string]string{}
		for x, err := range c.Executions(r.Ctx, chronosclient.Query{AwaitedBy: parent}) {
			r.Must(err)
			equal(t, "waits without a timeout", x.Waiting == "signal" && x.ReadyAt.IsZero(), true)
			ids[x.Key] = x.ID
		}
		equal(t, "children", len(ids), 2)

		for _, err := range []error{
			c.Signal(r.Ctx, ids["order/1"], name, []byte("SECRET")), c.Signal(r.Ctx, ids["order/1"], name, []byte("\"SECRET\xff\"")),
			c.Signal(r.Ctx, "parent", name, nil), orders.Signal(r.Ctx, "", name, nil), orders.Signal(r.Ctx, "order/1", "\xff", nil),
			orders.Signal(r.Ctx, "order/1", name, map[string]any{"SECRET": func() {}}),
		} {
			rig.WantError(t, err, chronosclient.ErrInvalid)
			equal(t, "the error quotes the value", strings.Contains(err.Error(), "SECRET"), false)
		}
		b.loseAnswer(func() { time.Sleep(time.Second) })
		r.Must(c.Signal(r.Ctx, ids["order/1"], name, []byte(`"yes"`)))
		r.Must(orders.Signal(r.Ctx, "order/../2", name, strings.Repeat("<", 256<<10-2))) // escapes would exceed the limit
		equal(t, "parent", must(c.Wait(r.Ctx, parent)).Status, chronosclient.StatusSucceeded)
		for key, want := range map[string]string{"order/1": "yes", "order/../2": "<<<"} {
			equal(t, "output", string(must(c.Execution(r.Ctx, ids[key])).Output), want)
		}
		rig.WantError(t, orders.Signal(r.Ctx, "order/1", "other", nil), chronosclient.ErrConflict)
	})
}

// A caller waits for its item after ErrNotFound, and refunds after ErrConflict.
func TestSignalWithoutItsRoute(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		for advice, rewrite := range map[string]*strings.Replacer{
			"upgrade all nodes": strings.NewReplacer(":signal", ":unknown"), // as the last release sees the path
			"Config.URL":        strings.NewReplacer("/api/", "/prefix/api/"),
		} {
			b.fault = func(e *exchange) *http.Response {
				e.URL.Path = rewrite.Replace(e.URL.Path)
				return e.deliver()
			}
			for _, err := range []error{c.Signal(r.Ctx, "job:1", "paid", nil), chronosclient.For[int](c, "job").Signal(r.Ctx, "k", "paid", nil)} {
				if err == nil || !strings.Contains(err.Error(), advice) || errors.Is(err, chronosclient.ErrNotFound) || errors.Is(err, chronosclient.ErrConflict) {
					t.Errorf("got %v, want the advice %q", err, advice)
				}
			}
		}
	})
}
