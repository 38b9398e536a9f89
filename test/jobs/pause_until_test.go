package jobs

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A pause with an end is over at that time, also if nothing ran when it came.
func TestPauseUntil(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:01:30")
		r.Must(r.PauseWith(chronos.WithActor(r.Ctx, "ann"), "job", chronos.PauseOptions{Until: rig.At("00:03:30"), Note: "deployment"}))
		st := r.MustGet("job").State
		if !st.Paused || !st.PausedUntil.Equal(rig.At("00:03:30")) || st.PausedBy != "ann" || st.PauseNote != "deployment" {
			t.Errorf("state %+v", st)
		}
		r.AdvanceTo("00:03:29")
		if !r.MustGet("job").State.Paused {
			t.Error("resumed too early")
		}
		r.AdvanceTo("00:04:30")
		if st := r.MustGet("job").State; st.Paused || !st.PausedUntil.IsZero() {
			t.Errorf("state %+v", st)
		}
		r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: rig.At("00:06:30")}))
		r.StopFor(3 * time.Minute) // the end comes meanwhile
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:08:30")
		r.WantLedger("00:01:00 succeeded", "00:02:00-00:03:00 x2 skipped(paused)", "00:04:00 succeeded", "00:05:00-00:06:00 x2 skipped(paused)", "00:07:00 succeeded", "00:08:00 succeeded")
	})
}

// The newest call decides how long a job is paused.
func TestPauseUntilReplaced(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		for _, id := range []string{"longer", "forever", "resumed", "edited"} {
			r.MustPut(chronos.Job{ID: id, Schedule: chronos.Every(time.Minute)})
			r.Must(r.PauseWith(r.Ctx, id, chronos.PauseOptions{Until: rig.At("00:01:30"), Note: "first"}))
		}
		r.Start()
		r.Must(r.PauseWith(r.Ctx, "longer", chronos.PauseOptions{Until: rig.At("00:02:30"), Note: "second"}))
		r.Must(r.Pause(r.Ctx, "forever", "second"))
		r.Must(r.Resume(r.Ctx, "resumed"))
		r.Must(r.Pause(r.Ctx, "resumed", "second"))
		r.MustPut(chronos.Job{ID: "edited", Schedule: chronos.Every(time.Minute), Description: "another"})
		r.AdvanceTo("00:02:00")
		for id, want := range map[string]bool{"longer": true, "forever": true, "resumed": true, "edited": false} {
			if st := r.MustGet(id).State; st.Paused != want {
				t.Errorf("%s: state %+v", id, st)
			}
		}
		r.AdvanceTo("00:03:30")
		if r.MustGet("longer").State.Paused || !r.MustGet("forever").State.Paused {
			t.Error("the newest call did not count")
		}
		rig.WantError(t, r.PauseWith(r.Ctx, "longer", chronos.PauseOptions{Until: rig.At("00:03:30")}), chronos.ErrInvalid)
		rig.WantError(t, r.PauseWith(r.Ctx, "none", chronos.PauseOptions{Until: rig.At("01:00:00")}), chronos.ErrNotFound)
	})
}

// A job can pause itself after several failures in a row.
func TestPauseAfterFailures(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), PauseAfterFailures: 3})
		r.Start()
		r.AdvanceTo("00:06:30")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:20:30")
		if st := r.MustGet("job").State; !st.Paused || st.Failures != 6 {
			t.Errorf("state %+v", st)
		}
		r.WantStarts("00:01:00 00:02:00 00:03:00 00:07:00 00:08:00 00:09:00")
		_, err := r.Put(r.Ctx, chronos.Job{ID: "both", Handler: "h", PauseOnFailure: true, PauseAfterFailures: 2})
		rig.WantError(t, err, chronos.ErrInvalid)
	})
}

// A caller skips the run that it has seen as the next one, and no other.
func TestSkipRun(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:01:30")
		seen := r.MustGet("job").State.NextDue
		ann := chronos.WithActor(r.Ctx, "ann")
		r.Must(r.SkipRun(ann, "job", seen))
		r.Must(r.SkipRun(ann, "job", seen))
		if st := r.MustGet("job").State; !st.SkipDue.Equal(seen) || !st.NextDue.Equal(seen) {
			t.Errorf("state %+v", st)
		}
		r.StopFor(10 * time.Second) // it outlives a restart
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:02:30")
		rig.WantError(t, r.SkipRun(r.Ctx, "job", seen), chronos.ErrConflict)
		if st := r.MustGet("job").State; !st.SkipDue.IsZero() {
			t.Errorf("state %+v", st)
		}
		r.Must(r.SkipRun(r.Ctx, "job", rig.At("00:03:00")))
		r.Must(r.Resume(r.Ctx, "job")) // takes it back
		r.AdvanceTo("00:03:30")
		rig.WantError(t, r.SkipRun(r.Ctx, "job", rig.At("00:05:00")), chronos.ErrConflict)
		rig.WantError(t, r.SkipRun(r.Ctx, "job", time.Time{}), chronos.ErrInvalid)
		r.WantLedger("00:01:00 succeeded", "00:02:00 skipped(request)", "00:03:00 succeeded")
		for x, err := range r.Executions(r.Ctx, chronos.Query{Job: "job", Status: []chronos.Status{chronos.StatusSkipped}}) {
			if r.Must(err); x.Actor != "ann" {
				t.Errorf("skipped by %q", x.Actor)
			}
		}
	})
}
