package main

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

// startLog records when the handlers started, for jobs that are all due at every full second.
type startLog struct {
	jobs, slotsPerJob int
	loseEvery         int64
	totalStarts       atomic.Int64   // starts, before any are lost
	startsPerJob      []atomic.Int32 // used only if the engine reports no due times
	firstDueSecond    int64          // Unix second of slot 0, if the engine reports due times
	startTimes        []atomic.Int64 // a row for each job, a slot for each second; Unix nanoseconds, 0: no start
	surplusStarts     atomic.Int64   // starts beyond the last slot, or a second one for the same due time
	firstStart        chan struct{}  // closed at the first start
}

func newStartLog(jobs, slotsPerJob, loseEvery int) *startLog {
	return &startLog{
		jobs: jobs, slotsPerJob: slotsPerJob, loseEvery: int64(loseEvery), startsPerJob: make([]atomic.Int32, jobs),
		firstDueSecond: time.Now().Unix(), startTimes: make([]atomic.Int64, jobs*slotsPerJob), firstStart: make(chan struct{}),
	}
}

// setFirstDue moves the first second.
func (t *startLog) setFirstDue(to time.Time) { t.firstDueSecond = to.Unix() }

// spareSeconds are seconds beyond those that are wanted, before and after.
const spareSeconds = 60

// countAndMaybeDrop counts a start, and reports whether the self-test flag -lose drops it.
func (t *startLog) countAndMaybeDrop() bool {
	n := t.totalStarts.Add(1)
	if n == 1 {
		close(t.firstStart)
	}
	return t.loseEvery > 0 && n%t.loseEvery == 0
}

// recordForDue records when a job's handler started for a due time. startTimes has a row for each
// job, with a slot for each second. A start outside the row, or a second one for a slot, counts as
// surplus, which fails the measurement.
func (t *startLog) recordForDue(job int, due, at time.Time) {
	if t.countAndMaybeDrop() {
		return // the self-test flag -lose simulates a lost start
	}
	slot := int(due.Unix() - t.firstDueSecond)
	if slot < 0 || slot >= t.slotsPerJob || !t.startTimes[job*t.slotsPerJob+slot].CompareAndSwap(0, at.UnixNano()) {
		t.surplusStarts.Add(1)
	}
}

// recordNext records when a job's handler started, for schedulers that do not tell it the due time.
// startTimes has a row of slots for each job, and the job's n-th start goes into its n-th slot. If
// the row is full, the start counts as surplus, which fails the measurement.
func (t *startLog) recordNext(job int, at time.Time) {
	if t.countAndMaybeDrop() {
		return // the self-test flag -lose simulates a lost start
	}
	slot := int(t.startsPerJob[job].Add(1)) - 1
	if slot >= t.slotsPerJob {
		t.surplusStarts.Add(1)
		return
	}
	t.startTimes[job*t.slotsPerJob+slot].Store(at.UnixNano())
}

// lateness returns how late each start was, and how many starts are missing. Every job is due at each
// full second in [from, to). startTimes has a row for each job, with a slot for each second, which is
// 0 if the job did not start.
func (t *startLog) lateness(from, to time.Time) (late []time.Duration, missing int) {
	for job := range t.jobs {
		firstDue, skipped := t.firstDueSecond, 0
		if n := min(int(t.startsPerJob[job].Load()), t.slotsPerJob); n > 0 { // the engine reports no due times
			firstDue, skipped = t.inferFirstDue(job, n)
		}
		missing += skipped
		for dueSecond := from.Unix(); dueSecond < to.Unix(); dueSecond++ {
			startedAt := int64(0)
			if slot := dueSecond - firstDue; slot >= 0 && slot < int64(t.slotsPerJob) {
				startedAt = t.startTimes[job*t.slotsPerJob+int(slot)].Load()
			}
			if startedAt == 0 {
				missing++
				continue
			}
			late = append(late, time.Duration(startedAt-dueSecond*int64(time.Second)))
		}
	}
	return late, missing
}

// inferFirstDue infers the Unix second in which the first of a job's n starts was due, for schedulers
// that do not report it. Start i is due at firstDue+i, and is never early: starts at 11.2 and 11.3
// give 10. It also estimates how many due times the scheduler skipped.
func (t *startLog) inferFirstDue(job, n int) (firstDue int64, skipped int) {
	const second = int64(time.Second)
	startTime := func(i int) int64 { return t.startTimes[job*t.slotsPerJob+i].Load() }
	firstDue = startTime(0) / second
	for i := range n {
		if startTime(i) < (firstDue+int64(i))*second {
			firstDue--
		}
	}
	minDelay := func(from, to int) int64 {
		least := int64(math.MaxInt64)
		for i := max(from, 0); i < min(to, n); i++ {
			least = min(least, startTime(i)-(firstDue+int64(i))*second)
		}
		return least
	}
	// Each skipped due time makes all later starts look a second later, so compare the last with the first.
	drift := minDelay(n-3, n) - minDelay(0, 3)            // the best of three ignores a single slow start
	return firstDue, int(max(drift+second/2, 0) / second) // rounded to whole seconds
}

// measurePunctuality measures how late a scheduler starts jobs that are due every second. run starts
// the scheduler, records each start, and blocks in awaitMeasurement. Meanwhile a goroutine waits out
// the warm-up and the measured seconds, and then releases run.
func (c *child) measurePunctuality(jobs, seconds int, run func(*child, *startLog) error) error {
	warmUpSeconds := int(c.Settings.Sizes.Warm.Seconds())
	t := newStartLog(jobs, warmUpSeconds+seconds+spareSeconds, c.Settings.Lose)
	var cpuTime time.Duration
	var startCount int64
	var from, to time.Time
	measured := make(chan error, 1)
	go func() {
		defer close(measured)
		select {
		case <-t.firstStart:
		case <-time.After(3 * time.Minute):
			measured <- errors.New("nothing was started within three minutes")
			return
		}
		from = time.Now().Truncate(time.Second).Add(time.Duration(warmUpSeconds+1) * time.Second)
		to = from.Add(time.Duration(seconds) * time.Second)
		// Read the counters just before the full second, when the next jobs start.
		time.Sleep(time.Until(from.Add(-time.Millisecond)))
		cpuTime, startCount = processorTime(), t.totalStarts.Load()
		time.Sleep(time.Until(to.Add(-time.Millisecond)))
		cpuTime, startCount = processorTime()-cpuTime, t.totalStarts.Load()-startCount
		c.awaitLastStarts(t, from, to)
	}()
	c.measured = measured
	if err := run(c, t); err != nil {
		return err
	}
	late, missing := t.lateness(from, to)
	c.addPercentiles("", late, 0.5, 0.99, 1)
	c.addFigure("cpu", float64(cpuTime.Microseconds())/float64(max(startCount, 1)), "µs/start")
	c.checkCount("starts within the measured seconds", int64(len(late)), int64(jobs*seconds))
	if missing > 0 || t.surplusStarts.Load() > 0 {
		return fmt.Errorf("%d due times have no start, %d starts are too many", missing, t.surplusStarts.Load())
	}
	return nil
}

// awaitLastStarts waits 1.5 s for late or duplicate starts of the measured period [from, to). With
// -short, several measurements slow each other down, so it waits for missing starts until 30 s after
// the period.
func (c *child) awaitLastStarts(t *startLog, from, to time.Time) {
	time.Sleep(1500 * time.Millisecond)
	if !c.Settings.Short || t.loseEvery > 0 { // starts that -lose has dropped never come
		return
	}
	const maxWait = spareSeconds / 2 * time.Second
	for time.Since(to) < maxWait {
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
