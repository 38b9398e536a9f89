package executions

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var errDeclined = errors.New("declined")

// fail calls a step that returns err.
func (e *effects) fail(ctx context.Context, name string, err error) error {
	_, err = chronos.Step(ctx, name, func(context.Context) (string, error) {
		e.note(name)
		return "", err
	})
	return err
}

// decline calls a step that fails for good.
func (e *effects) decline(ctx context.Context, name string) error {
	return e.fail(ctx, name, chronos.Permanent(fmt.Errorf("bank: %w", errDeclined)))
}

func TestWhichFailedStepsRunAgain(t *testing.T) {
	t.Parallel()
	nap := func(ctx context.Context) error { return chronos.Sleep(ctx, "nap", time.Second) }
	for _, tc := range []struct {
		name, want string // an execution that fails is redriven once, at "|"
		handler    func(ctx context.Context, e *effects) error
	}{
		{"fallback and sleep", "card wallet", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			return errors.Join(e.run(ctx, "wallet"), nap(ctx))
		}},
		{"fallback is retried", "card wallet wallet | wallet wallet", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			return e.fail(ctx, "wallet", rig.ErrBoom)
		}},
		{"fallback is declined", "card wallet | wallet", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			return e.decline(ctx, "wallet")
		}},
		{"panic after the fallback", "card wallet |", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			panic(e.run(ctx, "wallet"))
		}},
		{"both errors are returned", "card wallet | card wallet", func(ctx context.Context, e *effects) error {
			return errors.Join(e.decline(ctx, "card"), e.decline(ctx, "wallet"))
		}},
		{"another error is returned at once", "card | card", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			return rig.ErrBoom
		}},
		{"a summary of failures", "order card wallet | card wallet", func(ctx context.Context, e *effects) error {
			_ = e.run(ctx, "order")
			_ = e.decline(ctx, "card")
			_ = e.decline(ctx, "wallet")
			return errors.New("2 failed")
		}},
		{"an own error after the fallback", "card wallet |", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			_ = e.run(ctx, "wallet")
			return rig.ErrBoom
		}},
		{"a summary after the fallback", "card wallet post courier | post courier", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			_ = e.run(ctx, "wallet")
			_ = e.decline(ctx, "post")
			_ = e.decline(ctx, "courier")
			return rig.ErrBoom
		}},
		{"the fallback may have paid", "card wallet wallet | wallet wallet", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			_ = e.fail(ctx, "wallet", context.DeadlineExceeded)
			return rig.ErrBoom
		}},
		{"the result of the fallback is too large", "card |", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			_ = stepWith(ctx, "wallet", strings.Repeat("x", 1<<20))
			return rig.ErrBoom
		}},
		{"compensation", "card undo | card", func(ctx context.Context, e *effects) error {
			declined := e.decline(ctx, "card")
			if err := errors.Join(e.run(ctx, "undo"), nap(ctx)); err != nil {
				return err
			}
			return fmt.Errorf("paying: %w", declined)
		}},
		{"several calls", "card card wallet", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			_ = e.decline(ctx, "card")
			return errors.Join(e.run(ctx, "wallet"), nap(ctx))
		}},
		{"a second call succeeds", "card card", func(ctx context.Context, e *effects) error {
			if e.decline(ctx, "card") != nil {
				return errors.Join(e.run(ctx, "card"), nap(ctx))
			}
			return nil
		}},
		{"a second call after a sleep", "card card", func(ctx context.Context, e *effects) error {
			_ = e.decline(ctx, "card")
			return errors.Join(nap(ctx), e.run(ctx, "card"))
		}},
		{"the handler cancels the step", "card card", func(ctx context.Context, e *effects) error {
			shared, cancel := context.WithCancel(ctx)
			defer cancel()
			_, _ = chronos.Step(shared, "card", func(ctx context.Context) (int, error) {
				e.note("card")
				cancel()
				return 0, chronos.Permanent(ctx.Err())
			})
			return nap(ctx)
		}},
		{"a plain error before a sleep", "card", func(ctx context.Context, e *effects) error {
			_ = e.fail(ctx, "card", rig.ErrBoom)
			return nap(ctx)
		}},
		{"a result is too large", "card", func(ctx context.Context, e *effects) error {
			_, err := chronos.Step(ctx, "card", func(context.Context) ([]byte, error) {
				e.note("card")
				return make([]byte, 1<<20), nil
			})
			if err := nap(ctx); err != nil {
				return err
			}
			if !errors.Is(err, chronos.ErrInvalid) {
				return rig.ErrBoom
			}
			return nil
		}},
		{"one error of parallel steps is returned", "part part | part part", func(ctx context.Context, e *effects) error {
			var errs [2]error
			var parts sync.WaitGroup
			for i := range errs {
				parts.Go(func() {
					_, errs[i] = chronos.Step(ctx, fmt.Sprint(i), func(context.Context) (int, error) {
						e.note("part")
						time.Sleep(time.Second)
						return 0, chronos.Permanent(errDeclined)
					})
				})
			}
			parts.Wait()
			return errs[0]
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				var all effects
				job := chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}}
				id := startOne(r, job, func(ctx context.Context, _ chronos.Execution) error { return tc.handler(ctx, &all) })
				x, err := r.Wait(r.Ctx, id)
				r.Must(err)
				if x.Status != chronos.StatusSucceeded {
					all.note("|")
					_, err = r.Redrive(r.Ctx, id)
					r.Must(err)
					awaitEnd(r, id, chronos.StatusFailed)
				}
				all.want(r, tc.want)
			})
		})
	}
}

func TestRedriveAfterAnAttemptThatEndsBeforeTheFallback(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, func(ctx context.Context, x chronos.Execution) error {
			_ = all.decline(ctx, "card")
			if x.Attempt == 2 {
				return rig.ErrBoom
			}
			return errors.Join(all.run(ctx, "wallet"), chronos.Sleep(ctx, "nap", time.Second))
		})
		awaitEnd(r, id, chronos.StatusFailed)
		_, err := r.Redrive(r.Ctx, id)
		r.Must(err)
		awaitEnd(r, id, chronos.StatusSucceeded)
		all.want(r, "card wallet")
	})
}

func TestRedriveOnceTheHandlerReturnsTheError(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, func(ctx context.Context, x chronos.Execution) error {
			declined := all.decline(ctx, "card")
			_ = all.run(ctx, "notify")
			if x.Attempt == 1 {
				return rig.ErrBoom
			}
			return declined
		})
		for range 2 {
			awaitEnd(r, id, chronos.StatusFailed)
			all.note("|")
			_, err := r.Redrive(r.Ctx, id)
			r.Must(err)
		}
		awaitEnd(r, id, chronos.StatusFailed)
		all.want(r, "card notify | | card")
	})
}

func TestCrashDuringAFallback(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		handler := func(ctx context.Context, x chronos.Execution) error {
			err := all.decline(ctx, "card")
			if !errors.Is(err, errDeclined) || errors.Is(err, rig.ErrBoom) || err.Error() != `step "card": bank: declined` {
				r.T.Errorf("attempt %d gets %v", x.Attempt, err)
			}
			_, err = chronos.Step(ctx, "wallet", func(ctx context.Context) (int, error) {
				all.note("wallet")
				return 0, rig.Busy(time.Minute)(ctx, x)
			})
			return err
		}
		id := startOne(r, chronos.Job{}, handler)
		time.Sleep(time.Second)
		after := r.Crash()
		defer after.Stop()
		if steps, err := after.Steps(r.Ctx, id); err != nil || len(steps) != 1 || !steps[0].Failed {
			r.T.Errorf("the steps are %+v (%v)", steps, err)
		}
		after.MustHandle(handler)
		after.Start()
		awaitEnd(after, id, chronos.StatusSucceeded)
		all.want(after, "card wallet wallet")
	})
}

func TestLongErrorsLeaveRoomForResults(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		long := chronos.Permanent(fmt.Errorf("\xff%s: %w", strings.Repeat("ä", 200_000), errDeclined))
		id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
			for _, name := range []string{"a", "b"} {
				if !errors.Is(all.fail(ctx, name, long), errDeclined) {
					return rig.ErrBoom
				}
			}
			return errors.Join(stepWith(ctx, "large", strings.Repeat("x", 255<<10)), chronos.Sleep(ctx, "nap", time.Second))
		})
		awaitEnd(r, id, chronos.StatusSucceeded)
		all.want(r, "a b")
	})
}

// bankCode matches errDeclined without wrapping it.
type bankCode int

func (c bankCode) Error() string        { return fmt.Sprint("code ", int(c)) }
func (c bankCode) Is(target error) bool { return target == errDeclined }

func TestStoredErrorOfAnOwnType(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
			err := all.fail(ctx, "card", chronos.Permanent(bankCode(51)))
			if code := bankCode(0); !errors.Is(err, errDeclined) || !errors.As(err, &code) || code != 51 {
				return rig.ErrBoom
			}
			return chronos.Sleep(ctx, "nap", time.Second)
		})
		awaitEnd(r, id, chronos.StatusSucceeded)
		all.want(r, "card")
	})
}

type refusedError struct{ reason, advice string }

func (e *refusedError) Error() string { return "refused: " + e.reason }

func TestStoredErrorWithUnexportedFields(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
			err := all.fail(ctx, "card", chronos.Permanent(&refusedError{"no funds", "wallet"}))
			var refused *refusedError
			if !errors.As(err, &refused) {
				return err
			}
			return errors.Join(all.run(ctx, refused.advice), chronos.Sleep(ctx, "nap", time.Second), all.run(ctx, "ship"))
		})
		awaitEnd(r, id, chronos.StatusSucceeded)
		all.want(r, "card wallet ship")
	})
}
