package operation

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const lateNil = "handler returned nil after its context ended"

// quitWithNil is a handler that gives up its work when its context ends, and does not say so.
func quitWithNil(ctx context.Context, _ chronos.Execution) error {
	<-ctx.Done()
	return nil
}

func TestLogWarnsOfNilAfterTheContextEnded(t *testing.T) {
	t.Parallel()
	wait := func(*rig.Node, string) { time.Sleep(2 * time.Minute) }
	stop := func(r *rig.Node, _ string) { _ = r.EndRun() }
	cancel := func(r *rig.Node, id string) { r.Must(r.Cancel(r.Ctx, id)) }
	for name, c := range map[string]struct {
		handler      chronos.Handler
		job, item    time.Duration // the timeouts
		end          func(r *rig.Node, id string)
		status       chronos.Status
		warningGives string // the reason; "" if there is no warning
	}{
		"a stop":                     {quitWithNil, 0, 0, stop, chronos.StatusSucceeded, "stop"},
		"the job's timeout":          {quitWithNil, time.Minute, 0, wait, chronos.StatusSucceeded, "timeout"},
		"the item's timeout":         {quitWithNil, 0, time.Minute, wait, chronos.StatusSucceeded, "timeout"},
		"an ignored timeout":         {rig.IgnoreContext(70*time.Second, nil), time.Minute, 0, wait, chronos.StatusSucceeded, "timeout"},
		"the advice, at a stop":      {rig.Busy(time.Hour), 0, 0, stop, chronos.StatusPending, ""},
		"the advice, at a timeout":   {rig.Busy(time.Hour), time.Minute, 0, wait, chronos.StatusTimedOut, ""},
		"done before the timeout":    {rig.Busy(59 * time.Second), time.Minute, 0, wait, chronos.StatusSucceeded, ""},
		"done during the drain":      {rig.Busy(5 * time.Second), 0, 0, stop, chronos.StatusSucceeded, ""},
		"stuck, so nil is no result": {rig.IgnoreContext(100*time.Second, nil), time.Minute, 0, wait, chronos.StatusTimedOut, ""},
		"Cancel":                     {quitWithNil, time.Minute, 0, cancel, chronos.StatusSucceeded, ""},
		"Cancel before the timeout":  {rig.IgnoreContext(10*time.Second, nil), 5 * time.Second, 0, cancel, chronos.StatusSucceeded, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var book logbook
			rig.InMemory(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
				r.MustHandle(c.handler)
				r.MustPut(chronos.Job{Timeout: c.job})
				r.Start()
				x := r.MustTrigger("job", chronos.TriggerRequest{Timeout: c.item, Payload: []byte("secret")})
				time.Sleep(time.Second)
				c.end(r, x.ID)
				time.Sleep(time.Minute)
				if got := r.MustExecution(x.ID).Status; got != c.status {
					t.Errorf("the status is %s, want %s", got, c.status)
				}
				var want []string
				if c.warningGives != "" {
					want = append(want, fmt.Sprintf("WARN %s; the execution counts as succeeded execution=%s job=job reason=%s", lateNil, x.ID, c.warningGives))
				}
				wantLines(t, book.about(lateNil), want...)
			})
		})
	}
}

func TestCloseWarnsOfLateNilOnceForEachJob(t *testing.T) {
	t.Parallel()
	var book logbook
	rig.InMemory(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
		r.MustHandle(quitWithNil)
		for _, job := range []string{"a", "b"} {
			r.MustPut(chronos.Job{ID: job, Parallel: 8})
			for range 8 {
				r.MustTrigger(job, chronos.TriggerRequest{})
			}
		}
		r.Start()
		r.Stop()
		if lines := book.about(lateNil); len(lines) != 2 || lines[0].fields["job"] == lines[1].fields["job"] {
			t.Errorf("the log says %v", lines)
		}
	})
}

// The result of a node that has lost its lease does not count, and another node repeats the attempt.
func TestNilAfterALostLeaseGetsNoWarning(t *testing.T) {
	t.Parallel()
	var book logbook
	rig.WithNodes(t, clusterWithLogbook(&book), func(t *testing.T, c *rig.Cluster) {
		node := c.Follower()
		causes := make(chan error, 1)
		err := c.Nodes[node].Handle("quits", func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return nil
		})
		rig.WantError(t, err, nil)
		c.MustPut(chronos.Job{ID: "job", Handler: "quits"})
		_, err = c.LeaderNode().Trigger(t.Context(), "job", chronos.TriggerRequest{})
		rig.WantError(t, err, nil)
		time.Sleep(2 * time.Second)
		c.Net.Isolate("addr-" + node)
		rig.WantError(t, <-causes, chronos.ErrRevoked)
		wantLines(t, book.about(lateNil))
		c.Kill(node)
	})
}

func clusterWithLogbook(book *logbook) func(*testing.T) *rig.Cluster {
	return func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.Logger = book.logger(o.Node) }
		return c
	}
}
