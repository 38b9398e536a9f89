package operation

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// doomed runs a job whose handler never returns because the process dies, until it is
// not started any more, and at most so often. It gives the last process.
func doomed(r *rig.Node, most int) (last *rig.Node, starts int) {
	for range most {
		begun := make(chan struct{}, 1)
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			begun <- struct{}{}
			<-ctx.Done()
			return ctx.Err()
		})
		r.Start()
		select {
		case <-begun:
			starts++
		case <-time.After(time.Hour):
			return r, starts
		}
		r = r.Crash()
	}
	return r, starts
}

func TestMaxLostEndsACrashLoop(t *testing.T) {
	t.Parallel()
	j := &logbook{}
	rig.OnDisk(t, chronos.Options{Logger: j.logger("local")}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxLost: 3}, PauseOnFailure: true, Schedule: chronos.Every(24 * time.Hour)})
		r.MustTrigger("job", chronos.TriggerRequest{})
		last, starts := doomed(r, 10)
		if starts != 3 {
			t.Errorf("it was started %d times", starts)
		}
		x := last.Ledger("job")[0]
		if x.Status != chronos.StatusLost || x.Reason != chronos.ReasonMaxLost || x.Attempt != 3 {
			t.Errorf("it ended as %s(%s) after %d attempts", x.Status, x.Reason, x.Attempt)
		}
		if !last.MustGet("job").State.Paused {
			t.Error("the job is not paused")
		}
		wantLines(t, withoutIDs(j.about("execution ")),
			"ERROR execution lost; it is not repeated attempts=3 error=the node stopped or was restarted before it could report job=job reason=max_lost")
		last.Stop()
	})
}

// Without a limit it goes on as ever, and the log says once what to do about it.
func TestCrashLoopIsLoggedWithAdvice(t *testing.T) {
	t.Parallel()
	j := &logbook{}
	rig.OnDisk(t, chronos.Options{Logger: j.logger("local")}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.MustTrigger("job", chronos.TriggerRequest{})
		last, starts := doomed(r, 6)
		if starts != 6 {
			t.Errorf("it was started %d times", starts)
		}
		wantLines(t, withoutIDs(j.about("execution ")),
			"ERROR execution keeps losing its process and is repeated; set Job.Retry.MaxLost to limit this count=3 job=job")
		last.Stop()
	})
}

// What a node gives back when it stops is not lost.
func TestMaxLostLeavesOutDrains(t *testing.T) {
	rig.OnDisk(t, chronos.Options{DrainTimeout: time.Second}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxLost: 1}})
		r.MustTrigger("job", chronos.TriggerRequest{})
		for range 3 {
			r.MustHandle(rig.Busy(time.Hour))
			r.Start()
			time.Sleep(time.Second)
			r.StopFor(time.Second)
		}
		r.MustHandle(rig.Succeed)
		r.Start()
		time.Sleep(time.Minute)
		if x := r.Ledger("job")[0]; x.Status != chronos.StatusSucceeded {
			t.Errorf("it is %s(%s)", x.Status, x.Reason)
		}
	})
}

// A node that is cut off loses what it ran like one that is killed.
func TestClusterMaxLost(t *testing.T) {
	t.Parallel()
	chorus(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster, _ *logbook) {
		job := chronos.Job{ID: "job", Handler: "waits", Retry: chronos.Retry{MaxLost: 1}}
		if _, err := c.LeaderNode().Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		x, err := c.LeaderNode().Trigger(t.Context(), "job", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		x, err = c.LeaderNode().Execution(t.Context(), x.ID)
		if err != nil {
			t.Fatal(err)
		}
		c.Net.Isolate("addr-" + x.Node)
		time.Sleep(time.Minute)
		c.Net.Join("addr-" + x.Node)
		time.Sleep(time.Minute)
		synctest.Wait()
		if x, err = c.LeaderNode().Execution(t.Context(), x.ID); err != nil || x.Status != chronos.StatusLost || x.Reason != chronos.ReasonMaxLost {
			t.Errorf("it is %s(%s), %v", x.Status, x.Reason, err)
		}
	})
}
