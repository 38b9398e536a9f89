package executions

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A trigger that has failed runs again with the payload it had, also after a restart and from a backup.
func TestRedriveKeepsPayload(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Payload: []byte("the job's"), Overlap: chronos.OverlapQueue}) // needs feature level 4
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("the trigger's")})
		r.AdvanceTo("00:01:00")
		r.WantLedger("trigger 00:00:00 failed")
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.StopFor(time.Minute)
		redrive := func(r *rig.Node) {
			t.Helper()
			r.ForgetCalls()
			r.MustHandle(rig.Succeed)
			r.Start()
			if _, err := r.Redrive(r.Ctx, x.ID); err != nil {
				t.Fatal(err)
			}
			if calls := r.Calls(); len(calls) != 1 || string(calls[0].Payload) != "the trigger's" {
				t.Errorf("called with %+v", calls)
			}
			r.WantLedger("trigger 00:00:00 succeeded #2")
		}
		redrive(r)

		other := &rig.Node{T: t, Opts: chronos.Options{InMemory: true}, Ctx: r.Ctx}
		other.Open()
		other.Must(other.Restore(r.Ctx, &backup))
		redrive(other)
		other.Stop()
	})
}

// What an attempt had put out when a stop interrupted it stays until another attempt has ended.
func TestInterruptedOutputIsKept(t *testing.T) {
	for delivery, want := range map[chronos.Delivery]string{chronos.AtLeastOnce: "trigger 00:00:00 pending[room]", chronos.AtMostOnce: "trigger 00:00:00 lost(shutdown)"} {
		rig.OnDisk(t, chronos.Options{DrainTimeout: time.Second}, func(r *rig.Node) {
			r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
				chronos.SetOutput(ctx, []byte("half of it"))
				return rig.Busy(time.Hour)(ctx, x)
			})
			r.MustPut(chronos.Job{Delivery: delivery, Overlap: chronos.OverlapQueue}) // needs feature level 4
			r.Start()
			x := r.MustTrigger("job", chronos.TriggerRequest{})
			r.AdvanceTo("00:01:00")
			r.StopFor(time.Minute)
			if x = r.MustExecution(x.ID); string(x.Output) != "half of it" || rig.RecordText(x) != want {
				t.Errorf("%s: output %q, %s", delivery, x.Output, rig.RecordText(x))
			}
		})
	}
}
