package executions

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var queued = chronos.TriggerRequest{Overlap: chronos.OverlapQueue}

// More triggers than the overlap buffer may hold wait for their turn, also over a restart. Each
// runs once, oldest first.
func TestJobQueue(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	const n = 1_200
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Second))
		r.MustPut(chronos.Job{})
		r.Start()
		for i := range n {
			req := queued
			req.Payload = fmt.Append(nil, i)
			r.MustTrigger("job", req)
		}
		if st := r.MustGet("job").State; st.Unfinished != 1 || st.Buffered != n-1 {
			t.Errorf("%d unfinished, %d buffered", st.Unfinished, st.Buffered)
		}
		r.AdvanceTo("00:05:00")
		r.StopFor(time.Minute)
		r.MustHandle(rig.Busy(time.Second))
		r.Start()
		r.AdvanceTo("00:30:00")
		calls := r.Calls()
		if len(calls) != n {
			t.Fatalf("%d calls, want %d", len(calls), n)
		}
		for i, x := range calls {
			if string(x.Payload) != fmt.Sprint(i) {
				t.Fatalf("call %d is for trigger %s", i, x.Payload)
			}
		}
	})
}

// What waits for its turn can be canceled, misses its start deadline, meets the definition as it is
// then, and ends with the job.
func TestJobQueueEnds(t *testing.T) {
	for _, tc := range []struct {
		name   string
		job    chronos.Job
		change func(r *rig.Node)
		want   []string
	}{
		{"cancel", chronos.Job{}, func(r *rig.Node) { r.Must(r.Cancel(r.Ctx, r.Ledger("job")[1].ID)) },
			[]string{"trigger 00:00:01 succeeded", "trigger 00:00:02 canceled(request)", "trigger 00:00:03 succeeded"}},
		{"start deadline", chronos.Job{StartDeadline: 90 * time.Second}, func(*rig.Node) {},
			[]string{"trigger 00:00:01 succeeded", "trigger 00:00:02 succeeded", "trigger 00:00:03 missed(deadline)"}},
		{"allow all", chronos.Job{}, func(r *rig.Node) {
			r.MustPut(chronos.Job{Overlap: chronos.OverlapAllowAll})
		}, []string{"trigger 00:00:01 succeeded", "trigger 00:00:02 succeeded", "trigger 00:00:03 succeeded"}},
		{"delete", chronos.Job{}, func(r *rig.Node) { r.Must(r.Delete(r.Ctx, "job")) },
			[]string{"trigger 00:00:01 canceled(deleted)", "trigger 00:00:02 canceled(deleted)", "trigger 00:00:03 canceled(deleted)"}},
		{"pause", chronos.Job{}, func(r *rig.Node) { r.Must(r.Pause(r.Ctx, "job", "")) },
			[]string{"trigger 00:00:01 succeeded", "trigger 00:00:02 succeeded", "trigger 00:00:03 succeeded"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(time.Minute))
				tc.job.Overlap = chronos.OverlapQueue
				r.MustPut(tc.job)
				r.Start()
				for _, at := range []string{"00:00:01", "00:00:02", "00:00:03"} {
					r.AdvanceTo(at)
					r.MustTrigger("job", chronos.TriggerRequest{})
				}
				tc.change(r)
				r.AdvanceTo("00:05:00")
				r.WantLedger(tc.want...)
			})
		})
	}
}

// An execution that failed can run again while others of its job wait: it goes to the end.
func TestJobQueueRedrive(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.IgnoreContext(time.Minute, rig.ErrBoom))
		r.MustPut(chronos.Job{Overlap: chronos.OverlapQueue})
		r.Start()
		first := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:01:30")
		second := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:01:31")
		third := r.MustTrigger("job", chronos.TriggerRequest{})
		r.AdvanceTo("00:01:32")
		x, err := r.Redrive(r.Ctx, first.ID)
		r.Must(err)
		if x.Status != chronos.StatusPending || x.Waiting != chronos.WaitingOverlap {
			t.Errorf("%s[%s]", x.Status, x.Waiting)
		}
		r.AdvanceTo("00:10:00")
		var got []string
		for _, x := range r.Calls() {
			got = append(got, x.ID)
		}
		rig.WantSame(t, "calls", got, []string{first.ID, second.ID, third.ID, first.ID})
	})
}
