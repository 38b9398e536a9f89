package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// fillWithHistory fills a directory with executions that really ran, for measurements that need a
// long history.
func fillWithHistory(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.Dir, Retention: unbounded})
	if err != nil {
		return err
	}
	jobs, f := jobsToBackfill(c.Settings.Sizes.HistJobs), &feed{}
	stop, err := s.run(f.handle, jobs)
	if err != nil {
		return err
	}
	unfinished := func() int64 { return f.made.Load() - f.ran.Load() }
	// few at a time, because each caller waits by itself until it may create more
	for from := 0; from < len(jobs) && err == nil; from += 32 {
		some := jobs[from:min(from+32, len(jobs))]
		err = s.backfillWhile(c.ctx, f, some, c.Settings.Sizes.Ahead, c.recordsPerJob(), unfinished)
	}
	if err == nil {
		err = s.awaitEnds(c.ctx, jobs)
	}
	return errors.Join(err, stop(), s.Close())
}

func (c *child) recordsPerJob() int { return c.Settings.Sizes.History / c.Settings.Sizes.HistJobs }

// copyOfLongHistory returns a copy of a directory with a long history.
func (c *child) copyOfLongHistory() (string, error) {
	z := c.Settings.Sizes
	from, err := c.prepareOnce("past", fmt.Sprintf("past-%d-%d", z.History, z.HistJobs), nil)
	if err != nil {
		return "", err
	}
	to := c.path("copy")
	return to, os.CopyFS(to, os.DirFS(from))
}

// secondlyJobs returns jobs that are due every second. They have the same names as those of
// fillWithHistory, and so go on with their history.
func secondlyJobs(n int) []chronos.Job {
	jobs := jobsToBackfill(n)
	for i := range jobs {
		jobs[i].Schedule, jobs[i].Overlap = chronos.Every(time.Second), chronos.OverlapSkip
	}
	return jobs
}

func historyLong(c *child) error {
	dir, err := c.copyOfLongHistory()
	if err != nil {
		return err
	}
	return c.measureHistory(dir, true)
}

func historyEmpty(c *child) error { return c.measureHistory(c.path("data"), false) }

// measureHistory opens dir, and measures what the length of its history may slow down: reading a page
// of executions (if withPages), starting jobs on time, and the processor time per execution.
func (c *child) measureHistory(dir string, withPages bool) error {
	s, err := c.open(chronos.Options{Dir: dir, Retention: unbounded})
	if err != nil {
		return err
	}
	defer s.Close()
	if withPages {
		if err := c.measurePages(s); err != nil {
			return err
		}
	}
	z := c.Settings.Sizes
	h := &tickHandler{}
	err = c.measurePunctuality(z.HistJobs, int(z.Late.Seconds()), func(c *child, t *ticks) error {
		h.ticks = t
		return c.fireEverySecond(s, h.handle)
	})
	if err != nil {
		return err
	}
	return c.measureCost(s, h)
}

// tickHandler counts its calls, and notes the scheduled ones in ticks.
type tickHandler struct {
	ticks *ticks
	calls atomic.Int64
}

func (h *tickHandler) handle(_ context.Context, x chronos.Execution) error {
	h.calls.Add(1)
	if x.Origin == chronos.OriginSchedule {
		h.ticks.startDue(jobNumber(x.Job), x.Due, time.Now())
	}
	return nil
}

// fireEverySecond runs each job of the history once a second, until the measurement has ended.
func (c *child) fireEverySecond(s *scheduler, h chronos.Handler) error {
	stop, err := s.run(h, c.withoutSkipsIfShort(secondlyJobs(c.Settings.Sizes.HistJobs)))
	if err != nil {
		return err
	}
	return errors.Join(c.awaitMeasurement(), stop())
}

// measurePages measures how fast the first page of a job's executions is read, for jobs at random.
func (c *child) measurePages(s *scheduler) error {
	var took []time.Duration
	rows := int64(0)
	for range 200 {
		job := jobName(rand.N(c.Settings.Sizes.HistJobs))
		began := time.Now()
		for _, err := range s.Executions(c.ctx, chronos.Query{Job: job, Limit: 50}) {
			if err != nil {
				return err
			}
			rows++
		}
		took = append(took, time.Since(began))
	}
	c.addPercentiles("page ", took, 0.5, 0.99, 1)
	c.checkCount("rows on 200 pages", c.counted(rows), int64(200*min(50, c.recordsPerJob())))
	return nil
}

// measureCost backfills some jobs as fast as possible, and measures the processor time per execution.
// The previous measurement's handler may still get requeued executions, which the final check
// subtracts.
func (c *child) measureCost(s *scheduler, previous *tickHandler) error {
	previous.calls.Store(0)
	jobs, f := jobsToBackfill(c.Settings.Sizes.HistJobs), &feed{lose: int64(c.Settings.Lose)}
	jobs = jobs[:min(len(jobs), c.Settings.Sizes.Feeds)]
	for i := range jobs {
		jobs[i].Handler = "fed" // a new name, because a handler cannot be replaced
	}
	if err := s.Handle("fed", f.handle); err != nil {
		return err
	}
	before, err := s.countSucceeded(c.ctx)
	if err != nil {
		return err
	}
	others := jobsToBackfill(c.Settings.Sizes.HistJobs)[len(jobs):] // put again so that they stop firing
	if _, err := s.PutAll(c.ctx, append(others, jobs...)); err != nil {
		return err
	}
	stop, err := s.startRun()
	if err != nil {
		return err
	}
	work := func(ctx context.Context) error { return s.backfill(ctx, f, jobs, c.Settings.Sizes.Ahead) }
	err = c.measureRate(f, work, func() error { return s.awaitEnds(c.ctx, jobs) })
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	c.Figures[len(c.Figures)-1].Name = "cost" // measureRate calls it "cpu", which this case already has
	after, err := s.countSucceeded(c.ctx)
	c.checkCount("rows that succeeded, for as many starts", f.counted(), after-before-previous.calls.Load())
	return err
}

// snapshotChronos compares how late jobs start, and how much memory is used, while a snapshot of a
// long history is written and at other times.
func snapshotChronos(c *child) error {
	dir, err := c.copyOfLongHistory()
	if err != nil {
		return err
	}
	s, err := c.open(chronos.Options{Dir: dir, Retention: unbounded})
	if err != nil {
		return err
	}
	defer s.Close()
	w := &disturbances{dir: filepath.Join(dir, "snapshots")}
	jobs := secondlyJobs(c.Settings.Sizes.HistJobs)
	jobs = append(jobs, chronos.Job{ID: "ballast", Handler: "noop", Overlap: chronos.OverlapAllowAll})
	stop, err := s.run(w.handle, jobs)
	if err != nil {
		return err
	}
	time.Sleep(c.Settings.Sizes.Warm)
	memory := watchMemory(20 * time.Millisecond)
	err = w.fillLog(c, s)
	samples := memory.end()
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	w.report(c, samples)
	ended, err := s.countSucceeded(c.ctx)
	c.checkCount("rows that succeeded, for what ran before and as many starts", c.counted(w.ran.Load()), ended-int64(c.recordsPerJob()*c.Settings.Sizes.HistJobs))
	return err
}

// disturbances records the periods of background work (snapshots or pruning), and how late jobs started.
type disturbances struct {
	dir     string
	ran     atomic.Int64
	mu      sync.Mutex
	late    []lateStart
	periods []span
}

type lateStart struct {
	due  time.Time
	late time.Duration
}

type span struct{ from, to time.Time }

// handle counts a start and, for a scheduled one, notes how late it is.
func (w *disturbances) handle(_ context.Context, x chronos.Execution) error {
	w.ran.Add(1)
	if x.Origin == chronos.OriginSchedule {
		late := time.Since(x.Due)
		w.mu.Lock()
		w.late = append(w.late, lateStart{x.Due, late})
		w.mu.Unlock()
	}
	return nil
}

// fillLog triggers a job until the growing log has caused three snapshots, and records when each was
// written. A short run forces a single one with large payloads, which spoils its memory figures.
func (w *disturbances) fillLog(c *child, s *scheduler) error {
	wanted, every, payload := 3, 2*time.Millisecond, []byte(nil)
	if c.Settings.Short {
		wanted, payload = 1, make([]byte, 256<<10)
	}
	last := s.Status().SnapshotIndex
	var writing time.Time
	calls, began := 0, time.Now()
	for len(w.periods) < wanted {
		if time.Since(began) > 10*time.Minute {
			return fmt.Errorf("%d snapshots within ten minutes", len(w.periods))
		}
		at := time.Now()
		if _, err := s.Trigger(c.ctx, "ballast", chronos.TriggerRequest{Payload: payload}); err != nil {
			return err
		}
		calls++
		if writing.IsZero() && w.writing() {
			writing = time.Now()
		}
		if now := s.Status().SnapshotIndex; now != last {
			if writing.IsZero() {
				writing = at
			}
			c.note("a snapshot took %d ms", time.Since(writing).Milliseconds())
			// three seconds more: the log is cut, files are merged
			w.periods = append(w.periods, span{writing, time.Now().Add(3 * time.Second)})
			last, writing = now, time.Time{}
		}
		pause(c.ctx, every-time.Since(at))
	}
	c.note("%d calls in %.1f s filled the log", calls, time.Since(began).Seconds())
	pause(c.ctx, 3*time.Second)
	return nil
}

// writing tells if a snapshot is half-written.
func (w *disturbances) writing() bool {
	list, _ := os.ReadDir(w.dir) // there may be none yet
	for _, e := range list {
		if strings.HasSuffix(e.Name(), ".tmp") {
			return true
		}
	}
	return false
}

func (w *disturbances) during(t time.Time) bool {
	for _, x := range w.periods {
		if !t.Before(x.from) && !t.After(x.to) {
			return true
		}
	}
	return false
}

// latenessSince returns how late the starts due since a time were, outside and during background work.
func (w *disturbances) latenessSince(from time.Time) (quiet, during []time.Duration) {
	for _, l := range w.late {
		if l.due.Before(from) {
			continue
		}
		if w.during(l.due) {
			during = append(during, l.late)
		} else {
			quiet = append(quiet, l.late)
		}
	}
	return quiet, during
}

// report adds the figures: how late jobs started with and without a snapshot, and how much more
// memory a snapshot took.
func (w *disturbances) report(c *child, samples []sample) {
	quiet, during := w.latenessSince(samples[0].at)
	c.addPercentiles("quiet ", quiet, 0.5, 0.99)
	c.addPercentiles("during ", during, 0.5, 0.99, 1)
	q, _ := c.value("quiet p99")
	d, _ := c.value("during p99")
	if q > 0 {
		c.figure("slower", d/q, "×")
	}
	w.reportMemory(c, samples)
}

// reportMemory adds by how much the peak memory during snapshots exceeds the peak at other times.
func (w *disturbances) reportMemory(c *child, samples []sample) {
	var quiet, during, quietAnon, duringAnon int64
	for _, x := range samples {
		if w.during(x.at) {
			during, duringAnon = max(during, x.resident), max(duringAnon, x.anonymous)
		} else {
			quiet, quietAnon = max(quiet, x.resident), max(quietAnon, x.anonymous)
		}
	}
	c.figure("extra memory", float64(max(during-quiet, 0))/1024, "MiB")
	c.figure("extra anonymous", float64(max(duringAnon-quietAnon, 0))/1024, "MiB")
	c.note("%.1f MiB resident at the most without a snapshot, %.1f during one; not backed by files %.1f and %.1f",
		float64(quiet)/1024, float64(during)/1024, float64(quietAnon)/1024, float64(duringAnon)/1024)
}

// retentionChronos opens a long history with a retention that keeps half of it, while jobs go on
// firing. It measures how fast old records are removed, and how many are left.
func retentionChronos(c *child) error {
	dir, err := c.copyOfLongHistory()
	if err != nil {
		return err
	}
	keep := max(c.recordsPerJob()/2, 1)
	s, err := c.open(chronos.Options{Dir: dir, Retention: chronos.Retention{Age: -1, Count: keep}})
	if err != nil {
		return err
	}
	defer s.Close()
	w := &disturbances{}
	began := time.Now()
	before := s.Status().Records
	stop, err := s.run(w.handle, secondlyJobs(c.Settings.Sizes.HistJobs))
	if err != nil {
		return err
	}
	pruned := c.watchPruning(s, w, began.Add(c.Settings.Sizes.Retention))
	if c.Settings.Short {
		err = c.awaitSweep(s)
	}
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	w.reportPruning(c)
	most, all, err := c.countRows(s)
	c.figure("kept", float64(most)/float64(keep), "× bound")
	c.figure("pruned", pruned, "/s")
	c.note("%d records before; %d rows in the end; the bound is %d of each job, a tenth more is let stand", before, all, keep)
	within := int64(0)
	if all < int64(c.Settings.Sizes.History) {
		within = 1
	}
	c.checkCount("ledgers that became smaller", c.counted(within), 1)
	return err
}

// awaitSweep waits until every job has fewer records than it began with, for at most two minutes.
// On a busy machine, the first sweep may end later than a short run.
func (c *child) awaitSweep(s *scheduler) error {
	for began := time.Now(); time.Since(began) < 2*time.Minute && pause(c.ctx, time.Second); {
		if most, _, err := c.countRows(s); err != nil || most < int64(c.recordsPerJob()) {
			return err
		}
	}
	return c.ctx.Err()
}

// watchPruning polls the number of records until end, and notes in w when it drops. It returns how
// many records were removed per second of pruning.
func (c *child) watchPruning(s *scheduler, w *disturbances, end time.Time) float64 {
	const every = 50 * time.Millisecond
	var gone uint64
	var took time.Duration
	last, at := s.Status().Records, time.Now()
	for time.Now().Before(end) && pause(c.ctx, every) {
		now, seen := time.Now(), s.Status().Records
		if seen+500 < last { // only a drop of over 500 counts as pruning
			gone, took = gone+last-seen, took+now.Sub(at)
			w.periods = append(w.periods, span{at, now.Add(time.Second)})
		}
		last, at = seen, now
	}
	if took == 0 {
		return 0
	}
	return float64(gone) / took.Seconds()
}

// reportPruning adds how late jobs started while records were removed, and at other times.
func (w *disturbances) reportPruning(c *child) {
	quiet, during := w.latenessSince(time.Time{})
	c.addPercentiles("quiet ", quiet, 0.99)
	c.addPercentiles("during ", during, 0.99, 1)
}

// countRows returns how many executions the job with the longest history has, and how many all jobs
// have.
func (c *child) countRows(s *scheduler) (most, all int64, err error) {
	for i := range c.Settings.Sizes.HistJobs {
		n := int64(0)
		for _, err := range s.Executions(c.ctx, chronos.Query{Job: jobName(i)}) {
			if err != nil {
				return 0, 0, err
			}
			n++
		}
		most, all = max(most, n), all+n
	}
	return most, all, nil
}
