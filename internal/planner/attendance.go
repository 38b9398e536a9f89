package planner

import (
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// attendance tells an outage from being busy. In an outage nobody plans for more than misfireAfter: no
// process or leader runs, the disk is full, or the machine sleeps. Only what should have started before or
// during an outage is missed. What merely waits for its turn starts late.
type attendance struct {
	mu          sync.Mutex
	last        int64         // the newest sign that some node plans, by the wall clock
	lastSeen    time.Time     // when that was noted, for the monotonic clock
	excused     time.Duration // how long after that the next sign is due
	unableSince int64         // when the first of the passes began that could not commit; 0: the last one could
	outageEnd   int64

	leaderFiredAt int64 // when another node was last seen to fire; only observeLeader uses it
}

// pulse is how often a pass that takes long gives a sign. Without signs, the process was frozen.
const pulse = 250 * time.Millisecond

// sign notes that a planner is at work now, and gives its next sign within the time excused.
func (a *attendance) sign(now int64, excused time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// A wall clock that is set forward, as after the machine has slept, passes more time than is excused.
	absent := now - a.last - int64(min(time.Since(a.lastSeen), a.excused))
	unable := a.unableSince != 0 && now-a.unableSince > misfireAfter
	if clockSetBack := now < a.outageEnd; absent > misfireAfter || unable || clockSetBack {
		a.outageEnd = now
	}
	a.last = now
	a.lastSeen = time.Now()
	a.excused = excused
}

// notePass notes whether a pass, which began at the given time, was able to start all jobs.
func (a *attendance) notePass(began int64, able bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if able {
		a.unableSince = 0
	} else if a.unableSince == 0 {
		a.unableSince = began
	}
}

// stalledAfter is how long a planner may take for one pass, or go without a fire, and still count as busy. Beyond
// it, a disk or the cluster hangs.
const stalledAfter = int64(30 * time.Second)

// observeLeader takes a scheduled execution as a sign of the node that plans, unless a full disk would allow
// it. So a node that takes over in the middle of a crowd knows that there was no outage. Between two fires, a
// busy leader may only commit results.
func (a *attendance) observeLeader(eff *raftfsm.Effects, now int64) {
	busy := false
	for i := range eff.Changes {
		c := &eff.Changes[i]
		if c.Execution == nil || c.Execution.Origin != store.Origin_ORIGIN_SCHEDULE {
			continue
		}
		if c.Kind == raftfsm.ExecutionCreated && !c.Execution.KeptForRedrive && !c.Definition.GetRunOnFullDisk() {
			a.leaderFiredAt = now
		}
		busy = true
	}
	if busy && now-a.leaderFiredAt <= stalledAfter {
		a.notePass(now, true)
		a.sign(now, 0)
	}
}

// at returns the time now together with the end of the last outage.
func (a *attendance) at(now int64) present {
	a.mu.Lock()
	defer a.mu.Unlock()
	return present{now: now, outageEnd: min(a.outageEnd, now)}
}

// present is the time at which a pass plans.
type present struct {
	now, outageEnd int64
	keptThrough    int64 // a pause has kept the due times up to here, for the series that is being planned; else 0
}

// missed reports whether an outage has delayed a start by more than misfireAfter.
func (t present) missed(start int64) bool { return t.outageEnd-start > misfireAfter }

// attend runs work, and gives signs for as long as that takes.
func (p *Planner) attend(work func()) {
	p.attendance.sign(p.now(), pulse)
	done := make(chan struct{})
	defer close(done)
	defer time.AfterFunc(pulse, func() {
		tick := time.NewTicker(pulse)
		defer tick.Stop()
		for {
			p.attendance.sign(p.now(), pulse)
			select {
			case <-done:
				return
			case <-tick.C:
			}
		}
	}).Stop()
	work()
}

// Missed reports whether a due time of a job fell into an outage. If not, and it starts late, Chronos was busy.
func (p *Planner) Missed(job string, def *store.Definition, due int64) bool {
	t := p.attendance.at(p.now())
	if !t.missed(due) || isOfGroup(job) { // def does not have the jitter of a group
		return t.missed(due)
	}
	sched, err := p.cfg.Schedules.Get(def.GetSchedule(), job)
	return err != nil || t.missed(startOf(sched, job, due, nextAfter(sched, due)))
}
