package batches

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// once has no retry, so that an attempt which counts would show.
var once = chronos.Job{Retry: chronos.Retry{MaxAttempts: 1}, Batch: chronos.Batch{Size: 4}, Concurrency: chronos.Concurrency{Key: "k", Limit: 1}}

// failingEach is lasting for a handler that passes the end of its context on to each item.
func failingEach(d time.Duration) handler {
	return func(ctx context.Context, items []*item) error {
		err := lasting(d)(ctx, items)
		for _, it := range items {
			it.Fail(err)
		}
		return nil
	}
}

var interruptible = map[string]handler{"an error": lasting(time.Minute), "Fail": failingEach(time.Minute)}

func TestCancelLeavesTheCallToTheOthers(t *testing.T) {
	withProvider(t, chronostest.Options{}, once, lasting(time.Minute), func(t *testing.T, p *provider) {
		all := p.enqueue(0, 8, nil)
		p.must(p.Scheduler().Terminate(t.Context(), all[0].ID))
		p.must(p.Scheduler().Cancel(t.Context(), all[1].ID))
		p.must(p.Scheduler().Cancel(t.Context(), all[4].ID))
		p.Advance(time.Hour)
		p.wantCalls("0s [0 1 2 3]", "1m0s [5 6 7]")
		p.wantStatuses("canceled:1 succeeded:6 terminated:1")
	})
}

func TestCanceledItemIsNotRetried(t *testing.T) {
	fn := func(_ context.Context, items []*item) error {
		if len(items) == 1 {
			return nil
		}
		time.Sleep(time.Minute)
		return rig.ErrBoom
	}
	withProvider(t, chronostest.Options{}, chronos.Job{Batch: chronos.Batch{Size: 2}}, fn, func(t *testing.T, p *provider) {
		all := p.enqueue(0, 2, nil)
		p.must(p.Scheduler().Cancel(t.Context(), all[0].ID))
		p.Advance(time.Hour)
		p.wantSizes(2, 1)
		p.wantStatuses("canceled:1 succeeded:1")
	})
}

func TestCallEndsWithItsLastItem(t *testing.T) {
	for name, fn := range interruptible {
		t.Run(name, func(t *testing.T) {
			withProvider(t, chronostest.Options{}, once, fn, func(t *testing.T, p *provider) {
				all := p.enqueue(0, 8, nil)
				p.must(p.Scheduler().Terminate(t.Context(), all[0].ID))
				for _, x := range all[1:4] {
					p.must(p.Scheduler().Cancel(t.Context(), x.ID))
				}
				p.wantCalls("0s [0 1 2 3]", "0s [4 5 6 7]")
				p.wantStatuses("canceled:3 running:4 terminated:1")
			})
		})
	}
}

func TestEraseEndsTheCall(t *testing.T) {
	for name, c := range map[string]struct {
		fn           handler
		group        int
		isTerminated bool
		want         string
	}{
		"the first item":  {fn: lasting(time.Minute), want: "[1 2 3]"},
		"another item":    {fn: lasting(time.Minute), group: 2, want: "[0 1 3]"},
		"Fail":            {fn: failingEach(time.Minute), group: 2, want: "[0 1 3]"},
		"after Terminate": {fn: lasting(time.Minute), group: 2, isTerminated: true, want: "[0 1 3]"},
		"Permanent": {
			fn: func(ctx context.Context, items []*item) error {
				return chronos.Permanent(lasting(time.Minute)(ctx, items))
			}, want: "[1 2 3]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var job *chronos.TypedJob[int]
			var refusal error
			andEnqueue := func(ctx context.Context, items []*item) error {
				err := c.fn(ctx, items)
				if ctx.Err() != nil {
					refusal = job.Enqueue(context.WithoutCancel(ctx), 99)
				}
				return err
			}
			withProvider(t, chronostest.Options{}, once, andEnqueue, func(t *testing.T, p *provider) {
				job = p.job
				all := p.enqueue(0, 4, inGroups(4))
				if c.isTerminated {
					p.must(p.Scheduler().Terminate(t.Context(), all[c.group].ID))
				}
				_, err := p.Scheduler().Erase(t.Context(), all[c.group].Group)
				p.must(err)
				p.Advance(time.Hour)
				p.wantCalls("0s [0 1 2 3]", "100ms "+c.want)
				p.wantStatuses("succeeded:3")
				if !errors.Is(refusal, chronos.ErrFenced) {
					t.Errorf("the handler could enqueue after the erasure: %v", refusal)
				}
			})
		})
	}
}

func TestHandlerErasesItsOwnItems(t *testing.T) {
	var s *chronos.Scheduler
	fn := func(ctx context.Context, items []*item) error {
		for _, it := range items {
			if _, err := s.Erase(ctx, it.Execution.Group); err != nil {
				return err
			}
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, once, fn, func(_ *testing.T, p *provider) {
		s = p.Scheduler()
		p.enqueue(0, 4, inGroups(4))
		p.Advance(time.Minute)
		p.wantStatuses("")
	})
}

func TestStopCostsNoAttempt(t *testing.T) {
	for name, fn := range interruptible {
		t.Run(name, func(t *testing.T) {
			opts := chronostest.Options{OnDisk: true, Adjust: func(_ string, o *chronos.Options) { o.DrainTimeout = time.Second }}
			withProvider(t, opts, once, fn, func(t *testing.T, p *provider) {
				p.enqueue(0, 6, inGroups(1))
				p.Stop("node-1")
				p.Restart("node-1")
				p.Advance(5 * time.Minute)
				p.wantStatuses("succeeded:6")
				if calls := p.take(); fmt.Sprint(calls[1].numbers, calls[2].numbers) != "[0 1 2 3] [4 5]" {
					t.Errorf("the calls are %v", calls)
				}
			})
		})
	}
}

func TestWaitOutlastsACrash(t *testing.T) {
	withProvider(t, chronostest.Options{OnDisk: true}, chronos.Job{Batch: chronos.Batch{Wait: time.Minute}}, nil, func(_ *testing.T, p *provider) {
		p.enqueue(0, 3, inGroups(2))
		p.Kill("node-1")
		p.Restart("node-1")
		p.Advance(2 * time.Minute)
		p.wantCalls("1m0s [0 1 2]")
	})
}

func TestStuckCallFreesItsItems(t *testing.T) {
	job := chronos.Job{Timeout: time.Second, Batch: chronos.Batch{Size: 2}}
	fn := func(_ context.Context, items []*item) error {
		if items[0].Execution.Attempt == 1 {
			time.Sleep(5 * time.Minute)
			items[0].Fail(chronos.Permanent(rig.ErrBoom))
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, job, fn, func(_ *testing.T, p *provider) {
		p.enqueue(0, 2, nil)
		p.Advance(time.Minute)
		p.wantStatuses("succeeded:2")
		p.Advance(10 * time.Minute)
		p.wantStatuses("succeeded:2")
	})
}
