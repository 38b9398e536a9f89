package planner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestPassesAreBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perPass = 512
		r := newCrowdRig(t, &store.Definition{Handler: "a", Schedule: daily, Parallel: 1, Payload: make([]byte, passBytesMax/perPass)})
		for _, want := range []int{perPass, 2 * perPass, crowdSize} {
			if err := r.pass(t.Context()); err != nil || r.fired["0"] != want {
				t.Fatalf("%d have fired, want %d: %v", r.fired["0"], want, err)
			}
		}
	})
}

// The urgent job is due after the crowd, so it comes last in each pass.
func TestUrgentJobPassesACrowdOfLargeJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCrowdRig(t, &store.Definition{Handler: "a", Schedule: daily, Parallel: 1, Payload: make([]byte, passBytesMax/400)})
		_ = r.pass(t.Context())
		e := store.DueEntry{At: r.now() + 3*sec/2, Kind: store.DueTick, Job: "urgent"}
		def := &store.Definition{Handler: "a", Schedule: "* * * * * *", Priority: 1}
		tx := r.st.Begin()
		mustCommit(t, tx, tx.PutJob(e.Job, &store.Job{Generation: 1, Version: 1, Definition: def}),
			tx.PutSchedule(e.Job, &store.Schedule{Generation: 1, NextDue: e.At}), tx.PutDue(e))
		time.Sleep(time.Second)
		r.agenda.planAgain(task{e, rank{priority: 1}}, r.now())
		for i := 0; i < 4 && r.fired["urgent"] == 0; i++ {
			_ = r.pass(t.Context())
		}
		if r.fired["urgent"] != 1 || r.fired["0"] == crowdSize {
			t.Errorf("these have fired: %v", r.fired)
		}
		r.wantFired(crowdSize)
	})
}
