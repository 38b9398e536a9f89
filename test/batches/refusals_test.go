package batches

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func wantRefusal(t *testing.T, err error, name string) {
	t.Helper()
	if !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), name) {
		t.Errorf("got %v, want a refusal of %s", err, name)
	}
}

func TestWhatConcernsOneExecutionIsRefused(t *testing.T) {
	var job *chronos.TypedJob[int]
	refusals := map[string]error{}
	fn := func(ctx context.Context, _ []*item) error {
		_, refusals["Step"] = chronos.Step(ctx, "s", func(context.Context) (int, error) { return 0, nil })
		_, refusals["Await"] = chronos.Await[int](ctx, "s", time.Hour)
		_, refusals["AwaitAll"] = job.AwaitAll(ctx, "s", []int{1}, nil)
		refusals["Sleep"] = chronos.Sleep(ctx, "s", time.Hour)
		refusals["Checkpoint"] = chronos.Checkpoint(ctx, nil)
		chronos.PreviousSuccess(ctx)
		return nil
	}
	withProvider(t, chronostest.Options{}, once, fn, func(t *testing.T, p *provider) {
		job = p.job
		all := p.enqueue(0, 4, nil)
		for name, err := range refusals {
			wantRefusal(t, err, name)
		}
		if x := p.execution(all[3].ID); len(refusals) != 5 || x.Status != chronos.StatusFailed || !strings.Contains(x.Error, "PreviousSuccess") {
			t.Errorf("after %d refusals, the item is %+v", len(refusals), x)
		}
	})
}

func TestOwnTimeoutIsRefused(t *testing.T) {
	own := func(int) chronos.TriggerRequest { return chronos.TriggerRequest{Timeout: time.Second} }
	var parent, job *chronos.TypedJob[int]
	var ofChild error
	opts := chronostest.Options{Define: func(s *chronos.Scheduler) {
		parent = chronos.Queue(s, "parent", func(ctx context.Context, _ int) error {
			_, ofChild = job.AwaitAll(ctx, "all", []int{1}, own)
			return ofChild
		})
	}}
	withProvider(t, opts, chronos.Job{}, nil, func(t *testing.T, p *provider) {
		job = p.job
		_, err := job.Trigger(t.Context(), 1, own(1))
		wantRefusal(t, err, "TriggerRequest.Timeout")
		p.must(parent.Enqueue(t.Context(), 0))
		p.Advance(time.Minute)
		wantRefusal(t, ofChild, "TriggerRequest.Timeout")
		p.wantStatuses("")
	})
}

func TestOutputAndProgressOnlyWarn(t *testing.T) {
	fn := func(ctx context.Context, _ []*item) error {
		chronos.SetOutput(ctx, []byte("of whom?"))
		chronos.Progress(ctx, 1, 2)
		return nil
	}
	withProvider(t, chronostest.Options{}, once, fn, func(t *testing.T, p *provider) {
		all := p.enqueue(0, 8, nil)
		p.Advance(time.Minute)
		p.wantStatuses("succeeded:8")
		log, x := p.log.String(), p.execution(all[0].ID)
		if strings.Count(log, "SetOutput has no effect") != 1 || strings.Count(log, "Progress has no effect") != 1 || x.Output != nil || x.Progress.Done != 0 {
			t.Errorf("the item is %+v, and the log has:\n%s", x, log)
		}
	})
}

func TestMistakesInTheJob(t *testing.T) {
	batchQueue := func(job chronos.Job, fn handler) func(*chronos.Scheduler) {
		return func(s *chronos.Scheduler) {
			job.ID = "push"
			chronos.BatchQueue(s, job, fn)
		}
	}
	for name, define := range map[string]func(*chronos.Scheduler){
		"Job.Batch.Size: 1001": batchQueue(chronos.Job{Batch: chronos.Batch{Size: 1_001}}, lasting(0)),
		"Job.Batch.Size: -1":   batchQueue(chronos.Job{Batch: chronos.Batch{Size: -1}}, lasting(0)),
		"Job.Batch.Wait":       batchQueue(chronos.Job{Batch: chronos.Batch{Wait: -1}}, lasting(0)),
		"Placement.EveryNode":  batchQueue(chronos.Job{Placement: chronos.Placement{EveryNode: true}}, lasting(0)),
		"fn":                   batchQueue(chronos.Job{}, nil),
		"BatchQueue": func(s *chronos.Scheduler) {
			chronos.Define(s, chronos.Job{ID: "push", Parallel: 1, Batch: chronos.Batch{Size: 2}}, func(context.Context, chronos.Execution, int) error { return nil })
		},
	} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			define(r.Scheduler)
			wantRefusal(r.T, r.Run(r.Ctx), name)
		})
	}
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		_, err := r.Put(r.Ctx, chronos.Job{ID: "a", Handler: "h", Batch: chronos.Batch{Size: 2}})
		wantRefusal(r.T, err, "Job.Parallel")
		_, err = r.Put(r.Ctx, chronos.Job{ID: "a", Webhook: &chronos.Webhook{URL: "https://example.com"}, Parallel: 1, Batch: chronos.Batch{Size: 2}})
		wantRefusal(r.T, err, "Webhook")
	})
}
