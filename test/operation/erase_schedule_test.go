package operation

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The runs of the schedules are in every state, and the running handler schedules its group again.
func TestEraseRemovesGroupSchedules(t *testing.T) {
	t.Parallel()
	var log rig.SafeBuffer
	rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		eachMinute := chronos.Cron("* * * * *")
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			err := leaveTraces(ctx, x)
			_, _ = r.Schedule(context.WithoutCancel(ctx), x.Job, x.Group, eachMinute, x.Payload) // an erased attempt is refused
			return err
		})
		r.MustHandleAs("follows", rig.Succeed)
		r.Start()
		for _, verb := range []string{"succeed", "fail", "retry", "hang", "paused"} {
			r.MustPut(chronos.Job{ID: verb, Overlap: chronos.OverlapBufferOne, Retry: chronos.Retry{MaxAttempts: 2}})
			r.MustPut(chronos.Job{ID: "after-" + verb, Handler: "follows", Follow: chronos.Follow{Job: verb, On: chronos.FollowAny, Each: true}})
			for _, who := range []string{ada, bob} {
				_, err := r.Schedule(r.Ctx, verb, who, eachMinute, []byte(verb+" "+who))
				r.Must(err)
			}
		}
		r.Must(r.Pause(r.Ctx, "paused", ""))
		r.AdvanceTo("00:03:30")
		r.Must(r.Unschedule(r.Ctx, "retry", ada))
		everywhere := inBackup(r.T, r.Scheduler, bob)
		logged := len(log.String())

		mustErase(r.T, r.Ctx, r.Scheduler, ada, 4*3+1)
		time.Sleep(2 * time.Minute)
		rig.WantSame(r.T, "traces", inBackup(r.T, r.Scheduler, ada), nil)
		rig.WantSame(r.T, "another customer", inBackup(r.T, r.Scheduler, bob), everywhere)
		if later := log.String()[logged:]; strings.Contains(later, ada) {
			r.T.Errorf("the log names the group:\n%s", later)
		}
	})
}
