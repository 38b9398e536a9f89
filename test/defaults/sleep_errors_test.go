package defaults

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func step(ctx context.Context, name string, result func() error) error {
	_, err := chronos.Step(ctx, name, func(context.Context) (struct{}, error) { return struct{}{}, result() })
	return err
}

// failsAtFirst returns a function whose first calls fail.
func failsAtFirst(calls int) func() error {
	return func() error {
		if calls--; calls >= 0 {
			return rig.ErrBoom
		}
		return nil
	}
}

// These handlers go on after a failed step without a fallback, so its error must not end or stall them.
func TestFinalErrorsSpareHealthyHandlers(t *testing.T) {
	check, fetch := failsAtFirst(2), failsAtFirst(1)
	for name, handler := range map[string]chronos.Handler{
		"a poll with a reminder": func(ctx context.Context, x chronos.Execution) error {
			if step(ctx, "check", check) == nil {
				return nil
			}
			if err := step(ctx, "remind once", failsAtFirst(0)); err != nil {
				return err
			}
			return chronos.Sleep(ctx, fmt.Sprint("wait ", x.Attempt), time.Minute)
		},
		"an error of its own after the sleep": func(ctx context.Context, _ chronos.Execution) error {
			if step(ctx, "fetch", fetch) == nil {
				return nil
			}
			if err := chronos.Sleep(ctx, "back off", time.Minute); err != nil {
				return err
			}
			return errors.New("not ready")
		},
		"many long errors": func(ctx context.Context, _ chronos.Execution) error {
			for i := range 900 {
				_ = step(ctx, fmt.Sprintf("notify/%036d", i), func() error { return errors.New(strings.Repeat("x", 200)) })
			}
			return chronos.Sleep(ctx, "wait", time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.PassesMinutes(t)
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(handler)
				r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}})
				r.Start()
				id := r.MustTrigger("job", item(1)).ID
				time.Sleep(10 * time.Minute)
				if x := r.MustExecution(id); x.Status != chronos.StatusSucceeded {
					t.Errorf("%s after %d attempts: %.200s", x.Status, x.Attempt, x.Error)
				}
			})
		})
	}
}

func TestCardStaysDeclinedWhenTheHandlerTakesAnotherPath(t *testing.T) {
	for _, path := range []string{"it fails before the fallback", "it leaves out a sleep"} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			var d diary
			r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
				_ = step(ctx, "card", func() error { d.note("card"); return rig.ErrBoom })
				leavesOut := path == "it leaves out a sleep"
				if !leavesOut && x.Attempt == 2 {
					return errors.New("the database is away")
				}
				if err := step(ctx, "wallet", func() error { d.note("wallet"); return nil }); err != nil {
					return err
				}
				if leavesOut && x.Attempt > 1 {
					return chronos.Sleep(ctx, "review", time.Second)
				}
				return chronos.Sleep(ctx, "packing", time.Second)
			})
			r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 3}})
			r.Start()
			r.MustTrigger("job", item(1))
			time.Sleep(20 * time.Second)
			d.want(t, path, "card wallet")
		})
	}
}
