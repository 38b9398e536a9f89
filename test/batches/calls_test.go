package batches

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestFiveHundredItemsTakeFiveCalls(t *testing.T) {
	for _, c := range []struct{ nodes, groups int }{{1, 0}, {1, 5}, {1, 500}, {3, 0}, {3, 5}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			withProvider(t, chronostest.Options{Nodes: c.nodes}, chronos.Job{Concurrency: tenAMinute}, nil, func(_ *testing.T, p *provider) {
				p.enqueue(0, 500, inGroups(c.groups))
				p.Advance(5 * time.Second)
				p.wantSizes(100, 100, 100, 100, 100)
				p.wantStatuses("succeeded:500")
			})
		})
	}
}

func TestDefaults(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{}, nil, func(t *testing.T, p *provider) {
		j := p.Jobs()[0]
		if j.Batch != (chronos.Batch{Size: 100, Wait: time.Second}) || j.Parallel != 10 || j.Retry.MaxAttempts != 20 || j.Timeout != 30*time.Minute {
			t.Errorf("the job is %+v", j)
		}
	})
}

func TestCallStartsWhenFullOrAfterWait(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{Batch: chronos.Batch{Size: 3, Wait: time.Minute}}, nil, func(t *testing.T, p *provider) {
		first := p.enqueue(0, 1, nil)[0]
		if x := p.execution(first.ID); x.Waiting != "batch" {
			t.Errorf("the item waits for %q", x.Waiting)
		}
		p.Advance(10 * time.Second)
		p.enqueue(1, 4, inGroups(2))
		p.Advance(30 * time.Second)
		p.enqueue(4, 5, nil)
		p.Advance(time.Minute)
		p.wantCalls("10s [0 1 2]", "1m10s [3 4]")
	})
}

func TestDelayedItemsWaitFromTheirTime(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{}, nil, func(_ *testing.T, p *provider) {
		p.enqueue(0, 3, func(n int) chronos.TriggerRequest {
			return chronos.TriggerRequest{At: time.Now().Add(time.Minute + time.Duration(n)*600*time.Millisecond)}
		})
		p.Advance(2 * time.Minute)
		p.wantCalls("1m1s [0 1]", "1m2.2s [2]")
	})
}

func TestWaitEndsBeforeDeadlines(t *testing.T) {
	long := chronos.Batch{Wait: time.Hour}
	for want, job := range map[string]chronos.Job{
		"55s [0 1]":   {Batch: long, Expires: time.Minute},
		"500ms [0 1]": {Batch: long, StartDeadline: time.Second},
	} {
		withProvider(t, chronostest.Options{}, job, nil, func(_ *testing.T, p *provider) {
			p.enqueue(0, 2, nil)
			p.Advance(2 * time.Minute)
			p.wantCalls(want)
		})
	}
}

func TestCallFillsWhileItWaitsForItsRate(t *testing.T) {
	job := chronos.Job{Concurrency: chronos.Concurrency{Key: "provider", Rate: 1}}
	withProvider(t, chronostest.Options{}, job, nil, func(_ *testing.T, p *provider) {
		for n := range 50 {
			p.enqueue(n, n+1, inGroups(7))
			p.Advance(1100 * time.Millisecond)
		}
		p.Advance(time.Minute)
		p.wantSizes(1, 49)
	})
}

func TestLimitsCountCalls(t *testing.T) {
	for name, c := range map[string]struct {
		job           chronos.Job
		nodes, groups int
		want          int
	}{
		"Parallel on each node": {job: chronos.Job{Parallel: 2}, nodes: 3, want: 6},
		"Limit in the cluster":  {job: chronos.Job{Concurrency: chronos.Concurrency{Key: "k", Limit: 4}}, nodes: 3, want: 4},
		"a group":               {groups: 1, want: 1},
		"PerGroup":              {job: chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 3}}, groups: 1, want: 3},
		"RatePerGroup":          {job: chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 9, RatePerGroup: 2}}, groups: 1, want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			c.job.Batch.Size = 5
			withProvider(t, chronostest.Options{Nodes: c.nodes}, c.job, lasting(10*time.Second), func(_ *testing.T, p *provider) {
				p.enqueue(0, 60, inGroups(c.groups))
				p.Advance(5 * time.Second)
				p.wantSizes(slices.Repeat([]int{5}, c.want)...)
			})
		})
	}
}

func TestCallIsOneUnitOfNodeCapacity(t *testing.T) {
	opts := chronostest.Options{Adjust: func(_ string, o *chronos.Options) { o.Concurrency = 2 }}
	withProvider(t, opts, chronos.Job{}, lasting(time.Minute), func(_ *testing.T, p *provider) {
		p.enqueue(0, 400, nil)
		p.wantSizes(100, 100)
	})
}

func TestGroupsTakeTurns(t *testing.T) {
	job := chronos.Job{Parallel: 1, Batch: chronos.Batch{Size: 4}}
	withProvider(t, chronostest.Options{}, job, lasting(time.Second), func(_ *testing.T, p *provider) {
		p.enqueue(0, 10, func(int) chronos.TriggerRequest { return chronos.TriggerRequest{Group: "large"} })
		p.enqueue(20, 22, inGroups(1))
		p.Advance(time.Minute)
		p.wantCalls("0s [0 1 2 3]", "1s [20 4 21 5]", "2s [6 7 8 9]")
	})
}

func TestDigests(t *testing.T) {
	job := chronos.Job{Batch: chronos.Batch{Size: 3, Wait: time.Hour, ByGroup: true}}
	withProvider(t, chronostest.Options{}, job, nil, func(t *testing.T, p *provider) {
		p.enqueue(0, 1, inGroups(3))
		p.Advance(time.Minute)
		p.enqueue(1, 6, inGroups(3))
		p.Advance(time.Minute)
		p.enqueue(7, 8, inGroups(3))
		p.Advance(time.Hour)
		p.wantCalls("1h0m0s [0 3]", "1h1m0s [2 5]", "2m0s [1 4 7]")
		if log := p.log.String(); strings.Contains(log, "WARN") {
			t.Errorf("a healthy job has logged:\n%s", log)
		}
	})
}

func TestPausesHoldItems(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{}, nil, func(_ *testing.T, p *provider) {
		s, ctx := p.Scheduler(), context.Background()
		p.enqueue(0, 4, inGroups(2))
		p.must(s.PauseGroup(ctx, "push", "g0", ""))
		p.must(s.Pause(ctx, "push", ""))
		p.Advance(time.Minute)
		p.must(s.Resume(ctx, "push"))
		p.Advance(time.Minute)
		p.must(s.ResumeGroup(ctx, "push", "g0"))
		p.Advance(time.Minute)
		p.wantCalls("1m0s [1 3]", "2m0s [0 2]")
	})
}

func TestSchedulesShareCalls(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{}, nil, func(_ *testing.T, p *provider) {
		for n := range 3 {
			_, err := p.job.Schedule(context.Background(), fmt.Sprint(n), chronos.Cron("5 * * * *"), n)
			p.must(err)
		}
		p.Advance(70 * time.Minute)
		p.wantSizes(3, 3)
	})
}

func TestCallTakesNoRunBeforeItsJitter(t *testing.T) {
	job := chronos.Job{Batch: chronos.Batch{Wait: 10*time.Minute + time.Second}}
	withProvider(t, chronostest.Options{}, job, nil, func(t *testing.T, p *provider) {
		_, err := p.job.Schedule(t.Context(), "a", chronos.At(p.began.Add(10*time.Minute)).Jitter(24*time.Hour), 1)
		p.must(err)
		p.enqueue(0, 1, inGroup("a"))
		p.Advance(25 * time.Hour)
		p.wantSizes(1, 1)
	})
}

func TestDigestOfOneItemDoesNotWait(t *testing.T) {
	job := chronos.Job{PauseGroupOnFailure: true, Batch: chronos.Batch{Wait: time.Hour, ByGroup: true}}
	withProvider(t, chronostest.Options{}, job, nil, func(_ *testing.T, p *provider) {
		p.enqueue(0, 2, inGroup("a"))
		p.wantCalls("0s [0]", "0s [1]")
	})
}

func TestPayloadMemoryMakesCallsSmaller(t *testing.T) {
	const memory, size, count = 4 << 20, 100_000, 60
	var mu sync.Mutex
	var got []string
	var inUse, most int
	opts := chronostest.Options{Adjust: func(_ string, o *chronos.Options) { o.PayloadMemory = memory }}
	var texts *chronos.TypedJob[string]
	opts.Define = func(s *chronos.Scheduler) {
		texts = chronos.BatchQueue(s, chronos.Job{ID: "texts"}, func(_ context.Context, items []*chronos.Item[string]) error {
			mu.Lock()
			inUse += len(items)
			most = max(most, inUse)
			for _, it := range items {
				got = append(got, fmt.Sprint(it.Payload[:2], it.Execution.Attempt))
			}
			mu.Unlock()
			time.Sleep(time.Second)
			mu.Lock()
			defer mu.Unlock()
			inUse -= len(items)
			return nil
		})
	}
	withProvider(t, opts, chronos.Job{}, nil, func(t *testing.T, p *provider) {
		var all, want []string
		for n := range count {
			all = append(all, fmt.Sprintf("%02d%*s", n, size, ""))
			want = append(want, fmt.Sprintf("%02d1", n))
		}
		_, err := texts.TriggerAll(t.Context(), all, func(string) chronos.TriggerRequest { return chronos.TriggerRequest{Group: "g"} })
		p.must(err)
		p.Advance(time.Minute)
		if !slices.Equal(got, want) || most < 5 || 2*most*size > memory {
			t.Errorf("up to %d items were in memory, and they came as %v", most, got)
		}
	})
}

func TestChildrenShareCalls(t *testing.T) {
	var parent *chronos.TypedJob[int]
	var push **chronos.TypedJob[int]
	var ended chronos.Children
	opts := chronostest.Options{Define: func(s *chronos.Scheduler) {
		parent = chronos.Queue(s, "parent", func(ctx context.Context, n int) (err error) {
			ended, err = (*push).AwaitAll(ctx, "all", numbers(0, n), nil)
			return err
		})
	}}
	failOne := func(_ context.Context, items []*item) error {
		items[0].Fail(chronos.Permanent(rig.ErrBoom))
		return nil
	}
	withProvider(t, opts, chronos.Job{}, failOne, func(t *testing.T, p *provider) {
		push = &p.job
		p.must(parent.Enqueue(t.Context(), 250))
		p.Advance(time.Minute)
		if got := sizes(p.take()); ended != (chronos.Children{Succeeded: 247, Failed: 3}) || len(got) != 3 {
			t.Errorf("the children have ended as %+v, in calls of %v", ended, got)
		}
	})
}

func TestAroundWrapsEachCallOnce(t *testing.T) {
	var begun, ended int
	opts := chronostest.Options{Adjust: func(_ string, o *chronos.Options) {
		o.Around = []chronos.Around{func(ctx context.Context, _ chronos.Call) (context.Context, func(chronos.Attempt)) {
			begun++
			return ctx, func(chronos.Attempt) { ended++ }
		}}
	}}
	withProvider(t, opts, chronos.Job{Parallel: 1}, nil, func(t *testing.T, p *provider) {
		p.enqueue(0, 150, nil)
		p.Advance(time.Minute)
		if begun != 2 || ended != 2 {
			t.Errorf("Around has seen %d beginnings and %d ends", begun, ended)
		}
	})
}
