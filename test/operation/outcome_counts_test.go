package operation

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func outcomeCounts(r *rig.Node) (out []string) {
	r.T.Helper()
	synctest.Wait()
	for _, e := range r.Status().Ended {
		text := string(e.Status)
		if e.Reason != "" {
			text += "(" + string(e.Reason) + ")"
		}
		out = append(out, fmt.Sprint(text, " ", e.Count))
	}
	return out
}

// Status counts every instant that has ended, also those that share a row which
// grows step by step, and those whose events are dropped.
func TestStatusEnded(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Second)})
		r.MustPut(chronos.Job{ID: "fails", Handler: "fail"})
		r.MustHandleAs("fail", rig.Fail)
		r.Start()
		r.AdvanceTo("00:00:10")
		x := r.MustTrigger("fails", chronos.TriggerRequest{})
		synctest.Wait()
		if _, err := r.Redrive(r.Ctx, x.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(500 * time.Millisecond)
		rig.WantSame(t, "ended", outcomeCounts(r), []string{"failed 2", "succeeded 10"})
		r.StopFor(25_000 * time.Second)
		r.MustHandle(rig.Succeed)
		r.MustHandleAs("fail", rig.Fail)
		rig.WantSame(t, "ended", outcomeCounts(r), nil)
		slow := r.Events(context.Background())
		instants, counted := 0, make(chan bool)
		fast := r.Events(context.Background())
		go func() {
			defer close(counted)
			for ev := range fast {
				if (ev.Kind == chronos.EventExecutionEnded) != (ev.Instants > 0) || ev.Dropped > 0 {
					t.Errorf("%s: %d instants, %d dropped", ev.Kind, ev.Instants, ev.Dropped)
				}
				instants += ev.Instants
			}
		}()
		r.Start()
		time.Sleep(1000 * time.Second)
		rig.WantSame(t, "ended", outcomeCounts(r), []string{"missed(catch_up) 24999", "succeeded 1001"})
		r.Stop()
		<-counted
		if instants != 26_000 {
			t.Errorf("events account for %d instants", instants)
		}
		if len(slow) != cap(slow) {
			t.Errorf("only %d events: none was dropped", len(slow))
		}
		r.Open()
	})
}

func TestStatusDisk(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		if st := r.Status(); st.DiskFree == 0 || st.DiskTotal < st.DiskFree {
			t.Errorf("%d of %d bytes are free", st.DiskFree, st.DiskTotal)
		}
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		if st := r.Status(); st.DiskFree != 0 || st.DiskTotal != 0 {
			t.Errorf("in memory, %d of %d bytes are free", st.DiskFree, st.DiskTotal)
		}
	})
}
