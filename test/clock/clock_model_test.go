package clock

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// clockModel is what should happen to a job whose clock is set forward and back: it knows
// the times that the clock has passed through, and no more of how Chronos works.
type clockModel struct {
	r       *wrongClock
	every   time.Duration
	passed  []passage
	restart bool
}

// passage is a time through which the clock went without a step, while jobs could run.
type passage struct{ from, to time.Time }

// run lets time pass, with the clock as it is.
func (m *clockModel) run(d time.Duration) {
	from := m.r.Now()
	time.Sleep(d)
	m.passed = append(m.passed, passage{from, m.r.Now()})
}

// set sets the clock, with or without a restart.
func (m *clockModel) set(ahead time.Duration) {
	if m.restart {
		m.r.Stop()
		defer func() {
			m.r.Open()
			m.r.MustHandle(rig.Succeed)
			m.r.Start()
		}()
	}
	m.r.Set(ahead)
}

// check compares what ran with what should have: no due time twice, each that the clock
// has passed through once, and late only those that a step has passed over, and that the
// clock had not reached before.
func (m *clockModel) check(t *testing.T) {
	t.Helper()
	ran := map[time.Time]int{}
	for _, x := range m.r.Calls() {
		ran[x.Due]++
		if ran[x.Due] > 1 {
			t.Errorf("%s ran twice", rig.ClockText(x.Due))
		}
	}
	for _, p := range m.passed {
		// What comes due within the second after a step may be taken for missed by it.
		for due := p.from.Truncate(m.every).Add(m.every); due.Before(p.to.Add(-time.Second)); due = due.Add(m.every) {
			if due.Sub(p.from) > 2*time.Minute && ran[due.UTC()] != 1 {
				t.Errorf("%s ran %d times, and the clock went from %s to %s", rig.ClockText(due), ran[due.UTC()], rig.ClockText(p.from), rig.ClockText(p.to))
			}
		}
	}
}

// Steps of all sizes, seen by a running process and at a start, with each misfire policy.
func TestClockSteps(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	for _, ahead := range []time.Duration{24 * time.Hour, 30 * 24 * time.Hour, 10 * 365 * 24 * time.Hour, -30 * time.Minute} {
		for _, misfire := range []chronos.Misfire{chronos.MisfireLatest, chronos.MisfireEarliest, chronos.MisfireAll, chronos.MisfireSkip} {
			for _, restart := range []bool{false, true} {
				t.Run(fmt.Sprintf("%v, %s, restart %v", ahead, misfire, restart), func(t *testing.T) {
					withClock(t, func(r *wrongClock) {
						m := &clockModel{r: r, every: 5 * time.Minute, restart: restart}
						r.MustHandle(rig.Succeed)
						r.MustPut(chronos.Job{Schedule: chronos.Every(m.every), Misfire: misfire, Overlap: chronos.OverlapAllowAll})
						r.Start()
						m.run(32 * time.Minute)
						m.set(ahead)
						m.run(22 * time.Minute)
						m.set(0)
						m.run(2 * time.Hour)
						m.check(t)
					})
				})
			}
		}
	}
}

// Any steps, in any order, with and without restarts.
func TestClockAnySteps(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withClock(t, func(r *wrongClock) {
				rnd := rand.New(rand.NewPCG(seed, 16))
				m := &clockModel{r: r, every: 5 * time.Minute}
				r.MustHandle(rig.Succeed)
				misfires := []chronos.Misfire{chronos.MisfireLatest, chronos.MisfireEarliest, chronos.MisfireAll, chronos.MisfireSkip}
				r.MustPut(chronos.Job{Schedule: chronos.Every(m.every), Misfire: misfires[rnd.IntN(4)], Overlap: chronos.OverlapAllowAll})
				r.Start()
				steps := []time.Duration{0, 0, 0, 5 * time.Second, -5 * time.Second, 5 * time.Minute, 30 * time.Minute, 2 * time.Hour, 24 * time.Hour, 400 * 24 * time.Hour, -15 * time.Minute}
				m.run(30 * time.Minute)
				for range 8 {
					m.restart = rnd.IntN(3) == 0
					m.set(steps[rnd.IntN(len(steps))])
					m.run(time.Duration(rnd.IntN(100)) * time.Minute)
				}
				m.set(0)
				m.run(4 * time.Hour)
				m.check(t)
			})
		})
	}
}
