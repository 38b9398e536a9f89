package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/chronos-go/chronos"
)

// This file has what the customers of TestYearOfSubscriptions do, by the recipes of docs/customers.md.

// A subscriber knows its periods of service without asking Chronos.
type subscriber struct {
	name             string
	stored           chronos.Schedule
	next             time.Time     // when its next period begins; zero if it has left
	interval         time.Duration // 0 is a month
	rests, cardFails bool
	served, paid     map[string]bool // by period
	story            []string
}

func periodAt(start time.Time) string { return start.UTC().Format("2006-01-02 15h") }

func (c *subscriber) serveUntilNow() {
	for !c.next.IsZero() && !c.next.After(time.Now()) {
		if !c.rests {
			c.served[periodAt(c.next)] = true
		}
		if c.interval == 0 {
			c.next = c.next.AddDate(0, 1, 0)
		}
		c.next = c.next.Add(c.interval)
	}
}

// A door is a way by which a customer's wish reaches the scheduler.
type door struct {
	name               string
	schedule           func(group string, plan chronos.Schedule)
	pause, resume, end func(group string)
}

func (y *subscriptions) door() door {
	return []door{y.inGo(y.Ctx), y.inGo(chronos.WithActor(y.Ctx, "account page")), y.overHTTP(), y.overHTTP()}[y.rnd.IntN(4)]
}

func (y *subscriptions) inGo(ctx context.Context) door {
	return door{
		name: "Go",
		schedule: func(group string, plan chronos.Schedule) {
			_, err := y.bill.Schedule(ctx, group, plan, group)
			y.Must(err)
		},
		pause:  func(group string) { y.Must(y.PauseGroup(ctx, "bill", group, "holiday")) },
		resume: func(group string) { y.Must(y.ResumeGroup(ctx, "bill", group)) },
		end:    func(group string) { y.Must(y.bill.EndGroup(ctx, group)) },
	}
}

func (y *subscriptions) overHTTP() door {
	forGroup := func(action string) func(string) {
		return func(group string) { y.post(action, map[string]string{"group": group}) }
	}
	return door{
		name: "HTTP",
		schedule: func(group string, plan chronos.Schedule) {
			y.post("schedule", map[string]string{"group": group, "schedule": plan.String(), "payload": strconv.Quote(group)})
		},
		pause: forGroup("pause-group"), resume: forGroup("resume-group"), end: forGroup("end-group"),
	}
}

func (y *subscriptions) post(action string, body map[string]string) {
	data, err := json.Marshal(body)
	y.Must(err)
	req, err := http.NewRequestWithContext(y.Ctx, http.MethodPost, "http://host/chronos/api/v1/jobs/bill:"+action, bytes.NewReader(data))
	y.Must(err)
	req.Header.Set("Content-Type", "application/json")
	res, err := y.operator.transport.RoundTrip(req)
	y.Must(err)
	defer res.Body.Close()
	if text, err := io.ReadAll(res.Body); err != nil || res.StatusCode >= http.StatusMultipleChoices {
		y.T.Fatalf("%s %s: %s, %v", action, data, text, err)
	}
}

func (y *subscriptions) customersAct() {
	for i := range len(y.customers) {
		if y.rnd.IntN(3) > 0 {
			continue
		}
		c := y.customers[subscriberName(i)]
		wishes := []func(*subscriber, door) string{y.rest, y.rest, y.monthly, y.startNow, y.startAtEnd, y.leaveNow, y.leaveAtEnd}
		switch {
		case c.next.IsZero():
			wishes = []func(*subscriber, door) string{y.monthly, y.monthly, y.startNow}
		case c.rests:
			wishes = []func(*subscriber, door) string{y.resume, y.resume, y.resume, y.monthly, y.leaveNow}
		}
		d := y.door()
		what := wishes[y.rnd.IntN(len(wishes))](c, d)
		y.count(what)
		c.story = append(c.story, time.Now().UTC().Format(time.DateTime)+" "+what+" through "+d.name+": "+c.stored.String())
		y.pass(time.Second)
	}
}

func (c *subscriber) store(d door, plan chronos.Schedule, next time.Time, interval time.Duration) {
	d.schedule(c.name, plan)
	c.stored = plan
	c.next = next
	c.interval = interval
}

func (y *subscriptions) monthly(c *subscriber, d door) string {
	now := time.Now().UTC()
	next := time.Date(now.Year(), now.Month(), 1, 12, 0, 0, 0, time.UTC)
	if !next.After(now) {
		next = next.AddDate(0, 1, 0)
	}
	c.store(d, chronos.Cron("0 12 1 * *").OrLastDay(), next, 0)
	return "takes the monthly plan"
}

func (y *subscriptions) startAt(c *subscriber, d door, start time.Time) {
	interval := []time.Duration{14 * oneDay, 45 * oneDay, 365 * oneDay}[y.rnd.IntN(3)]
	c.store(d, chronos.Every(interval).StartingAt(start), start, interval)
}

func (y *subscriptions) startNow(c *subscriber, d door) string {
	y.startAt(c, d, time.Now().Add(-time.Millisecond)) // as on a real clock
	if y.rnd.IntN(2) == 0 {                            // or the operator does
		_, err := y.RedriveAll(y.Ctx, chronos.Query{Job: "bill", Group: c.name, NeverRan: true})
		y.Must(err)
	}
	return "starts a plan now"
}

func (y *subscriptions) startAtEnd(c *subscriber, d door) string {
	y.startAt(c, d, c.next)
	return "starts a plan after the paid period"
}

func (y *subscriptions) rest(c *subscriber, d door) string {
	d.pause(c.name)
	c.rests = true
	return "rests"
}

func (y *subscriptions) resume(c *subscriber, d door) string {
	d.resume(c.name)
	c.rests = false
	return "resumes"
}

func (y *subscriptions) leaveNow(c *subscriber, d door) string {
	y.mu.Lock()
	c.served = maps.Clone(c.paid) // the unpaid bills are given up
	y.mu.Unlock()
	d.end(c.name)
	c.stored = chronos.Schedule{}
	c.next = time.Time{}
	c.rests = false
	return "leaves now"
}

func (y *subscriptions) leaveAtEnd(c *subscriber, d door) string {
	c.store(d, c.stored.Until(c.next.Add(-time.Second)), time.Time{}, 0)
	return "leaves after the paid period"
}
