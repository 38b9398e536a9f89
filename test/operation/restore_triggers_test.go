package operation

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A restored scheduler keeps triggers whose time is still to come, with their payloads and keys. Those
// that should have started since the backup are recorded as missed.
func TestRestoreKeepsTriggers(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustPut(chronos.Job{ID: "paused", Handler: "h"})
		r.Must(r.Pause(r.Ctx, "paused", ""))
		trigger := func(job, key, clock string) chronos.Execution {
			return r.MustTrigger(job, chronos.TriggerRequest{Key: key, Payload: []byte(key), At: rig.At(clock)})
		}
		var ids []string
		for _, clock := range []string{"00:30:00", "02:00:00", "02:00:00"} {
			for _, job := range []string{"job", "paused"} {
				ids = append(ids, trigger(job, fmt.Sprint(clock, len(ids)), clock).ID)
			}
		}
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.Stop()
		r.AdvanceTo("01:00:00")
		r.Open()
		r.Must(r.Restore(r.Ctx, &file))
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if string(x.Payload) != x.Key {
				t.Errorf("%s got %q", x.Key, x.Payload)
			}
			return nil
		})
		r.Start()
		if again := trigger("job", "02:00:002", "05:00:00"); again.ID != ids[2] {
			t.Errorf("the key leads to %s, not to %s", again.ID, ids[2])
		}
		r.AdvanceTo("03:00:00")
		r.WantStarts("02:00:00 02:00:00")
		r.Must(r.Resume(r.Ctx, "paused"))
		time.Sleep(time.Minute)
		r.WantStarts("02:00:00 02:00:00 03:00:00 03:00:00")
		for i, id := range ids {
			x := r.MustExecution(id)
			if missed := x.Status == chronos.StatusMissed && x.Reason == chronos.ReasonRestore; missed != (i < 2) || !x.Final() {
				t.Errorf("%s: %s(%s)", x.Key, x.Status, x.Reason)
			}
		}
		r.Must(r.Delete(r.Ctx, "job"))
	})
}
