package executions

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// largestPayload returns a payload that cannot be compressed.
func largestPayload() []byte {
	payload := make([]byte, 1_000_000)
	_, _ = rand.Read(payload)
	return payload
}

func wantPayload(t *testing.T, s *chronos.Scheduler, id string, want []byte) {
	t.Helper()
	if got, err := s.Payload(t.Context(), id); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has another payload, of %d bytes: %v", id, len(got), err)
	}
}

func TestTooLargePayloadIsRefusedWithAdvice(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		_, err := r.Trigger(r.Ctx, "job", chronos.TriggerRequest{Payload: make([]byte, 1_000_001)})
		rig.WantField(r.T, err, "TriggerRequest.Payload")
		if !strings.Contains(err.Error(), "at most 1000000 are allowed: store it elsewhere") {
			r.T.Error(err)
		}
	})
}

func TestLargePayloadReachesAllMembers(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "job", Handler: "h"})
		trigger := func(node string, payload []byte) (chronos.Execution, error) {
			text := strings.Repeat("x", 256)
			return c.Nodes[node].Trigger(t.Context(), "job", chronos.TriggerRequest{
				Payload: payload, At: time.Now().Add(time.Hour), Group: text, Note: strings.Repeat(text, 4),
			})
		}
		payload := largestPayload()
		x, err := trigger(c.Follower(), payload)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for _, s := range c.Nodes {
			wantPayload(t, s, x.ID, payload)
		}
	})
}

// With the default of 32 MiB, a job has room for largestAtOnce attempts with the largest payload.
const largestAtOnce = 12

func wantLargestRunning(r *rig.Node) {
	r.T.Helper()
	time.Sleep(time.Second)
	if st := r.Status(); st.Attempts != largestAtOnce || st.PayloadMemory < largestAtOnce*2_000_000 {
		r.T.Errorf("%d attempts run with %d bytes, want %d", st.Attempts, st.PayloadMemory, largestAtOnce)
	}
}

// A node grants the memory of an attempt before it knows the size of the payload.
func TestLargestPayloadsStayWithinPayloadMemory(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll})
		r.Must(errOf(r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Payload: make([]byte, 1_000_000)}}, 3*largestAtOnce))))
		r.Start()
		wantLargestRunning(r)
		time.Sleep(time.Minute)
		wantLargestRunning(r)
	})
}

func TestAfterFailureStaysWithinPayloadMemory(t *testing.T) {
	t.Parallel()
	for size, want := range map[int]int{1_000_000: largestAtOnce, 100: 2 * largestAtOnce} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			job := chronos.Define(r.Scheduler, chronos.Job{ID: "job"}, func(context.Context, chronos.Execution, string) error { return rig.ErrBoom })
			job.AfterFailure(func(ctx context.Context, x chronos.Execution, _ string) error { return rig.Busy(time.Minute)(ctx, x) })
			r.Must(errOf(job.TriggerAll(r.Ctx, slices.Repeat([]string{strings.Repeat("x", size-2)}, 2*largestAtOnce), nil)))
			r.Start()
			time.Sleep(time.Second)
			wantRunning(r, want)
			time.Sleep(3 * time.Minute)
			wantItems(r, r.Ledger("job/AfterFailure"), 2*largestAtOnce, chronos.StatusSucceeded, 1)
		})
	}
}

func TestLargestPayloadReachesEachAttempt(t *testing.T) {
	t.Parallel()
	payload := largestPayload()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		later := chronos.TriggerRequest{Group: "g", At: rig.At("00:01:00"), Replace: true, Payload: largestPayload()}
		r.MustTrigger("job", later)
		later.Payload = payload
		x := r.MustTrigger("job", later)
		r = r.Crash()
		defer r.Stop()
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if !bytes.Equal(x.Payload, payload) {
				r.T.Errorf("attempt %d has another payload, of %d bytes", x.Attempt, len(x.Payload))
			}
			if x.Attempt == 1 {
				return errors.Join(chronos.Checkpoint(ctx, payload[:256<<10]), rig.ErrBoom)
			}
			return nil
		})
		r.Start()
		r.AdvanceTo("00:01:01")
		wantPayload(r.T, r.Scheduler, x.ID, payload)
		r.Must(errOf(r.Redrive(r.Ctx, x.ID)))
		r.AdvanceTo("00:01:02")
		wantEnd(r.T, r.MustExecution(x.ID), "succeeded() after 2")
	})
}

func TestLargestPayloadReachesAWebhook(t *testing.T) {
	t.Parallel()
	payload := largestPayload()
	rig.WithReceiver(t, chronos.Options{}, rig.AnswerWith(http.StatusOK), func(r *rig.Node, rc *rig.Receiver) {
		r.MustPut(chronos.Job{ID: "job", Webhook: &chronos.Webhook{URL: "http://receiver.test/"}})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{Payload: payload})
		time.Sleep(time.Second)
		wantEnd(r.T, r.MustExecution(x.ID), "succeeded() after 1")
		rc.Mu.Lock()
		defer rc.Mu.Unlock()
		if !slices.Equal(rc.Body, []string{string(payload)}) {
			r.T.Error("the receiver has got another body")
		}
	})
}

// A follower forwards the payload's record to the leader, and one entry copies the payload for all nodes.
func TestLargestPayloadIsRestoredAndRunsOnEveryNode(t *testing.T) {
	t.Parallel()
	payload := largestPayload()
	var backup bytes.Buffer
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "job", Handler: "check", Placement: chronos.Placement{EveryNode: true}})
		r.MustTrigger("job", chronos.TriggerRequest{At: rig.At("00:00:30"), Payload: payload})
		r.Must(r.Backup(r.Ctx, &backup))
	})
	names := []string{"a", "b", "c", "d", "e"}
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster { return rig.NewCluster(t, names...) }, func(t *testing.T, c *rig.Cluster) {
		r := &rig.Node{T: t, Ctx: t.Context(), Scheduler: c.Nodes[c.Follower()]}
		r.Must(r.Restore(r.Ctx, &backup))
		for name, node := range c.Nodes {
			r.Must(node.Handle("check", func(_ context.Context, x chronos.Execution) error {
				if !bytes.Equal(x.Payload, payload) {
					return rig.ErrBoom
				}
				return nil
			}))
			c.Run(name)
		}
		r.AdvanceTo("00:00:31")
		wantItems(r, r.Ledger("job"), len(names), chronos.StatusSucceeded, 1)
	})
}
