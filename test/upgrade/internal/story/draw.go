package story

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// A Theme is a way to use a job. Its options and events are drawn.
type Theme string

// The themes.
const (
	Queue         Theme = "queue"         // items or due times that compete, with any options
	Burst         Theme = "burst"         // items that are short enough to be prefetched
	Long          Theme = "long"          // items that outages interrupt
	Orders        Theme = "orders"        // failed steps and redrives
	Keys          Theme = "keys"          // repeated, unique, replaced and canceled items
	Edits         Theme = "edits"         // customers' schedules that change during a run
	Subscriptions Theme = "subscriptions" // customers who sign up, rest, leave and return
	Reconnects    Theme = "reconnects"    // customers who get a new schedule while work of the old one is unfinished
	Failures      Theme = "failures"      // customers whose failures cause a pause
	Switched      Theme = "switched"      // a job that leaves the code and returns
	History       Theme = "history"       // failures and pauses under a Retention
	Ends          Theme = "ends"          // a schedule that gets an end in the past
	Plans         Theme = "plans"         // a customer who changes plan
	Spent         Theme = "spent"         // a job that gets another schedule of its own after the last run that MaxRuns allows
	Placed        Theme = "placed"        // a job that only some nodes of a cluster define
	Parent        Theme = "parent"
	Follower      Theme = "follower"
)

// A draft is a story that is being drawn.
type draft struct {
	*rand.Rand
	Story
	outages []Event
}

// DrawAll returns the story of a seed, and that of its cluster if it has one.
func DrawAll(seed uint64) []Story {
	if cluster, exists := drawCluster(seed); exists {
		return []Story{draw(seed), cluster}
	}
	return []Story{draw(seed)}
}

// draw returns the story of a seed whose process is alone.
func draw(seed uint64) Story {
	d := &draft{Story: Story{Seed: seed}}
	d.reseed(0)
	switch seed % 10 {
	case 0, 3, 6:
		d.queues()
	case 4, 8:
		d.burst()
	case 9:
		d.longItems()
	default:
		d.service()
	}
	d.orderEvents()
	d.Events = slices.DeleteFunc(d.Events, func(e Event) bool { return e.At >= d.Lasts })
	return d.Story
}

// reseed gives a part of the story its own random numbers, so that an edit of one theme leaves the others as they are.
func (d *draft) reseed(part int) { d.Rand = rand.New(rand.NewPCG(d.Seed, uint64(part))) }

// job adds a plan, and returns the ID of its job. The events that are added next concern that job.
func (d *draft) job(p Plan) string {
	p.Job.ID = fmt.Sprint(p.Theme, len(d.Plans))
	p.Job.Retry.NoJitter = true
	p.Defined = p.Defined || d.oneIn(2)
	if !p.Defined {
		p.Job.Handler = pick(d, p.Job.ID, sharedHandler)
	}
	if p.Job.Concurrency.Limit > 0 {
		p.Job.Concurrency.Key = p.Job.ID
	}
	d.Plans = append(d.Plans, p)
	return p.Job.ID
}

// add adds an event of the newest job.
func (d *draft) add(e Event) {
	e.Job = d.Plans[len(d.Plans)-1].Job.ID
	d.Events = append(d.Events, e)
}

// outage adds a Kill or a Stop, and returns when the process runs again.
func (d *draft) outage(at time.Duration, action Action, down time.Duration) time.Duration {
	e := Event{At: at, Action: action, Down: down}
	d.outages = append(d.outages, e)
	d.Events = append(d.Events, e)
	return e.Up()
}

// orderEvents sorts the events, and delays those that fall into an outage.
func (d *draft) orderEvents() {
	slices.SortStableFunc(d.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	var free time.Duration
	for i := range d.Events {
		e := &d.Events[i]
		e.At = max(e.At, free)
		if e.Job == "" {
			free = e.Up() + 3*time.Second
		}
	}
}

// items returns numbered items, which take turns in some groups unless that number is 0.
func items(count, groups int) []Item {
	all := make([]Item, count)
	for i := range all {
		all[i].Name = fmt.Sprint("item ", i)
		if groups > 0 {
			all[i].Group = fmt.Sprint("group", i%groups)
		}
	}
	return all
}

func pick[T any](d *draft, values ...T) T { return values[d.IntN(len(values))] }

// sometimes mostly returns the default of an option.
func sometimes[T any](d *draft, values ...T) (value T) {
	if d.oneIn(5) {
		value = pick(d, values...)
	}
	return value
}

func (d *draft) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d *draft) actor() string { return pick(d, "", "support") }

func (d *draft) within(limit time.Duration) time.Duration {
	return time.Duration(d.Int64N(int64(limit))).Truncate(time.Millisecond)
}

// minute returns a time in one of some minutes. It is ten seconds off the due times, which are whole minutes.
func (d *draft) minute(from, before int) time.Duration {
	return time.Duration(from+d.IntN(before-from))*time.Minute + 10*time.Second
}
