package story

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// brief is so short that no event of a service falls into a call.
const brief = 60 * time.Millisecond

// SecondAccount is the payload of the schedule that a customer gets after Unschedule.
const SecondAccount = "second account"

var customers = []string{"ann", "bob", "eve"}

// service draws a story with two deployments, of which one may be a kill. Its jobs share nothing, and most leave room
// between their runs, so that a difference stays where it arises.
func (d *draft) service() {
	d.Lasts = 175*time.Minute + 55*time.Second
	ends := pick(d, []Action{Stop, Stop}, []Action{Kill, Stop}, []Action{Stop, Kill})
	d.outage(d.minute(31, 45)+20*time.Second, ends[0], pick(d, 0, 0, time.Minute, 15*time.Minute))
	// Retention runs an hour after a start, and so only once. Otherwise one further record could change its batches.
	d.outage(d.minute(80, 90)+20*time.Second, ends[1], pick(d, 0, 0, time.Minute, 15*time.Minute))
	themes := []func(){d.queue, d.orders, d.orders, d.keys, d.edits, d.subscriptions, d.failures, d.switched, d.switched, d.history, d.followers, d.reconnects, d.ends, d.ends, d.plans, d.spent}
	for i, theme := range themes {
		d.reseed(i + 1)
		theme()
	}
}

func (d *draft) misfire() chronos.Misfire {
	return pick(d, "", chronos.MisfireEarliest, chronos.MisfireSkip, chronos.MisfireAll, chronos.MisfireAll)
}

func (d *draft) retention() chronos.Retention {
	return pick(d, chronos.Retention{}, chronos.Retention{Count: 3}, chronos.Retention{Age: 20 * time.Minute})
}

// orders draws calls that take no time, so that a further one delays no retry.
func (d *draft) orders() {
	retry := chronos.Retry{MaxAttempts: pick(d, 1, 3), Initial: time.Minute}
	work := pick(d, Payout, Apology, Wallet, Wallet, Voucher)
	d.job(Plan{Theme: Orders, Work: work, Job: chronos.Job{Parallel: 2, Retry: retry}})
	d.add(Event{Action: Break})
	d.add(Event{At: d.minute(25, 45), Action: Enqueue, Items: items(pick(d, 1, 2), pick(d, 0, 2))})
	if work == Voucher {
		return
	}
	if d.oneIn(2) {
		d.add(Event{At: d.minute(70, 100), Action: Redrive, Actor: d.actor()})
	}
	d.add(Event{At: d.minute(130, 140), Action: Mend})
	d.add(Event{At: d.minute(140, 150), Action: Redrive, StartOver: d.oneIn(5)})
}

func (d *draft) keys() {
	job := chronos.Job{Retention: d.retention()}
	d.job(Plan{Theme: Keys, Work: pick(d, Plain, Poll, Drip), Takes: pick(d, brief, 6*time.Minute), Job: job})
	for _, it := range items(12, 2) {
		it.Key = pick(d, "", "", fmt.Sprint("key", d.IntN(3)))
		it.Delay = pick(d, 0, 0, 15*time.Minute)
		it.Unique = d.oneIn(3)
		it.Replace = d.oneIn(3) // together with Unique, it is refused
		d.add(Event{At: d.minute(0, 175), Action: Enqueue, Items: []Item{it}, Actor: d.actor()})
	}
	d.add(Event{At: d.minute(0, 175), Action: Cancel, Group: "group0", Actor: d.actor()})
}

// edits changes each customer's schedule while its first run is under way, sleeps, waits for a retry or has ended.
func (d *draft) edits() {
	retry := chronos.Retry{MaxAttempts: pick(d, 1, 2), Initial: 4 * time.Minute}
	work := pick(d, Invoice, Invoice, Drip, Drip, Import, Flaky)
	takes := pick(d, brief, 6*time.Minute)
	d.job(Plan{Theme: Edits, Work: work, Takes: takes, Job: chronos.Job{Retry: retry}})
	due := 30
	if work == Invoice && takes > brief {
		due = 120 // after the deployments, so that only a failure precedes a call whose result depends on its payload
	}
	for _, customer := range customers {
		e := Event{At: d.minute(due-2, due), Action: Schedule, Group: customer, Every: 30 * time.Minute, Payload: pick(d, "old address", wrongAddress)}
		d.add(e)
		e.At = d.minute(due, due+pick(d, 3, 15))
		e.Every = pick(d, e.Every, e.Every, 90*time.Minute)
		e.Payload = pick(d, "new address", "new address", "new address", e.Payload)
		d.add(e)
	}
	d.add(Event{At: d.minute(161, 163), Action: Redrive})
}

func (d *draft) subscriptions() {
	d.job(Plan{Theme: Subscriptions, Work: Plain, Takes: brief, Job: chronos.Job{Misfire: d.misfire()}})
	paused := map[string]bool{}
	hasLeft := false
	for _, customer := range customers {
		signUp := Event{At: d.minute(0, 25) - 5*time.Second, Action: Schedule, Group: customer, Every: 20 * time.Minute, StartsNow: d.oneIn(3), Payload: "first account"}
		d.add(signUp)
		if d.oneIn(3) {
			d.add(Event{At: signUp.At + time.Second, Action: Enqueue, Items: []Item{{Name: "first bill of " + customer, Group: customer}}})
		}
		from := d.minute(45, 90)
		until := d.minute(90, 150)
		switch d.IntN(4) {
		case 0:
			hasLeft = true
			d.add(Event{At: from, Action: Unschedule, Group: customer})
			d.add(Event{At: pick(d, from, until), Action: Schedule, Group: customer, Every: signUp.Every, Payload: SecondAccount})
		case 1:
			d.add(Event{At: d.minute(120, 150) - 5*time.Second, Action: Schedule, Group: customer, Every: 30 * time.Minute, StartsNow: d.oneIn(2), Payload: "other plan"})
		default:
			group := pick(d, customer, customer, "")
			paused[group] = true
			d.add(Event{At: from, Action: Pause, Group: group, Actor: d.actor()})
			if group == "" || !d.oneIn(4) {
				d.add(Event{At: until, Action: Resume, Group: group})
			}
		}
	}
	repair := pick(d, Repair, RunSkipped)
	if paused[""] && (len(paused) > 1 || hasLeft) {
		repair = Repair // no release promises which due times share a record, and so an ID, if a pause meets another or an end
	}
	d.add(Event{At: d.minute(175, 176), Action: repair})
}

// reconnects replaces each customer's schedule while its second run is under way, sleeps, polls or waits for a retry.
func (d *draft) reconnects() {
	retry := chronos.Retry{MaxAttempts: 2, Initial: 3 * time.Minute}
	d.job(Plan{Theme: Reconnects, Work: pick(d, Plain, Flaky, Poll, Drip), Takes: 2 * time.Minute, Job: chronos.Job{Retry: retry}})
	for _, customer := range customers[:2] {
		e := Event{At: d.minute(115, 120), Action: Schedule, Group: customer, Every: 20 * time.Minute, Payload: "first account"}
		d.add(e)
		if d.oneIn(2) {
			d.add(Event{At: d.minute(130, 135), Action: Enqueue, Items: []Item{{Name: "reminder of " + customer, Group: customer, Delay: 18 * time.Minute}}})
		}
		e.At = d.minute(140, 142)
		e.Payload = SecondAccount
		d.add(Event{At: e.At, Action: Unschedule, Group: customer})
		d.add(e)
	}
}

func (d *draft) failures() {
	job := pick(d, chronos.Job{PauseAfterFailures: 2}, chronos.Job{PauseAfterFailures: 3}, chronos.Job{PauseGroupOnFailure: true}, chronos.Job{})
	d.job(Plan{Theme: Failures, Work: Plain, Takes: brief, Job: job})
	for _, customer := range customers[:1+d.IntN(3)] {
		d.add(Event{At: d.minute(120, 125), Action: Schedule, Group: customer, Every: 10 * time.Minute, Payload: customer})
	}
	group := pick(d, "", customers[0])
	d.add(Event{At: d.minute(125, 145), Action: Break, Group: group})
	if job.PauseAfterFailures > 0 {
		return
	}
	if d.oneIn(2) {
		d.add(Event{At: d.minute(150, 170), Action: Unschedule, Group: customers[0]})
	}
	d.add(Event{At: d.minute(171, 172), Action: Mend, Group: group})
	d.add(Event{At: d.minute(172, 175), Action: Redrive, Actor: d.actor()})
}

// switched lets a job be absent from the first deployment until the second.
func (d *draft) switched() {
	job := chronos.Job{Misfire: d.misfire(), PauseAfterFailures: pick(d, 0, 0, 2, 3)}
	d.job(Plan{Theme: Switched, Defined: true, Work: Plain, Takes: brief, Every: pick(d, 10*time.Minute, 30*time.Minute, 2*time.Hour), Job: job})
	d.add(Event{At: d.outages[0].At - time.Second, Action: Leave})
	d.add(Event{At: d.outages[1].At - time.Second, Action: Return})
	switch {
	case job.PauseAfterFailures > 0:
		d.add(Event{At: d.minute(0, 30), Action: Break})
		if d.oneIn(2) {
			d.add(Event{At: d.minute(65, 75), Action: Mend})
		}
	case d.oneIn(2):
		d.add(Event{At: d.minute(0, 30), Action: Pause, Actor: d.actor()})
		if d.oneIn(2) {
			d.add(Event{At: d.minute(120, 160), Action: Resume})
		}
	case !d.oneIn(3):
		for i, it := range items(3, 0) { // before, during and after the absence
			it.Key = "key"
			d.add(Event{At: d.minute(65*i, 65*i+10), Action: Enqueue, Items: []Item{it}})
		}
	}
}

func (d *draft) history() {
	job := chronos.Job{Misfire: d.misfire(), Retention: d.retention()}
	d.job(Plan{Theme: History, Work: Plain, Takes: brief, Every: 4 * time.Minute, Job: job})
	d.add(Event{At: d.minute(0, 20), Action: Break})
	d.add(Event{At: d.minute(20, 30), Action: Mend})
	if d.oneIn(2) {
		d.pause(d.minute(60, 65), 10*time.Minute)
	}
}

func (d *draft) followers() {
	parent := d.job(Plan{Theme: Parent, Work: Plain, Takes: brief, Every: 5 * time.Minute})
	d.add(Event{At: d.minute(0, 60), Action: Break})
	d.add(Event{At: d.minute(60, 80), Action: Mend})
	for range 2 {
		follow := chronos.Follow{Job: parent, On: pick(d, "", chronos.FollowFailure, chronos.FollowAny), Each: d.oneIn(2)}
		p := Plan{Theme: Follower, Work: Plain, Takes: brief, Job: chronos.Job{Follow: follow, Retention: d.retention()}}
		if d.oneIn(3) {
			p.Takes = 12 * time.Minute
			d.job(p)
			continue
		}
		d.job(p)
		d.add(Event{At: d.minute(0, 30), Action: Pause, Actor: d.actor()})
		if d.oneIn(2) {
			d.add(Event{At: d.minute(30, 170), Action: Resume})
		}
	}
}
