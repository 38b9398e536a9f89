package planner

import (
	"maps"
	"math"
	"strconv"
	"sync"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// agenda is what the planner keeps in memory: how far it has processed the due index, and which
// entries it has to look at again. Idle jobs take no memory in it.
type agenda struct {
	mu sync.Mutex
	// scanFrom is where the next scan starts: everything below is processed or held. Seeking from
	// it skips the tombstones of earlier entries.
	scanFrom       int64
	nextDue        int64             // earliest due time known beyond the last scan, maxTime if none
	held           map[string]*held  // by job, or by job, kind, execution and due time
	freed          map[string]bool   // keys of held entries that may be looked at now
	whyUnplannable map[string]string // by job; see Planner.Trouble
	rejectedJobs   map[string]string // jobs of held entries whose commands were rejected, by the same key
	needsBarrier   bool              // the state machine needs another log entry to finish its work
}

// held is a due entry that the planner has put aside until the time at.
type held struct {
	entry store.DueEntry
	at    int64
}

const (
	minTime = math.MinInt64
	maxTime = math.MaxInt64
)

// reset forgets everything, so that the next pass reads the whole due index.
func (a *agenda) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.scanFrom, a.nextDue = minTime, minTime
	a.held, a.freed, a.whyUnplannable, a.rejectedJobs = map[string]*held{}, map[string]bool{}, map[string]string{}, map[string]string{}
}

// holdKey returns the key of a due entry among those that are put aside (held). For a schedule that
// is the job's ID. Other entries also need kind, execution and time, because a job can have many of
// them.
func holdKey(e store.DueEntry) string {
	if e.Kind == store.DueTick {
		return e.Job
	}
	return e.Job + "\x00" + string(rune(e.Kind)) + e.Exec + "\x00" + strconv.FormatInt(e.At, 10)
}

// observe updates the agenda after a committed batch, and reports whether the planner should wake up
// now. It should in three cases: something is due earlier than known; a job that was put aside (held)
// is no longer busy; or the state machine has left work for the next log entry.
func (a *agenda) observe(eff *raftfsm.Effects) (wake bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if eff.Due != 0 { // the earliest time that the batch added to the due index
		a.scanFrom = min(a.scanFrom, eff.Due)
		if eff.Due < a.nextDue {
			a.nextDue = eff.Due
			wake = true
		}
	}
	for _, job := range eff.Freed { // its last unfinished execution has ended
		if a.held[job] != nil && a.rejectedJobs[job] == "" { // after a rejected command, it waits its full delay
			a.freed[job] = true
			wake = true
		}
	}
	for _, c := range eff.Changes {
		switch c.Kind {
		case raftfsm.JobPut, raftfsm.JobDeleted, raftfsm.JobPaused:
			// The job has changed, so the reasons for not planning it are outdated.
			delete(a.whyUnplannable, c.Job)
			delete(a.held, c.Job)
			maps.DeleteFunc(a.rejectedJobs, func(_, job string) bool { return job == c.Job })
		}
	}
	if eff.More {
		a.needsBarrier, wake = true, true
	}
	return wake
}

// startScan begins a pass over the due index. It returns where to start, and the entries that were
// put aside (held) and whose wait is over. needsBarrier means that the state machine has left work for
// the next log entry.
func (a *agenda) startScan(now int64) (from int64, ready []store.DueEntry, needsBarrier bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, h := range a.held {
		if h.at <= now || a.freed[key] { // freed: its job is no longer busy
			ready = append(ready, h.entry)
			delete(a.held, key)
		}
	}
	clear(a.freed)
	from, needsBarrier = a.scanFrom, a.needsBarrier
	// endScan lowers both times again, and so does an entry that is added during the scan.
	a.scanFrom, a.nextDue, a.needsBarrier = maxTime, maxTime, false
	return from, ready, needsBarrier
}

// barrierStillNeeded notes that the state machine still has work left for the next log entry. The next
// pass then proposes a Barrier, an empty command.
func (a *agenda) barrierStillNeeded() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.needsBarrier = true
}

// endScan notes how far the scan of the due index came, and the next due time beyond that. Earlier
// times stay, because entries may have been added during the scan.
func (a *agenda) endScan(scanned, next int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.scanFrom = min(a.scanFrom, scanned)
	a.nextDue = min(a.nextDue, next)
}

// rescanFrom makes the next scan of the due index go back to the time at, and the planner wake up
// for it. It acts like a scan that has stopped there.
func (a *agenda) rescanFrom(at int64) { a.endScan(at, at) }

// hold puts a due entry aside until the time at. Scans of the due index skip it meanwhile.
func (a *agenda) hold(e store.DueEntry, at int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.held[holdKey(e)] = &held{e, at}
}

// isHeld reports whether a due entry is put aside for later.
func (a *agenda) isHeld(e store.DueEntry) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held[holdKey(e)] != nil
}

// setTrouble notes why a job cannot be planned. It reports whether that is new.
func (a *agenda) setTrouble(job, why string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	isNew := a.whyUnplannable[job] != why
	a.whyUnplannable[job] = why
	return isNew
}

// clearTrouble forgets why a job could not be planned, unless the state machine still rejects one of
// its commands.
func (a *agenda) clearTrouble(job string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.hasRejected(job) {
		delete(a.whyUnplannable, job)
	}
}

// nextTimes returns the earliest due time that waits, and the earliest time at which the planner
// has to act: before that due time by the look-ahead, or when a held entry has to be looked at.
func (a *agenda) nextTimes(lookAhead int64) (next, wakeAt int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	next, wakeAt = a.nextDue, maxTime
	if a.nextDue != maxTime {
		wakeAt = max(a.nextDue, minTime+lookAhead) - lookAhead // max prevents an overflow
	}
	for _, h := range a.held {
		next, wakeAt = min(next, h.entry.At), min(wakeAt, h.at)
	}
	return next, wakeAt
}
