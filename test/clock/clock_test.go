package clock

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// wrongClock is a rig whose wall clock the test sets forward and back. Due times are by
// that clock, and starts are noted by the right one.
type wrongClock struct {
	*rig.Node
	*testhook.Clock
	log *logText
}

// logText keeps what a scheduler logs.
type logText struct {
	mu sync.Mutex
	bytes.Buffer
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Buffer.Write(b)
}

// count tells how many lines have a text in them.
func (l *logText) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.String(), text)
}

// useClock gives a scheduler a clock that may be wrong, and a log for its warnings.
func useClock(o *chronos.Options, clock *testhook.Clock, log *logText) {
	o.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	testhook.Of(o).Clock = clock
}

// withClock runs a test in a bubble with a directory and a clock that may be wrong.
func withClock(t *testing.T, test func(r *wrongClock)) {
	t.Helper()
	var opts chronos.Options
	clock, log := new(testhook.Clock), &logText{}
	useClock(&opts, clock, log)
	rig.OnDisk(t, opts, func(r *rig.Node) { test(&wrongClock{r, clock, log}) })
}

const setBack = "the clock had run ahead and was set back"

// An hourly job, and a clock that jumps ahead by three hours. In the end each due time has
// one record.
func TestClockAheadForTenMinutes(t *testing.T) {
	t.Parallel()
	withClock(t, func(r *wrongClock) {
		r.AdvanceTo("02:00:00")
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("9 * * * *")})
		r.Start()
		r.AdvanceTo("02:10:00")
		r.Set(3 * time.Hour)
		r.AdvanceTo("02:20:00")
		r.WantLedger("02:09:00 succeeded", "03:09:00-04:09:00 x2 missed(catch_up)", "05:09:00 succeeded")
		r.Set(0)
		r.AdvanceTo("02:21:00")
		if due := r.MustGet("job").State.NextDue; !due.Equal(rig.At("03:09:00")) {
			t.Errorf("next due %v", due)
		}
		r.AdvanceTo("08:00:00")
		r.WantStarts("02:09:00 02:10:00.250 03:09:00 04:09:00 06:09:00 07:09:00")
		r.WantLedger("02:09:00 succeeded", "03:09:00 succeeded", "04:09:00 succeeded", "05:09:00 succeeded", "06:09:00 succeeded", "07:09:00 succeeded")
		if n := r.log.count(setBack); n != 1 {
			t.Errorf("logged %d times:\n%s", n, r.log)
		}
	})
}

// The part of a record that was missed while the clock was ahead, and has passed by now,
// stays.
func TestClockAheadRecordsThatHavePassed(t *testing.T) {
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 * * * *"), Misfire: chronos.MisfireSkip})
		r.Start()
		r.AdvanceTo("01:30:00")
		r.Set(24*time.Hour + 15*time.Minute)
		r.AdvanceTo("03:40:00")
		r.Set(0)
		r.AdvanceTo("05:30:00")
		r.WantLedger("01:00:00 succeeded", "02:00:00-03:00:00 x2 missed(catch_up)", "04:00:00 succeeded", "05:00:00 succeeded",
			"2000-01-02 02:00:00 succeeded", "2000-01-02 03:00:00 succeeded")
	})
}

// A machine without a battery for its clock starts in 1970, and hears of the time later.
func TestClockUnsetAtBoot(t *testing.T) {
	t.Parallel()
	withClock(t, func(r *wrongClock) {
		r.Stop()
		time.Sleep(time.Until(time.Date(2027, 2, 1, 8, 0, 0, 0, time.UTC)))
		r.Open()
		r.MustHandle(rig.Succeed)
		invoices := chronos.Job{Schedule: chronos.Cron("0 9 1 * *"), Misfire: chronos.MisfireAll} // monthly
		r.MustPut(invoices)
		r.MustPut(chronos.Job{ID: "often", Schedule: chronos.Every(10 * time.Minute)})
		r.Start()
		time.Sleep(2*time.Hour + 5*time.Minute) // nothing is under way
		r.Stop()
		before := len(r.Calls())

		booted := time.Date(1970, 1, 1, 0, 0, 10, 0, time.UTC)
		r.Set(time.Until(booted))
		r.Open()
		r.MustHandle(rig.Succeed)
		invoices.Schedule = chronos.Cron("0 8 1 * *") // a new release of the program was deployed
		r.MustPut(invoices)
		r.MustPut(chronos.Job{ID: "new", Schedule: chronos.Cron("0 9 1 1 *")}) // yearly
		r.Start()
		time.Sleep(150 * time.Minute)
		if n := len(r.Calls()) - before; n != 0 {
			t.Errorf("%d executions in 1970", n)
		}
		if n := r.log.count("the clock is not set"); n != 3 { // hourly
			t.Errorf("logged %d times", n)
		}
		r.Set(0)
		time.Sleep(time.Hour)
		for _, x := range r.Calls()[before:] {
			if x.Job != "often" || time.Since(x.Due) > 4*time.Hour {
				t.Errorf("%s of %s ran", x.Job, x.Due)
			}
		}
		if due := r.MustGet("job").State.NextDue; !due.Equal(time.Date(2027, 3, 1, 8, 0, 0, 0, time.UTC)) {
			t.Errorf("next due %v", due)
		}
		if due := r.MustGet("new").State.NextDue; !due.Equal(time.Date(2028, 1, 1, 9, 0, 0, 0, time.UTC)) {
			t.Errorf("next due %v", due)
		}
	})
}

// A new machine boots with a wrong date, its program makes its jobs, and then the clock is
// set right: while the program runs, or before its next start.
func TestClockAheadWhenJobIsMade(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		withClock(t, func(r *wrongClock) {
			r.Set(30 * 24 * time.Hour)
			r.MustHandle(rig.Succeed)
			r.MustPut(chronos.Job{Schedule: chronos.Cron("0 * * * *")})
			if !restart {
				r.MustPut(chronos.Job{ID: "after", Handler: "h", Schedule: chronos.After(20 * time.Minute)})
			}
			r.Start()
			r.AdvanceTo("00:30:00")
			(&clockModel{r: r, restart: restart}).set(0)
			r.AdvanceTo("02:10:00")
			want := "00:20:00 00:40:00 01:00:00 01:00:00 01:20:00 01:40:00 02:00:00 02:00:00"
			if restart {
				want = "01:00:00 02:00:00"
			}
			r.WantStarts(want)
		})
	}
}

// One date, before which the clock jumps ahead and back.
func TestClockAheadOfOneDate(t *testing.T) {
	t.Parallel()
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("02:00:00"))})
		r.MustPut(chronos.Job{ID: "late", Schedule: chronos.At(rig.At("02:00:00")), StartDeadline: time.Minute})
		r.MustPut(chronos.Job{ID: "until", Schedule: chronos.Cron("0 * * * *").Until(rig.At("04:00:00")), Misfire: chronos.MisfireSkip})
		r.Start()
		r.AdvanceTo("00:30:00")
		r.Set(24 * time.Hour)
		r.AdvanceTo("00:40:00")
		r.WantStarts("00:30:01") // it is late by the clock, and has no deadline
		r.Set(0)
		r.AdvanceTo("06:00:00")
		r.WantStarts("00:30:01 01:00:00 02:00:00 02:00:00 03:00:00 04:00:00")
	})
}

// What waits for its next attempt does not wait for a time that will not come for long.
func TestClockAheadWhileRetrying(t *testing.T) {
	for _, restart := range []bool{false, true} {
		withClock(t, func(r *wrongClock) {
			r.Set(24 * time.Hour)
			r.MustHandle(rig.Fail)
			r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 3, Initial: 10 * time.Minute, Max: 10 * time.Minute, NoJitter: true}})
			r.Start()
			r.MustTrigger("job", chronos.TriggerRequest{})
			r.AdvanceTo("00:05:00")
			if restart {
				r.Stop()
				r.Set(0)
				r.Open()
				r.MustHandle(rig.Fail)
				r.Start()
			}
			r.Set(0)
			r.AdvanceTo("00:40:00")
			if n := len(r.Calls()); n != 3 {
				t.Errorf("restart %v: %d attempts: %s", restart, n, r.StartText())
			}
		})
	}
}

// A job that succeeded while the clock was ahead, and does not any more, is overdue in time.
func TestClockAheadDoesNotSilenceAlarms(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		withClock(t, func(r *wrongClock) {
			var works atomic.Bool
			works.Store(true)
			work := func(ctx context.Context, x chronos.Execution) error {
				if works.Load() {
					return nil
				}
				return rig.ErrBoom
			}
			r.MustHandle(work)
			r.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Minute), SucceedWithin: 30 * time.Minute})
			r.Start()
			r.Set(30 * 24 * time.Hour)
			r.AdvanceTo("00:35:00")
			works.Store(false)
			r.Set(0)
			for restart && time.Now().Before(rig.At("01:30:00")) { // again and again
				r.Stop()
				r.Open()
				r.MustHandle(work)
				r.Start()
				time.Sleep(5 * time.Minute)
			}
			r.AdvanceTo("01:30:00")
			if n := r.Status().Overdue; n != 1 {
				t.Errorf("restart %v: %d jobs are overdue", restart, n)
			}
			works.Store(true)
			r.AdvanceTo("01:45:00")
			if n := r.Status().Overdue; n != 0 {
				t.Errorf("restart %v: %d jobs are overdue after a success", restart, n)
			}
		})
	}
}

// Retention leaves the records of due times alone that are still ahead, whatever their
// number: without them those would run again.
func TestClockAheadAndRetention(t *testing.T) {
	t.Parallel()
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("* * * * *"), Misfire: chronos.MisfireAll, CatchUpWindow: time.Hour, CatchUpMax: 100, Retention: chronos.Retention{Count: 5}, Overlap: chronos.OverlapAllowAll})
		r.Start()
		r.AdvanceTo("00:10:30")
		r.Set(2 * time.Hour) // the last hour before 02:10 runs at once
		time.Sleep(time.Second)
		r.Set(0)
		r.AdvanceTo("04:00:00")
		ran := map[time.Time]int{}
		for _, x := range r.Calls() {
			if ran[x.Due]++; ran[x.Due] > 1 {
				t.Errorf("%s ran twice", rig.ClockText(x.Due))
			}
		}
		if len(ran) != 240 {
			t.Errorf("%d of 240 due times ran", len(ran))
		}
		if rows := r.Ledger("job"); len(rows) > 30 {
			t.Errorf("%d records are kept in the end", len(rows))
		}
	})
}

// A job that is paused, edited or put while the clock is ahead goes on by the right one.
func TestClockAheadWhileJobsChange(t *testing.T) {
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.Succeed)
		hourly := chronos.Job{Schedule: chronos.Cron("0 * * * *")}
		for _, id := range []string{"edited", "paused", "resumed"} {
			hourly.ID = id
			r.MustPut(hourly)
		}
		r.Must(r.Pause(r.Ctx, "resumed", ""))
		r.Start()
		r.AdvanceTo("00:30:00")
		r.Set(48 * time.Hour)
		r.AdvanceTo("00:31:00")
		r.MustPut(chronos.Job{ID: "edited", Schedule: chronos.Cron("15 * * * *")})
		r.Must(r.Pause(r.Ctx, "paused", ""))
		r.Must(r.Resume(r.Ctx, "resumed"))
		r.AdvanceTo("00:32:00")
		r.Set(0)
		r.AdvanceTo("01:50:00")
		r.Must(r.Resume(r.Ctx, "paused"))
		r.AdvanceTo("03:30:00")
		rig.WantSame(t, "starts", startsOf(r.Node), []string{
			"00:30:01 edited", "00:30:01 paused", "01:00:00 resumed", "01:15:00 edited", "02:00:00 paused", "02:00:00 resumed",
			"02:15:00 edited", "03:00:00 paused", "03:00:00 resumed", "03:15:00 edited",
		})
	})
}

// startsOf lists when which job started.
func startsOf(r *rig.Node) (out []string) {
	times := r.CallTimes()
	for i, x := range r.Calls() {
		out = append(out, rig.ClockText(times[i])+" "+x.Job)
	}
	slices.Sort(out)
	return out
}

// A delay after completion that counts from an end which lies ahead begins anew at a start,
// less what of it had passed by then as far as the log tells; and only once.
func TestClockAheadOfADelay(t *testing.T) {
	t.Parallel()
	withClock(t, func(r *wrongClock) {
		restarts := testlong.Size(6, 24)
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.After(testlong.Size(90*time.Minute, 5*time.Hour))})
		r.Start()
		r.Set(30 * 24 * time.Hour)
		r.AdvanceTo("00:30:00") // it has run at once
		r.Stop()
		r.Set(0)
		for range restarts { // restarts do not put it off
			r.Open()
			r.MustHandle(rig.Succeed)
			r.Start()
			time.Sleep(20 * time.Minute)
			r.Stop()
		}
		if n := len(r.Calls()); n != 2 {
			t.Errorf("%d executions: %s", n, r.StartText())
		}
		r.Open()
	})
}

// What waits behind another execution when the clock is set back begins after that one, or
// ends when it has waited for as long as it may.
func TestClockAheadWhileBuffered(t *testing.T) {
	t.Parallel()
	for _, deadline := range []time.Duration{0, 30 * time.Minute} {
		withClock(t, func(r *wrongClock) {
			r.MustHandle(rig.Busy(time.Hour))
			r.MustPut(chronos.Job{Schedule: chronos.Every(10 * time.Minute), StartDeadline: deadline, Overlap: chronos.OverlapBufferOne})
			r.Set(24 * time.Hour)
			r.Start()
			r.AdvanceTo("00:25:00") // one runs, and one waits
			r.Set(0)
			r.AdvanceTo("00:55:00")
			records := r.Ledger("job")
			second := records[slices.IndexFunc(records, func(x chronos.Execution) bool { return x.Due.Equal(rig.At("00:10:00").Add(24 * time.Hour)) })]
			if late := second.Status == chronos.StatusMissed; late != (deadline > 0) {
				t.Errorf("deadline %v: %s", deadline, rig.RecordText(second))
			}
			r.AdvanceTo("03:05:00")
			if n := len(r.Calls()); n != 4 {
				t.Errorf("deadline %v: %d executions in three hours: %s", deadline, n, r.StartText())
			}
		})
	}
}

// A run that somebody has skipped stays skipped, also if a fast clock came to it first.
func TestClockAheadOfASkippedRun(t *testing.T) {
	t.Parallel()
	withClock(t, func(r *wrongClock) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 * * * *")})
		r.Start()
		r.Must(r.SkipRun(r.Ctx, "job", rig.At("01:00:00")))
		r.AdvanceTo("00:30:00")
		r.Set(45 * time.Minute)
		r.AdvanceTo("00:40:00")
		r.Set(0)
		r.AdvanceTo("03:30:00")
		r.WantStarts("02:00:00 03:00:00")
	})
}
