package executions

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestUniqueLastsUntilTheItemEnds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job     chronos.Job
		handler chronos.Handler
		at      time.Time
		paused  bool
	}{
		"running":      {handler: rig.Busy(time.Minute)},
		"delayed":      {handler: rig.Succeed, at: rig.Epoch.Add(time.Minute)},
		"retried":      {handler: rig.Fail, job: chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}}},
		"paused":       {handler: rig.Succeed, paused: true},
		"every node":   {handler: rig.Busy(time.Minute), job: chronos.Job{Placement: chronos.Placement{EveryNode: true}}},
		"cancel other": {handler: rig.Busy(time.Minute), job: chronos.Job{Overlap: chronos.OverlapCancelOther}},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(c.handler)
				r.MustPut(c.job)
				r.Start()
				if c.paused {
					r.Must(r.PauseGroup(r.Ctx, "job", "ab", ""))
				}
				first := r.MustTrigger("job", chronos.TriggerRequest{Group: "ab", At: c.at})
				time.Sleep(time.Second)
				again := chronos.TriggerRequest{Group: "ab", Unique: true, Key: "k"}
				if x := r.MustTrigger("job", again); !x.Duplicate || x.ID != first.ID {
					t.Errorf("while it is unfinished: %+v", x)
				}
				other := chronos.TriggerRequest{Group: "a", Unique: true, At: c.at}
				if both := triggerItems(r, []chronos.TriggerRequest{other, other}); both[0].Duplicate || !both[1].Duplicate || both[0].ID != both[1].ID {
					t.Errorf("two of another group in one call: %+v", both)
				}
				r.Must(r.ResumeGroup(r.Ctx, "job", "ab"))
				time.Sleep(2 * time.Minute)
				if x := r.MustTrigger("job", again); x.Duplicate || r.CountRecords("job") != 3 {
					t.Errorf("after its end: %+v", x)
				}
			})
		})
	}
}

func TestUniqueNeedsAGroupAndNoReplace(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		_, err := r.Trigger(r.Ctx, "job", chronos.TriggerRequest{Unique: true})
		rig.WantField(t, err, "TriggerRequest.Group")
		_, err = r.Trigger(r.Ctx, "job", chronos.TriggerRequest{Unique: true, Group: "a", Replace: true})
		rig.WantField(t, err, "TriggerRequest.Unique")
	})
}
