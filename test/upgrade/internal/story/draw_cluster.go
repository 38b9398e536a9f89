package story

import (
	"cmp"
	"slices"
	"time"
)

// clusterPart begins the parts of a seed's random numbers that its cluster uses.
const clusterPart = 100

// drawCluster returns the story of a seed in which one program runs on three nodes that define different jobs. Only some
// seeds have one, because a cluster's idle time is expensive.
//
// Chance decides who leads, and moves all that follows by a few seconds. So the events keep clear of the due times, which
// are whole minutes, and of the instants at which Chronos stops waiting for a node.
func drawCluster(seed uint64) (s Story, exists bool) {
	if seed%6 != 0 {
		return Story{}, false
	}
	d := &draft{Story: Story{Seed: seed, Nodes: []string{"a", "b", "c"}}}
	d.reseed(clusterPart)
	worker := pick(d, d.Nodes...)
	starts := d.restarts(worker)
	for i := range 16 {
		d.reseed(clusterPart + 1 + i)
		d.placedJob(worker, starts)
	}
	slices.SortStableFunc(d.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return d.Story, true
}

// restarts lets one node at a time go down, mostly the worker. It returns the events that start them again.
func (d *draft) restarts(worker string) (starts []Event) {
	minute := time.Minute
	for range 3 {
		end := Event{At: minute + 10*time.Second, Action: pick(d, Stop, Kill), Node: pick(d, worker, worker, pick(d, d.Nodes...))}
		start := Event{Action: Start, Node: end.Node, LosesVolume: d.oneIn(5)}
		switch d.IntN(6) {
		case 0:
			start.At = end.At + 20*time.Second
		case 1: // across one due time
			end.At = minute + 30*time.Second
			start.At = end.At + 40*time.Second
		default:
			start.At = minute + time.Duration(pick(d, 1, 2, 3, 4, 4, 6, 13))*time.Minute + 45*time.Second
		}
		d.Events = append(d.Events, end, start)
		starts = append(starts, start)
		minute = start.At.Truncate(time.Minute) + time.Duration(pick(d, 2, 3))*time.Minute
	}
	d.Lasts = minute + 30*time.Second
	return starts
}

// placedJob draws a job, the nodes that define it, and the deployments that change that.
func (d *draft) placedJob(worker string, starts []Event) {
	home := pick(d, worker, worker, worker, pick(d, d.Nodes...))
	p := Plan{Theme: Placed, Defined: true, Work: Plain, Takes: brief, Nodes: []string{home}}
	changes := d.oneIn(2)
	switch {
	case d.oneIn(8):
		p.Nodes = d.Nodes
	case changes && d.oneIn(2): // a canary brings it
		p.Nodes = nil
	case !changes && home == worker:
		p.IsLate = d.oneIn(4)
	}
	d.placedWork(p)
	isDefined := len(p.Nodes) > 0
	for _, start := range starts {
		if !changes || start.Node != home || isDefined && d.oneIn(2) {
			continue
		}
		change := Event{At: start.At - time.Second, Action: Return, Node: home}
		if isDefined {
			change.Action = Leave
		}
		d.add(change)
		isDefined = !isDefined
	}
}

// placedWork adds a job with items, with a customer's schedule, or mostly with a schedule of its own.
func (d *draft) placedWork(p Plan) {
	every := pick(d, time.Minute, 2*time.Minute, 3*time.Minute, 5*time.Minute)
	switch d.IntN(8) {
	case 0:
		d.job(p)
		for _, it := range items(3, 0) {
			d.add(Event{At: d.within(d.Lasts).Truncate(time.Minute) + 5*time.Second, Action: Enqueue, Items: []Item{it}})
		}
	case 1:
		p.Job.Misfire = d.misfire()
		d.job(p)
		d.add(Event{At: 20 * time.Second, Action: Schedule, Group: customers[0], Every: every, Payload: "plan"})
	case 2, 3:
		p.Every = every
		p.IsFunc = true
		d.job(p)
	default:
		p.Every = every
		p.Job.Misfire = d.misfire()
		d.job(p)
		if len(p.Nodes) > 0 && d.oneIn(6) {
			d.add(Event{At: 20 * time.Second, Action: Pause, Actor: d.actor()})
			d.add(Event{At: d.Lasts - 10*time.Second, Action: Resume})
		}
	}
}
