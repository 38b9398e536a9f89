package main

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func enqueueNumbers(r *rig.Node, groups ...string) (ids []string) {
	for _, group := range groups {
		ids = append(ids, r.MustTrigger("push", chronos.TriggerRequest{Group: group, Payload: []byte("1")}).ID)
	}
	return ids
}

func TestWhyItemWaitsForItsCall(t *testing.T) {
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		job := chronos.Job{ID: "push", Batch: chronos.Batch{Size: 4, Wait: time.Hour}, Concurrency: chronos.Concurrency{Key: "provider", Rate: 1, Per: time.Hour}}
		chronos.BatchQueue(r.Scheduler, job, func(ctx context.Context, _ []*chronos.Item[int]) error {
			return rig.Busy(time.Minute)(ctx, chronos.Execution{})
		})
		r.Start()
		time.Sleep(time.Second)
		ids := enqueueNumbers(r, "ann", "ann")
		time.Sleep(10 * time.Minute)
		ids = append(ids, enqueueNumbers(r, "bob")...)
		for _, about := range append(ids, "push", "push --group ann") {
			w.says(exitDone, "why "+about, "waits for its batch to fill", "in 50m", "!the oldest for", "!its turn")
		}
		w.says(exitDone, "runs push", "its batch to fill")
		w.says(exitDone, "status", "3 runs are waiting for a batch to fill", "!Backlog")

		enqueueNumbers(r, "bob")
		time.Sleep(time.Second)
		w.says(exitDone, "why "+ids[1], "in a call of 4 items")
		w.says(exitDone, "why push", "in a call of 4 items")

		time.Sleep(2 * time.Minute)
		w.says(exitDone, "why "+ids[1], "in a call of 4 items")
		ids = enqueueNumbers(r, "ann", "ann", "bob", "bob")
		time.Sleep(time.Second)
		for _, id := range ids {
			w.says(exitDone, "why "+id, `the concurrency key "provider"`, "!to fill")
		}
		r.Must(r.Pause(r.Ctx, "push", ""))
		time.Sleep(time.Second)
		for _, id := range ids[1:] {
			w.says(exitDone, "why "+id, "waits for the end of the pause", "!to fill")
		}
	})
}

func TestWhyCallLacksHandler(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		r.Start()
		r.MustPut(chronos.Job{ID: "push", Handler: "push", Parallel: 1, Batch: chronos.Batch{Wait: time.Hour}})
		terminalOf(r.T, r.Scheduler).says(exitDone, "why "+enqueueNumbers(r, "ann")[0], `no running node has handler "push"`)
	})
}

func TestWhyHalvedFailureDidNotCount(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		chronos.BatchQueue(r.Scheduler, chronos.Job{ID: "push"}, func(_ context.Context, items []*chronos.Item[int]) error {
			if len(items) > 1 {
				panic("poison")
			}
			return nil
		})
		r.Start()
		time.Sleep(time.Second)
		id := enqueueNumbers(r, "", "")[0]
		time.Sleep(time.Minute)
		terminalOf(r.T, r.Scheduler).says(exitDone, "why "+id, "Attempt 1 failed in a call of 2 items", "did not count")
	})
}
