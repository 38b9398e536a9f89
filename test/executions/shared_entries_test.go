package executions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// monitoring is what a minute of checks for some customers has cost.
type monitoring struct {
	runs, leftOut int
	entries       uint64
	latest        time.Duration // of the starts, after their due times
}

func monitor(t *testing.T, job chronos.Job, customers int, work time.Duration, scheduleOf func(customer int) chronos.Schedule) (m monitoring) {
	deferOnFakeClock(t)
	share := func(o *chronos.Options) { testhook.Of(o).ShareOnFakeClock = true }
	rig.InMemoryWith(t, chronos.Options{}, share, func(r *rig.Node) {
		var mu sync.Mutex
		var all monitoring
		job.ID = "check"
		job.Parallel = customers
		check := chronos.Define(r.Scheduler, job, func(_ context.Context, x chronos.Execution, customer int) error {
			mu.Lock()
			all.runs++
			all.latest = max(all.latest, time.Since(x.Due))
			mu.Unlock()
			time.Sleep(time.Duration(1+customer%200) * work / 200)
			return nil
		})
		for i := range customers {
			_, err := check.Schedule(r.Ctx, fmt.Sprint(i), scheduleOf(i), i)
			r.Must(err)
		}
		r.Start()
		before := r.Status().AppliedIndex
		time.Sleep(time.Minute)
		mu.Lock()
		m = all
		mu.Unlock()
		m.entries = r.Status().AppliedIndex - before
		for _, err := range r.Executions(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusSkipped, chronos.StatusMissed}}) {
			r.Must(err)
			m.leftOut++
		}
	})
	return m
}

func TestManyCustomersShareEntries(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	const period = 30 * time.Second
	spread := func(period time.Duration) func(int) chronos.Schedule {
		return func(int) chronos.Schedule {
			return chronos.Every(period).Anchor(time.Now().Add(-time.Duration(rng.Int64N(int64(period)))))
		}
	}
	for _, c := range []struct {
		name      string
		job       chronos.Job
		customers int
		schedule  func(int) chronos.Schedule
		latest    time.Duration // 0: each is punctual; else they share entries
	}{
		{"times of their own", chronos.Job{}, 600, spread(period), deferral},
		{"within the horizon", chronos.Job{StartDeadline: time.Second}, 100, spread(5 * time.Second), deferral},
		{"jitter", chronos.Job{StartDeadline: time.Minute}, 600, func(int) chronos.Schedule { return chronos.Every(period).Jitter(25 * time.Second) }, 25*time.Second + deferral},
		{"few", chronos.Job{}, 9, spread(5 * time.Second), 0},
		{"one time", chronos.Job{}, 50, func(int) chronos.Schedule { return chronos.Every(period).Anchor(time.Now().Add(time.Millisecond)) }, 0},
		{"daily", chronos.Job{}, 50, func(i int) chronos.Schedule {
			return chronos.Every(24 * time.Hour).Anchor(time.Now().Add(time.Second + time.Duration(i)*time.Millisecond))
		}, 0},
		{"short deadline", chronos.Job{StartDeadline: 50 * time.Millisecond}, 50, spread(5 * time.Second), 0},
	} {
		m := monitor(t, c.job, c.customers, 200*time.Millisecond, c.schedule)
		if m.runs < c.customers || m.leftOut > 0 || m.latest > c.latest || (c.latest > 0 && m.entries > uint64(m.runs)*6/10) {
			t.Errorf("%s: %+v", c.name, m)
		}
	}
}

func TestJitterUpToTheNextDueTimeLosesNoRun(t *testing.T) {
	t.Parallel()
	whole := func(int) chronos.Schedule { return chronos.Every(4 * time.Second).Jitter(4 * time.Second) }
	if m := monitor(t, chronos.Job{}, 60, time.Microsecond, whole); m.leftOut > 0 || m.runs < 14*60 {
		t.Errorf("%+v", m)
	}
}
