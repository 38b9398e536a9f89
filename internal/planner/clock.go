package planner

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// clockSlack is how much clocks may differ without consequences: those of two nodes, or one
	// before and after it was set back. Schedules wait for the clock to catch up.
	clockSlack = int64(time.Minute)
	// zoneSlack is the largest error of a clock that is set to local time and taken for UTC.
	zoneSlack = int64(14 * time.Hour)
	// clockProvenAfter is how old a job must be to prove the clock wrong, if the clock shows a time before
	// its creation.
	clockProvenAfter = int64(7 * 24 * time.Hour)
)

// earliestValidTime is a time before the release of this version: a clock that shows less is wrong.
var earliestValidTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()

// clock notices that the planner's wall clock was set back, and that other nodes write times that
// are ahead of it.
type clock struct {
	mu                     sync.Mutex
	began                  time.Time     // elapsed time counts from here
	maxOffset              int64         // the most that the wall clock was ahead of the elapsed time
	checkedAt              time.Time     // of the last detectSetBack; zero before the first
	pendingSetBack         *clockSetBack // not processed yet
	jobsChangedByFastClock map[string]bool
	changed                chan struct{}
	backfills              chan *raftfsm.Command    // to be committed soon
	correctedDeadlines     map[store.DueEntry]int64 // start deadlines that pass sooner than the state says; see shortenWaits
	searchAgain            bool                     // the state may have more such deadlines
	lastLogged             map[string]time.Time     // when the log last had a message about a lasting condition
}

// logEvery is how often the log repeats a lasting condition.
const logEvery = time.Hour

// mayLog reports whether the log has had no message about a lasting condition for logEvery. If so,
// it notes that there is one now.
func (c *clock) mayLog(what string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, logged := c.lastLogged[what]
	if logged && time.Since(last) < logEvery {
		return false
	}
	c.lastLogged[what] = time.Now()
	return true
}

// time returns the time of the wall clock.
func (c *Config) time() time.Time {
	if c.Now != nil {
		return c.Now()
	}
	return time.Now()
}

func (p *Planner) now() int64 { return p.cfg.time().UnixNano() }

// presentMoment returns the time and the newest sequence number. If that cannot be read, it returns the
// highest possible one, so that no change is mistaken for a later one.
func (p *Planner) presentMoment() moment {
	var now moment
	err := p.cfg.View(func(r *store.Reader) error {
		now.sequence = r.Applied().GetSequence()
		return nil
	})
	if err != nil {
		now.sequence = math.MaxUint64
	}
	now.at = p.now() // read last, so that no change up to that sequence has a later time by this clock
	return now
}

// clockSetBack describes that a fast wall clock was set back.
type clockSetBack struct {
	rewindTo      int64 // schedules continue after this time, which is by the corrected clock
	amount        int64
	noticed       moment // when the planner noticed the step
	trustOwnClock bool   // false if only later times in the log suggest it: this clock may be behind instead
	scannedBefore bool   // an earlier scan has corrected the jobs, except those that were changed meanwhile
}

func newClock() *clock {
	return &clock{began: time.Now(), jobsChangedByFastClock: map[string]bool{}, changed: make(chan struct{}, 1), backfills: make(chan *raftfsm.Command, 1_000), lastLogged: map[string]time.Time{}}
}

// detectSetBack compares the wall clock with the elapsed time, and reports whether it was set back by more
// than clockSlack. If so, it queues that for the goroutine that corrects the jobs.
func (c *clock) detectSetBack(now moment) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	sinceLastCheck := int64(time.Since(c.checkedAt))
	offset := c.wallMinusMonotonic(now.at) // stays the same unless somebody sets the clock
	if firstCheck := c.checkedAt.IsZero(); firstCheck || offset > c.maxOffset {
		c.maxOffset = offset
	}
	c.checkedAt = time.Now()
	setBackBy := c.maxOffset - offset // counted from the maximum, so that several small steps add up
	if setBackBy <= clockSlack {
		return false
	}
	c.maxOffset = offset // report each step once
	earliestTimeOfStep := now.at - sinceLastCheck
	c.pendingSetBack = &clockSetBack{rewindTo: earliestTimeOfStep, amount: setBackBy, noticed: now, trustOwnClock: true}
	c.wake()
	return true
}

// noteReading remembers a reading of the wall clock by which the planner fires a job. Without it, the
// periodic check (detectSetBack) would miss a clock that jumps ahead, fires jobs, and jumps back between
// two checks.
func (c *clock) noteReading(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if checksHaveBegun := !c.checkedAt.IsZero(); checksHaveBegun {
		c.maxOffset = max(c.maxOffset, c.wallMinusMonotonic(now))
	}
}

// wallMinusMonotonic returns the offset between the wall clock, which shows now, and the monotonic
// clock. Only its changes matter: it drops by an hour if somebody sets the wall clock back an hour.
func (c *clock) wallMinusMonotonic(now int64) int64 { return now - int64(time.Since(c.began)) }

// noteChangesDatedInFuture notes the jobs that another node has changed by a clock that is ahead of this
// one. Their next due times may lie too late.
func (c *clock) noteChangesDatedInFuture(eff *raftfsm.Effects, now int64) {
	if eff.LogTime <= now+clockSlack {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range eff.Changes {
		if eff.Changes[i].At > now+clockSlack {
			c.jobsChangedByFastClock[eff.Changes[i].Job] = true
			if group := eff.Changes[i].Execution.GetGroup(); group != "" { // its end may have begun a fixed delay
				c.jobsChangedByFastClock[store.SeriesID(eff.Changes[i].Job, group)] = true
			}
			c.wake()
		}
	}
	for _, s := range eff.Scheduled {
		if s.At > now+clockSlack {
			c.jobsChangedByFastClock[store.SeriesID(s.Job, s.Group)] = true
			c.wake()
		}
	}
}

// retryLater keeps a backward step of the clock for another try, after the jobs could not be adjusted to
// it. A newer step takes precedence.
func (c *clock) retryLater(setBack *clockSetBack) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pendingSetBack == nil {
		c.pendingSetBack = setBack
	}
}

// retryJobsLater keeps jobs for another try, after their due times could not be corrected. They were
// changed by a node whose clock is ahead of this node's.
func (c *clock) retryJobsLater(jobs map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(c.jobsChangedByFastClock, jobs)
}

// waitForChange waits until a wrong clock is noticed, on this node or another, or until the timeout. It
// returns false if ctx ends first.
func (c *clock) waitForChange(ctx context.Context, timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	case <-c.changed:
		return sleep.For(ctx, time.Second) == nil // so that a burst of changes counts as one
	}
}

// watchClock deals with a wall clock that ran ahead and is then set back. When it notices the jump, it makes
// the planner read all due times again. It also commits two kinds of repairs:
//   - It ends executions that did not start in time, but whose deadline the wrong clock stored too late.
//   - It runs due times that the wrong clock recorded as missed before they had come (backfills).
func (p *Planner) watchClock(ctx context.Context) {
	every := clockCheckEvery
	if p.cfg.SimulatedClock {
		every = checkEverySimulated
	}
	tick := time.NewTimer(aligned.Until(every))
	defer tick.Stop()
	for len(p.clock.backfills) > 0 { // drop what is left from when this node planned before
		<-p.clock.backfills
	}
	for {
		if p.clock.detectSetBack(p.presentMoment()) {
			p.agenda.reset() // its notes of when to look at a job again are by the wrong clock
			p.wakeUp()
		}
		var work []*raftfsm.Command
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Reset(aligned.Until(every))
			work = p.checkCorrectedDeadlines()
		case cmd := <-p.clock.backfills: // for due times that were recorded as missed
			work = append(work, cmd)
		}
		if len(work) == 0 {
			continue
		}
		if _, err := p.cfg.Propose(ctx, work); err != nil && ctx.Err() == nil {
			p.logRetry(err)
		}
	}
}

// clockCheckEvery is how often the clock is compared with the elapsed time.
const clockCheckEvery = 2 * time.Second

// wake makes waitForChange return. It never blocks.
func (c *clock) wake() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// takeChanges returns and clears what was noticed since the last call: that this node's clock was set back
// (nil if not), and which jobs were changed by a node whose clock is ahead of this node's.
func (c *clock) takeChanges() (setBack *clockSetBack, jobs map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	setBack = c.pendingSetBack
	jobs = c.jobsChangedByFastClock
	c.pendingSetBack = nil
	c.jobsChangedByFastClock = map[string]bool{}
	return setBack, jobs
}

// detectUnsetClock reports whether the clock is not set yet, and logs that from time to time.
// A machine without a battery-backed clock starts in the distant past, until it learns the time.
func (p *Planner) detectUnsetClock(r *store.Reader, now int64) bool {
	if now >= earliestValidTime {
		return false
	}
	logTime := r.Applied().GetLogTime()
	if logTime < earliestValidTime {
		return false // the Raft log has no plausible time either, so nothing contradicts this clock
	}
	if p.clock.mayLog("unset") {
		p.cfg.Logger.Warn("chronos: the clock is not set; no job comes due until it is", "now", time.Unix(0, now).UTC(), "newest", time.Unix(0, logTime).UTC(),
			"advice", "run NTP; see https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#the-clock-was-wrong")
	}
	return true
}
