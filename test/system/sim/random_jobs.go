package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/chronos-go/chronos"
)

// fixedPlans returns random jobs that are put once and never edited. They cycle through the overlap
// policies. Jobs at certain arbitrary positions get a special feature, so that every simulation
// covers it.
func (w *world) fixedPlans() (out []*plan) {
	r := random(w.seed, "plans")
	overlaps := []chronos.Overlap{
		"", chronos.OverlapBufferOne, chronos.OverlapBufferAll, chronos.OverlapCancelOther, chronos.OverlapTerminateOther, chronos.OverlapAllowAll, "",
	}
	for i := range w.profile.Jobs {
		p := &plan{Job: fmt.Sprintf("fixed/%02d", i), Overlap: overlaps[i%len(overlaps)]}
		w.randomize(r, p)
		if i%7 == 6 { // one that only few nodes can run
			p.Handler = "rare"
		}
		if i == 1 { // due a fixed delay after its previous run
			p.When, p.After, p.Jitter = nil, w.profile.Unit*3, 0
		}
		if i == 2 { // no schedule: it runs only when triggered
			p.When, p.Jitter = nil, 0
		}
		if i%2 == 1 && (len(p.When) > 0 || p.After > 0) { // a time limit for success, which some will miss
			p.Within = randomDuration(random(w.seed, "within", p.Job), 2*w.profile.Unit, 25*w.profile.Unit)
		}
		if i == 8 { // fails in 30% of its attempts, and pauses itself on failure
			p.PauseFail, p.Work.Fail = true, 30
		}
		if i == 7 || i == 12 { // long enough to be abandoned and started elsewhere while it still runs
			p.Delivery, p.Timeout, p.Work = chronos.AtLeastOnce, 0, work{Min: w.profile.Lease / 4, Max: 2 * w.profile.Lease}
		}
		out = append(out, p)
	}
	return out
}

// randomize gives a job definition a random schedule, random policies and a random behavior of its
// handler.
func (w *world) randomize(r *rand.Rand, p *plan) {
	unit := w.profile.Unit
	p.When = []scheduleSpec{w.randomSchedule(r)}
	if r.IntN(6) == 0 {
		p.When = append(p.When, w.randomSchedule(r))
	}
	p.Work = work{Max: randomDuration(r, 0, 2*unit), Out: r.IntN(200)}
	switch r.IntN(8) {
	case 0: // the handler fails or panics; the numbers are percentages of attempts
		p.Work.Fail, p.Work.Panic, p.Attempts = 50, 10, 1+r.IntN(4)
	case 1: // it fails, sometimes permanently or with RetryAfter
		p.Work.Fail, p.Work.Perm, p.Work.Later, p.Attempts, p.NoJitter = 40, 10, 10, 3, true
	case 2: // it blocks until its timeout
		p.Work.Hold, p.Timeout = true, randomDuration(r, unit/4, 2*unit)
	case 3: // it ignores its timeout
		p.Work.Deaf, p.Timeout, p.Work.Max = true, randomDuration(r, unit/4, unit), 2*unit
	case 4: // it ignores its timeout, possibly for long enough to count as stuck
		p.Work.Deaf, p.Timeout, p.Work.Min, p.Work.Max = true, unit, 0, w.profile.Stuck*3
	}
	p.Initial = randomDuration(r, unit/10, unit) // the first retry delay
	p.Misfire = []chronos.Misfire{"", chronos.MisfireAll, chronos.MisfireEarliest, chronos.MisfireSkip}[r.IntN(4)]
	if p.Misfire == chronos.MisfireAll {
		p.CatchUpMax = 1 + r.IntN(5)
	}
	if r.IntN(3) == 0 {
		p.Delivery = chronos.AtMostOnce
	}
	if r.IntN(5) == 0 {
		p.Deadline = randomDuration(r, unit, 4*unit)
	}
	if r.IntN(6) == 0 {
		p.Window = randomDuration(r, 2*unit, 20*unit)
	}
	if p.Overlap == chronos.OverlapBufferAll && r.IntN(2) == 0 {
		p.BufferMax = 1 + r.IntN(4)
	}
	if r.IntN(4) == 0 {
		p.Jitter = randomDuration(r, unit/10, unit)
	}
	p.Priority = r.IntN(5) - 2
}

// randomSchedule returns an interval schedule in half of all cases, and a cron schedule otherwise.
// Its frequency suits the profile's Unit, the shortest period of a job in this simulation.
func (w *world) randomSchedule(r *rand.Rand) scheduleSpec {
	unit := w.profile.Unit
	choice := r.IntN(8)
	switch {
	case choice < 3:
		return scheduleSpec{Every: unit * time.Duration(1+r.IntN(5))}
	case choice < 4: // an uneven interval that counts from a time in the past
		return scheduleSpec{Every: unit*time.Duration(1+r.IntN(3)) + unit/3, Anchor: time.Now().Add(-randomDuration(r, 0, 100*unit)).Truncate(time.Millisecond).UnixNano()}
	case unit < 10*time.Second: // a short simulation
		return scheduleSpec{SecondStep: []int{2, 3, 5, 7, 10}[r.IntN(5)]}
	case unit > 30*time.Minute: // a long simulation
		return inRandomZone(r, scheduleSpec{Minutes: []int{r.IntN(60)}, Hours: []int{1, 2, 3, r.IntN(24), r.IntN(24)}})
	case choice < 5:
		return scheduleSpec{MinuteStep: 1 + r.IntN(10), Zone: zones[r.IntN(len(zones))]}
	case choice < 6: // twice an hour
		return scheduleSpec{Minutes: []int{r.IntN(30), 30 + r.IntN(30)}, Zone: zones[r.IntN(len(zones))]}
	case choice < 7: // except for two hours at night and tomorrow's weekday
		return scheduleSpec{MinuteStep: 1 + r.IntN(10), NotHours: []int{2, 3}, NotDays: []int{int(time.Now().Weekday()+1) % 7}, Zone: zones[r.IntN(len(zones))]}
	}
	return inRandomZone(r, scheduleSpec{Minutes: []int{0, 15, 30, 45}, Hours: []int{0, 1, 2, 3, 4, 8, 12, 16, 20, 23}})
}

// inRandomZone gives a schedule with fixed times a zone, and a first minute that only this zone has. So no edit changes
// only the zone. The checker counts due times from each edit, which does not hold for such a move.
func inRandomZone(r *rand.Rand, spec scheduleSpec) scheduleSpec {
	n := r.IntN(len(zones))
	spec.Zone = zones[n]
	spec.Minutes[0] += n - spec.Minutes[0]%len(zones)
	return spec
}

var zones = []string{"", "Europe/Berlin", "America/New_York", "Asia/Kathmandu"}

// randomPlan returns a random definition for a job that is edited all the time.
func (c *caller) randomPlan(job string) *plan {
	unit := c.w.profile.Unit
	p := &plan{Job: job, Work: work{Max: randomDuration(c.rand, 0, unit)}}
	p.When = []scheduleSpec{c.w.randomSchedule(c.rand)}
	if c.rand.IntN(2) == 0 {
		p.Overlap = []chronos.Overlap{chronos.OverlapBufferOne, chronos.OverlapBufferAll, chronos.OverlapAllowAll}[c.rand.IntN(3)]
	}
	if c.rand.IntN(3) == 0 {
		p.Misfire = chronos.MisfireAll
	}
	if r := random(c.w.seed, "within", job); r.IntN(3) == 0 {
		p.Within = randomDuration(r, unit, 10*unit) // the job is overdue after this long without a success
	}
	c.randomizePlacement(p)
	return p
}
