package steps

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func TestWrongNames(t *testing.T) {
	x := newExecution(t)
	longest := strings.Repeat("n", 128)
	x.succeed(longest)
	wantMistake(t, errorOf(x.step(longest, nil)), "is used twice")
	wantMistake(t, errorOf(x.step(longest+"n", nil)), "is too long")
	wantMistake(t, errorOf(x.step("", nil)), "needs a name")
	nested := func(ctx context.Context) (int, error) { return 0, x.Sleep(ctx, "inner", 0) }
	wantMistake(t, errorOf(Step(x.ctx, x.Runner, "outer", nested)), `is inside step "outer"`)
}

func TestThousandNames(t *testing.T) {
	earlier := &store.Steps{}
	for i := range 999 {
		earlier.List = append(earlier.List, &store.Step{Name: fmt.Sprint(i)})
	}
	data, err := store.EncodeSteps(earlier)
	if err != nil {
		t.Fatal(err)
	}
	x := newExecution(t)
	x.checkpoint = &store.Checkpoint{Format: store.FormatSteps, Data: data}
	x.nextAttempt()
	wantError(t, errorOf(x.step("takes no room", errBoom)), errBoom)
	x.succeed("last", "0")
	wantMistake(t, errorOf(x.step("beyond", nil)), "is beyond the 1000 steps")
}

func TestStepsAndCheckpointExcludeEachOther(t *testing.T) {
	x := newExecution(t)
	x.succeed("a")
	wantMistake(t, x.ReserveForCheckpoint(), "follows a call of Step")
	x.nextAttempt()
	wantOtherRelease(t, x.ReserveForCheckpoint(), "has steps")

	x = newExecution(t)
	wantError(t, x.ReserveForCheckpoint(), nil)
	wantMistake(t, errorOf(x.step("a", nil)), "follows a call of Checkpoint")
	x.checkpoint = &store.Checkpoint{Format: store.FormatOpaque}
	x.nextAttempt()
	wantOtherRelease(t, errorOf(x.step("a", nil)), "has a checkpoint")
}
