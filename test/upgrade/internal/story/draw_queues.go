package story

import (
	"math"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// queues draws a story in which busy jobs meet kills and stops at any moment.
func (d *draft) queues() {
	d.Entangled = true
	d.Lasts = 8 * time.Hour
	ends := slices.Concat(slices.Repeat([]Action{Kill}, pick(d, 0, 1, 2, 2, 2, 3)), slices.Repeat([]Action{Stop}, pick(d, 0, 0, 1, 2)))
	at := time.Minute
	for _, i := range d.Perm(len(ends)) {
		at += 5*time.Second + d.within(pick(d, 30*time.Second, 5*time.Minute, 25*time.Minute))
		at = d.outage(at, ends[i], pick(d, 0, 0, time.Minute, 15*time.Minute))
	}
	for range 3 + d.IntN(3) {
		d.queue()
	}
}

// queue draws a job whose executions compete.
func (d *draft) queue() {
	p := Plan{
		Theme: Queue,
		Work:  pick(d, Plain, Plain, Plain, Flaky, Poll, Import, Drip, Payout, Apology, Wallet),
		Takes: pick(d, 5*time.Millisecond, 5*time.Millisecond, time.Second, 40*time.Second, 7*time.Minute, 31*time.Minute, 127*time.Minute),
		Job:   d.options(),
	}
	p.Job.Timeout = sometimes(d, 2*p.Takes+time.Second)
	if d.oneIn(5) {
		d.dueTimes(p)
	} else {
		d.backlog(p)
	}
	if d.oneIn(5) {
		d.pause(d.within(pick(d, 2*time.Minute, time.Hour)), d.within(time.Hour))
	}
}

func (d *draft) options() chronos.Job {
	job := chronos.Job{
		Priority:      sometimes(d, -1, 1),
		StartDeadline: sometimes(d, 30*time.Second, time.Hour),
		Delivery:      sometimes(d, chronos.AtMostOnce, chronos.AtLeastOnce),
		Retry:         chronos.Retry{MaxAttempts: pick(d, 1, 3, 5), Initial: pick(d, time.Second, 20*time.Second)},
	}
	if d.Entangled {
		job.Retry.MaxElapsed = pick(d, 0, 0, 0, 10*time.Minute, 5*time.Hour)
		job.Retry.MaxLost = sometimes(d, 2, 3, 5)
	}
	return job
}

func (d *draft) pause(from, lasts time.Duration) {
	d.add(Event{At: from, Action: pick(d, Pause, Hold), Actor: d.actor()})
	d.add(Event{At: from + lasts, Action: Resume})
}

// dueTimes adds a job with a schedule, or with customers who share a slot.
func (d *draft) dueTimes(p Plan) {
	p.Work = pick(d, Plain, Plain, Flaky, Import)
	p.Job.Overlap = sometimes(d, chronos.OverlapQueue, chronos.OverlapAllowAll)
	p.Job.Misfire = sometimes(d, chronos.MisfireSkip, chronos.MisfireAll)
	every := max(pick(d, time.Minute, 10*time.Minute, time.Hour), p.Takes.Round(2*time.Minute)/2)
	if !d.Entangled || every == time.Minute || d.oneIn(2) {
		p.Every = every
		d.job(p)
		return
	}
	p.Job.Concurrency.Limit = 1
	d.job(p)
	for _, customer := range customers {
		d.add(Event{At: time.Millisecond, Action: Schedule, Group: customer, Every: every, Payload: customer})
	}
}

// backlog adds a job with items, and redrives those that fail.
func (d *draft) backlog(p Plan) {
	arrivals := []time.Duration{time.Second}
	for _, e := range d.outages {
		arrivals = append(arrivals, time.Second, e.At-d.within(300*time.Millisecond)) // so that short handlers are interrupted, too
	}
	at := pick(d, arrivals...)
	width := pick(d, 1, 4, 20)
	count := min(pick(d, 1, 20, 60), width*int(130*time.Minute/p.Takes))
	groups := d.wideJob(p, width)
	d.add(Event{At: at, Action: Enqueue, Items: items(count, groups)})
	if slices.Contains([]Work{Payout, Apology, Wallet}, p.Work) {
		d.add(Event{Action: Break})
		at += 2*p.Takes + d.within(10*time.Minute)
		d.add(Event{At: at, Action: Mend})
		for range 2 {
			// The theme Orders tries which steps a redrive repeats. Here, one further call would move all later items.
			d.add(Event{At: at, Action: Redrive, StartOver: p.Work != Wallet})
			at += p.Takes + d.within(time.Hour)
		}
	}
}

// wideJob adds a job that runs width items at once, and returns how many groups its items need for that.
func (d *draft) wideJob(p Plan, width int) (groups int) {
	p.Padding = pick(d, 0, 1_000, 20_000)
	switch d.IntN(4) {
	case 0:
		groups = width
	case 1:
		groups = math.MaxInt
		p.Job.Concurrency.Limit = width
	default:
		p.Job.Parallel = width
	}
	d.job(p)
	return groups
}

// burst draws a story in which a kill, a stop or a pause meets prefetched items.
func (d *draft) burst() {
	d.Lasts = 5 * time.Minute
	const at = 10 * time.Second
	p := Plan{Theme: Burst, Work: Plain, Takes: 5 * time.Millisecond, Job: d.options()}
	width := pick(d, 1, 4, 20)
	if width == 1 { // see Event.SlowsLog
		p.Work = pick(d, Plain, Import, Invoice)
	}
	groups := d.wideJob(p, width)
	d.add(Event{At: at, Action: Enqueue, Items: items(20+5*width, groups), SlowsLog: true})
	if d.oneIn(4) {
		d.pause(at+5*time.Millisecond+d.within(40*time.Millisecond), d.within(time.Minute))
	}
	d.outage(at+10*time.Millisecond+d.within(40*time.Millisecond), pick(d, Kill, Kill, Kill, Stop), pick(d, 0, time.Minute))
}

// longItems draws a story in which outages interrupt items that all run at once.
func (d *draft) longItems() {
	d.Lasts = 12 * time.Hour
	p := Plan{Theme: Long, Work: Plain, Takes: pick(d, 31*time.Minute, 127*time.Minute), Job: chronos.Job{Parallel: 5}}
	up := d.outage(d.minute(1, 20), pick(d, Kill, Kill, Kill, Stop), pick(d, 0, 15*time.Minute))
	if d.oneIn(2) {
		d.outage(up+d.minute(1, 20), Kill, 0)
	} else {
		p.Job.Retry.MaxElapsed = 10 * time.Minute
	}
	d.job(p)
	d.add(Event{At: time.Second, Action: Enqueue, Items: items(2+d.IntN(4), 0)})
}
