package main

import (
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/riverqueue/river"
)

const (
	quietPause   = 50 * time.Millisecond // mean time between two runs of a quiet service
	largePayload = 20_000                // bytes
)

// quietCases lists the benchmarks of a small service, whose cost is what it writes and how often it wakes.
func quietCases() []bench {
	return []bench{
		{name: "quiet-customers", about: "customers with schedules of their own, 20 runs a second: the cost of one", mainFigure: "written",
			engines: []engine{{name: "chronos", run: customersChronos}},
			goals:   []goal{{figure: "written", limit: 20}}}, // KB
		{name: "quiet-items", about: "20 single items a second: the cost of one", mainFigure: "written", ratioTo: "river-sqlite",
			engines: []engine{
				{name: "chronos", run: singlesChronos},
				// River starts an item sooner without a pause between fetches, and writes less with one.
				{name: "river-sqlite", run: func(c *child) error { return singlesRiver(c, river.FetchCooldownMin) }},
				{name: "river-sqlite-default", run: func(c *child) error { return singlesRiver(c, river.FetchCooldownDefault) }},
			},
			goals: []goal{{figure: "written", timesPeer: 0.7, peerPattern: "^river-sqlite$"}}},
		{name: "quiet-daily", about: "one daily job, between its runs", mainFigure: "wake-ups", ratioTo: "river-sqlite",
			engines: []engine{
				{name: "chronos", run: func(c *child) error { return dailyChronos(c, chronos.Options{Dir: c.path("data")}) }},
				{name: "chronos-memory", run: func(c *child) error { return dailyChronos(c, chronos.Options{InMemory: true}) }},
				{name: "river-sqlite", run: dailyRiver},
			},
			goals: []goal{{figure: "wake-ups", engine: "chronos", limit: 10}, {figure: "wake-ups", engine: "chronos-memory", limit: 10}}},
		{name: "quiet-large", about: "the everyday queue with items of 20 KB, from opening to closing", mainFigure: "written", ratioTo: "river-sqlite",
			engines: []engine{
				{name: "chronos", run: func(c *child) error { return c.measureLarge(everydayChronos) }},
				{name: "river-sqlite", run: func(c *child) error { return c.measureLarge(everydaySQLite) }},
			},
			goals: []goal{{figure: "written", limit: 8}}},
	}
}

// measureLarge measures what an engine writes to store and run a backlog, as a multiple of the payloads.
func (c *child) measureLarge(run func(*child, *drain) error) error {
	d := newDrain(workload{nodes: 1, work: everydayWork, payload: largePayload}, c.Settings.Sizes.Large)
	before := spentSoFar()
	if err := run(c, d); err != nil {
		return err
	}
	cost := before.since()
	payloads := float64(len(d.items)) * largePayload
	c.addFigure("written", float64(cost.written)/payloads, "× payload")
	c.addFigure("in write calls", float64(cost.passed)/payloads, "× payload")
	return nil
}

// addCost adds the figures of what each of some runs has cost.
func (c *child) addCost(cost spent, runs int) {
	c.addFigure("written", float64(cost.written)/float64(runs)/1e3, "KB")
	c.addFigure("in write calls", float64(cost.passed)/float64(runs)/1e3, "KB")
	c.addFigure("cpu", float64(cost.processor.Microseconds())/float64(runs), "µs")
}

// delays collects how late concurrent handlers start.
type delays struct {
	mu  sync.Mutex
	all []time.Duration
}

func (d *delays) add(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, delay)
}

func (d *delays) list() []time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.all)
}

// awaitStarts returns the delays of want starts. It gives up in the end, because an engine may lose one.
func (c *child) awaitStarts(d *delays, want int) []time.Duration {
	deadline := time.Now().Add(time.Minute)
	for len(d.list()) < want && time.Now().Before(deadline) && pause(c.ctx, quietPause) {
	}
	all := d.list()
	c.checkCount("measured starts", c.minusSimulatedLoss(int64(len(all))), int64(want))
	return all
}
