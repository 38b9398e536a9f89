package executions

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestTimeout(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for _, tc := range []struct {
		name    string
		handler chronos.Handler
		row     string
		stuck   bool
		starts  string
	}{
		{"obeyed", rig.Busy(time.Hour), "00:01:00 timed_out #2", false, "00:01:00 00:01:11"},
		{"in time", rig.Busy(9 * time.Second), "00:01:00 succeeded", false, "00:01:00"},
		{"ignored for a while, then an error", rig.IgnoreContext(12*time.Second, rig.ErrBoom), "00:01:00 timed_out #2", false, "00:01:00 00:01:13"},
		{"ignored for a while, then done", rig.IgnoreContext(12*time.Second, nil), "00:01:00 succeeded", false, "00:01:00"},
		{"stuck", rig.IgnoreContext(time.Hour, nil), "00:01:00 timed_out(stuck) #2", true, "00:01:00 00:01:16"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{StuckAfter: 5 * time.Second}, func(r *rig.Node) {
				r.MustHandle(tc.handler)
				r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), Timeout: 10 * time.Second, Retry: chronos.Retry{MaxAttempts: 2, NoJitter: true}})
				r.Start()
				r.AdvanceTo("00:10:00")
				r.WantLedger(tc.row)
				r.WantStarts(tc.starts)
				for _, a := range r.Ledger("job")[0].Attempts {
					if a.Stuck != tc.stuck {
						t.Errorf("attempt %+v", a)
					}
				}
				if got := r.Status().Stuck; (got > 0) != tc.stuck {
					t.Errorf("%d stuck", got)
				}
				r.AdvanceTo("05:00:00") // they return: their late results change nothing
				r.WantLedger(tc.row)
				if got := r.Status().Stuck; got != 0 {
					t.Errorf("%d stuck", got)
				}
			})
		})
	}
}

// A stuck handler gives up its place: with room for one, the next one runs.
func TestStuckDoesNotStopTheRest(t *testing.T) {
	rig.InMemory(t, chronos.Options{Concurrency: 1, StuckAfter: 5 * time.Second}, func(r *rig.Node) {
		r.MustHandleAs("bad", rig.IgnoreContext(time.Hour, nil))
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "bad", Handler: "bad", Schedule: chronos.At(rig.At("00:01:00")), Timeout: 10 * time.Second})
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:01"))})
		r.Start()
		r.AdvanceTo("00:02:00")
		r.WantLedger("00:01:01 succeeded")
		r.WantStarts("00:01:00 00:01:15")
		r.AdvanceTo("02:00:00")
	})
}

// A panic and a Goexit are failed attempts, nothing more.
func TestPanicAndGoexit(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("panic", func(_ context.Context, x chronos.Execution) error {
			if x.Attempt == 1 {
				panic("oh no")
			}
			var m map[string]int
			m["x"] = 1 //nolint:staticcheck // it is to panic
			return nil
		})
		r.MustHandleAs("exit", func(context.Context, chronos.Execution) error {
			runtime.Goexit()
			return nil
		})
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "panic", Handler: "panic", Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{MaxAttempts: 2, NoJitter: true}})
		r.MustPut(chronos.Job{ID: "exit", Handler: "exit", Schedule: chronos.At(rig.At("00:01:00"))})
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:02:30")
		r.WantLedger("00:01:00 succeeded", "00:02:00 succeeded")
		x := r.Ledger("panic")[0]
		if x.Status != chronos.StatusFailed || len(x.Attempts) != 2 || !strings.Contains(x.Attempts[0].Error, "oh no") ||
			!strings.Contains(x.Attempts[1].Error, "nil map") || !strings.Contains(x.Attempts[1].Stack, "timeout_test.go") || x.Attempts[0].Stack != "" {
			t.Errorf("row %+v", x)
		}
		x = r.Ledger("exit")[0]
		if x.Status != chronos.StatusFailed || !strings.Contains(x.Error, "Goexit") {
			t.Errorf("row %+v", x)
		}
	})
}
