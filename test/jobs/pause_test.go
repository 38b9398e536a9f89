package jobs

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestPauseAndResume(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		r.AdvanceTo("00:01:30")
		ann := chronos.WithActor(r.Ctx, "ann")
		r.Must(r.Pause(ann, "job", "too loud"))
		r.Must(r.Pause(chronos.WithActor(r.Ctx, "bob"), "job", "again")) // changes nothing
		st := r.MustGet("job").State
		if !st.Paused || st.PausedBy != "ann" || st.PauseNote != "too loud" || !st.PausedAt.Equal(rig.At("00:01:30")) || !st.NextDue.IsZero() {
			t.Errorf("state %+v", st)
		}
		r.MustTrigger("job", chronos.TriggerRequest{}) // works while paused
		r.AdvanceTo("00:03:30")
		r.StopFor(2 * time.Minute) // a pause outlives a restart
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:06:30")
		r.Must(r.Resume(r.Ctx, "job"))
		r.Must(r.Resume(r.Ctx, "job"))
		st = r.MustGet("job").State
		if st.Paused || st.PausedBy != "" || st.PauseNote != "" || !st.PausedAt.IsZero() || !st.NextDue.Equal(rig.At("00:07:00")) {
			t.Errorf("state %+v", st)
		}
		r.AdvanceTo("00:08:30")
		// Nothing of the pause is fired after it.
		r.WantLedger("00:01:00 succeeded", "trigger 00:01:30 succeeded", "00:02:00-00:06:00 x5 skipped(paused)", "00:07:00 succeeded", "00:08:00 succeeded")
		r.WantStarts("00:01:00 00:01:30 00:07:00 00:08:00")
	})
}

func TestPauseHoldsTheRetryOfARun(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), Retry: chronos.Retry{MaxAttempts: 2, Initial: 30 * time.Second, NoJitter: true}})
		r.Start()
		r.AdvanceTo("00:01:10")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:10:00")
		r.WantStarts("00:01:00")
		r.AdvanceTo("00:10:30")
		r.Must(r.Resume(r.Ctx, "job"))
		r.WantStarts("00:01:00 00:10:30")
	})
}

// A buffered run waits for the resume.
func TestPauseWithBuffered(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(100 * time.Second))
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), Overlap: chronos.OverlapBufferOne})
		r.Start()
		r.AdvanceTo("00:02:10")
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:10:30")
		r.Must(r.Resume(r.Ctx, "job"))
		r.WantLedger("00:01:00 succeeded", "00:02:00 running", "00:03:00-00:10:00 x8 skipped(paused)")
	})
}

func TestPauseBySelector(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		for _, j := range []chronos.Job{
			{ID: "a", Labels: map[string]string{"team": "x", "env": "prod"}},
			{ID: "b", Labels: map[string]string{"team": "x", "env": "test"}},
			{ID: "c", Labels: map[string]string{"team": "y", "env": "prod"}},
			{ID: "d"},
		} {
			j.Schedule = chronos.Every(time.Hour)
			r.MustPut(j)
		}
		paused := func() string {
			out := ""
			for j, err := range r.Jobs(r.Ctx, nil) {
				r.Must(err)
				if j.State.Paused {
					out += j.ID
				}
			}
			return out
		}
		step := func(want int, state string, n int, err error) {
			t.Helper()
			r.Must(err)
			if n != want || paused() != state {
				t.Errorf("counted %d, want %d; paused %q, want %q", n, want, paused(), state)
			}
		}
		n, err := r.PauseAll(r.Ctx, chronos.Selector{"team": "x"}, "note")
		step(2, "ab", n, err)
		n, err = r.PauseAll(r.Ctx, chronos.Selector{"env": "prod"}, "note")
		step(1, "abc", n, err)
		n, err = r.ResumeAll(r.Ctx, chronos.Selector{"env": "prod", "team": "x"})
		step(1, "bc", n, err)
		n, err = r.PauseAll(r.Ctx, nil, "all")
		step(2, "abcd", n, err)
		n, err = r.PauseAll(r.Ctx, chronos.Selector{"nobody": ""}, "all")
		step(0, "abcd", n, err)
		n, err = r.ResumeAll(r.Ctx, nil)
		step(4, "", n, err)
	})
}

// A job that was paused when its last run ended is removed when it is resumed.
func TestPauseAndRemoveAfter(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), RemoveAfter: true, PauseOnFailure: true})
		r.Start()
		r.AdvanceTo("00:02:00")
		if !r.MustGet("job").State.Paused {
			t.Error("not paused")
		}
		r.Must(r.Resume(r.Ctx, "job"))
		_, err := r.Get(r.Ctx, "job")
		rig.WantError(t, err, chronos.ErrNotFound)
		r.WantLedger("00:01:00 failed")
	})
}

// A one-shot whose instant falls into a pause does not run afterwards.
func TestPauseOverAOneShot(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:10:00"))})
		r.Start()
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:20:00")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:30:00")
		r.WantLedger("00:10:00 succeeded")
		if st := r.MustGet("job").State; !st.Exhausted {
			t.Errorf("state %+v", st)
		}
	})
}

// Many jobs are paused and resumed in few commits.
func TestPauseAllSharesCommits(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		jobs := make([]chronos.Job, 1000)
		for i := range jobs {
			jobs[i] = chronos.Job{ID: fmt.Sprintf("job-%04d", i), Handler: "h", Schedule: chronos.Every(time.Hour)}
		}
		if _, err := r.PutAll(r.Ctx, jobs); err != nil {
			t.Fatal(err)
		}
		for _, all := range []func() (int, error){
			func() (int, error) { return r.PauseAll(r.Ctx, nil, "") }, func() (int, error) { return r.ResumeAll(r.Ctx, nil) },
		} {
			before := r.Status().AppliedIndex
			n, err := all()
			if entries := r.Status().AppliedIndex - before; err != nil || n != 1000 || entries > 300 {
				t.Errorf("%d jobs in %d entries: %v", n, entries, err)
			}
		}
	})
}
