package executions

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// plainItems returns n requests without a group. The payloads are "p" and a number from 1 on.
func plainItems(n int) []chronos.TriggerRequest {
	items := itemsOf("p", n)
	for i := range items {
		items[i].Group = ""
	}
	return items
}

// failsFirst returns a handler that takes ten seconds, and fails the first attempt of some items.
func failsFirst(items ...string) chronos.Handler {
	return func(ctx context.Context, x chronos.Execution) error {
		if err := rig.Busy(10*time.Second)(ctx, x); err != nil || x.Attempt > 1 || !slices.Contains(items, string(x.Payload)) {
			return err
		}
		return rig.ErrBoom
	}
}

var retryInAnHour = chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}

// Each item takes ten seconds, and p1 fails once.
func TestParallel(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for name, c := range map[string]struct {
		job   chronos.Job
		items []chronos.TriggerRequest
		want  string
	}{
		"two at once":   {chronos.Job{Parallel: 2}, plainItems(5), "p1@0 p2@0 p3@10 p4@10 p5@20 p1@3610"},
		"any policy":    {chronos.Job{Parallel: 2, TriggerOverlap: chronos.OverlapCancelOther}, plainItems(3), "p1@0 p2@0 p3@10 p1@3610"},
		"one slot":      {chronos.Job{Parallel: 2, Concurrency: chronos.Concurrency{Key: "k"}}, plainItems(3), "p1@0 p2@10 p3@20 p1@3610"},
		"a rate":        {chronos.Job{Parallel: 2, Concurrency: chronos.Concurrency{Key: "k", Rate: 3}}, plainItems(4), "p1@0 p2@0 p3@10 p4@60 p1@3610"},
		"not per group": {chronos.Job{Parallel: 3, Concurrency: chronos.Concurrency{PerGroup: 2}}, plainItems(3), "p1@0 p2@0 p3@0 p1@3610"},
		"with groups": {
			chronos.Job{Parallel: 1}, slices.Concat(plainItems(4), itemsOf("a", 2), itemsOf("b", 1)),
			"p1@0 p2@10 a1@20 b1@30 p3@40 a2@50 p4@60 p1@3610",
		},
		"its own policy": {
			chronos.Job{Parallel: 2},
			[]chronos.TriggerRequest{{Payload: []byte("a"), Overlap: chronos.OverlapSkip}, {Payload: []byte("b"), Overlap: chronos.OverlapSkip}}, "a@0",
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				c.job.Retry = retryInAnHour
				r.MustPut(c.job)
				r.MustHandle(failsFirst("p1"))
				r.Start()
				triggerItems(r, c.items)
				r.AdvanceTo("01:01:00")
				wantItemStarts(r, c.want)
			})
		})
	}
}

func TestParallelIsChecked(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, n := range []int{-1, 1_000_001} {
			_, err := r.Put(r.Ctx, chronos.Job{ID: "job", Handler: "h", Parallel: n})
			rig.WantField(r.T, err, "Job.Parallel")
		}
	})
}

// More groups wait than one log entry may move. They keep neither the limit from their job nor the node from another.
func TestParallelBlocksNoOtherJob(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 2})
		r.MustPut(chronos.Job{ID: "other"})
		r.MustHandle(rig.Busy(10 * time.Second))
		var items []chronos.TriggerRequest
		for i := range 500 {
			items = append(items, itemsOf(fmt.Sprintf("g%03d-", i), 1)...)
		}
		triggerItems(r, items)
		r.MustTrigger("other", chronos.TriggerRequest{Payload: []byte("other")})
		r.Start()
		r.AdvanceTo("00:00:15")
		wantItemStarts(r, "g000-1@0 g001-1@0 other@0 g002-1@10 g003-1@10")
		if waiting := r.Status().Waiting; len(waiting) != 1 || waiting[0].Count != 496 || waiting[0].Handler != "h" {
			r.T.Errorf("waiting for capacity: %+v", waiting)
		}
	})
}

// The repair that the warning suggests, and its rollback, with a backlog that takes several log entries.
func TestParallelAddedAndRemoved(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Job{TriggerOverlap: chronos.OverlapQueue, Retry: retryInAnHour}
		r.MustPut(job)
		r.MustHandle(failsFirst("p1"))
		r.Start()
		triggerItems(r, plainItems(1_200))
		r.AdvanceTo("00:01:00")
		job.Parallel = 2
		r.MustPut(job)
		r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("new")})
		r.AdvanceTo("00:01:15")
		job.Parallel = 0
		r.MustPut(job)
		r.AdvanceTo("00:01:35")
		wantItemStarts(r, "p1@0 p2@60 p3@60 p4@70 p5@70 p6@80 p7@90")
	})
}

func TestParallelOnEachNode(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "job", Handler: "h", Parallel: 2})
		if _, err := c.Nodes[c.Follower()].TriggerAll(t.Context(), "job", plainItems(30)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if most, starts := c.MostAtOnce("job"), len(c.Starts()); most != 6 || starts != 30 {
			t.Errorf("%d of %d ran at once", most, starts)
		}
	})
}

func TestWarningsNameParallel(t *testing.T) {
	t.Parallel()
	const behindRetry = "wait behind a retry"
	queue, slot := chronos.OverlapQueue, chronos.Concurrency{Key: "k"}
	for name, c := range map[string]struct {
		job          chronos.Job
		first, later []chronos.TriggerRequest // later ones come while p1 waits for its retry
		want         string
	}{
		"by default":           {first: plainItems(5), want: behindRetry},
		"without a payload":    {first: make([]chronos.TriggerRequest, 5)},
		"skipped on purpose":   {job: chronos.Job{TriggerOverlap: chronos.OverlapSkip}, first: plainItems(5)},
		"queued before":        {job: chronos.Job{TriggerOverlap: queue}, first: plainItems(5), want: behindRetry},
		"queued later":         {job: chronos.Job{TriggerOverlap: queue}, first: plainItems(1), later: plainItems(3)[1:], want: behindRetry},
		"behind its slot":      {job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll, Concurrency: slot}, first: plainItems(5), want: behindRetry},
		"nothing waits":        {job: chronos.Job{TriggerOverlap: queue}, first: plainItems(1)},
		"queued without retry": {job: chronos.Job{TriggerOverlap: queue}, first: plainItems(5)[1:]},
		"in a group":           {first: itemsOf("p", 5)},
		"with Parallel":        {job: chronos.Job{Parallel: 1}, first: plainItems(5), later: plainItems(3)},
	} {
		t.Run(name, func(t *testing.T) {
			var log rig.SafeBuffer
			rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
				c.job.Retry = retryInAnHour
				r.MustPut(c.job)
				r.MustHandle(failsFirst("p1"))
				r.Start()
				triggerItems(r, c.first)
				r.AdvanceTo("00:01:00")
				triggerItems(r, c.later)
				r.AdvanceTo("00:02:00")
			})
			if n := strings.Count(log.WithoutFindings(), "Job.Parallel"); n != min(len(c.want), 1) || !strings.Contains(log.String(), c.want) {
				t.Errorf("want %q once, in:\n%s", c.want, log.String())
			}
		})
	}
}

// Items that no node could run have waited without a slot. They get theirs one by one.
func TestParallelAfterTheHandlerWasMissing(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 1, Concurrency: chronos.Concurrency{Key: "k", Rate: 10}})
		r.Start()
		triggerItems(r, itemsOf("a", 1), itemsOf("b", 1), itemsOf("c", 1))
		r.AdvanceTo("00:01:00")
		r.MustHandle(rig.Busy(10 * time.Second))
		r.AdvanceTo("00:02:00")
		wantItemStarts(r, "a1@60 b1@70 c1@80")
	})
}

func itemOf(payload string) chronos.TriggerRequest {
	return chronos.TriggerRequest{Payload: []byte(payload)}
}

// Items that wait for the limit take neither slots nor starts from another job.
func TestParallelLeavesTheKeyToOthers(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]chronos.Concurrency{"slots": {Key: "k", Limit: 8}, "rate": {Key: "k", Rate: 10}} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustPut(chronos.Job{Parallel: 1, Concurrency: limit})
				r.MustPut(chronos.Job{ID: "login", Concurrency: limit})
				r.MustHandle(rig.Busy(time.Hour))
				r.Start()
				for i := range 12 {
					triggerItems(r, itemsOf(fmt.Sprintf("g%02d-", i), 1))
				}
				r.AdvanceTo("00:05:00")
				r.MustTrigger("login", itemOf("login"))
				r.AdvanceTo("01:10:00")
				wantItemStarts(r, "g00-1@0 login@300 g01-1@3600")
			})
		})
	}
}

// Whatever has kept a backlog behind a retry, Parallel frees it in its order.
func TestParallelAddedBehindRetry(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	slot := chronos.Concurrency{Key: "k"}
	for name, job := range map[string]chronos.Job{
		"slot":           {TriggerOverlap: chronos.OverlapAllowAll, Concurrency: slot},
		"buffer":         {TriggerOverlap: chronos.OverlapBufferAll},
		"queue and slot": {TriggerOverlap: chronos.OverlapQueue, Concurrency: slot},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				job.Retry = retryInAnHour
				r.MustPut(job)
				r.MustHandle(failsFirst("p1"))
				r.Start()
				triggerItems(r, plainItems(3))
				r.AdvanceTo("00:01:00")
				job.Parallel = 1
				r.MustPut(job)
				r.MustTrigger("job", itemOf("new"))
				r.AdvanceTo("02:00:00")
				wantItemStarts(r, "p1@0 p2@60 p3@70 new@80 p1@3610")
			})
		})
	}
}

// More items poll than the limit lets run. Each of the backlog still gets its turn.
func TestRetriesTakeTurnsWithBacklog(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 2})
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			time.Sleep(time.Second)
			if string(x.Payload) == "last" {
				return nil
			}
			return chronos.RetryAfter(5*time.Second, nil)
		})
		r.Start()
		triggerItems(r, plainItems(20), []chronos.TriggerRequest{itemOf("last")})
		r.AdvanceTo("00:01:00")
		wantOutcomes(r, "map[pending:18 running:2 succeeded:1]")
	})
}

func TestPauseHoldsBacklogFromBeforeParallel(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Job{TriggerOverlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "k"}}
		r.MustPut(job)
		r.MustHandle(rig.Busy(10 * time.Second))
		r.Start()
		triggerItems(r, plainItems(3))
		r.AdvanceTo("00:00:05")
		job.Parallel = 1
		r.MustPut(job)
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:01:00")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:02:00")
		wantItemStarts(r, "p1@0 p2@60 p3@70")
	})
}
