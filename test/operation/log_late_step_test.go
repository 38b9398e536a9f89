package operation

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const lateStep = "step returned nil after its context ended"

// withSteps returns a handler whose first step calls work.
func withSteps(work chronos.Handler) chronos.Handler {
	return func(ctx context.Context, x chronos.Execution) error {
		_, err := chronos.Step(ctx, "convert", func(ctx context.Context) (string, error) { return "secret", work(ctx, x) })
		if err != nil {
			return err
		}
		_, err = chronos.Step(ctx, "mail", func(ctx context.Context) (bool, error) { return true, rig.Busy(time.Hour)(ctx, x) })
		return err
	}
}

func TestLogWarnsOfAStepStoredAfterTheContextEnded(t *testing.T) {
	t.Parallel()
	wait := func(*rig.Node, string) { time.Sleep(2 * time.Minute) }
	stop := func(r *rig.Node, _ string) { _ = r.EndRun() }
	cancel := func(r *rig.Node, id string) { r.Must(r.Cancel(r.Ctx, id)) }
	for name, c := range map[string]struct {
		work         chronos.Handler
		timeout      time.Duration
		end          func(r *rig.Node, id string)
		isStored     bool
		warningGives string // the reason; "" if there is no warning
	}{
		"a stop":                     {quitWithNil, 0, stop, true, "stop"},
		"a timeout":                  {quitWithNil, time.Minute, wait, true, "timeout"},
		"an ignored timeout":         {rig.IgnoreContext(70*time.Second, nil), time.Minute, wait, true, "timeout"},
		"the advice, at a stop":      {rig.Busy(time.Hour), 0, stop, false, ""},
		"the advice, at a timeout":   {rig.Busy(time.Hour), time.Minute, wait, false, ""},
		"done before the timeout":    {rig.Busy(59 * time.Second), time.Minute, wait, true, ""},
		"done during the drain":      {rig.Busy(5 * time.Second), 0, stop, true, ""},
		"stuck, so nil is no result": {rig.IgnoreContext(100*time.Second, nil), time.Minute, wait, false, ""},
		"Cancel":                     {quitWithNil, time.Minute, cancel, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var book logbook
			rig.InMemory(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
				r.MustHandle(withSteps(c.work))
				r.MustPut(chronos.Job{Timeout: c.timeout})
				r.Start()
				x := r.MustTrigger("job", chronos.TriggerRequest{})
				time.Sleep(time.Second)
				c.end(r, x.ID)
				time.Sleep(time.Minute)
				saved, err := r.Steps(r.Ctx, x.ID)
				r.Must(err)
				if isStored := len(saved) > 0; isStored != c.isStored {
					t.Errorf("the stored steps are %v", saved)
				}
				var want []string
				if c.warningGives != "" {
					want = append(want, fmt.Sprintf("WARN %s; the step counts as done execution=%s job=job reason=%s step=convert", lateStep, x.ID, c.warningGives))
				}
				wantLines(t, book.about(lateStep), want...)
			})
		})
	}
}

func TestCloseWarnsOfLateStepsOnceForAJob(t *testing.T) {
	t.Parallel()
	var book logbook
	rig.InMemory(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
		r.MustHandle(withSteps(quitWithNil))
		r.MustPut(chronos.Job{Parallel: 8})
		for range 8 {
			r.MustTrigger("job", chronos.TriggerRequest{})
		}
		r.Start()
		r.Stop()
		if lines := book.about(lateStep); len(lines) != 1 {
			t.Errorf("the log says %v", lines)
		}
	})
}
