package operation

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A longWorkflow takes a step each second. Its steps fill several records.
type longWorkflow struct {
	runs   [120]int // of each step
	failAt int      // the step before which the handler fails once
}

func (w *longWorkflow) handle(ctx context.Context, x chronos.Execution) error {
	for i := range w.runs {
		if i > 0 && i == w.failAt {
			w.failAt = 0
			return rig.ErrBoom
		}
		want := fmt.Sprint(x.Group, i, strings.Repeat(".", 200))
		got, err := chronos.Step(ctx, fmt.Sprint(i), func(ctx context.Context) (string, error) {
			if err := rig.Busy(time.Second)(ctx, x); err != nil {
				return "", err
			}
			w.runs[i]++
			return want, nil
		})
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("step %d returns %q", i, got)
		}
	}
	return nil
}

// start triggers the workflow for Ada, and returns its ID after 80 steps, or its failure.
func (w *longWorkflow) start(r *rig.Node) string {
	r.MustHandle(w.handle)
	r.MustPut(chronos.Job{})
	r.Start()
	id := r.MustTrigger("job", chronos.TriggerRequest{Group: ada}).ID
	time.Sleep(80500 * time.Millisecond)
	return id
}

// wantSuccess lets the workflow end. The steps before repeated must have run twice, and the others once.
func (w *longWorkflow) wantSuccess(r *rig.Node, id string, repeated int) {
	r.T.Helper()
	time.Sleep(5 * time.Minute)
	want := slices.Repeat([]int{1}, len(w.runs))
	copy(want, slices.Repeat([]int{2}, repeated))
	if x := r.MustExecution(id); x.Status != chronos.StatusSucceeded || !slices.Equal(w.runs[:], want) {
		r.T.Errorf("it is %s (%s), and its steps have run %v times", x.Status, x.Error, w.runs)
	}
	if kinds := inBackup(r.T, r.Scheduler, "....."); len(kinds) > 0 {
		r.T.Errorf("results are left in %v", kinds)
	}
}

func TestLongWorkflowContinuesAfterARestore(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{DrainTimeout: time.Millisecond}, func(r *rig.Node) {
		var w longWorkflow
		id := w.start(r)
		steps, err := r.Steps(r.Ctx, id)
		if err != nil || len(steps) != 80 || steps[0].Name != "0" || steps[79].Name != "79" {
			r.T.Errorf("it lists %v (%v)", steps, err)
		}
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.StopFor(time.Minute)
		r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: true}))
		r.MustHandle(w.handle)
		r.Start()
		w.wantSuccess(r, id, 0)
	})
}

func TestLongWorkflowIsRedriven(t *testing.T) {
	t.Parallel()
	for startOver, repeated := range map[bool]int{false: 0, true: 70} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			w := longWorkflow{failAt: 70}
			id := w.start(r)
			_, err := r.RedriveWith(r.Ctx, id, chronos.RedriveOptions{StartOver: startOver})
			r.Must(err)
			w.wantSuccess(r, id, repeated)
		})
	}
}

func TestEraseRemovesAllOfALongWorkflow(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		new(longWorkflow).start(r)
		if kinds := inBackup(r.T, r.Scheduler, ada); !slices.Contains(kinds, "checkpoints") {
			r.T.Fatalf("before the erasure, the address is only in %v", kinds)
		}
		mustErase(r.T, r.Ctx, r.Scheduler, ada, 1)
		time.Sleep(time.Minute)
		if kinds := inBackup(r.T, r.Scheduler, ada); len(kinds) > 0 {
			r.T.Errorf("the address is still in %v", kinds)
		}
	})
}
