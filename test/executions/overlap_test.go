package executions

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A job that is due every minute and works for 140 seconds, under each policy.
func TestOverlapPolicies(t *testing.T) {
	const long = 140 * time.Second
	for _, tc := range []struct {
		name    string
		job     chronos.Job
		handler chronos.Handler
		ledger  []string
		starts  string
	}{
		{"default is skip", chronos.Job{}, rig.Busy(long), []string{
			"00:01:00 succeeded", "00:02:00 skipped(overlap)", "00:03:00 skipped(overlap)",
			"00:04:00 succeeded", "00:05:00 skipped(overlap)", "00:06:00 skipped(overlap)",
		}, "00:01:00 00:04:00"},
		{"buffer one", chronos.Job{Overlap: chronos.OverlapBufferOne}, rig.Busy(long), []string{
			"00:01:00 succeeded", "00:02:00 succeeded", "00:03:00 skipped(overlap)",
			"00:04:00 running", "00:05:00 skipped(overlap)", "00:06:00 pending[overlap]",
		}, "00:01:00 00:03:20 00:05:40"},
		{"buffer all", chronos.Job{Overlap: chronos.OverlapBufferAll}, rig.Busy(long), []string{
			"00:01:00 succeeded", "00:02:00 succeeded", "00:03:00 running",
			"00:04:00 pending[overlap]", "00:05:00 pending[overlap]", "00:06:00 pending[overlap]",
		}, "00:01:00 00:03:20 00:05:40"},
		{"buffer all is bounded", chronos.Job{Overlap: chronos.OverlapBufferAll, BufferMax: 2}, rig.Busy(long), []string{
			"00:01:00 succeeded", "00:02:00 succeeded", "00:03:00 running",
			"00:04:00 pending[overlap]", "00:05:00 dropped(buffer)", "00:06:00 pending[overlap]",
		}, "00:01:00 00:03:20 00:05:40"},
		{"queue", chronos.Job{Overlap: chronos.OverlapQueue}, rig.Busy(long), []string{
			"00:01:00 succeeded", "00:02:00 succeeded", "00:03:00 running",
			"00:04:00 pending[overlap]", "00:05:00 pending[overlap]", "00:06:00 pending[overlap]",
		}, "00:01:00 00:03:20 00:05:40"},
		{"cancel other, obeyed", chronos.Job{Overlap: chronos.OverlapCancelOther}, rig.Busy(long), []string{
			"00:01:00 canceled(overlap)", "00:02:00 canceled(overlap)", "00:03:00 canceled(overlap)",
			"00:04:00 canceled(overlap)", "00:05:00 canceled(overlap)", "00:06:00 running",
		}, "00:01:00 00:02:00 00:03:00 00:04:00 00:05:00 00:06:00"},
		{"cancel other, ignored: starts after it has ended", chronos.Job{Overlap: chronos.OverlapCancelOther}, rig.IgnoreContext(long, rig.ErrBoom), []string{
			"00:01:00 canceled(overlap)", "00:02:00 skipped(overlap)", "00:03:00 canceled(overlap)",
			"00:04:00 skipped(overlap)", "00:05:00 running(overlap)", "00:06:00 pending[overlap]",
		}, "00:01:00 00:03:20 00:05:40"},
		{"terminate other, late result refused", chronos.Job{Overlap: chronos.OverlapTerminateOther}, rig.IgnoreContext(long, nil), []string{
			"00:01:00 terminated(overlap)", "00:02:00 terminated(overlap)", "00:03:00 terminated(overlap)",
			"00:04:00 terminated(overlap)", "00:05:00 terminated(overlap)", "00:06:00 running",
		}, "00:01:00 00:02:00 00:03:00 00:04:00 00:05:00 00:06:00"},
		{"allow all", chronos.Job{Overlap: chronos.OverlapAllowAll}, rig.Busy(long), []string{
			"00:01:00 succeeded", "00:02:00 succeeded", "00:03:00 succeeded",
			"00:04:00 succeeded", "00:05:00 running", "00:06:00 running",
		}, "00:01:00 00:02:00 00:03:00 00:04:00 00:05:00 00:06:00"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{StuckAfter: 10 * time.Minute, DrainTimeout: time.Minute}, func(r *rig.Node) {
				r.MustHandle(tc.handler)
				tc.job.Schedule = chronos.Every(time.Minute)
				r.MustPut(tc.job)
				r.Start()
				r.AdvanceTo("00:06:30")
				r.WantLedger(tc.ledger...)
				r.WantStarts(tc.starts)
			})
		})
	}
}

// What waits for a retry is unfinished: it blocks.
func TestOverlapRetryHoldsTheJob(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{
			Schedule: chronos.Every(time.Minute),
			Retry:    chronos.Retry{MaxAttempts: 2, Initial: 90 * time.Second, NoJitter: true},
		})
		r.Start()
		r.AdvanceTo("00:03:30")
		r.WantLedger("00:01:00 failed #2", "00:02:00 skipped(overlap)", "00:03:00 pending[instant]")
		r.WantStarts("00:01:00 00:02:30 00:03:00")
	})
}

// One buffered meets the policy as it is when it is taken.
func TestOverlapBufferedMeetsTheNewDefinition(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(150 * time.Second))
		r.MustHandleAs("new", rig.Busy(time.Second))
		job := chronos.Job{Schedule: chronos.Every(time.Minute), Overlap: chronos.OverlapBufferAll}
		r.MustPut(job)
		r.Start()
		r.AdvanceTo("00:03:10") // 02 and 03 wait
		job.Handler, job.Overlap, job.Schedule = "new", chronos.OverlapAllowAll, chronos.At(rig.At("01:00:00"))
		r.MustPut(job)
		r.AdvanceTo("00:04:00")
		r.WantLedger("00:01:00 succeeded", "00:02:00 succeeded", "00:03:00 succeeded")
		r.WantStarts("00:01:00 00:03:30 00:03:30")
		for i, x := range r.Calls() {
			if want := uint64(min(i+1, 2)); x.Version != want {
				t.Errorf("call %d has version %d, want %d", i, x.Version, want)
			}
		}
	})
}

// A canceled newcomer in the buffer leaves the others in order.
func TestOverlapCancelBuffered(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(200 * time.Second))
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute).Until(rig.At("00:03:00")), Overlap: chronos.OverlapBufferAll})
		r.Start()
		r.AdvanceTo("00:03:30")
		r.Must(r.Cancel(r.Ctx, r.Ledger("job")[1].ID))
		r.AdvanceTo("00:20:00")
		r.WantLedger("00:01:00 succeeded", "00:02:00 canceled(request)", "00:03:00 succeeded")
		r.WantStarts("00:01:00 00:04:20")
	})
}

func TestOverlapTriggerOverride(t *testing.T) {
	for _, tc := range []struct {
		name     string
		job, req chronos.Overlap
		ledger   []string
	}{
		{"none: the job's policy", chronos.OverlapSkip, "", []string{"00:01:00 succeeded", "trigger 00:01:10 skipped(overlap)"}},
		{"allow all over skip", chronos.OverlapSkip, chronos.OverlapAllowAll, []string{"00:01:00 succeeded", "trigger 00:01:10 succeeded"}},
		{"skip over allow all", chronos.OverlapAllowAll, chronos.OverlapSkip, []string{"00:01:00 succeeded", "trigger 00:01:10 skipped(overlap)"}},
		{"buffer one over skip", chronos.OverlapSkip, chronos.OverlapBufferOne, []string{"00:01:00 succeeded", "trigger 00:01:10 succeeded"}},
		{"buffer all over skip", chronos.OverlapSkip, chronos.OverlapBufferAll, []string{"00:01:00 succeeded", "trigger 00:01:10 succeeded"}},
		{"cancel over skip", chronos.OverlapSkip, chronos.OverlapCancelOther, []string{"00:01:00 canceled(overlap)", "trigger 00:01:10 succeeded"}},
		{"terminate over skip", chronos.OverlapSkip, chronos.OverlapTerminateOther, []string{"00:01:00 terminated(overlap)", "trigger 00:01:10 succeeded"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(30 * time.Second))
				r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), Overlap: tc.job})
				r.Start()
				r.AdvanceTo("00:01:10")
				r.MustTrigger("job", chronos.TriggerRequest{Overlap: tc.req})
				r.AdvanceTo("00:05:00")
				r.WantLedger(tc.ledger...)
			})
		})
	}
}

// A late result of a terminated execution changes nothing, also when the job
// runs again by then.
func TestOverlapLateResultRefused(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			chronos.SetOutput(ctx, []byte("late"))
			time.Sleep(100 * time.Second)
			return rig.ErrBoom
		})
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute).Until(rig.At("00:02:00")), Overlap: chronos.OverlapTerminateOther})
		r.Start()
		r.AdvanceTo("00:02:10")
		before := r.Ledger("job")[0]
		r.AdvanceTo("00:10:00")
		after := r.Ledger("job")[0]
		if after.Status != chronos.StatusTerminated || len(after.Output) > 0 || after.Error != "" || !after.EndedAt.Equal(before.EndedAt) {
			t.Errorf("a refused result changed the row: %+v", after)
		}
		if got := r.MustGet("job").State; got.Failures != 1 || got.LastStatus != chronos.StatusFailed {
			t.Errorf("state %+v", got)
		}
	})
}

// A thousand wait, the next is dropped.
func TestOverlapBufferLimit(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: -1}}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(2000 * time.Second))
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Second), Overlap: chronos.OverlapBufferAll})
		r.Start()
		r.AdvanceTo("00:17:00")
		count := map[chronos.Status]int{}
		for _, x := range r.Ledger("job") {
			count[x.Status]++
		}
		if count[chronos.StatusRunning] != 1 || count[chronos.StatusPending] != 1000 || count[chronos.StatusDropped] != 19 {
			t.Errorf("got %v, want 1 running, 1000 pending, 19 dropped", count)
		}
		r.Must(r.Delete(r.Ctx, "job"))
	})
}
