package planner

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// clockSlack is how much clocks may differ without consequences: those of two nodes, or one
	// before and after it was set back. Schedules wait for the clock to catch up.
	clockSlack = int64(time.Minute)
	// zoneSlack is the largest error of a clock that is set to local time and taken for UTC.
	zoneSlack = int64(14 * time.Hour)
	// longLife is how old a job must be to prove the clock wrong, if the clock shows a time before
	// its creation.
	longLife = int64(7 * 24 * time.Hour)
)

// earliestValidTime is a time before the release of this version: a clock that shows less is wrong.
var earliestValidTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()

// isClockUnset reports whether the clock is not set yet. Then it shows its date of manufacture, or
// 1970 on a machine without a battery, while the log has newer times.
func isClockUnset(now, logTime int64) bool {
	return now < earliestValidTime && logTime >= earliestValidTime
}

// clock notices that the planner's wall clock was set back, and that other nodes write times that
// are ahead of it.
type clock struct {
	mu            sync.Mutex
	began         time.Time       // elapsed time counts from here
	maxOffset     int64           // the most that the wall clock was ahead of the elapsed time
	lastWall      int64           // what the wall clock showed at the last look
	lookedAt      time.Time       // when that was
	pendingStep   *clockSetBack   // not processed yet
	changedAhead  map[string]bool // jobs that were changed by a clock that is ahead
	changed       chan struct{}
	commands      chan *raftfsm.Command    // to be committed soon
	deadlines     map[store.DueEntry]int64 // start deadlines that pass sooner than the state says; see shortenWaits
	moreDeadlines bool                     // the state may have more such deadlines
	lastLogged    map[string]time.Time     // when the log last had a message about a lasting condition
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
	if clock := testhook.ClockOf(c.Logger); clock != nil {
		return clock.Now()
	}
	return time.Now()
}

func (p *Planner) now() int64 { return p.cfg.time().UnixNano() }

// clockSetBack describes by how much the clock was set back.
type clockSetBack struct {
	since     int64 // a time by the corrected clock, not later than the correction
	by        int64 // how far
	witnessed bool  // this process has seen it; otherwise the log has later times than the clock
	repeated  bool  // all jobs were looked at for it already; since is then the time of the newest look
}

// repeat returns the step for another look at the jobs, nil if b is nil.
func (b *clockSetBack) repeat() *clockSetBack {
	if b == nil {
		return nil
	}
	return &clockSetBack{by: b.by, witnessed: b.witnessed, repeated: true}
}

func newClock() *clock {
	return &clock{began: time.Now(), changedAhead: map[string]bool{}, changed: make(chan struct{}, 1), commands: make(chan *raftfsm.Command, 1_000), lastLogged: map[string]time.Time{}}
}

// wasSetBack compares the wall clock with the elapsed time. It reports whether the clock was set
// back by more than clockSlack since the last report, and notes by how much.
func (c *clock) wasSetBack(now int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	sinceLastLook := int64(time.Since(c.lookedAt))
	offset := now - int64(time.Since(c.began)) // stays the same unless somebody sets the clock
	firstLook := c.lastWall == 0
	setBack := !firstLook && c.maxOffset-offset > clockSlack
	if setBack {
		// It happened at some time after the last look. Wake the goroutine that corrects the jobs.
		c.pendingStep = &clockSetBack{since: now - sinceLastLook, by: c.maxOffset - offset, witnessed: true}
		c.wake()
	}
	// Keep the highest offset since the last report, so that several small steps back add up.
	if firstLook || setBack || offset > c.maxOffset {
		c.maxOffset = offset
	}
	c.lastWall, c.lookedAt = now, time.Now()
	return setBack
}

// noteUsed remembers how far ahead the wall clock was when the planner fired a job. Without it, the
// periodic check (wasSetBack) would miss a clock that jumps ahead, fires jobs, and jumps back between
// two checks.
func (c *clock) noteUsed(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastWall != 0 { // wasSetBack has made its first comparison
		offset := now - int64(time.Since(c.began)) // wall clock minus elapsed time: drops if the clock is set back
		c.maxOffset = max(c.maxOffset, offset)
	}
}

// noteFutureChanges notes the jobs that another node has changed by a clock that is ahead of this
// one. Their next due times may lie too late.
func (c *clock) noteFutureChanges(eff *raftfsm.Effects, now int64) {
	if eff.LogTime <= now+clockSlack {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range eff.Changes {
		if eff.Changes[i].At > now+clockSlack {
			c.changedAhead[eff.Changes[i].Job] = true
			c.wake()
		}
	}
}

// retryLater keeps a backward step of the clock for another try, after the jobs could not be adjusted to
// it. A newer step takes precedence.
func (c *clock) retryLater(back *clockSetBack) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pendingStep == nil {
		c.pendingStep = back
	}
}

// retryJobsLater keeps jobs that were changed by a clock that is ahead for another try.
func (c *clock) retryJobsLater(jobs map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(c.changedAhead, jobs)
}

// waitForChange waits until the clock was set back or a job was changed by a clock that is ahead,
// but not longer than most. It returns false when ctx ends. Changes within one second count as one.
func (c *clock) waitForChange(ctx context.Context, most time.Duration) bool {
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	case <-c.changed:
		return sleep(ctx, time.Second)
	}
}

// queueCommand queues a command to be committed soon. If the queue is full, the planner makes the
// command again later.
func (c *clock) queueCommand(cmd *raftfsm.Command) {
	select {
	case c.commands <- cmd:
	default:
	}
}

// setDeadlines replaces the in-memory corrections of start deadlines that a fast clock has stored too
// late. Each search computes them from the current time, so a known deadline keeps its earlier value;
// otherwise it might never pass. more asks for another search.
func (c *clock) setDeadlines(starts []deadline, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.deadlines
	c.deadlines, c.moreDeadlines = map[store.DueEntry]int64{}, more
	for _, d := range starts {
		if at, ok := known[d.entry]; ok {
			d.at = min(d.at, at)
		}
		c.deadlines[d.entry] = d.at
	}
}

// takePassedDeadlines returns the commands that end executions which have not started by their deadline,
// and forgets these deadlines. It covers only those that a fast clock has stored too late, and whose
// right times are kept in memory. more reports whether the state may have others to correct.
func (c *clock) takePassedDeadlines(now int64, level3 bool) (out []*raftfsm.Command, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for entry, at := range c.deadlines {
		if at < now {
			cmd := deadline{entry, at}.command()
			// cmd.Now pretends that the stored deadline has passed, because below feature level 3 the
			// state machine checks that. From level 3 on, it accepts the true time.
			if level3 {
				cmd.Now = now
			}
			out = append(out, cmd)
			delete(c.deadlines, entry)
		}
	}
	return out, c.moreDeadlines
}

// usesLevel3 reports whether the cluster uses feature level 3. Below it, the command that ends an
// execution at its start deadline has to carry the time of the deadline.
func (p *Planner) usesLevel3() (yes bool) {
	err := p.cfg.View(func(r *store.Reader) error {
		yes = r.Applied().GetLevel() >= raftfsm.Level3
		return nil
	})
	return yes && err == nil
}

// watchClock notices when the wall clock is set back, and then lets the planner look at everything
// that waits. It also commits commands that became necessary because the clock had run ahead: for
// start deadlines that have passed, and for due times that were recorded as missed.
func (p *Planner) watchClock(ctx context.Context) {
	every := clockEvery
	if p.cfg.SimulatedClock { // simulated time, which nobody sets
		every = zoneCheckEverySteady
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for len(p.clock.commands) > 0 { // drop what is left from when this node planned before
		<-p.clock.commands
	}
	for {
		if p.clock.wasSetBack(p.now()) {
			p.agenda.reset() // entries that were put aside wait for times by the old clock
			p.wakeUp()
		}
		var work []*raftfsm.Command
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			var moreToCorrect bool
			work, moreToCorrect = p.clock.takePassedDeadlines(p.now(), p.usesLevel3())
			if moreToCorrect { // executions from the time of the fast clock may have begun new waits
				p.shortenMoreWaits()
			}
		case cmd := <-p.clock.commands: // a backfill for due times that were recorded as missed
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

// shortenMoreWaits looks again for attempts and deadlines that wait for a time which a wrong clock
// has set.
func (p *Planner) shortenMoreWaits() {
	now := p.now()
	back, _, err := p.compareWithLog(now)
	if err == nil && back != nil {
		err = p.shortenWaits(back, now)
	}
	if err != nil {
		p.logRetry(err)
	}
}

// clockEvery is how often the clock is compared with the elapsed time.
const clockEvery = 2 * time.Second

// wake makes waitForChange return. It never blocks.
func (c *clock) wake() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// takeChanges returns by how much the clock was set back and which jobs were changed by a clock that is
// ahead, and clears both.
func (c *clock) takeChanges() (back *clockSetBack, jobs map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	back, jobs = c.pendingStep, c.changedAhead
	c.pendingStep, c.changedAhead = nil, map[string]bool{}
	return back, jobs
}

// mayMoveBack decides which clock to trust for a job when the log has later times than now. True means
// that the former clock ran ahead, so the job's next due time may move back. False means that the
// present clock may be behind.
//
// The present clock is doubted only if this process has not seen it being corrected (witnessed), and it
// shows a time before the job's creation.
func (b *clockSetBack) mayMoveBack(job *store.Job, st *store.Schedule, now int64) bool {
	createdAhead := job.CreatedAt - now
	if b.witnessed || createdAhead <= clockSlack {
		return true
	}
	// Even then it is trusted, unless one of these two signs speaks against it.
	timeOnFormerClock := max(st.LastDue, st.LastEnd, job.UpdatedAt) - job.CreatedAt
	mayShowLocalTime := createdAhead <= zoneSlack      // this clock may be off by a time zone
	formerClockLasted := timeOnFormerClock >= longLife // a wrong clock would have been noticed sooner
	return !mayShowLocalTime && !formerClockLasted
}

// logIfUnset reports whether the clock is not set yet, and logs that from time to time.
// A machine without a battery-backed clock starts in the distant past, until it learns the time.
func (p *Planner) logIfUnset(r *store.Reader, now int64) bool {
	if now >= earliestValidTime {
		return false
	}
	logTime := r.Applied().GetLogTime()
	if !isClockUnset(now, logTime) {
		return false
	}
	if p.clock.mayLog("unset") {
		p.cfg.Logger.Warn("chronos: the clock is not set; no job comes due until it is", "now", time.Unix(0, now).UTC(), "newest", time.Unix(0, logTime).UTC())
	}
	return true
}
