package browsertest

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestFromAParentToAChildThatWaits(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	rows := chronos.Define(s.Scheduler, chronos.Job{ID: "rows", Parallel: 2}, func(ctx context.Context, _ chronos.Execution, waits bool) error {
		if !waits {
			return nil
		}
		if _, err := chronos.Await[int](ctx, "paid", time.Hour); err != nil {
			return err
		}
		_, err := chronos.Await[int](ctx, "<b>approved</b>", 0)
		return err
	})
	s.must(s.Handle("import", func(ctx context.Context, _ chronos.Execution) error {
		_, err := rows.AwaitAll(ctx, "all rows", []bool{false, true}, nil)
		return err
	}))
	s.put(chronos.Job{ID: "import", Handler: "import"})
	parent := s.trigger("import", chronos.TriggerRequest{})[0].ID
	s.reaches(2, chronos.Query{Phase: chronos.PhaseSleeping})
	s.reaches(1, chronos.Query{Stage: chronos.StageSucceeded})

	b.open(s.base, executionPage(parent))
	b.has(".head", "waiting for its children")
	b.has("#story", "Waits for its children all rows")
	b.has("#children", "1 of 2 ended: 1 waiting, 1 succeeded.")
	b.click("#children a")
	b.has("#found", "1 waiting execution")
	b.has(".listhead", "that are children of "+parent)
	b.has("#runs", "waiting for the signal “paid”")
	b.click("#runs tbody th a")
	b.has("#story", "Waits for the signal paid, at most until")
	b.has("#story", "The wait times out")

	for x, err := range s.Executions(t.Context(), chronos.Query{AwaitedBy: parent, Stage: chronos.StageWaiting}) {
		s.must(err)
		s.must(s.Signal(t.Context(), x.ID, "paid", nil))
	}
	b.has("#story", "Waits for the signal <b>approved</b>, without a timeout")
	b.has("#story", "A wait for the signal paid")
	b.lacks("main", "Wakes up")
	b.lacks("main", "Retry now")
	b.quiet()
}
