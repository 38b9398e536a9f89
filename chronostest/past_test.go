package chronostest_test

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

func TestFailures(t *testing.T) {
	fail := func(context.Context, chronos.Execution) error { return errBoom }
	o := chronostest.Options{Declare: declare(fail, chronos.Job{ID: "a", Labels: map[string]string{"env": "prod"}}, chronos.Job{ID: "b"})}
	observed(t, o, func(t *testing.T, f *fake, k *chronostest.Kit) {
		f.passes(t, k.AssertNoFailures)
		k.RunNow("a", nil)
		k.RunNow("b", nil)
		f.fails(t, k.AssertNoFailures, "a 2000-01-01T", "b 2000-01-01T", "failed: boom")
		if got := k.Failures("env!=prod"); len(got) != 1 || got[0].Job != "b" {
			t.Errorf("failures: %+v", got)
		}
		if got := k.JobsMatching("env"); len(got) != 1 || got[0].ID != "a" {
			t.Errorf("jobs: %+v", got)
		}
		f.fails(t, func() { k.Failures("env in (") }, "labels")
	})
}

func TestChangesAndEvents(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		o := chronostest.Options{Nodes: nodes, OnDisk: true, Declare: declare(succeed, chronos.Job{})}
		observed(t, o, func(t *testing.T, f *fake, k *chronostest.Kit) {
			events := k.EventsAfter("")
			if len(events) != 1 || events[0].Kind != chronos.EventJobPut {
				t.Fatalf("%d nodes: at the start: %+v", nodes, events)
			}
			if err := k.Scheduler().Pause(chronos.WithActor(t.Context(), "ann"), "job", ""); err != nil {
				t.Fatal(err)
			}
			k.Stop("node-1")
			k.Restart("node-1")
			f.passes(t, func() { k.AssertChanges("job", "put", "paused by ann") })
			f.fails(t, func() { k.AssertChanges("job", "put") }, "paused by ann")
			if rest := k.EventsAfter(events[0].Cursor); len(rest) != 1 || rest[0].Kind != chronos.EventJobPaused {
				t.Errorf("%d nodes: after the restart: %+v", nodes, rest)
			}
		})
	}
}

func TestLaterTriggerAndFollower(t *testing.T) {
	o := chronostest.Options{Declare: declare(succeed, chronos.Job{ID: "a"}, chronos.Job{ID: "b", Follow: chronos.Follow{Job: "a"}})}
	observed(t, o, func(t *testing.T, f *fake, k *chronostest.Kit) {
		f.fails(t, func() { k.AdvanceToTrigger("a") }, "no trigger of a waits")
		later := time.Now().Add(time.Hour)
		x, err := k.Scheduler().Trigger(t.Context(), "a", chronos.TriggerRequest{At: later})
		if err != nil {
			t.Fatal(err)
		}
		if got := k.AdvanceToTrigger("a"); !got.Equal(later) {
			t.Errorf("advanced to %v", got)
		}
		k.Advance(time.Second)
		if got := k.Parents("b"); len(got) != 1 || got[0].ID != x.ID {
			t.Errorf("parents: %+v", got)
		}
	})
}
