package batches

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestItemsFailByThemselves(t *testing.T) {
	var reported, followed []int
	var late *item
	opts := chronostest.Options{Adjust: func(_ string, o *chronos.Options) {
		o.OnFailure = func(x chronos.Execution, last chronos.Attempt) {
			if errors.Is(last.Err, rig.ErrBoom) {
				reported = append(reported, int(x.Group[1]-'0'))
			}
		}
	}}
	fn := func(_ context.Context, items []*item) error {
		if len(items) == 6 {
			items[0].Fail(nil)
			items[1].Fail(rig.ErrBoom)
			items[2].Fail(chronos.Permanent(rig.ErrBoom))
			items[2].Fail(rig.ErrBoom)
			items[3].Fail(chronos.RetryAfter(time.Minute, rig.ErrBoom))
			items[4].Fail(chronos.RetryAfter(time.Hour, nil))
			late = items[5]
		}
		return nil
	}
	withProvider(t, opts, chronos.Job{Batch: chronos.Batch{Size: 6}}, fn, func(t *testing.T, p *provider) {
		p.job.AfterFailure(func(_ context.Context, _ chronos.Execution, n int) error {
			followed = append(followed, n)
			return nil
		})
		p.enqueue(0, 6, inGroups(6))
		late.Fail(rig.ErrBoom)
		p.Advance(2 * time.Hour)
		p.wantCalls("0s [0 1 2 3 4 5]", "1h0m0.1s [4]", "1m0.1s [3]", "600ms [1]")
		p.wantStatuses("failed:1 succeeded:5")
		if !slices.Equal(reported, []int{2}) || !slices.Equal(followed, []int{2}) {
			t.Errorf("OnFailure has got %v, and AfterFailure %v", reported, followed)
		}
	})
}

func TestRetriesStayTogetherBeforeABacklog(t *testing.T) {
	fn := func(ctx context.Context, items []*item) error {
		if items[0].Payload == 0 && items[0].Execution.Attempt == 1 {
			return rig.ErrBoom
		}
		return lasting(time.Minute)(ctx, items)
	}
	withProvider(t, chronostest.Options{}, chronos.Job{Parallel: 1, Batch: chronos.Batch{Size: 5}}, fn, func(t *testing.T, p *provider) {
		p.enqueue(0, 30, nil)
		p.Advance(10 * time.Minute)
		p.wantStatuses("succeeded:30")
		retries := p.take()[1:]
		if !slices.ContainsFunc(retries, func(c call) bool { return slices.Equal(c.numbers, numbers(0, 5)) }) {
			t.Errorf("the first five items did not come again together: %v", retries)
		}
	})
}

func TestRetryDoesNotShareTheWaitOfANewItem(t *testing.T) {
	fn := func(_ context.Context, items []*item) error {
		if items[0].Payload == 0 && items[0].Execution.Attempt == 1 {
			return chronos.RetryAfter(10*time.Minute, rig.ErrBoom)
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, chronos.Job{Batch: chronos.Batch{Wait: time.Hour}}, fn, func(_ *testing.T, p *provider) {
		p.enqueue(0, 1, nil)
		p.Advance(61 * time.Minute)
		p.enqueue(1, 2, nil)
		p.Advance(10 * time.Minute)
		p.wantStatuses("succeeded:2")
	})
}

func TestPanicStoresOneStack(t *testing.T) {
	job := chronos.Job{Concurrency: chronos.Concurrency{Key: "provider", Rate: 1, Per: time.Hour}} // so that the halves wait
	withProvider(t, chronostest.Options{}, job, poisoned(true, 37), func(t *testing.T, p *provider) {
		all := p.enqueue(0, 100, nil)
		p.Advance(time.Minute)
		var stacks int
		for _, x := range all {
			for _, attempt := range p.execution(x.ID).Attempts {
				if attempt.Stack != "" {
					stacks++
				}
			}
		}
		if stacks != 1 {
			t.Errorf("the panic has left %d stacks", stacks)
		}
	})
}

func TestErrorFailsAllItems(t *testing.T) {
	for name, c := range map[string]struct {
		fn    handler
		calls int
		want  string
	}{
		"an error":  {func(context.Context, []*item) error { return rig.ErrBoom }, 3, "failed:10"},
		"Permanent": {func(context.Context, []*item) error { return chronos.Permanent(rig.ErrBoom) }, 1, "failed:10"},
		"a timeout": {lasting(time.Hour), 3, "timed_out:10"},
	} {
		t.Run(name, func(t *testing.T) {
			withProvider(t, chronostest.Options{}, chronos.Job{Timeout: time.Second, Retry: chronos.Retry{MaxAttempts: 3}}, c.fn, func(_ *testing.T, p *provider) {
				p.enqueue(0, 10, nil)
				p.Advance(time.Minute)
				p.wantSizes(slices.Repeat([]int{10}, c.calls)...)
				p.wantStatuses(c.want)
			})
		})
	}
}

func TestCallsAreFullAfterAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		groups   int
		rate     chronos.Concurrency
		parts    int
		mostLeft int
	}{
		"alone":                 {rate: tenAMinute, parts: 1, mostLeft: 5},
		"five customers":        {groups: 5, rate: tenAMinute, parts: 1, mostLeft: 5},
		"without a rate":        {parts: 1, mostLeft: 5},
		"items that trickle in": {parts: 100, mostLeft: 8},
	} {
		t.Run(name, func(t *testing.T) {
			var isUp atomic.Bool
			fn := func(context.Context, []*item) error {
				if !isUp.Load() {
					return rig.ErrBoom
				}
				return nil
			}
			withProvider(t, chronostest.Options{}, chronos.Job{Concurrency: c.rate}, fn, func(t *testing.T, p *provider) {
				for part := range c.parts {
					p.enqueue(part*500/c.parts, (part+1)*500/c.parts, inGroups(c.groups))
					p.Advance(3 * time.Second)
				}
				p.AdvanceTo(p.began.Add(30 * time.Minute))
				p.take()
				isUp.Store(true)
				p.Advance(time.Hour)
				if got := sizes(p.take()); len(got) > c.mostLeft {
					t.Errorf("the calls after the outage have %v items", got)
				}
				p.wantStatuses("succeeded:500")
			})
		})
	}
}

// poisoned returns a handler that cannot take some numbers.
func poisoned(panics bool, poison ...int) handler {
	return func(_ context.Context, items []*item) error {
		isBad := slices.ContainsFunc(items, func(it *item) bool { return slices.Contains(poison, it.Payload) })
		if isBad && panics {
			panic("poison")
		} else if isBad {
			return rig.ErrBoom
		}
		return nil
	}
}

func TestPoisonFailsNoOthers(t *testing.T) {
	for name, c := range map[string]struct {
		panics                  bool
		items, groups, attempts int
		poison                  []int
		within                  time.Duration
	}{
		"a panic":                    {panics: true, items: 100, attempts: 1, poison: []int{37}, within: 2 * time.Second},
		"a panic in a group":         {panics: true, items: 100, groups: 1, attempts: 1, poison: []int{37}, within: 2 * time.Second},
		"errors":                     {items: 300, attempts: 2, poison: []int{37}, within: 5 * time.Second},
		"the last of its call":       {items: 300, attempts: 2, poison: []int{99}, within: 5 * time.Second},
		"one in each half":           {items: 300, attempts: 2, poison: []int{0, 37, 50, 99}, within: 20 * time.Second},
		"many groups":                {items: 300, groups: 300, attempts: 2, poison: []int{37}, within: 5 * time.Second},
		"five customers":             {items: 500, groups: 5, attempts: 3, poison: []int{37}, within: 20 * time.Second},
		"the first of a group":       {items: 200, groups: 1, attempts: 5, poison: []int{0}, within: time.Minute},
		"two at the head of a group": {items: 200, groups: 1, attempts: 3, poison: []int{0, 1}, within: time.Minute},
		"the last call of an import": {items: 250, attempts: 2, poison: []int{237}, within: 5 * time.Second},
		"no other call":              {items: 100, poison: []int{62}, within: 6 * time.Hour},
		"no other call in a group":   {items: 100, groups: 1, poison: []int{0}, within: 6 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			rig.PassesDays(t)
			job := chronos.Job{Retry: chronos.Retry{MaxAttempts: c.attempts}}
			withProvider(t, chronostest.Options{}, job, poisoned(c.panics, c.poison...), func(t *testing.T, p *provider) {
				all := p.enqueue(0, c.items, inGroups(c.groups))
				p.Advance(c.within)
				p.wantStatuses(fmt.Sprintf("failed:%d succeeded:%d", len(c.poison), c.items-len(c.poison)))
				x := p.execution(all[c.poison[0]].ID)
				if x.Status != chronos.StatusFailed || (x.Attempts[len(x.Attempts)-1].Stack != "") != c.panics {
					t.Errorf("the poisonous item is %+v", x)
				}
				if calls := p.take(); len(calls) > 25+24*len(c.poison) {
					t.Errorf("the calls have %v items", sizes(calls))
				}
			})
		})
	}
}

func TestRedriveFindsPoisonInAQuietJob(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{Retry: chronos.Retry{MaxAttempts: 3}}, poisoned(false, 7), func(t *testing.T, p *provider) {
		p.enqueue(0, 10, nil)
		p.Advance(time.Minute)
		p.wantStatuses("failed:10")
		_, err := p.Scheduler().RedriveAll(t.Context(), chronos.Query{Job: "push"})
		p.must(err)
		p.Advance(time.Minute)
		p.wantStatuses("failed:1 succeeded:9")
	})
}

func TestPoisonHoldsUpGroupsBesideAnUnrelatedRetry(t *testing.T) {
	fn := func(ctx context.Context, items []*item) error {
		if items[0].Payload == 999 {
			return chronos.RetryAfter(time.Hour, nil)
		}
		return poisoned(false, 37)(ctx, items)
	}
	withProvider(t, chronostest.Options{}, chronos.Job{}, fn, func(_ *testing.T, p *provider) {
		p.enqueue(999, 1_000, nil)
		p.Advance(2 * time.Second)
		p.enqueue(0, 200, inGroups(5))
		p.Advance(time.Minute)
		p.wantStatuses("pending:34 succeeded:167") // the poisonous item, those behind it, and the unrelated one
	})
}

func TestDigestStaysWholeInAnOutage(t *testing.T) {
	down := func(context.Context, []*item) error { return rig.ErrBoom }
	withProvider(t, chronostest.Options{}, chronos.Job{Batch: chronos.Batch{Size: 4, ByGroup: true}}, down, func(_ *testing.T, p *provider) {
		p.enqueue(0, 6, inGroups(1))
		p.Advance(3 * time.Second)
		p.wantSizes(4, 4, 4, 4)
	})
}

func TestPoisonStaysAlone(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{}, poisoned(true, 1), func(t *testing.T, p *provider) {
		p.enqueue(0, 4, nil)
		p.Advance(2 * time.Second)
		p.take()
		for n := 4; n < 40; n++ {
			p.enqueue(n, n+1, nil)
			p.Advance(300 * time.Millisecond)
		}
		var retries int
		for _, c := range p.take() {
			if slices.Contains(c.numbers, 1) {
				retries++
				if len(c.numbers) > 1 {
					t.Errorf("a call has %v", c.numbers)
				}
			}
		}
		if retries == 0 {
			t.Error("the item was not retried")
		}
	})
}

// An outage that begins while a call succeeds looks like poison at first.
func TestHalvesDissolveInAnOutage(t *testing.T) {
	var isUp atomic.Bool
	fn := func(_ context.Context, items []*item) error {
		if !isUp.Load() && items[0].Payload >= 100 {
			return rig.ErrBoom
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, chronos.Job{}, fn, func(t *testing.T, p *provider) {
		p.enqueue(0, 200, nil)
		p.Advance(10 * time.Minute)
		if during := sizes(p.take()); !slices.Contains(during, 50) || len(during) > 60 {
			t.Errorf("the calls have %v items", during)
		}
		isUp.Store(true)
		p.Advance(time.Hour)
		if after := sizes(p.take()); len(after) > 1 {
			t.Errorf("the calls after the outage have %v items", after)
		}
		p.wantStatuses("succeeded:200")
	})
}

func TestHalvesJoinAfterPanicsEverywhere(t *testing.T) {
	var isUp atomic.Bool
	fn := func(context.Context, []*item) error {
		if !isUp.Load() {
			panic("no response")
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, chronos.Job{Retry: chronos.Retry{Initial: time.Minute}}, fn, func(t *testing.T, p *provider) {
		p.enqueue(0, 20, nil)
		p.Advance(100 * time.Second)
		if got := sizes(p.take()); len(got) > 2*20+2 {
			t.Errorf("the items were tried alone more than once: %v", got)
		}
		isUp.Store(true)
		p.Advance(time.Hour)
		p.wantSizes(20)
	})
}

func TestProviderThatAsksForTimeHalvesNothing(t *testing.T) {
	fn := func(_ context.Context, items []*item) error {
		if items[0].Payload == 0 && items[0].Execution.Attempt < 4 {
			return chronos.RetryAfter(time.Second, rig.ErrBoom)
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, chronos.Job{}, fn, func(_ *testing.T, p *provider) {
		p.enqueue(0, 200, nil)
		p.Advance(time.Minute)
		p.wantSizes(100, 100, 100, 100, 100)
	})
}

func TestAtMostOnceRepeatsNothingForFree(t *testing.T) {
	job := chronos.Job{Delivery: chronos.AtMostOnce, Retry: chronos.Retry{MaxAttempts: 1}}
	withProvider(t, chronostest.Options{}, job, poisoned(true, 1), func(_ *testing.T, p *provider) {
		p.enqueue(0, 4, nil)
		p.Advance(time.Minute)
		p.wantSizes(4)
		p.wantStatuses("failed:4")
	})
}

func TestFailureHoldsUpItsGroupBetweenCalls(t *testing.T) {
	fn := func(_ context.Context, items []*item) error {
		if items[0].Payload == 0 && items[0].Execution.Attempt == 1 {
			items[0].Fail(chronos.RetryAfter(time.Minute, rig.ErrBoom))
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, chronos.Job{Batch: chronos.Batch{Size: 4}}, fn, func(_ *testing.T, p *provider) {
		p.enqueue(0, 8, inGroups(2))
		p.Advance(time.Hour)
		p.wantCalls("0s [0 1 2 3]", "1m0.1s [0 4 6]", "1s [5 7]")
	})
}

func TestPauseGroupOnFailureLetsNoneOvertake(t *testing.T) {
	fn := func(_ context.Context, items []*item) error {
		if items[0].Payload == 0 && items[0].Execution.Attempt == 1 {
			items[0].Fail(chronos.Permanent(rig.ErrBoom))
		}
		return nil
	}
	withProvider(t, chronostest.Options{}, chronos.Job{PauseGroupOnFailure: true}, fn, func(t *testing.T, p *provider) {
		all := p.enqueue(0, 4, inGroups(2))
		p.Advance(time.Minute)
		_, err := p.Scheduler().Redrive(t.Context(), all[0].ID)
		p.must(err)
		p.Advance(time.Minute)
		p.wantCalls("1m0.1s [0]", "1m0.1s [2]", "1s [0 1]", "1s [3]")
	})
}

func TestItemThatDoesNotDecodeStaysOut(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{}, nil, func(t *testing.T, p *provider) {
		text := chronos.TriggerRequest{Payload: []byte(`"seven"`), Group: "g0"}
		bad, err := p.Scheduler().Trigger(t.Context(), "push", text)
		p.must(err)
		p.enqueue(0, 3, inGroups(1))
		p.Advance(time.Minute)
		_, err = p.Scheduler().Trigger(t.Context(), "push", text)
		p.must(err)
		p.Advance(time.Minute)
		p.wantCalls("1s [0 1 2]")
		p.wantStatuses("failed:2 succeeded:3")
		if x := p.execution(bad.ID); x.Attempt != 1 || !strings.Contains(x.Error, "payload of push") {
			t.Errorf("the item is %+v", x)
		}
	})
}

func TestItemThatKillsTheProcessIsFound(t *testing.T) {
	const poison = 37
	var kills atomic.Bool
	fn := func(ctx context.Context, items []*item) error {
		if slices.Contains(payloads(items), poison) {
			kills.Store(true)
			<-ctx.Done()
		}
		return ctx.Err()
	}
	withProvider(t, chronostest.Options{OnDisk: true}, chronos.Job{Retry: chronos.Retry{MaxLost: 5}}, fn, func(t *testing.T, p *provider) {
		all := p.enqueue(0, 100, nil)
		for range 200 {
			if kills.Swap(false) {
				p.Kill("node-1")
				p.Restart("node-1")
			}
			p.Advance(time.Second)
		}
		p.wantStatuses("lost:1 succeeded:99")
		if x := p.execution(all[poison].ID); x.Reason != chronos.ReasonMaxLost {
			t.Errorf("the item is %+v", x)
		}
	})
}
