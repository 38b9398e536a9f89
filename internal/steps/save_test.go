package steps

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

func TestSlowSaveReplacesNoNewerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExecution(t)
		x.Node.Save = func(ctx context.Context, number uint64, data []byte) error {
			if number == 1 {
				time.Sleep(time.Second)
			}
			return x.save(ctx, number, data)
		}
		var parallel sync.WaitGroup
		for _, name := range []string{"a", "b"} {
			parallel.Go(func() {
				wantError(t, errorOf(Step(x.ctx, x.Runner, name, func(context.Context) (int, error) { return 0, nil })), nil)
			})
		}
		parallel.Wait()
		x.nextAttempt()
		x.succeed("a", "b")
		x.wantRan()
	})
}

func TestErrorsGiveWayToResults(t *testing.T) {
	x := newExecution(t)
	saveKiB := func(name string, n int) error {
		return errorOf(Step(x.ctx, x.Runner, name, func(context.Context) (string, error) { return strings.Repeat("r", n<<10), nil }))
	}
	wordy := errors.New(strings.Repeat("e", 4<<10))
	wantError(t, errorOf(x.step("wordy", dispatch.Permanent(wordy))), wordy)
	wantError(t, saveKiB("fits", 254), nil)
	wantMistake(t, saveKiB("too large", 2), "at most 262144 are allowed")
	x.succeed("small")

	x.nextAttempt()
	if _, err := x.step("wordy", nil); !errors.Is(err, wordy) || len(err.Error()) != 200 {
		t.Errorf("the stored error is %v", err)
	}
}

func TestStepsInAnUnknownFormatGoToAnotherNode(t *testing.T) {
	x := newExecution(t)
	x.checkpoint = &store.Checkpoint{Format: 99}
	x.nextAttempt()
	wantError(t, errorOf(x.step("a", nil)), errUndecodable)
	x.wantRan()
}
