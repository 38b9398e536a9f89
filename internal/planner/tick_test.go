package planner

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func compile(t testing.TB, text string) *schedule.Schedule {
	t.Helper()
	s, err := new(schedule.Cache).Get(text, "job")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

const sec = int64(1e9)

// afterOutage is the moment at which an outage ends.
func afterOutage(now int64) present { return present{now: now, outageEnd: now} }

func tickOf(job string, at int64) task {
	return task{DueEntry: store.DueEntry{At: at, Kind: store.DueTick, Job: job}}
}

// text writes a Fire in seconds: what runs, what is passed over, what is next.
func text(f *raftfsm.Fire) string {
	var parts []string
	for _, r := range f.Runs {
		parts = append(parts, fmt.Sprintf("run %d", r.Due/sec))
	}
	for _, s := range f.Spans {
		why := strings.ToLower(strings.TrimPrefix(s.Reason.String(), "REASON_"))
		parts = append(parts, fmt.Sprintf("%s %d-%d=%d", why, s.From/sec, s.To/sec, s.Count))
	}
	parts = append(parts, fmt.Sprintf("next %d", f.NextDue/sec))
	if f.CatchingUp {
		parts = append(parts, "more")
	}
	return strings.Join(parts, ", ")
}

// TestCatchUp: a job every 10 s, next due at 100, looked at again at 155.
func TestCatchUp(t *testing.T) {
	latest, earliest, all, skip := store.Misfire_MISFIRE_LATEST, store.Misfire_MISFIRE_EARLIEST, store.Misfire_MISFIRE_ALL, store.Misfire_MISFIRE_SKIP
	for _, c := range []struct {
		name string
		def  *store.Definition
		st   *store.Schedule
		want string
	}{
		{"latest", &store.Definition{Misfire: latest}, nil, "run 150, catch_up 100-140=5, next 160"},
		{"earliest", &store.Definition{Misfire: earliest}, nil, "run 100, catch_up 110-150=5, next 160"},
		{"earliest, gone on with", &store.Definition{Misfire: earliest}, &store.Schedule{CaughtUp: 1}, "catch_up 100-150=6, next 160"},
		{"all", &store.Definition{Misfire: all, CatchUpMax: 100}, nil, "run 100, run 110, run 120, run 130, run 140, run 150, next 160"},
		{"all, at most two", &store.Definition{Misfire: all, CatchUpMax: 2}, nil, "run 100, run 110, catch_up_max 120-150=4, next 160"},
		{"all, one left", &store.Definition{Misfire: all, CatchUpMax: 3}, &store.Schedule{CaughtUp: 2}, "run 100, catch_up_max 110-150=5, next 160"},
		{"skip", &store.Definition{Misfire: skip}, nil, "catch_up 100-150=6, next 160"},
		{"window", &store.Definition{Misfire: all, CatchUpMax: 9, CatchUpWindow: 30 * sec}, nil, "run 130, run 140, run 150, window 100-120=3, next 160"},
		{"latest, older than the window", &store.Definition{CatchUpWindow: 2 * sec}, nil, "window 100-150=6, next 160"},
	} {
		t.Run(c.name, func(t *testing.T) {
			st := c.st
			if st == nil {
				st = &store.Schedule{}
			}
			st.NextDue = 100 * sec
			fire := &raftfsm.Fire{}
			catchUp(fire, compile(t, "@every 10s"), c.def, st, nil, afterOutage(155*sec))
			if got := text(fire); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// TestCatchUpInSteps: a long outage of a job every second is accounted
// for in bounded steps, each instant once, and the last one runs.
func TestCatchUpInSteps(t *testing.T) {
	seconds := testlong.Size[int64](2, 365) * 86_400
	sched := compile(t, "* * * * * *")
	st := &store.Schedule{NextDue: sec}
	counted, runs, steps := uint64(0), 0, 0
	for more := true; more; steps++ {
		fire := &raftfsm.Fire{}
		catchUp(fire, sched, &store.Definition{}, st, nil, afterOutage(seconds*sec))
		runs += len(fire.Runs)
		for _, s := range fire.Spans {
			counted += s.Count
		}
		more = fire.CatchingUp
		st.NextDue = fire.NextDue
		if more && runs > 0 {
			t.Fatal("one ran though later ones were missed, too")
		}
	}
	if counted != uint64(seconds-1) || runs != 1 || st.NextDue != (seconds+1)*sec {
		t.Errorf("counted %d of %d, ran %d, next %d", counted, seconds-1, runs, st.NextDue/sec)
	}
	if want := int(seconds / missedPerFireMax); steps != want+1 {
		t.Errorf("took %d steps, not %d", steps, want+1)
	}
}

func TestCount(t *testing.T) {
	sched := compile(t, "@every 10s")
	for _, c := range []struct {
		first, until int64
		limit        uint64
		count        uint64
		last         int64
		more         bool
	}{
		{100, 155, 1000, 6, 150, false},
		{100, 100, 1000, 1, 100, false},
		{100, 99, 1000, 0, 0, false},
		{100, 1000, 3, 3, 120, true},
	} {
		count, last, more := countDue(sched, c.first*sec, c.until*sec, c.limit)
		if count != c.count || last != c.last*sec || more != c.more {
			t.Errorf("%+v: got %d, %d, %v", c, count, last/sec, more)
		}
	}
}

// TestTroubleEnds: a job that can be planned again is no longer named.
func TestTroubleEnds(t *testing.T) {
	p := New(Config{Schedules: new(schedule.Cache), LookAhead: time.Second, Logger: slog.New(slog.DiscardHandler)})
	p.putAsideUnplannable(tickOf("j", 0), 0, errors.New("unreadable"))
	if len(p.Trouble()) != 1 {
		t.Fatal("a job that cannot be planned is not named")
	}
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	tx := st.Begin()
	err = errors.Join(
		tx.PutJob("j", &store.Job{Generation: 1, Version: 1, Definition: &store.Definition{Schedule: "@every 10s", Handler: "h"}}),
		tx.PutSchedule("j", &store.Schedule{Generation: 1, NextDue: 10 * sec}),
		tx.Commit(),
	)
	if err != nil {
		t.Fatal(err)
	}
	var cmd *raftfsm.Command
	err = st.View(func(r *store.Reader) error {
		cmd = p.plan(r, tickOf("j", 10*sec), afterOutage(10*sec))
		return nil
	})
	if err != nil || cmd == nil {
		t.Fatalf("%v, command %v", err, cmd)
	}
	if trouble := p.Trouble(); len(trouble) != 0 {
		t.Errorf("it is planned, and still named: %v", trouble)
	}
}

// A former version that the store cannot read does not make the job's schedule invalid.
func TestUnreadableVersion(t *testing.T) {
	p := New(Config{Schedules: new(schedule.Cache), LookAhead: time.Second, Logger: slog.New(slog.DiscardHandler)})
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	tx := st.Begin()
	err = errors.Join(
		tx.PutJob("j", &store.Job{Generation: 1, Version: 2, UpdatedAt: 11 * sec, Definition: &store.Definition{Schedule: "@every 10s", Handler: "h"}}),
		tx.PutSchedule("j", &store.Schedule{Generation: 1, NextDue: 10 * sec}),
		tx.Load([]byte("versions/j\x00\x00\x00\x00\x00\x00\x00\x00\x01"), []byte{0xff}),
		tx.Commit(),
	)
	if err != nil {
		t.Fatal(err)
	}
	err = st.View(func(r *store.Reader) error {
		_, err := p.planFire(r, tickOf("j", 10*sec), afterOutage(12*sec))
		return err
	})
	var invalid *scheduleError
	if err == nil || errors.As(err, &invalid) {
		t.Errorf("got %v, want the error of the store", err)
	}
}

// A former version that the store cannot read neither keeps a pause from ending nor marks the job as invalid.
func TestUnreadableVersionAtEndOfPause(t *testing.T) {
	p := New(Config{Schedules: new(schedule.Cache), Logger: slog.New(slog.DiscardHandler)})
	st := storeAhead(t)
	tx := st.Begin()
	err := errors.Join(
		tx.PutJob("p", &store.Job{Generation: 1, Version: 2, UpdatedAt: 11 * sec, Definition: &store.Definition{Schedule: "@every 10s", Handler: "h"}}),
		tx.PutSchedule("p", &store.Schedule{Generation: 1, Paused: true, PausedDue: 10 * sec, PauseUntil: 35 * sec}),
		tx.Load([]byte("versions/p\x00\x00\x00\x00\x00\x00\x00\x00\x01"), []byte{0xff}),
		tx.Commit(),
	)
	if err != nil {
		t.Fatal(err)
	}
	var cmd *raftfsm.Command
	err = st.View(func(r *store.Reader) error {
		cmd = p.endPause(r, task{DueEntry: store.DueEntry{At: 35 * sec, Kind: store.DueResume, Job: "p"}}, 35*sec)
		return nil
	})
	if err != nil || cmd.GetResume().GetNextDue() != 40*sec || len(p.Trouble()) != 0 {
		t.Errorf("got %v, %v; in trouble: %v", cmd, err, p.Trouble())
	}
}
