package jobs

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func retryInAnHour(context.Context, chronos.Execution) error {
	return chronos.RetryAfter(time.Hour, nil)
}

func triggerAndSettle(t *testing.T, s *chronos.Scheduler, job string) {
	t.Helper()
	if _, err := s.Trigger(t.Context(), job, chronos.TriggerRequest{}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
}

func defineRetryingReport(s *chronos.Scheduler) {
	s.Func("report", chronos.Cron("@yearly"), func(ctx context.Context) error { return retryInAnHour(ctx, chronos.Execution{}) })
}

func TestMemberThatOnlyEnqueuesKeepsNoJobWhileItIsDown(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	for name, enqueue := range map[string]func(*rig.Cluster){
		"it calls Run": func(c *rig.Cluster) { c.Run("c") },
		"it does not":  func(*rig.Cluster) {},
		"it defines the job": func(c *rig.Cluster) {
			defineRetryingReport(c.Nodes["c"])
			if _, err := (code{"shared"}).define(c.Nodes["c"])["shared"].Trigger(c.T.Context(), order{}, chronos.TriggerRequest{}); err != nil {
				c.T.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				code{"shared"}.define(c.Nodes["b"])
				defineRetryingReport(c.Nodes["a"])
				c.Close("c")
				c.Open("c")
				enqueue(c)
				triggerAndSettle(t, c.Nodes["c"], "report")
				c.Close("a")
				code{"shared"}.deploy(c, "a")
				c.Kill("c")
				time.Sleep(4 * time.Minute)
				wantStored(c, "while c is down", "shared")
			})
		})
	}
}

// The job has never run, so only the roster of the node tells that it had the handler.
func TestUnstartedWorkWaitsForANodeThatKeepsEndingBeforeRun(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		code{"shared"}.define(c.Nodes["a"])
		defineRetryingReport(c.Nodes["c"])
		c.Close("c")
		triggerAndSettle(t, c.Nodes["a"], "report")
		for _, down := range []time.Duration{13 * time.Minute, 3 * time.Minute} {
			c.Open("c")
			time.Sleep(5 * time.Second)
			c.Kill("c")
			time.Sleep(down)
			wantStored(c, "while c is down", "report/retiring", "shared")
		}
		c.Open("c") // now it only enqueues
		time.Sleep(3 * time.Minute)
		wantStored(c, "when c stays without the job", "shared")
	})
}

// A program with Handle has no roster, so only the history tells that the node had the handler.
func TestDeclaredWorkWaitsForTheNodeThatHasRunIt(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	for down, isKept := range map[string]bool{"b": false, "c": true} {
		t.Run(down, func(t *testing.T) {
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				a := c.Nodes["a"]
				_, err := a.Declare(t.Context(), "file", []chronos.Job{{ID: "report", Handler: "of-c"}})
				if err = errors.Join(err, c.Nodes["c"].Handle("of-c", retryInAnHour)); err != nil {
					t.Fatal(err)
				}
				triggerAndSettle(t, a, "report")
				c.Close("c")
				c.Open("c")
				c.Close(down)
				c.Open(down)
				c.Kill(down)
				time.Sleep(5 * time.Second)
				if _, err := a.DeclareWith(t.Context(), "file", nil, chronos.DeclareOptions{AllowEmpty: true}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * time.Minute)
				if _, err := a.Get(t.Context(), "report"); (err == nil) != isKept {
					t.Errorf("Get returns %v", err)
				}
			})
		})
	}
}

// Nothing tells that c has the handler: it has never run the job, and its last start has ended early.
func TestDeclaredItemWaitsForANodeWithoutHandlers(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		a := c.Nodes["a"]
		c.Close("c")
		_, err := a.Declare(t.Context(), "file", []chronos.Job{{ID: "report", Handler: "of-c"}})
		item, triggerErr := a.Trigger(t.Context(), "report", chronos.TriggerRequest{Payload: []byte("x")})
		c.Open("c")
		c.Kill("c")
		time.Sleep(5 * time.Second)
		_, removeErr := a.DeclareWith(t.Context(), "file", nil, chronos.DeclareOptions{AllowEmpty: true})
		if err := errors.Join(err, triggerErr, removeErr); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Minute)
		if x, err := a.Execution(t.Context(), item.ID); err != nil || x.Status != chronos.StatusPending {
			t.Errorf("the item is %s: %v", x.Status, err)
		}
	})
}
