package executions

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// At most two attempts start within ten seconds, whichever job they are of, and a restart
// begins no new period. Other keys and jobs do not wait.
func TestRate(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		limit := chronos.Concurrency{Key: "api", Rate: 2, Per: 10 * time.Second}
		for i := range 5 {
			r.MustPut(chronos.Job{ID: fmt.Sprint("job-", i), Schedule: chronos.Every(time.Minute), Concurrency: limit})
		}
		r.MustPut(chronos.Job{ID: "free", Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:01:05")
		if x := r.MustExecution(r.Ledger("job-4")[0].ID); x.Waiting != chronos.WaitingKey {
			t.Errorf("waits for %q", x.Waiting)
		}
		r.StopFor(time.Second)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:01:59")
		r.WantStarts("00:01:00 00:01:00 00:01:00 00:01:10 00:01:10 00:01:20")
	})
}

// Repeated attempts count, too, and keep their slot while they wait.
func TestRateCountsRetries(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		for _, id := range []string{"a", "b"} {
			r.MustPut(chronos.Job{
				ID: id, Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{MaxAttempts: 3, Initial: time.Second, NoJitter: true},
				Concurrency: chronos.Concurrency{Key: "api", Limit: 1, Rate: 1, Per: time.Minute},
			})
		}
		r.Start()
		r.AdvanceTo("00:10:00")
		r.WantStarts("00:01:00 00:02:00 00:03:00 00:04:00 00:05:00 00:06:00")
	})
}

// A start that is withdrawn does not count: the job starts in time after the edit.
func TestRateAfterEdit(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		job := chronos.Job{Schedule: chronos.Every(time.Hour), Concurrency: chronos.Concurrency{Key: "api", Rate: 1, Per: time.Hour}}
		r.MustPut(job)
		r.Start()
		time.Sleep(time.Hour - 300*time.Millisecond)
		job.Description = "another"
		r.MustPut(job)
		r.AdvanceTo("02:30:00")
		r.WantStarts("01:00:00 02:00:00")
	})
}

func TestRateIsValidated(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, c := range []chronos.Concurrency{
			{Rate: 1}, {Key: "k", Rate: -1}, {Key: "k", Per: time.Minute}, {Key: "k", Rate: 1, Per: time.Millisecond}, {Key: "k", Rate: 1, Per: -1},
		} {
			_, err := r.Put(r.Ctx, chronos.Job{ID: "job", Handler: "h", Concurrency: c})
			rig.WantError(t, err, chronos.ErrInvalid)
		}
		j, err := r.Put(r.Ctx, chronos.Job{ID: "job", Handler: "h", Concurrency: chronos.Concurrency{Key: "k", Rate: 1}})
		if err != nil || j.Concurrency != (chronos.Concurrency{Key: "k", Rate: 1, Per: time.Minute}) {
			t.Errorf("%+v, %v", j.Concurrency, err)
		}
	})
}
