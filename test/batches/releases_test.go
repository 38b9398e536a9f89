package batches

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// defineRelease defines "push" as a BatchQueue or as a Queue. Each call takes a second.
func (p *provider) defineRelease(s *chronos.Scheduler, batches bool) {
	fn := p.noting(lasting(time.Second))
	if batches {
		p.job = chronos.BatchQueue(s, chronos.Job{ID: "push", Parallel: 1, Batch: chronos.Batch{Size: 10}}, fn)
		return
	}
	p.job = chronos.Define(s, chronos.Job{ID: "push", Parallel: 1}, func(ctx context.Context, _ chronos.Execution, n int) error {
		return fn(ctx, []*item{{Payload: n}})
	})
}

func TestQueueBecomesBatchQueueAndBack(t *testing.T) {
	for _, groups := range []int{0, 3, 400} {
		t.Run(fmt.Sprint(groups, " groups"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const items = 400
				var batches atomic.Bool
				p := &provider{t: t}
				p.open(chronostest.Options{Nodes: 3, Define: func(s *chronos.Scheduler) { p.defineRelease(s, batches.Load()) }})
				p.enqueue(0, items, inGroups(groups))
				var calls []call
				for _, isBatch := range []bool{true, false, true} {
					batches.Store(isBatch)
					for _, node := range p.Nodes() {
						p.Stop(node)
						p.Restart(node)
						p.Advance(time.Second)
					}
					calls = append(calls, p.take()...)
					p.Advance(time.Second)
					after := p.take()
					if got := sizes(after); len(got) > 0 && isBatch != (slices.Max(got) > 1) {
						t.Errorf("with batches %t, the calls have %v items", isBatch, got)
					}
					calls = append(calls, after...)
				}
				p.Advance(40 * time.Second)
				p.wantStatuses(fmt.Sprint("succeeded:", items))
				wantEachOnceInOrder(t, append(calls, p.take()...), items, groups)
			})
		})
	}
}

func wantEachOnceInOrder(t *testing.T, calls []call, items, groups int) {
	t.Helper()
	var all []int
	for _, c := range calls {
		for _, n := range c.numbers {
			if groups > 0 && n >= groups && !slices.Contains(all, n-groups) {
				t.Errorf("%d has overtaken %d", n, n-groups)
			}
			all = append(all, n)
		}
	}
	if slices.Sort(all); !slices.Equal(all, numbers(0, items)) {
		t.Errorf("the handlers have got %v", all)
	}
}

// withTwoTypes runs a test on two nodes, of which the first decodes only numbers below 128, and the second calls fn.
func withTwoTypes(t *testing.T, fn handler, test func(t *testing.T, p *provider)) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{t: t}
		job := chronos.Job{ID: "push", Parallel: 1, Batch: chronos.Batch{Size: 3}}
		p.open(chronostest.Options{Nodes: 2, Define: func(s *chronos.Scheduler) {
			if s.Status().Node != "node-1" {
				p.job = chronos.BatchQueue(s, job, p.noting(fn))
				return
			}
			chronos.BatchQueue(s, job, func(ctx context.Context, small []*chronos.Item[int8]) error {
				var items []*item
				for _, it := range small {
					items = append(items, &item{Payload: int(it.Payload)})
				}
				return p.noting(nil)(ctx, items)
			})
		}})
		test(t, p)
	})
}

func TestItemThatOneReleaseDecodesKeepsItsPlace(t *testing.T) {
	withTwoTypes(t, nil, func(t *testing.T, p *provider) {
		_, err := p.job.TriggerAll(t.Context(), []int{1, 999, 2}, inGroups(1))
		p.must(err)
		p.Advance(time.Minute)
		p.wantStatuses("succeeded:3")
		if calls := p.take(); len(calls) != 2 || fmt.Sprint(calls[0].numbers, calls[1].numbers) != "[1] [999 2]" {
			t.Errorf("the calls are %v", calls)
		}
	})
}

func TestItemsThatWaitForOneReleaseHoldUpNoOthers(t *testing.T) {
	withTwoTypes(t, lasting(time.Minute), func(_ *testing.T, p *provider) {
		for _, n := range []int{994, 995, 996, 997, 998, 999, 1, 2} {
			p.enqueue(n, n+1, inGroups(1_000))
			p.Advance(5 * time.Second)
		}
		p.wantSizes(1, 1, 1) // 994, 1 and 2
		p.Advance(2 * time.Minute)
		p.wantSizes(3, 2)
	})
}

func TestBatchRaisesTheFormat(t *testing.T) {
	for _, isLate := range []bool{false, true} {
		upgrade := rig.StoreOldFormat(t, 9)
		rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
			p := &provider{t: r.T}
			p.defineRelease(r.Scheduler, false)
			p.enqueue(0, 20, inGroups(4))
			r.Stop()
			upgrade()
			r.Open()
			if isLate {
				r.Start()
			}
			p.defineRelease(r.Scheduler, true)
			if !isLate {
				r.Start()
			}
			time.Sleep(time.Minute)
			// After Run has begun, the handler may get an item before the job is declared.
			if got := sizes(p.take()); len(got) > 3 || !slices.Contains(got, 10) {
				t.Errorf("the calls have %v items", got)
			}
		})
	}
}

func TestBatchIsRefusedBesideAnOlderMember(t *testing.T) {
	rig.AdjustRaft(t, func(cfg *raftfsm.Config) {
		if cfg.ID == "old" {
			cfg.MaxLevel = raftfsm.Level9
		}
	})
	rig.InCluster(t, []string{"new", "old"}, func(t *testing.T, c *rig.Cluster) {
		if err := c.EndRun("new"); err != nil {
			t.Fatal(err)
		}
		s := c.Nodes["new"]
		chronos.BatchQueue(s, chronos.Job{ID: "push"}, lasting(0))
		if err := s.Run(t.Context()); !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), "Job.Batch") || !strings.Contains(err.Error(), `"old"`) {
			t.Errorf("Run returns %v", err)
		}
	})
}

func TestItemsForEveryNodeKeepTheirNodesInABatchQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batches atomic.Bool
		var ran rig.SafeBuffer
		p := &provider{t: t}
		p.open(chronostest.Options{Nodes: 3, Define: func(s *chronos.Scheduler) {
			if !batches.Load() {
				retry := chronos.Retry{MaxAttempts: 5, Initial: time.Minute, NoJitter: true}
				job := chronos.Job{ID: "push", Parallel: 1, Placement: chronos.Placement{EveryNode: true}, Retry: retry}
				p.job = chronos.Define(s, job, func(context.Context, chronos.Execution, int) error { return rig.ErrBoom })
				return
			}
			p.job = chronos.BatchQueue(s, chronos.Job{ID: "push"}, func(_ context.Context, items []*item) error {
				for _, it := range items {
					fmt.Fprintln(&ran, it.Execution.Node)
				}
				return nil
			})
		}})
		p.must(p.job.Enqueue(t.Context(), 1))
		p.Advance(time.Second)
		batches.Store(true)
		for _, node := range p.Nodes() {
			p.Stop(node)
			p.Restart(node)
			p.Advance(time.Second)
		}
		p.Advance(2 * time.Minute)
		if got := slices.Sorted(strings.FieldsSeq(ran.String())); !slices.Equal(got, p.Nodes()) {
			t.Errorf("the item ran on %v", got)
		}
	})
}
