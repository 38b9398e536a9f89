package executions

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestRetryBackoff(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for _, tc := range []struct {
		name    string
		retry   chronos.Retry
		handler chronos.Handler
		starts  string
		row     string
	}{
		{"none by default", chronos.Retry{}, rig.Fail, "00:01:00", "00:01:00 failed"},
		{"defaults", chronos.Retry{MaxAttempts: 4, NoJitter: true}, rig.Fail,
			"00:01:00 00:01:01 00:01:03 00:01:07", "00:01:00 failed #4"},
		{"multiplier and cap", chronos.Retry{MaxAttempts: 5, Initial: 10 * time.Second, Multiplier: 3, Max: time.Minute, NoJitter: true}, rig.Fail,
			"00:01:00 00:01:10 00:01:40 00:02:40 00:03:40", "00:01:00 failed #5"},
		{"constant", chronos.Retry{MaxAttempts: 3, Initial: 7 * time.Second, Multiplier: 1, NoJitter: true}, rig.Fail,
			"00:01:00 00:01:07 00:01:14", "00:01:00 failed #3"},
		{"max elapsed", chronos.Retry{MaxAttempts: 100, Initial: 10 * time.Second, MaxElapsed: 90 * time.Second, NoJitter: true}, rig.Fail,
			"00:01:00 00:01:10 00:01:30 00:02:10", "00:01:00 failed #4"},
		{"max elapsed alone", chronos.Retry{MaxElapsed: time.Hour}, rig.Fail, "00:01:00", "00:01:00 failed"},
		{"a first delay above the default cap", chronos.Retry{MaxAttempts: 2, Initial: 2 * time.Hour, NoJitter: true}, rig.Fail,
			"00:01:00 02:01:00", "00:01:00 failed #2"},
		{"permanent", chronos.Retry{MaxAttempts: 5, NoJitter: true},
			func(context.Context, chronos.Execution) error {
				return fmt.Errorf("wrapped: %w", chronos.Permanent(rig.ErrBoom))
			},
			"00:01:00", "00:01:00 failed"},
		{"retry after", chronos.Retry{MaxAttempts: 3, NoJitter: true},
			func(context.Context, chronos.Execution) error { return chronos.RetryAfter(time.Minute, rig.ErrBoom) },
			"00:01:00 00:02:00 00:03:00", "00:01:00 failed #3"},
		{"retry after, negative", chronos.Retry{MaxAttempts: 2, NoJitter: true},
			func(context.Context, chronos.Execution) error { return chronos.RetryAfter(-time.Minute, rig.ErrBoom) },
			"00:01:00 00:01:00", "00:01:00 failed #2"},
		{"retry after, beyond all time", chronos.Retry{MaxAttempts: 2, NoJitter: true},
			func(context.Context, chronos.Execution) error { return chronos.RetryAfter(1<<63-1, rig.ErrBoom) },
			"00:01:00", "00:01:00 pending[instant]"},
		{"a snooze does not count", chronos.Retry{MaxAttempts: 2, NoJitter: true},
			func(_ context.Context, x chronos.Execution) error {
				if x.Attempt <= 3 {
					return chronos.RetryAfter(time.Minute, nil)
				}
				return rig.ErrBoom
			}, "00:01:00 00:02:00 00:03:00 00:04:00 00:04:01", "00:01:00 failed #5"},
		{"success ends it", chronos.Retry{MaxAttempts: 5, NoJitter: true},
			func(_ context.Context, x chronos.Execution) error {
				if x.Attempt < 3 {
					return rig.ErrBoom
				}
				return nil
			}, "00:01:00 00:01:01 00:01:03", "00:01:00 succeeded #3"},
		{"a payload that does not decode", chronos.Retry{MaxAttempts: 5, NoJitter: true},
			chronos.JSON(func(context.Context, chronos.Execution, int) error { return nil }),
			"00:01:00", "00:01:00 failed"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(tc.handler)
				r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), Retry: tc.retry, Payload: []byte("{")})
				r.Start()
				r.AdvanceTo("05:00:00")
				r.WantStarts(tc.starts)
				r.WantLedger(tc.row)
			})
		})
	}
}

// The delay is capped whatever the number of the attempt (river #1402: 310
// failures made it overflow).
func TestRegressionRiver1402BackoffCapped(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{
			Schedule: chronos.At(rig.At("00:01:00")),
			Retry:    chronos.Retry{MaxAttempts: 1100, Multiplier: 10, Max: time.Minute, NoJitter: true},
		})
		r.Start()
		time.Sleep(310 * time.Minute)
		n := len(r.Calls())
		time.Sleep(10 * time.Minute)
		if n < 300 || len(r.Calls()) != n+10 {
			t.Errorf("%d attempts, and %d ten minutes later", n, len(r.Calls()))
		}
		time.Sleep(24 * time.Hour)
		rows := r.Ledger("job")
		if len(rows) != 1 || rows[0].Status != chronos.StatusFailed || rows[0].Attempt != 1100 {
			t.Errorf("ledger %v", r.LedgerText("job"))
		}
		x := rows[0]
		if len(x.Attempts)+x.Elided != 1100 || x.Attempts[0].Number != 1 || x.Attempts[len(x.Attempts)-1].Number != 1100 {
			t.Errorf("%d attempts kept, %d elided, first %d", len(x.Attempts), x.Elided, x.Attempts[0].Number)
		}
	})
}

// Full jitter: between nothing and the whole delay, and not always the same.
func TestRetryJitter(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{
			Schedule: chronos.At(rig.At("00:01:00")),
			Retry:    chronos.Retry{MaxAttempts: 50, Initial: time.Minute, Multiplier: 1},
		})
		r.Start()
		r.AdvanceTo("03:00:00")
		times := r.CallTimes()
		if len(times) != 50 {
			t.Fatalf("%d attempts", len(times))
		}
		seen := map[time.Duration]bool{}
		for i := 1; i < len(times); i++ {
			d := times[i].Sub(times[i-1])
			if d < 0 || d > time.Minute {
				t.Errorf("delay %v", d)
			}
			seen[d] = true
		}
		if len(seen) < 40 {
			t.Errorf("only %d different delays", len(seen))
		}
	})
}

// The instant of the next attempt survives a restart, and so does the ID.
func TestRetryOverRestart(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{
			Schedule: chronos.At(rig.At("00:01:00")), Payload: []byte("mine"),
			Retry: chronos.Retry{MaxAttempts: 3, Initial: time.Hour, NoJitter: true},
		})
		r.Start()
		r.AdvanceTo("00:30:00")
		r.WantLedger("00:01:00 pending[instant]")
		if x := r.Ledger("job")[0]; !x.ReadyAt.Equal(rig.At("01:01:00")) || x.Error != "boom" || x.Attempt != 1 {
			t.Errorf("row %+v", x)
		}
		r.StopFor(10 * time.Minute)
		r.MustHandle(rig.Fail)
		r.Start()
		r.AdvanceTo("02:00:00") // the third attempt is due at 03:01
		r.StopFor(3 * time.Hour)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.WantStarts("00:01:00 01:01:00 05:00:00")
		calls := r.Calls()
		for i, x := range calls {
			if x.ID != calls[0].ID || x.Attempt != i+1 || string(x.Payload) != "mine" || !x.Due.Equal(rig.At("00:01:00")) {
				t.Errorf("call %d: %+v", i, x)
			}
			if i > 0 && x.FencingToken <= calls[i-1].FencingToken {
				t.Errorf("token %d after %d", x.FencingToken, calls[i-1].FencingToken)
			}
		}
		r.WantLedger("00:01:00 succeeded #3")
	})
}

// What is exhausted can be listed and run again, under its own ID.
func TestRetryRedrive(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		broken := true
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if broken {
				return rig.ErrBoom
			}
			return nil
		})
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute).Until(rig.At("00:03:00")), Retry: chronos.Retry{MaxAttempts: 2, NoJitter: true}})
		r.Start()
		r.AdvanceTo("00:10:00")
		var dead []string
		for x, err := range r.Executions(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusFailed}}) {
			r.Must(err)
			dead = append(dead, x.ID)
		}
		if len(dead) != 3 {
			t.Fatalf("%d exhausted executions", len(dead))
		}
		x, err := r.Redrive(r.Ctx, dead[0])
		r.Must(err)
		if x.ID != dead[0] || x.Final() {
			t.Errorf("redriven %+v", x)
		}
		r.AdvanceTo("00:11:00")
		r.WantLedger("00:01:00 failed #2", "00:02:00 failed #2", "00:03:00 failed #4")
		broken = false
		_, err = r.Redrive(r.Ctx, dead[0])
		r.Must(err)
		x, err = r.Wait(r.Ctx, dead[0])
		r.Must(err)
		if x.Status != chronos.StatusSucceeded || x.Attempt != 5 {
			t.Errorf("redriven %+v", x)
		}
		_, err = r.Redrive(r.Ctx, dead[0])
		rig.WantError(t, err, chronos.ErrConflict)
		if st := r.MustGet("job").State; st.Unfinished != 0 || st.Runs != 3 || st.Failures != 0 {
			t.Errorf("state %+v", st)
		}
	})
}

// PauseOnFailure waits for the whole chain of retries.
func TestRetryPauseOnFailure(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), PauseOnFailure: true, Retry: chronos.Retry{MaxAttempts: 3, NoJitter: true}})
		r.Start()
		r.AdvanceTo("00:01:02")
		if r.MustGet("job").State.Paused {
			t.Error("paused before the chain is over")
		}
		r.AdvanceTo("00:05:30")
		st := r.MustGet("job").State
		if !st.Paused || st.PausedBy == "" || !strings.Contains(st.PauseNote, "failed") {
			t.Errorf("state %+v", st)
		}
		r.Must(r.Resume(r.Ctx, "job"))
		r.WantLedger("00:01:00 failed #3", "00:02:00-00:05:00 x4 skipped(paused)")
	})
}

// Errors whose own methods panic, and endless ones, are still errors.
func TestRetryHostileErrors(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		errs := []error{panickyError{}, errors.New(strings.Repeat("x", 1<<20)), errors.New("bad \xff utf8 \x00")}
		r.MustHandle(func(_ context.Context, x chronos.Execution) error { return errs[x.Attempt-1] })
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{MaxAttempts: 3, NoJitter: true}})
		r.Start()
		r.AdvanceTo("00:10:00")
		r.WantLedger("00:01:00 failed #3")
		for _, a := range r.Ledger("job")[0].Attempts {
			if a.Error == "" || len(a.Error) > 8<<10 {
				t.Errorf("error of %d bytes", len(a.Error))
			}
		}
	})
}

type panickyError struct{}

func (panickyError) Error() string { panic("no text") }

// An execution waited behind another one until shortly before its start deadline,
// and failed at once. The deadline, which holds for the first attempt only, is still
// on the planner's mind when the next attempt comes due.
func TestRetryBeforeTheDeadlineIsOver(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		first := true
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if first {
				first = false
				time.Sleep(1500 * time.Millisecond)
				return nil
			}
			if x.Attempt == 1 {
				return rig.ErrBoom
			}
			return nil
		})
		r.MustPut(chronos.Job{
			Overlap: chronos.OverlapBufferAll, StartDeadline: 2 * time.Second,
			Retry: chronos.Retry{MaxAttempts: 2, Initial: 100 * time.Millisecond, NoJitter: true},
		})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		second := r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Hour)
		if x := r.MustExecution(second.ID); x.Status != chronos.StatusSucceeded || x.Attempt != 2 {
			t.Errorf("an hour later: %+v", x)
		}
	})
}

func TestHandlerReadsItsEarlierAttemptsFromTheScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var given, read chronos.Execution
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
			job := chronos.Job{ID: "mail", RunAtStart: true, Retry: chronos.Retry{MaxAttempts: 2}}
			chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, _ struct{}) (err error) {
				if !x.LastAttempt {
					return rig.ErrBoom
				}
				given = x
				read, err = s.Execution(ctx, x.ID)
				return err
			})
		}})
		k.Advance(time.Minute)
		if given.Attempt != 2 || len(given.Attempts) != 0 || given.Error != "" {
			t.Errorf("the handler got attempt %d with %v and %q", given.Attempt, given.Attempts, given.Error)
		}
		if len(read.Attempts) == 0 || read.Attempts[0].Error != rig.ErrBoom.Error() {
			t.Errorf("the handler read %v", read.Attempts)
		}
	})
}
