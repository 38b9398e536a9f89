package planner

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// storeAhead returns a store with a job that a clock has created which was an hour ahead.
func storeAhead(t *testing.T) *store.Store {
	t.Helper()
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	ahead := time.Now().Add(time.Hour).UnixNano()
	tx := st.Begin()
	tx.Applied().Index, tx.Applied().LogTime = 1, ahead
	err = errors.Join(
		tx.PutJob("j", &store.Job{Generation: 1, Version: 1, CreatedAt: ahead, UpdatedAt: ahead, Definition: &store.Definition{Schedule: "@every 3s", Handler: "h"}}),
		tx.PutSchedule("j", &store.Schedule{Generation: 1, NextDue: ahead + 3*sec}),
		tx.Commit(),
	)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// The first move of a job is refused, as after an edit. The log alone does not prove that this clock
// is right, so the planner has to remember why it trusts it.
func TestRefusedMoveIsRepeated(t *testing.T) {
	for name, notice := range map[string]func(*clock){
		"clock set back": func(c *clock) {
			c.detectSetBack(moment{at: time.Now().Add(time.Hour).UnixNano()})
			c.detectSetBack(moment{at: time.Now().UnixNano()})
		},
		"other clock ahead": func(c *clock) { c.jobsChangedByFastClock["j"] = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkMoveIsRepeated(t, notice) })
		})
	}
}

func checkMoveIsRepeated(t *testing.T, notice func(*clock)) {
	const refusals = 3
	var logged strings.Builder
	moves := 0
	p := New(Config{
		View: storeAhead(t).View, Schedules: new(schedule.Cache), Logger: slog.New(slog.NewTextHandler(&logged, nil)),
		Propose: func(_ context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
			if in := time.Until(time.Unix(0, cmds[0].GetFire().GetNextDue())); in < 0 || in > 3*time.Second {
				t.Errorf("move %d makes the job due in %v", moves, in)
			}
			if moves++; moves <= refusals {
				return []*raftfsm.Result{{Code: raftfsm.Code_CODE_STALE}}, nil
			}
			return []*raftfsm.Result{{Code: raftfsm.Code_CODE_OK}}, nil
		},
	})
	notice(p.clock)
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	p.adjustDueTimes(ctx)
	if moves != refusals+1 {
		t.Errorf("%d moves were proposed, want %d", moves, refusals+1)
	}
	if strings.Count(logged.String(), "count=0") > 1 {
		t.Errorf("each try warns:\n%s", &logged)
	}
}

// The state machine asks only once for a barrier, so a pass that cannot read leaves it to the next.
func TestBarrierAfterFailedRead(t *testing.T) {
	var readErr error
	var proposed []*raftfsm.Command
	p := New(Config{
		Logger: slog.New(slog.DiscardHandler),
		View:   func(func(*store.Reader) error) error { return readErr },
		Propose: func(_ context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
			proposed = append(proposed, cmds...)
			return []*raftfsm.Result{{Code: raftfsm.Code_CODE_OK}}, nil
		},
	})
	p.Observe(&raftfsm.Effects{More: true})
	for _, readErr = range []error{errors.New("unreadable"), nil, nil} {
		if err := p.pass(t.Context()); !errors.Is(err, readErr) {
			t.Fatalf("got %v, want %v", err, readErr)
		}
	}
	if len(proposed) != 1 || proposed[0].GetBarrier() == nil {
		t.Errorf("proposed %v, want one barrier", proposed)
	}
}

// A clock that is 70 s fast is set back at second 0, and no scan succeeds until second 80. A job that was put
// or resumed meanwhile stays where it is. The others get all their due times since the step.
func TestJobChangedAfterFailedScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, step := storeAhead(t), time.Now().UnixNano()
		var failure error
		movedTo := map[string]int64{}
		p := New(Config{
			View: st.View, Schedules: new(schedule.Cache), Logger: slog.New(slog.DiscardHandler),
			Propose: func(_ context.Context, cmds []*raftfsm.Command) (results []*raftfsm.Result, _ error) {
				for _, c := range cmds {
					movedTo[c.GetFire().GetJob()] = (c.GetFire().GetNextDue() - step) / sec
					results = append(results, &raftfsm.Result{})
				}
				return results, failure
			},
		})
		scan := func(err error) {
			failure = err
			clear(movedTo)
			setBack, _ := p.clock.takeChanges()
			p.tryCorrectAllJobs(t.Context(), setBack, &adjustTodo{fullScans: 1})
		}
		tx, def := st.Begin(), &store.Definition{Schedule: "@every 30s", Handler: "h"}
		put := func(id string, generation, version uint64, second int64) error {
			return errors.Join(
				tx.PutJob(id, &store.Job{Generation: generation, Version: version, UpdatedAt: step + second*sec, Definition: def}),
				tx.PutSchedule(id, &store.Schedule{Generation: generation, NextDue: step + 90*sec}),
			)
		}
		tx.Applied().Sequence = 5
		mustCommit(t, tx, put("resumed", 2, 1, -100), put("fast edit, level 3", 3, 2, 69),
			put("fast edit", 4, 2, 69), tx.PutChange("fast edit", 5, &store.JobChange{At: step + 69*sec}))
		p.clock.detectSetBack(moment{at: step + 70*sec})
		p.clock.detectSetBack(p.presentMoment())
		scan(errors.New("no quorum"))

		time.Sleep(80 * time.Second)
		tx = st.Begin()
		mustCommit(t, tx, tx.PutChange("resumed", 6, &store.JobChange{At: step + 69*sec}),
			put("created", 7, 1, 69), tx.PutCreation("created", 7),
			put("created, level 3", 8, 1, 69),
			put("slightly ahead", 9, 1, 82), tx.PutCreation("slightly ahead", 9))
		scan(nil)
		if want := map[string]int64{"j": 3, "fast edit": 30, "fast edit, level 3": 30}; !maps.Equal(movedTo, want) {
			t.Errorf("jobs move to the seconds %v, want %v", movedTo, want)
		}
	})
}

// A job whose last change cannot be read is corrected nevertheless.
func TestUnreadableChangeDoesNotStopScan(t *testing.T) {
	st := storeAhead(t)
	tx := st.Begin()
	mustCommit(t, tx, tx.PutChange("j", 2, &store.JobChange{}))
	tx = st.Begin()
	var malformedKey string
	err := tx.Scan([]byte("changes/"), nil, func(key []byte, _ func(store.Message) error) (bool, error) {
		malformedKey = string(key) + "x"
		return false, nil
	})
	mustCommit(t, tx, err, tx.Put([]byte(malformedKey), &store.JobChange{}))
	p := New(Config{View: st.View, Schedules: new(schedule.Cache), Logger: slog.New(slog.DiscardHandler)})
	if work, _, err := p.findCorrections("", p.now(), &clockSetBack{rewindTo: p.now(), trustOwnClock: true}); err != nil || len(work) == 0 {
		t.Errorf("commands %v, error %v", work, err)
	}
}

// mustCommit commits tx, and checks the results of its writes.
func mustCommit(t *testing.T, tx *store.Tx, writes ...error) {
	t.Helper()
	if err := errors.Join(errors.Join(writes...), tx.Commit()); err != nil {
		t.Fatal(err)
	}
}
