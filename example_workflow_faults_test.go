package chronos_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// outputsOf returns the sorted outputs of a job's executions.
func outputsOf(k *chronostest.Kit, job string) (outputs []string) {
	for _, x := range k.Executions(job) {
		outputs = append(outputs, string(x.Output))
	}
	slices.Sort(outputs)
	return outputs
}

func TestApprovalExampleDecidesOnceThroughACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var ask func(context.Context, string, time.Time) error
		var decide func(context.Context, Decision) (string, error)
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
			ask, decide = defineApproval(s, func(ctx context.Context, _ chronos.Execution, d Decision) error {
				chronos.SetOutput(ctx, []byte(d.Request+" "+d.Verdict))
				return nil
			})
		}})
		approve := func(request, want string) {
			t.Helper()
			if got, err := decide(t.Context(), Decision{request, "approved"}); got != want || err != nil {
				t.Errorf("%s is %q, want %q (%v)", request, got, want, err)
			}
		}
		deadline := time.Now().Add(time.Minute)
		if err := errors.Join(ask(t.Context(), "a", deadline), ask(t.Context(), "b", deadline)); err != nil {
			t.Fatal(err)
		}
		approve("a", "approved")
		k.Kill("node-1")
		k.Advance(2 * time.Minute)
		k.Restart("node-1")
		k.Advance(time.Minute)
		approve("a", "approved")
		approve("b", "expired")
		rig.WantSame(t, "decisions", outputsOf(k, "decided"), []string{"a approved", "b expired"})
	})
}

func TestRefundExampleCoversEachKindOfFailure(t *testing.T) {
	t.Parallel()
	fulfill := func(ctx context.Context, x chronos.Execution, fate string) error {
		switch {
		case fate == "recovers" && x.Attempt > 1:
			return nil
		case fate == "permanent":
			return chronos.Permanent(rig.ErrBoom)
		case fate == "panic":
			panic(fate)
		case fate == "timeout", fate == "crash":
			<-ctx.Done()
		}
		return rig.ErrBoom
	}
	refund := func(ctx context.Context, x chronos.Execution, fate string) error {
		if x.Attempt == 1 {
			return chronos.RetryAfter(2*time.Minute, rig.ErrBoom) // beyond the crash
		}
		chronos.SetOutput(ctx, []byte(fate))
		return nil
	}
	synctest.Test(t, func(t *testing.T) {
		var order *chronos.TypedJob[string]
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
			order = chronos.Define(s, chronos.Job{ID: "order", Parallel: 10, Timeout: 10 * time.Second, Retry: chronos.Retry{MaxAttempts: 2, MaxLost: 1}}, fulfill)
			defineRefund(s, refund)
		}})
		place := func(fates ...string) {
			if _, err := order.TriggerAll(t.Context(), fates, nil); err != nil {
				t.Fatal(err)
			}
		}
		place("error", "panic", "permanent", "recovers", "timeout")
		k.Advance(time.Minute)
		place("crash")
		k.Advance(time.Second)
		k.Kill("node-1")
		k.Restart("node-1")
		k.Advance(5 * time.Minute)
		rig.WantSame(t, "refunds", outputsOf(k, "refund"), []string{"crash", "error", "panic", "permanent", "timeout"})
	})
}

func TestUsersExampleCatchesUpAfterACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		table := map[string]string{"kept": "1 0 * * *", "changed": "9 0 * * *", "removed": "1 0 * * *"}
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Declare: func(s *chronos.Scheduler) error {
			r := &reports{users: func(context.Context) (map[string]string, error) { return table, nil }}
			r.job = chronos.Define(s, chronos.Job{ID: "report"}, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
				chronos.SetOutput(ctx, []byte(x.Group+x.Due.UTC().Format(" 15:04")))
				return nil
			})
			return r.sync(t.Context())
		}})
		table = map[string]string{"kept": "1 0 * * *", "changed": "4 0 * * *", "added": "5 0 * * *"}
		k.Kill("node-1")
		k.Advance(2 * time.Minute)
		k.Restart("node-1")
		k.Advance(10 * time.Minute)
		want := []string{"", "added 00:05", "changed 00:04", "kept 00:01"} // the first is the missed due time of the removed user
		if got := outputsOf(k, "report"); !slices.Equal(got, want) {
			t.Errorf("the reports are %q, want %q", got, want)
		}
	})
}
