package executions

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// With littleMemory, a job runs largeAtOnce attempts with largePayload.
const littleMemory, largeAtOnce, largeItems = 86_000, 4, 20

var largePayload = bytes.Repeat([]byte("x"), 8_000)

func triggerInGroups(r *rig.Node, job string, payload []byte) (items []chronos.Execution) {
	for i := range largeItems {
		items = append(items, r.MustTrigger(job, chronos.TriggerRequest{Group: fmt.Sprint(i), Payload: payload}))
	}
	return items
}

// wantItems checks how many items have a status after so many attempts.
func wantItems(r *rig.Node, items []chronos.Execution, want int, status chronos.Status, attempts int) {
	r.T.Helper()
	got := map[string]int{}
	for _, x := range items {
		x = r.MustExecution(x.ID)
		got[fmt.Sprint(x.Status, x.Attempt)]++
	}
	if got[fmt.Sprint(status, attempts)] != want {
		r.T.Errorf("want %d items %s after %d attempts, got %v", want, status, attempts, got)
	}
}

func wantRunning(r *rig.Node, want int) {
	r.T.Helper()
	if st := r.Status(); st.Attempts != want {
		r.T.Errorf("%d attempts run with %d bytes, want %d", st.Attempts, st.PayloadMemory, want)
	}
}

func TestLargeDataWaitsForMemory(t *testing.T) {
	t.Parallel()
	save := func(ctx context.Context) error { return chronos.Checkpoint(ctx, largePayload) }
	step := func(ctx context.Context) error {
		_, err := chronos.Step(ctx, "s", func(context.Context) (string, error) { return string(largePayload), nil })
		return err
	}
	for name, c := range map[string]struct {
		ofJob, ofItem []byte
		first         func(context.Context) error
		attempts      int
	}{
		"item": {ofItem: largePayload, attempts: 1}, "job": {ofJob: largePayload, attempts: 1},
		"checkpoint": {first: save, attempts: 2}, "step": {first: step, attempts: 2},
	} {
		t.Run(name, func(t *testing.T) {
			o := chronos.Options{Node: "one", PayloadMemory: littleMemory}
			log := &rig.SafeBuffer{}
			o.Logger = slog.New(slog.NewTextHandler(log, nil))
			rig.InMemory(t, o, func(r *rig.Node) {
				r.MustHandleAs("large", func(ctx context.Context, x chronos.Execution) error {
					if x.Attempt < c.attempts {
						return chronos.RetryAfter(time.Second, c.first(ctx))
					}
					if !bytes.Equal(x.Payload, slices.Concat(c.ofJob, c.ofItem)) {
						t.Errorf("the payload is %.20q", x.Payload)
					}
					clear(x.Payload) // it is the handler's own
					return rig.Busy(4*time.Second)(ctx, x)
				})
				r.MustPut(chronos.Job{ID: "j", Handler: "large", Payload: c.ofJob, Timeout: 5 * time.Second})
				r.Start()
				items := triggerInGroups(r, "j", c.ofItem)
				time.Sleep(2 * time.Second)
				wantRunning(r, largeAtOnce)
				rig.WantSame(t, "short of memory", r.Status().ShortOfMemory, []string{"j"})
				time.Sleep(23 * time.Second)
				wantItems(r, items, largeItems, chronos.StatusSucceeded, c.attempts)
				if st := r.Status(); st.PayloadMemory != 0 || len(st.ShortOfMemory) > 0 || strings.Count(log.String(), "Options.PayloadMemory") != 1 {
					t.Errorf("%d bytes are in use, %v are short, and the log has:\n%s", st.PayloadMemory, st.ShortOfMemory, log)
				}
			})
		})
	}
}

func TestThousandsOfSmallPayloadsRunAtOnce(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(5 * time.Second))
		r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll})
		r.Start()
		_, err := r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Payload: make([]byte, 1<<10)}}, 4_000))
		r.Must(err)
		time.Sleep(3 * time.Second)
		wantRunning(r, 4_000)
	})
}

func TestLargeWebhooksWaitForMemory(t *testing.T) {
	t.Parallel()
	o := chronos.Options{Node: "one", PayloadMemory: littleMemory}
	slow := func(_ int, _ http.ResponseWriter, req *http.Request) {
		if req.ContentLength != int64(len(largePayload)) {
			t.Errorf("the body has %d bytes", req.ContentLength)
		}
		time.Sleep(2 * time.Second)
	}
	rig.WithReceiver(t, o, slow, func(r *rig.Node, _ *rig.Receiver) {
		r.MustPut(chronos.Job{ID: "j", Webhook: &chronos.Webhook{URL: "http://receiver.test/"}, Timeout: 3 * time.Second})
		r.Start()
		items := triggerInGroups(r, "j", largePayload)
		time.Sleep(time.Second)
		wantRunning(r, largeAtOnce)
		time.Sleep(11 * time.Second)
		wantItems(r, items, largeItems, chronos.StatusSucceeded, 1)
	})
}

// The backlog is larger than the node's capacity, and both jobs have the same handler.
func TestLargePayloadsStopNoOtherJob(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{PayloadMemory: littleMemory, Concurrency: 10}, func(r *rig.Node) {
		r.MustHandleAs("slow", rig.Busy(time.Hour))
		r.MustPut(chronos.Job{ID: "j", Handler: "slow"})
		r.MustPut(chronos.Job{ID: "other", Handler: "slow"})
		r.Start()
		triggerInGroups(r, "j", largePayload)
		triggerInGroups(r, "other", []byte("small"))
		time.Sleep(time.Second)
		wantRunning(r, 10)
		if used := r.Status().PayloadMemory; used > littleMemory {
			t.Errorf("%d bytes are in use", used)
		}
	})
}

// Other jobs of its handler have taken all memory, so none of the backlog runs.
func TestBacklogThatCannotStartTakesNoCapacity(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{PayloadMemory: littleMemory, Concurrency: 15}, func(r *rig.Node) {
		r.MustHandleAs("slow", rig.Busy(5*time.Second))
		r.MustHandleAs("quick", rig.Busy(time.Millisecond))
		r.MustPut(chronos.Job{ID: "j", Handler: "slow"})
		r.MustPut(chronos.Job{ID: "other", Handler: "quick"})
		r.Start()
		for i := range 8 {
			r.MustPut(chronos.Job{ID: fmt.Sprint(i), Handler: "slow", Payload: largePayload})
			r.MustTrigger(fmt.Sprint(i), chronos.TriggerRequest{})
		}
		time.Sleep(time.Second)
		backlog := triggerInGroups(r, "j", largePayload)
		others := triggerInGroups(r, "other", nil)
		time.Sleep(time.Second)
		wantItems(r, backlog, largeItems-1, chronos.StatusPending, 0)
		wantItems(r, others, largeItems, chronos.StatusSucceeded, 1)
		time.Sleep(30 * time.Second)
		wantItems(r, backlog, largeItems, chronos.StatusSucceeded, 1)
	})
}

func TestParentsLeaveMemoryForChildren(t *testing.T) {
	t.Parallel()
	for _, childJob := range []string{"j", "child"} {
		o := chronos.Options{Node: "one", PayloadMemory: littleMemory}
		rig.InMemory(t, o, func(r *rig.Node) {
			r.MustHandleAs("family", func(ctx context.Context, x chronos.Execution) error {
				time.Sleep(time.Second)
				if x.Note == "child" {
					return nil
				}
				child, err := r.Trigger(ctx, childJob, chronos.TriggerRequest{Group: x.ID, Note: "child", Payload: largePayload})
				if err == nil {
					_, err = r.Wait(ctx, child.ID)
				}
				return err
			})
			r.MustPut(chronos.Job{ID: "j", Handler: "family"})
			r.MustPut(chronos.Job{ID: "child", Handler: "family"})
			r.Start()
			items := triggerInGroups(r, "j", largePayload)
			time.Sleep(30 * time.Second)
			wantItems(r, items, largeItems, chronos.StatusSucceeded, 1)
		})
	}
}

func TestCrashLosesNothingThatWaitsForMemory(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{PayloadMemory: littleMemory}, func(r *rig.Node) {
		r.MustHandleAs("slow", rig.Busy(time.Hour))
		r.MustPut(chronos.Job{ID: "j", Handler: "slow", Delivery: chronos.AtMostOnce})
		r.Start()
		items := triggerInGroups(r, "j", largePayload)
		time.Sleep(time.Second)
		after := r.Crash()
		defer after.Stop()
		wantItems(after, items, largeItems-largeAtOnce, chronos.StatusPending, 0)
	})
}

func TestCallsReachWhatWaitsForMemory(t *testing.T) {
	t.Parallel()
	for name, hold := range map[string]func(*rig.Node){
		"pause": func(r *rig.Node) { r.Must(r.Pause(r.Ctx, "j", "")) }, "stop": (*rig.Node).StopRun,
	} {
		t.Run(name, func(t *testing.T) {
			o := chronos.Options{Node: "one", PayloadMemory: littleMemory}
			rig.InMemory(t, o, func(r *rig.Node) {
				r.MustHandleAs("slow", rig.Busy(2*time.Second))
				r.MustPut(chronos.Job{ID: "j", Handler: "slow", Delivery: chronos.AtMostOnce})
				r.Start()
				items := triggerInGroups(r, "j", largePayload)
				time.Sleep(time.Second)
				r.Must(r.Cancel(r.Ctx, items[largeItems-1].ID))
				hold(r)
				time.Sleep(5 * time.Second)
				wantItems(r, items, 1, chronos.StatusCanceled, 0)
				wantItems(r, items, largeItems-largeAtOnce-1, chronos.StatusPending, 0)
			})
		})
	}
}

func TestRateOutlastsAWaitForMemory(t *testing.T) {
	t.Parallel()
	o := chronos.Options{Node: "one", PayloadMemory: littleMemory}
	rig.InMemory(t, o, func(r *rig.Node) {
		var starts atomic.Int64
		recovery := time.Now().Add(30 * time.Second)
		r.MustHandleAs("hangs", func(context.Context, chronos.Execution) error {
			starts.Add(1)
			time.Sleep(time.Until(recovery))
			return nil
		})
		r.MustPut(chronos.Job{ID: "j", Handler: "hangs", Concurrency: chronos.Concurrency{Key: "k", Rate: 1, Per: time.Second}})
		r.Start()
		items := triggerInGroups(r, "j", largePayload)
		time.Sleep(time.Until(recovery) + time.Second/2)
		if n := starts.Load() - largeAtOnce; n != 1 {
			t.Errorf("%d attempts have started within the period", n)
		}
		time.Sleep(20 * time.Second)
		wantItems(r, items, largeItems, chronos.StatusSucceeded, 1)
	})
}

func TestSharedRateOutlastsAWaitForMemory(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{PayloadMemory: littleMemory}, func(r *rig.Node) {
		var starts atomic.Int64
		recovery := time.Now().Add(30 * time.Second)
		r.MustHandleAs("hangs", func(context.Context, chronos.Execution) error {
			if !time.Now().Before(recovery) {
				starts.Add(1)
			}
			time.Sleep(time.Until(recovery))
			return nil
		})
		r.Start()
		var items []chronos.Execution
		for i := range largeItems {
			r.MustPut(chronos.Job{ID: fmt.Sprint(i), Handler: "hangs", Concurrency: chronos.Concurrency{Key: "k", Rate: 1, Per: time.Second}})
			items = append(items, r.MustTrigger(fmt.Sprint(i), chronos.TriggerRequest{Payload: largePayload}))
		}
		time.Sleep(time.Until(recovery) + time.Second/2)
		if n := starts.Load(); n != 1 {
			t.Errorf("%d attempts have started within the period", n)
		}
		time.Sleep(20 * time.Second)
		wantItems(r, items, largeItems, chronos.StatusSucceeded, 1)
	})
}

// Each node runs its share of a backlog, also one that joins late, and the loss of the leader loses nothing.
func TestNodesShareWhatWaitsForMemory(t *testing.T) {
	t.Parallel()
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.PayloadMemory = littleMemory }
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "j", Handler: "large"})
		r := &rig.Node{T: t, Ctx: t.Context(), Scheduler: c.Nodes[c.Follower()]}
		items := triggerInGroups(r, "j", largePayload)
		for name, node := range c.Nodes {
			r.Must(node.Handle("large", rig.Busy(4*time.Second)))
			c.Run(name)
			time.Sleep(time.Second)
			wantRunning(&rig.Node{T: t, Scheduler: node}, largeAtOnce)
		}
		c.Kill(c.Leader())
		time.Sleep(25 * time.Second)
		wantItems(r, items, largeItems-largeAtOnce, chronos.StatusSucceeded, 1)
		wantItems(r, items, largeAtOnce, chronos.StatusSucceeded, 2)
	})
}
