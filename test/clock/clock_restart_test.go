package clock

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The clock ran ahead by a day, and is right again at the next start. Each fake clock
// begins at the same time, which sets it back.
func TestClockAheadBeforeStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rig.InMemory(t, chronos.Options{Dir: dir}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 * * * *")})
		r.Must(r.Handle("other", rig.Busy(90*time.Minute)))
		r.MustPut(chronos.Job{ID: "after", Handler: "other", Schedule: chronos.After(time.Hour)})
		r.MustPut(chronos.Job{ID: "behind", Handler: "other", Schedule: chronos.Every(time.Hour), Overlap: chronos.OverlapBufferOne})
		r.Start()
		r.AdvanceTo("02:30:00")
		r.StopRun()
		time.Sleep(24 * time.Hour)
		r.Start()
		time.Sleep(time.Hour)
	})
	rig.InMemory(t, chronos.Options{Dir: dir}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Must(r.Handle("other", rig.Succeed))
		r.Start()
		r.AdvanceTo("00:01:00")
		if due := r.MustGet("job").State.NextDue; !due.Equal(rig.At("03:00:00")) {
			t.Errorf("next due %v", due)
		}
		r.AdvanceTo("2 05:30:00")
		if n := len(r.Calls()); n != 24+5-4 { // all but the four that ran
			t.Errorf("%d executions: %s", n, r.StartText())
		}
		seen := map[time.Time]bool{rig.At("01:00:00"): true, rig.At("02:00:00"): true, rig.At("2 02:00:00"): true, rig.At("2 03:00:00"): true}
		for _, x := range r.Calls() {
			if seen[x.Due] {
				t.Errorf("%s ran twice", rig.ClockText(x.Due))
			}
			seen[x.Due] = true
		}
		for _, id := range []string{"after", "behind"} {
			if runs := r.MustGet(id).State.Runs; runs < 24 {
				t.Errorf("%s ran %d times: %+v\n%s", id, runs, r.MustGet(id).State, r.LedgerText(id))
			}
		}
	})
}
