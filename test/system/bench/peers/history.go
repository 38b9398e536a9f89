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
	s, err := c.open(chronos.Options{Dir: c.Dir, Retention: keepAllRecords})
	if err != nil {
		return err
	}
	jobs, counter := jobsToBackfill(c.Settings.Sizes.HistJobs), &execCounter{}
	stop, err := s.putAndRun(counter.handle, jobs)
	if err != nil {
		return err
	}
	unfinished := func() int64 { return counter.created.Load() - counter.ran.Load() }
	const jobsAtOnce = 32 // backfillWhile starts a goroutine for each job
	for from := 0; from < len(jobs) && err == nil; from += jobsAtOnce {
		some := jobs[from:min(from+jobsAtOnce, len(jobs))]
		err = s.backfillWhile(c.ctx, counter, some, c.Settings.Sizes.Ahead, c.recordsPerJob(), unfinished)
	}
	if err == nil {
		err = s.awaitEnds(c.ctx, jobs)
	}
	return errors.Join(err, stop(), s.Close())
}

func (c *child) recordsPerJob() int { return c.Settings.Sizes.History / c.Settings.Sizes.HistJobs }

// copyOfLongHistory returns a private copy of a data directory with many finished executions. The
// step "past" (fillWithHistory) creates the original, unless it exists.
func (c *child) copyOfLongHistory() (string, error) {
	size := c.Settings.Sizes
	from, err := c.prepareOnce("past", fmt.Sprintf("past-%d-%d", size.History, size.HistJobs), nil)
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
	s, err := c.open(chronos.Options{Dir: dir, Retention: keepAllRecords})
	if err != nil {
		return err
	}
	defer s.Close()
	if withPages {
		if err := c.measurePages(s); err != nil {
			return err
		}
	}
	size := c.Settings.Sizes
	h := &tickHandler{}
	err = c.measurePunctuality(size.HistJobs, int(size.Late.Seconds()), func(c *child, t *startLog) error {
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
	ticks *startLog
	calls atomic.Int64
}

func (h *tickHandler) handle(_ context.Context, x chronos.Execution) error {
	h.calls.Add(1)
	if x.Origin == chronos.OriginSchedule {
		h.ticks.recordForDue(jobNumber(x.Job), x.Due, time.Now())
	}
	return nil
}

// fireEverySecond runs each job of the history once a second, until the measurement has ended.
func (c *child) fireEverySecond(s *scheduler, h chronos.Handler) error {
	stop, err := s.putAndRun(h, c.withoutSkipsIfShort(secondlyJobs(c.Settings.Sizes.HistJobs)))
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
	c.checkCount("rows on 200 pages", c.minusSimulatedLoss(rows), int64(200*min(50, c.recordsPerJob())))
	return nil
}

// measureCost backfills some jobs as fast as possible, and measures the processor time per execution.
// It reuses the scheduler of the lateness measurement, whose handler is previous. Leftover executions
// may still call that handler, so the final check subtracts its calls.
func (c *child) measureCost(s *scheduler, previous *tickHandler) error {
	previous.calls.Store(0)
	jobs, counter := jobsToBackfill(c.Settings.Sizes.HistJobs), &execCounter{loseEvery: int64(c.Settings.Lose)}
	jobs = jobs[:min(len(jobs), c.Settings.Sizes.Feeds)]
	for i := range jobs {
		jobs[i].Handler = "fed" // a new name, because a handler cannot be replaced
	}
	if err := s.Handle("fed", counter.handle); err != nil {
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
	work := func(ctx context.Context) error { return s.backfill(ctx, counter, jobs, c.Settings.Sizes.Ahead) }
	err = c.measureRate(counter, work, func() error { return s.awaitEnds(c.ctx, jobs) })
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	c.Figures[len(c.Figures)-1].Name = "cost" // measureRate calls it "cpu", which this case already has
	after, err := s.countSucceeded(c.ctx)
	c.checkCount("rows that succeeded, for as many starts", counter.reportedRuns(), after-before-previous.calls.Load())
	return err
}

// snapshotChronos compares how late jobs start, and how much memory is used, while a snapshot of a
// long history is written and at other times.
func snapshotChronos(c *child) error {
	dir, err := c.copyOfLongHistory()
	if err != nil {
		return err
	}
	s, err := c.open(chronos.Options{Dir: dir, Retention: keepAllRecords})
	if err != nil {
		return err
	}
	defer s.Close()
	impact := &backgroundImpact{dir: filepath.Join(dir, "snapshots")}
	jobs := secondlyJobs(c.Settings.Sizes.HistJobs)
	// provokeSnapshots triggers this job to make the Raft log grow.
	jobs = append(jobs, chronos.Job{ID: "ballast", Handler: "noop", Overlap: chronos.OverlapAllowAll})
	stop, err := s.putAndRun(impact.handle, jobs)
	if err != nil {
		return err
	}
	time.Sleep(c.Settings.Sizes.Warm)
	memory := watchMemory()
	err = impact.provokeSnapshots(c, s)
	samples := memory.end()
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	impact.report(c, samples)
	ended, err := s.countSucceeded(c.ctx)
	ranBefore := int64(c.recordsPerJob() * c.Settings.Sizes.HistJobs)
	c.checkCount("rows that succeeded, for what ran before and as many starts", c.minusSimulatedLoss(impact.ran.Load()), ended-ranBefore)
	return err
}

// backgroundImpact records the periods of background work (snapshots or pruning), and how late jobs started.
type backgroundImpact struct {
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
func (impact *backgroundImpact) handle(_ context.Context, x chronos.Execution) error {
	impact.ran.Add(1)
	if x.Origin == chronos.OriginSchedule {
		late := time.Since(x.Due)
		impact.mu.Lock()
		impact.late = append(impact.late, lateStart{x.Due, late})
		impact.mu.Unlock()
	}
	return nil
}

// provokeSnapshots triggers a job until the growing Raft log has caused three snapshots, and records
// the period in which each was written. With -short, it forces a single snapshot quickly with large
// payloads, which spoils the memory figures.
func (impact *backgroundImpact) provokeSnapshots(c *child, s *scheduler) error {
	wanted, every, payload := 3, 2*time.Millisecond, []byte(nil)
	if c.Settings.Short {
		wanted, payload = 1, make([]byte, 256<<10)
	}
	lastIndex := s.Status().SnapshotIndex
	var snapshotBegan time.Time
	calls, began := 0, time.Now()
	for len(impact.periods) < wanted {
		if time.Since(began) > 10*time.Minute {
			return fmt.Errorf("%d snapshots within ten minutes", len(impact.periods))
		}
		callBegan := time.Now()
		if _, err := s.Trigger(c.ctx, "ballast", chronos.TriggerRequest{Payload: payload}); err != nil {
			return err
		}
		calls++
		if snapshotBegan.IsZero() && impact.snapshotInProgress() {
			snapshotBegan = time.Now()
		}
		if index := s.Status().SnapshotIndex; index != lastIndex {
			if snapshotBegan.IsZero() { // the snapshot was too quick to be seen in progress
				snapshotBegan = callBegan
			}
			c.note("a snapshot took %d ms", time.Since(snapshotBegan).Milliseconds())
			// The period includes three more seconds for truncating the log and merging files.
			impact.periods = append(impact.periods, span{snapshotBegan, time.Now().Add(3 * time.Second)})
			lastIndex, snapshotBegan = index, time.Time{}
		}
		pause(c.ctx, every-time.Since(callBegan))
	}
	c.note("%d calls in %.1f s filled the log", calls, time.Since(began).Seconds())
	pause(c.ctx, 3*time.Second)
	return nil
}

// snapshotInProgress reports whether the snapshot directory has a .tmp entry, which is an unfinished
// snapshot.
func (impact *backgroundImpact) snapshotInProgress() bool {
	list, _ := os.ReadDir(impact.dir) // there may be none yet
	for _, e := range list {
		if strings.HasSuffix(e.Name(), ".tmp") {
			return true
		}
	}
	return false
}

func (impact *backgroundImpact) during(t time.Time) bool {
	for _, x := range impact.periods {
		if !t.Before(x.from) && !t.After(x.to) {
			return true
		}
	}
	return false
}

// latenessSince returns how late the starts due since a time were, outside and during background work.
func (impact *backgroundImpact) latenessSince(from time.Time) (quiet, during []time.Duration) {
	for _, l := range impact.late {
		if l.due.Before(from) {
			continue
		}
		if impact.during(l.due) {
			during = append(during, l.late)
		} else {
			quiet = append(quiet, l.late)
		}
	}
	return quiet, during
}

// report adds the figures: how late jobs started with and without a snapshot, and how much more
// memory a snapshot took.
func (impact *backgroundImpact) report(c *child, samples []sample) {
	quiet, during := impact.latenessSince(samples[0].at)
	c.addPercentiles("quiet ", quiet, 0.5, 0.99)
	c.addPercentiles("during ", during, 0.5, 0.99, 1)
	quietP99, _ := c.value("quiet p99")
	duringP99, _ := c.value("during p99")
	if quietP99 > 0 {
		c.addFigure("slower", duringP99/quietP99, "×")
	}
	impact.reportMemory(c, samples)
}

// reportMemory adds by how much the peak memory during snapshots exceeds the peak at other times.
func (impact *backgroundImpact) reportMemory(c *child, samples []sample) {
	var quiet, during, quietAnon, duringAnon int64
	for _, x := range samples {
		if impact.during(x.at) {
			during, duringAnon = max(during, x.resident), max(duringAnon, x.anonymous)
		} else {
			quiet, quietAnon = max(quiet, x.resident), max(quietAnon, x.anonymous)
		}
	}
	c.addFigure("extra memory", float64(max(during-quiet, 0))/1024, "MiB")
	c.addFigure("extra anonymous", float64(max(duringAnon-quietAnon, 0))/1024, "MiB")
	c.note("%.1f MiB resident at the most without a snapshot, %.1f during one; not backed by files %.1f and %.1f",
		float64(quiet)/1024, float64(during)/1024, float64(quietAnon)/1024, float64(duringAnon)/1024)
}

// retentionChronos opens a long history with a retention that keeps half of each job's records, while
// the jobs fire every second. It measures how fast old records are pruned, how late jobs start
// meanwhile, and how far the longest history exceeds the limit.
func retentionChronos(c *child) error {
	dir, err := c.copyOfLongHistory()
	if err != nil {
		return err
	}
	limitPerJob := max(c.recordsPerJob()/2, 1)
	s, err := c.open(chronos.Options{Dir: dir, Retention: chronos.Retention{Age: -1, Count: limitPerJob}}) // no age limit
	if err != nil {
		return err
	}
	defer s.Close()
	impact := &backgroundImpact{}
	began := time.Now()
	recordsBefore := s.Status().Records
	stop, err := s.putAndRun(impact.handle, secondlyJobs(c.Settings.Sizes.HistJobs))
	if err != nil {
		return err
	}
	prunedPerSecond := c.watchPruning(s, impact, began.Add(c.Settings.Sizes.Retention))
	if c.Settings.Short { // a run with -short may end before the first pruning does
		err = c.awaitPruning(s)
	}
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	impact.reportPruning(c)
	longestHistory, totalAfter, err := c.countRows(s)
	c.addFigure("kept", float64(longestHistory)/float64(limitPerJob), "× bound")
	c.addFigure("pruned", prunedPerSecond, "/s")
	c.note("%d records before; %d rows in the end; the bound is %d of each job, a tenth more is let stand", recordsBefore, totalAfter, limitPerJob)
	// The measurement is valid only if the history shrank. checkCount takes numbers, so 1 means yes.
	shrank := int64(0)
	if totalAfter < int64(c.Settings.Sizes.History) {
		shrank = 1
	}
	c.checkCount("ledgers that became smaller", c.minusSimulatedLoss(shrank), 1)
	return err
}

// awaitPruning waits until retention has left every job with fewer records than it began with. After
// two minutes it gives up without an error; the caller checks the result.
func (c *child) awaitPruning(s *scheduler) error {
	for began := time.Now(); time.Since(began) < 2*time.Minute && pause(c.ctx, time.Second); {
		if longestHistory, _, err := c.countRows(s); err != nil || longestHistory < int64(c.recordsPerJob()) {
			return err
		}
	}
	return c.ctx.Err()
}

// watchPruning polls the number of records until end. A drop means that old records were pruned,
// so it adds that interval and the next second to the periods of background work. It returns how many
// records were removed per second of pruning.
func (c *child) watchPruning(s *scheduler, impact *backgroundImpact, end time.Time) float64 {
	const every = 50 * time.Millisecond
	var removed uint64
	var pruningTime time.Duration
	lastCount, lastPoll := s.Status().Records, time.Now()
	for time.Now().Before(end) && pause(c.ctx, every) {
		now, count := time.Now(), s.Status().Records
		if count+500 < lastCount { // only a drop of over 500 counts as pruning
			removed, pruningTime = removed+lastCount-count, pruningTime+now.Sub(lastPoll)
			impact.periods = append(impact.periods, span{lastPoll, now.Add(time.Second)})
		}
		lastCount, lastPoll = count, now
	}
	if pruningTime == 0 {
		return 0
	}
	return float64(removed) / pruningTime.Seconds()
}

// reportPruning adds how late jobs started while records were removed, and at other times.
func (impact *backgroundImpact) reportPruning(c *child) {
	quiet, during := impact.latenessSince(time.Time{})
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
