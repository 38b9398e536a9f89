package main

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

// ticks are the starts of jobs that are due together at every full second.
type ticks struct {
	jobs, rounds int
	lose         int64
	all          atomic.Int64   // starts, before any are lost
	counts       []atomic.Int32 // of each job, if nobody says what a start is for
	epoch        int64          // the second of round 0, if somebody does
	starts       []atomic.Int64 // rounds of each job, in nanoseconds
	extra        atomic.Int64   // starts beyond the last round, or a second one for the same due time
	first        chan struct{}  // closed at the first start
}

func newTicks(jobs, rounds, lose int) *ticks {
	return &ticks{
		jobs: jobs, rounds: rounds, lose: int64(lose), counts: make([]atomic.Int32, jobs),
		epoch: time.Now().Unix(), starts: make([]atomic.Int64, jobs*rounds), first: make(chan struct{}),
	}
}

// rebase moves the first second.
func (t *ticks) rebase(to time.Time) { t.epoch = to.Unix() }

// spareRounds are seconds beyond those that are wanted, before and after.
const spareRounds = 60

// countAndMaybeDrop counts a start, and tells if it is one that is to be forgotten.
func (t *ticks) countAndMaybeDrop() bool {
	n := t.all.Add(1)
	if n == 1 {
		close(t.first)
	}
	return t.lose > 0 && n%t.lose == 0
}

// startDue notes that the handler of a job was called for a due time.
func (t *ticks) startDue(job int, due, at time.Time) {
	if t.countAndMaybeDrop() {
		return
	}
	i := int(due.Unix() - t.epoch)
	if i < 0 || i >= t.rounds || !t.starts[job*t.rounds+i].CompareAndSwap(0, at.UnixNano()) {
		t.extra.Add(1)
	}
}

// start notes that the handler of a job was called, by an engine that does not say for which due
// time.
func (t *ticks) start(job int, at time.Time) {
	if t.countAndMaybeDrop() {
		return
	}
	i := int(t.counts[job].Add(1)) - 1
	if i >= t.rounds {
		t.extra.Add(1)
		return
	}
	t.starts[job*t.rounds+i].Store(at.UnixNano())
}

// lateness returns how late each start was, for all due times between two seconds, and how many due
// times have no start.
func (t *ticks) lateness(from, to time.Time) (late []time.Duration, missing int) {
	for job := range t.jobs {
		base, gaps := t.epoch, 0
		if n := min(int(t.counts[job].Load()), t.rounds); n > 0 { // the engine reports no due times
			base, gaps = t.firstSecond(job, n)
		}
		missing += gaps
		for s := from.Unix(); s < to.Unix(); s++ {
			at := int64(0)
			if i := s - base; i >= 0 && i < int64(t.rounds) {
				at = t.starts[job*t.rounds+int(i)].Load()
			}
			if at == 0 {
				missing++
				continue
			}
			late = append(late, time.Duration(at-s*int64(time.Second)))
		}
	}
	return late, missing
}

// firstSecond infers the Unix second in which the first of a job's n starts was due, for engines that
// do not report it. Start i is due at base+i, and is never early: starts at 11.2 and 11.3 give base
// 10. gaps counts skipped seconds, each of which makes all later starts look a second later.
func (t *ticks) firstSecond(job, n int) (base int64, gaps int) {
	const second = int64(time.Second)
	at := func(i int) int64 { return t.starts[job*t.rounds+i].Load() }
	base = at(0) / second
	for i := range n {
		if at(i) < (base+int64(i))*second {
			base--
		}
	}
	minDelay := func(from, to int) int64 {
		v := int64(math.MaxInt64)
		for i := max(from, 0); i < min(to, n); i++ {
			v = min(v, at(i)-(base+int64(i))*second)
		}
		return v
	}
	drift := minDelay(n-3, n) - minDelay(0, 3) // the best of three ignores a single slow start
	return base, int(max(drift+second/2, 0) / second)
}

// measurePunctuality measures how late an engine calls its handlers. run starts the engine and has
// it note each start. The first seconds are not measured.
func (c *child) measurePunctuality(jobs, seconds int, run func(*child, *ticks) error) error {
	warm := int(c.Settings.Sizes.Warm.Seconds())
	t := newTicks(jobs, warm+seconds+spareRounds, c.Settings.Lose)
	var used time.Duration
	var n int64
	var from, to time.Time
	measured := make(chan error, 1)
	go func() {
		defer close(measured)
		select {
		case <-t.first:
		case <-time.After(3 * time.Minute):
			measured <- errors.New("nothing was started within three minutes")
			return
		}
		from = time.Now().Truncate(time.Second).Add(time.Duration(warm+1) * time.Second)
		to = from.Add(time.Duration(seconds) * time.Second)
		time.Sleep(time.Until(from.Add(-time.Millisecond)))
		used, n = processorTime(), t.all.Load()
		time.Sleep(time.Until(to.Add(-time.Millisecond)))
		used, n = processorTime()-used, t.all.Load()-n
		c.awaitLastStarts(t, from, to)
	}()
	c.measured = measured
	if err := run(c, t); err != nil {
		return err
	}
	late, missing := t.lateness(from, to)
	c.addPercentiles("", late, 0.5, 0.99, 1)
	c.figure("cpu", float64(used.Microseconds())/float64(max(n, 1)), "µs/start")
	c.checkCount("starts within the measured seconds", int64(len(late)), int64(jobs*seconds))
	if missing > 0 || t.extra.Load() > 0 {
		return fmt.Errorf("%d due times have no start, %d starts are too many", missing, t.extra.Load())
	}
	return nil
}

// awaitLastStarts waits 1.5 s for late or duplicate starts. A short run shares the machine, so it goes
// on waiting while starts are missing, until 30 s after to.
func (c *child) awaitLastStarts(t *ticks, from, to time.Time) {
	time.Sleep(1500 * time.Millisecond)
	if !c.Settings.Short || t.lose > 0 { // starts that -lose has dropped never come
		return
	}
	for time.Since(to) < spareRounds/2*time.Second {
		if _, missing := t.lateness(from, to); missing == 0 || !pause(c.ctx, time.Second) {
			return
		}
	}
}

// awaitMeasurement waits until the measured seconds are over, and then a little for the last handlers.
func (c *child) awaitMeasurement() error {
	select {
	case err := <-c.measured:
		return err
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
}
