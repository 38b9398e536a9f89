package planner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	crowdSize    = 1_500
	nodeCapacity = 100
	daily        = "0 0 * * *"
)

// crowdRig is a planner half a second before midnight. Its nodes 1 and 2 have the handlers a and b, and node 3 has c.
type crowdRig struct {
	*Planner
	t       *testing.T
	st      *store.Store
	fired   map[string]int // by the kind of job
	failure error          // of the next proposal
}

// newCrowdRig stores crowdSize jobs of each definition, which are due at midnight. Their kinds are "0", "1" and so on.
func newCrowdRig(t *testing.T, defs ...*store.Definition) *crowdRig {
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	due, tx := time.Now().Add(24*time.Hour).UnixNano(), st.Begin()
	errs := []error{
		tx.PutSession("1", &store.Session{Handlers: []string{"a", "b"}, Capacity: nodeCapacity}),
		tx.PutSession("2", &store.Session{Handlers: []string{"a", "b"}, Capacity: nodeCapacity}),
		tx.PutSession("3", &store.Session{Handlers: []string{"c"}, Capacity: nodeCapacity}),
		tx.PutSession("expired", &store.Session{Handlers: []string{"a", "missing"}, Capacity: nodeCapacity, Expired: true}),
		tx.PutSession("stopped", &store.Session{Handlers: []string{"missing"}}),
	}
	for kind, def := range defs {
		for i := range crowdSize {
			id := fmt.Sprintf("%d/%04d", kind, i)
			errs = append(errs, tx.PutJob(id, &store.Job{Generation: 1, Version: 1, Definition: def}),
				tx.PutSchedule(id, &store.Schedule{Generation: 1, NextDue: due}), tx.PutDue(store.DueEntry{At: due, Kind: store.DueTick, Job: id}))
		}
	}
	mustCommit(t, tx, errs...)
	r := &crowdRig{t: t, st: st, fired: map[string]int{}}
	ahead := 24*time.Hour - time.Second/2
	r.Planner = New(Config{
		View: st.View, Propose: r.count, Schedules: new(schedule.Cache), LookAhead: time.Second, Logger: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return time.Now().Add(ahead) },
	})
	return r
}

func (r *crowdRig) count(_ context.Context, cmds []*raftfsm.Command) (results []*raftfsm.Result, err error) {
	if err, r.failure = r.failure, nil; err != nil {
		return nil, err
	}
	for _, c := range cmds {
		kind, _, _ := strings.Cut(c.GetFire().Job, "/")
		r.fired[kind]++
		results = append(results, &raftfsm.Result{})
	}
	return results, nil
}

// wantFired plans what can be planned now, and checks how many jobs of each kind have been fired so far.
func (r *crowdRig) wantFired(want ...int) {
	r.t.Helper()
	for passes := 0; r.idleTime() == 0 && passes < 100; passes++ {
		_ = r.pass(r.t.Context())
	}
	for kind, n := range want {
		if got := r.fired[fmt.Sprint(kind)]; got != n {
			r.t.Errorf("at %s, %d jobs of kind %d are fired, want %d", r.cfg.Now().UTC().Format(time.StampMilli), got, kind, n)
		}
	}
}

// Each lane gets its place in the queue, and the room of its own nodes. At the due time all are fired, although
// no attempt has ended.
func TestSurplusWaitsForItsDueTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCrowdRig(t,
			&store.Definition{Schedule: daily, Handler: "a"}, &store.Definition{Schedule: daily, Handler: "b"},
			&store.Definition{Schedule: daily, Handler: "c"}, &store.Definition{Schedule: daily, Handler: "c", Priority: -1})
		r.failure = errors.New("no leader") // what was not committed takes no room
		r.wantFired(2*nodeCapacity+queuedAheadMax, queuedAheadMax, nodeCapacity+queuedAheadMax, queuedAheadMax)
		time.Sleep(time.Second / 2)
		r.wantFired(crowdSize, crowdSize, crowdSize, crowdSize)
	})
}

// Webhooks have the room of all nodes. What is held back is behind from its due time on.
func TestSurplusOfWebhooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCrowdRig(t, &store.Definition{Schedule: daily, Webhook: &store.Webhook{}})
		r.wantFired(3*nodeCapacity + queuedAheadMax)
		time.Sleep(3 * time.Second)
		r.attendance.outageEnd = 0 // as if the planner had run for long
		if behind := r.Behind(); behind != 2500*time.Millisecond {
			t.Errorf("2.5 s after the due time, the planner is %v behind", behind)
		}
	})
}

// Jobs that would gain nothing, or could lose a run or time, are all fired ahead.
func TestNeverHeldBack(t *testing.T) {
	for name, def := range map[string]*store.Definition{
		"missing handler": {Schedule: daily, Handler: "missing"},
		"priority":        {Schedule: daily, Handler: "a", Priority: 1},
		"frequent":        {Schedule: "*/30 * * * * *", Handler: "a"},
		"jitter":          {Schedule: daily + "; jitter=1m", Handler: "a"},
		"skips misfires":  {Schedule: daily, Handler: "a", Misfire: store.Misfire_MISFIRE_SKIP},
		"catch-up window": {Schedule: daily, Handler: "a", CatchUpWindow: sec},
		"start deadline":  {Schedule: daily, Handler: "a", StartDeadline: sec},
		"concurrency key": {Schedule: daily, Handler: "a", ConcurrencyKey: "k"},
		"parallel":        {Schedule: daily, Handler: "a", Parallel: 1},
		"node labels":     {Schedule: daily, Handler: "a", NodeLabels: []*store.Label{{Key: "k"}}},
		"every node":      {Schedule: daily, Handler: "a", EveryNode: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newCrowdRig(t, def).wantFired(crowdSize) })
		})
	}
}
