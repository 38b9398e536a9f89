package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
)

// day31Cases lists the benchmarks of daily jobs whose history is as old as the default retention allows, so that
// each execution also costs the removal of a record.
func day31Cases() []bench {
	return []bench{
		{name: "expiry", about: "day 31 of daily jobs: the crowd, then its retention, then nothing", mainFigure: "removal",
			engines: []engine{{name: "chronos", run: expiryChronos}},
			goals:   []goal{{figure: "removal", limit: 32}}}, // µs
		{name: "day31", about: "the same with retention in the middle of the crowd: what a day takes", mainFigure: "cpu",
			engines: []engine{{name: "chronos", run: day31Chronos}}},
	}
}

// retentionEvery is the time from the start of a scheduler to its first round of retention, and between rounds.
const retentionEvery = time.Minute

// day31 is a scheduler with a month of history, an hour before its next crowd.
type day31 struct {
	*child
	s       *scheduler
	stop    func() error
	dir     string
	clock   testhook.Clock
	started time.Time
	counter execCounter
	// The bystander is the job that is due each second during the crowd. Both values are in nanoseconds.
	next   atomic.Int64 // its first due time that has not started
	latest atomic.Int64 // its longest delay so far
}

// openDay31 runs a scheduler on a copy of the directory of fillWithMonth, and waits until it has checked its state.
func (c *child) openDay31() (*day31, error) {
	from, err := c.prepareOnce("month", fmt.Sprintf("month-%d", c.Settings.Sizes.Customers), nil)
	if err != nil {
		return nil, err
	}
	d := &day31{child: c, dir: c.path("copy")}
	d.counter.loseEvery = int64(c.Settings.Lose)
	if err := os.CopyFS(d.dir, os.DirFS(from)); err != nil {
		return nil, err
	}
	// With this age, no record has expired an hour before the crowd, and the whole first day has expired when the
	// crowd begins.
	options := chronos.Options{Dir: d.dir, Retention: chronos.Retention{Age: daysKept*day - 30*time.Minute}}
	testhook.Of(&options).Clock = &d.clock
	d.clock.Set(time.Until(crowdOfDay(daysKept + 1).Add(-time.Hour)))
	if d.s, err = c.open(options); err != nil {
		return nil, err
	}
	if d.stop, err = d.s.putAndRun(d.handle, nil); err != nil {
		return nil, errors.Join(err, d.s.Close())
	}
	d.started = time.Now()
	if err := awaitQuiet(c.ctx); err != nil {
		return nil, errors.Join(err, d.stop(), d.s.Close())
	}
	memoryAtRest()
	return d, nil
}

func (d *day31) handle(_ context.Context, x chronos.Execution) error {
	if x.Job == "bystander" {
		now := d.clock.Now().UnixNano()
		waitingSince := d.next.Swap(x.Due.Add(time.Second).UnixNano())
		d.latest.Store(max(d.latest.Load(), now-waitingSince))
	} else {
		d.counter.count()
	}
	return nil
}

// close checks that each job has run once and has lost one record, and closes the scheduler.
func (d *day31) close() error {
	n, rows := d.Settings.Sizes.Customers, int64(0)
	d.checkCount("starts", d.counter.reportedRuns(), int64(n))
	const samples = 100
	var failed error
	for i := range samples {
		for _, err := range d.s.Executions(d.ctx, chronos.Query{Job: customerID(i * (n - 1) / (samples - 1))}) {
			rows++
			failed = errors.Join(failed, err)
		}
	}
	d.checkCount("records of 100 jobs", rows, samples*daysKept)
	return errors.Join(failed, d.stop(), d.s.Close())
}

// untilRound returns the time until the next round of retention. It assumes that the earlier rounds were short.
func (d *day31) untilRound() time.Duration {
	return retentionEvery - time.Since(d.started)%retentionEvery
}

// runCrowd sets the clock to just before the crowd, and returns how long after its due time the last job has started.
func (d *day31) runCrowd() time.Duration {
	due := crowdOfDay(daysKept + 1)
	d.clock.Set(time.Until(due.Add(-crowdLead)))
	ctx, cancel := context.WithTimeout(d.ctx, time.Minute+time.Duration(d.Settings.Sizes.Customers)*time.Millisecond)
	defer cancel()
	awaitCount(ctx, &d.counter.ran, d.Settings.Sizes.Customers)
	return d.clock.Now().Sub(due)
}

// hasFirstDay reports whether a record of the first day is left.
func (d *day31) hasFirstDay() (bool, error) {
	for _, err := range d.s.Executions(d.ctx, chronos.Query{To: crowdOfDay(1), Limit: 1}) {
		return true, err
	}
	return false, nil
}

// awaitRemoval waits until retention has removed the records of the first day.
func (d *day31) awaitRemoval() error {
	ctx, cancel := context.WithTimeout(d.ctx, 3*retentionEvery+time.Duration(d.Settings.Sizes.Customers)*time.Millisecond)
	defer cancel()
	for pause(ctx, time.Second) {
		if left, err := d.hasFirstDay(); err != nil || !left {
			return err
		}
	}
	return errors.New("retention has not removed the first day")
}

// expiryChronos measures the crowd, the removal of as many records, and a minute without work, one after the other.
func expiryChronos(c *child) error {
	d, err := c.openDay31()
	if err != nil {
		return err
	}
	return errors.Join(d.measureApart(), d.close())
}

func (d *day31) measureApart() error {
	n := float64(d.Settings.Sizes.Customers)
	if d.untilRound() < retentionEvery*2/3 && !d.Settings.Short { // the crowd has to end before the next round
		pause(d.ctx, d.untilRound()+2*time.Second)
	}
	round, began := time.Now().Add(d.untilRound()), spentSoFar()
	d.runCrowd()
	if err := awaitQuiet(d.ctx); err != nil {
		return err
	}
	crowd := began.since()
	if time.Until(round) < time.Second && !d.Settings.Short {
		return errors.New("the crowd has lasted until retention began; choose fewer -customers")
	}
	pause(d.ctx, time.Until(round)-time.Second)
	began = spentSoFar()
	if err := d.awaitRemoval(); err != nil {
		return err
	}
	if err := awaitQuiet(d.ctx); err != nil {
		return err
	}
	removal := began.since()
	d.addFigure("execution", crowd.processor.Seconds()*1e6/n, "µs")
	d.addFigure("removal", removal.processor.Seconds()*1e6/n, "µs")
	d.addFigure("ratio", removal.processor.Seconds()/crowd.processor.Seconds(), "×")
	d.addFigure("execution writes", float64(crowd.written)/n, "B")
	d.addFigure("removal writes", float64(removal.written)/n, "B")
	d.measureIdle()
	return nil
}

// measureIdle measures the time between two rounds of retention, with one round that finds nothing.
func (d *day31) measureIdle() {
	period := retentionEvery
	if d.Settings.Short {
		period = time.Second
	}
	began := spentSoFar()
	pause(d.ctx, period)
	idle := began.since()
	d.addFigure("idle", idle.processor.Seconds()/period.Hours(), "s/hour")
	d.addFigure("idle writes", float64(idle.written)/(1<<20)/period.Hours(), "MiB/hour")
}

// day31Chronos measures a crowd in whose first seconds a round of retention begins, until both are done. Meanwhile
// a job with a high priority is due each second.
func day31Chronos(c *child) error {
	d, err := c.openDay31()
	if err != nil {
		return err
	}
	return errors.Join(d.measureTogether(), d.close())
}

func (d *day31) measureTogether() error {
	const headStart = crowdLead + 2*time.Second
	if d.untilRound() < headStart {
		pause(d.ctx, headStart)
	}
	pause(d.ctx, d.untilRound()-headStart)
	due := crowdOfDay(daysKept + 1)
	bystander := chronos.Job{ID: "bystander", Handler: "noop", Schedule: chronos.Every(time.Second).From(due), Priority: 100}
	if _, err := d.s.Put(d.ctx, bystander); err != nil {
		return err
	}
	d.next.Store(due.UnixNano())
	memory := watchMemoryEvery(100 * time.Millisecond) // more samples would count as work, and the process would never be quiet
	began, before := spentSoFar(), d.s.Status()
	lastStart := d.runCrowd()
	err := d.awaitRemoval()
	latest := max(d.latest.Load(), d.clock.Now().UnixNano()-d.next.Load())
	err = errors.Join(err, d.s.Delete(d.ctx, "bystander"))
	err = errors.Join(err, awaitQuiet(d.ctx))
	spent, n := began.since(), float64(d.Settings.Sizes.Customers)
	d.addFigure("crowd", lastStart.Seconds(), "s")
	d.addFigure("at rest", d.clock.Now().Sub(due).Seconds(), "s")
	d.addFigure("bystander", float64(latest)/1e6, "ms")
	d.addFigure("cpu", spent.processor.Seconds()*1e6/n, "µs/job")
	d.addFigure("written", float64(spent.written)/(1<<20), "MiB")
	d.addPeaks(memory.end())
	d.addSizes(before)
	d.measureIdle()
	return err
}

// addSizes adds estimates of the costs that a single day does not show: the day's share of the next snapshot,
// and the disk space for the state, the snapshots and a log of many days. The factors come from
// docs/performance.md#sizing.
func (d *day31) addSizes(before chronos.NodeStatus) {
	const snapshotPerLog, snapshotsOnDisk = 1.5, 6
	now := d.s.Status()
	if now.SnapshotIndex == before.SnapshotIndex { // otherwise the figure "written" includes a whole snapshot
		d.addFigure("for snapshots", snapshotPerLog*float64(now.LogBytes-before.LogBytes)/(1<<20), "MiB")
	}
	state, snapshot := mebibytesIn(filepath.Join(d.dir, "state")), float64(sizeOfSnapshot(d.dir, now.SnapshotIndex))/(1<<20)
	d.addFigure("state", state, "MiB")
	d.addFigure("snapshot", snapshot, "MiB")
	d.addFigure("disk to allow", state+snapshotsOnDisk*snapshot, "MiB")
}

// awaitQuiet waits until this process has been almost idle for four seconds, which is longer than the store
// delays a flush. It fails if that takes more than 20 minutes.
func awaitQuiet(ctx context.Context) error {
	const period, busy, limit = 4 * time.Second, 60 * time.Millisecond, 20 * time.Minute
	var used time.Duration
	for range limit / period {
		began := processorTime()
		if !pause(ctx, period) {
			return ctx.Err()
		}
		if used = processorTime() - began; used <= busy {
			return nil
		}
	}
	return fmt.Errorf("the process is not quiet after %v: it has computed for %v in the last %v", limit, used, period)
}

// mebibytesIn returns the size of a file, or of all files in a directory.
func mebibytesIn(path string) (size float64) {
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // a compaction may have removed the file
			size += float64(info.Size()) / (1 << 20)
		}
		return nil
	})
	return size
}
