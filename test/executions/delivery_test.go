package executions

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A killed process: its directory is copied while an attempt runs, and opened.
func TestDeliveryAfterACrash(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		job   chronos.Job
		row   string
		calls int
	}{
		{"at least once by default", chronos.Job{}, "00:01:00 succeeded #2", 1},
		{"at least once, said", chronos.Job{Delivery: chronos.AtLeastOnce}, "00:01:00 succeeded #2", 1},
		{"at most once", chronos.Job{Delivery: chronos.AtMostOnce}, "00:01:00 lost", 0},
		{"at most once with retries", chronos.Job{Delivery: chronos.AtMostOnce, Retry: chronos.Retry{MaxAttempts: 5}}, "00:01:00 lost", 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(10 * time.Second))
				tc.job.Schedule, tc.job.Payload = chronos.At(rig.At("00:01:00")), []byte("mine")
				r.MustPut(tc.job)
				r.Start()
				r.AdvanceTo("00:01:05")
				r.WantLedger("00:01:00 running")
				after := r.Crash()
				stage := map[int]chronos.Stage{0: chronos.StageFailed, 1: chronos.StageRetrying}[tc.calls]
				lost, q := after.Ledger("job")[0], chronos.Query{Stage: stage}
				if n, err := after.CountExecutions(r.Ctx, q); lost.Stage != stage || n != 1 || err != nil || len(idsOfQuery(after, q)) != 1 {
					t.Errorf("after its lost attempt it is %s; as %s, %d are counted (%v) and %q listed", lost.Stage, stage, n, err, idsOfQuery(after, q))
				}
				after.MustHandle(rig.Busy(10 * time.Second))
				after.Start()
				after.AdvanceTo("00:02:00")
				after.WantLedger(tc.row)
				if got := after.Calls(); len(got) != tc.calls {
					t.Fatalf("called %d times after the crash, want %d", len(got), tc.calls)
				}
				x := after.Ledger("job")[0]
				if x.Attempts[0].Status != chronos.StatusLost || x.Attempts[0].Error == "" {
					t.Errorf("first attempt %+v", x.Attempts[0])
				}
				first := r.Calls()[0]
				for _, again := range after.Calls() {
					if again.ID != first.ID || again.Attempt != 2 || again.FencingToken <= first.FencingToken || string(again.Payload) != "mine" {
						t.Errorf("first %+v\nthen %+v", first, again)
					}
				}
				if st := after.MustGet("job").State; st.Unfinished != 0 {
					t.Errorf("state %+v", st)
				}
				after.Stop()
			})
		})
	}
}

// What was only assigned ahead when the process died starts on time after it is
// back, as its first attempt.
func TestDeliveryCrashBeforeTheInstant(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00"))})
		r.Start()
		r.AdvanceTo("00:00:59")
		time.Sleep(200 * time.Millisecond)
		after := r.Crash()
		after.MustHandle(rig.Succeed)
		after.Start()
		after.AdvanceTo("00:02:00")
		after.WantStarts("00:01:00")
		after.WantLedger("00:01:00 succeeded")
		after.Stop()
	})
}

// One that takes its process down with it each time is spaced out, not spun.
func TestDeliveryRepeatedLosses(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Hour))
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{Initial: time.Minute}})
		r.Start()
		r.AdvanceTo("00:01:01")
		one := r.Crash()
		one.MustHandle(rig.Busy(time.Hour))
		one.Start()
		one.WantStarts("00:01:01") // the first loss is repeated at once
		two := one.Crash()
		two.MustHandle(rig.Busy(time.Second))
		two.Start()
		two.WantLedger("00:01:00 pending[instant] #2")
		two.AdvanceTo("00:10:00")
		two.WantStarts("00:02:01")
		two.WantLedger("00:01:00 succeeded #3")
		two.Stop()
		one.Stop()
	})
}

// What waits in a buffer, for room, for a retry and for a trigger's payload
// survives a kill.
func TestDeliveryWaitingSurvivesACrash(t *testing.T) {
	rig.OnDisk(t, chronos.Options{Concurrency: 1}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(10 * time.Minute))
		r.MustPut(chronos.Job{ID: "first"})
		r.MustPut(chronos.Job{ID: "room"})
		r.MustPut(chronos.Job{ID: "job", Overlap: chronos.OverlapBufferAll})
		r.Start()
		r.MustTrigger("first", chronos.TriggerRequest{})
		r.MustTrigger("room", chronos.TriggerRequest{Payload: []byte("for room")})
		r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("one")})
		r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("two")})
		after := r.Crash()
		after.MustHandle(rig.Busy(time.Minute))
		after.Start()
		after.AdvanceTo("01:00:00")
		got := map[string]int{}
		for _, x := range after.Calls() {
			got[x.Job+" "+string(x.Payload)]++
		}
		for _, want := range []string{"first ", "room for room", "job one", "job two"} {
			if got[want] != 1 {
				t.Errorf("%q called %d times (%v)", want, got[want], got)
			}
		}
		after.Stop()
	})
}

// A killed process cannot report when its attempt began. The history is in order all the same.
func TestLostAttemptsDoNotOverlap(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{Initial: 20 * time.Second}})
		for _, killedAt := range []string{"00:01:05", "00:01:15", "00:01:55"} {
			r.MustHandle(rig.Busy(time.Minute))
			r.Start()
			r.AdvanceTo(killedAt)
			r = r.Crash()
		}
		var got []string
		for _, a := range r.Ledger("job")[0].Attempts {
			got = append(got, fmt.Sprintf("%s %s to %s", a.Status, a.Started.Format(time.TimeOnly), a.Ended.Format(time.TimeOnly)))
		}
		want := []string{
			"lost 00:01:00 to 00:01:05",
			"lost 00:01:05 to 00:01:15", // the first loss is repeated at once
			"lost 00:01:35 to 00:01:55", // the second after Retry.Initial
		}
		if !slices.Equal(got, want) {
			t.Errorf("the attempts are %q, want %q", got, want)
		}
	})
}
