package planner

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestPassesAreShortWhileManyRunsOfGroupsAreUnfinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 4 * batchMax
		r := newCrowdRig(t)
		time.Sleep(time.Second / 2)
		tx := r.st.Begin()
		errs := []error{tx.PutJob("j", &store.Job{Generation: 1, Version: 1, Definition: &store.Definition{Handler: "a"}})}
		for i := range groups {
			e := store.DueEntry{At: r.now(), Kind: store.DueTick, Job: "j", Exec: strconv.Itoa(i)}
			g := &store.GroupSchedule{Version: 1, Timing: &store.Timing{Schedule: daily}, State: &store.Schedule{Generation: 2, NextDue: e.At}}
			errs = append(errs, tx.PutGroupSchedule(e.Job, e.Exec, g), tx.PutDue(e))
		}
		mustCommit(t, tx, errs...)
		for i, pass := range []struct {
			unfinished uint64
			fires      int
		}{{unfinishedRunsMax, batchMax}, {unfinishedRunsMax + 1, batchMax}, {0, shortPass}, {0, 2 * shortPass}} {
			tx := r.st.Begin()
			mustCommit(t, tx, tx.PutSchedule("j", &store.Schedule{Generation: 1, GroupSchedules: groups, ActiveGrouped: pass.unfinished}))
			clear(r.fired)
			if err := r.pass(t.Context()); err != nil || r.fired["j"] != pass.fires {
				t.Errorf("pass %d has fired %d, want %d: %v", i, r.fired["j"], pass.fires, err)
			}
		}
	})
}
