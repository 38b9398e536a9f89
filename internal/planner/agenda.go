package planner

import (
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
	// scanFrom is where the next scan starts: everything below is processed or put aside. Seeking from
	// it skips the tombstones of earlier entries.
	scanFrom           int64
	nextDue            int64               // earliest due time known beyond the last scan, or noneKnown
	putAside           map[string]*revisit // by entryKey
	becameIdle         map[string]bool     // jobs that were put aside and are no longer busy
	whyUnplannable     map[string]string   // by job; see Planner.Trouble
	jobByRejectedEntry map[string]string   // by entryKey; the state machine has rejected their commands
	machineHasWorkLeft bool                // the state machine needs another log entry to finish its work
}

// revisit is a due entry that the planner has put aside for a time.
type revisit struct {
	entry     store.DueEntry
	notBefore int64
}

const (
	minTime = math.MinInt64
	maxTime = math.MaxInt64
	// noneKnown is the value of an earliest time while there is none: min replaces it by any real time.
	noneKnown = maxTime
)

// reset forgets everything, so that the next pass reads the whole due index.
func (a *agenda) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.scanFrom, a.nextDue = minTime, minTime
	a.putAside, a.becameIdle, a.whyUnplannable, a.jobByRejectedEntry = map[string]*revisit{}, map[string]bool{}, map[string]string{}, map[string]string{}
}

// entryKey returns the map key for a piece of due work that the planner has to look at again later. A
// schedule has only one next due time (DueTick), so the job's ID is enough. A job can have many other
// entries, such as retries, so their keys also have the kind, execution and time.
func entryKey(e store.DueEntry) string {
	if e.Kind == store.DueTick {
		return e.Job
	}
	return e.Job + "\x00" + string(rune(e.Kind)) + e.Exec + "\x00" + strconv.FormatInt(e.At, 10)
}

// observe updates the agenda after a committed batch, and reports whether the planner should wake up
// now. It should in three cases: something is due earlier than known; a job that was put aside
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
		if a.waitsUntilIdle(job) {
			a.becameIdle[job] = true
			wake = true
		}
	}
	for _, c := range eff.Changes {
		switch c.Kind {
		case raftfsm.JobPut, raftfsm.JobDeleted, raftfsm.JobPaused:
			// The job has changed, so the reasons for not planning it are outdated.
			delete(a.whyUnplannable, c.Job)
			delete(a.putAside, c.Job)
			a.forgetRejections(c.Job)
		}
	}
	if eff.More { // a Barrier, an empty command, lets the state machine continue
		a.machineHasWorkLeft, wake = true, true
	}
	return wake
}

// waitsUntilIdle reports whether a job is put aside, and may be planned as soon as it is idle. After a
// rejected command, it has to wait its full delay instead. The caller holds a.mu.
func (a *agenda) waitsUntilIdle(job string) bool {
	key := entryKey(store.DueEntry{Kind: store.DueTick, Job: job})
	wasRejected := a.jobByRejectedEntry[key] != ""
	return a.putAside[key] != nil && !wasRejected
}

// startScan begins a pass of the planner over the due index, which lists by time what has to be done. It
// returns the work for this pass, and removes that work from the agenda:
//   - from is the time from which to read the index.
//   - ready holds entries that the planner has postponed, and whose delay is over or whose job is now idle.
//   - machineHasWorkLeft means that the state machine needs another log entry to finish its work.
func (a *agenda) startScan(now int64) (from int64, ready []store.DueEntry, machineHasWorkLeft bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, visit := range a.putAside {
		if visit.notBefore <= now || a.becameIdle[key] {
			ready = append(ready, visit.entry)
			delete(a.putAside, key)
		}
	}
	clear(a.becameIdle)
	from, machineHasWorkLeft = a.scanFrom, a.machineHasWorkLeft
	a.machineHasWorkLeft = false
	a.scanFrom, a.nextDue = noneKnown, noneKnown // until endScan or a new due entry sets them
	return from, ready, machineHasWorkLeft
}

// barrierStillNeeded notes that the state machine still has work left for the next log entry. The next
// pass then proposes a Barrier, an empty command.
func (a *agenda) barrierStillNeeded() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.machineHasWorkLeft = true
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

// revisitAt puts a due entry aside until the time at. Scans of the due index skip it meanwhile.
func (a *agenda) revisitAt(e store.DueEntry, at int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.putAside[entryKey(e)] = &revisit{e, at}
}

// isPutAside reports whether a due entry is put aside for later.
func (a *agenda) isPutAside(e store.DueEntry) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.putAside[entryKey(e)] != nil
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
// has to act: lookAhead before the next due time, or when an entry that was put aside has waited enough.
func (a *agenda) nextTimes(lookAhead int64) (earliestDue, wakeAt int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	earliestDue, wakeAt = a.nextDue, noneKnown
	if a.nextDue != noneKnown {
		wakeAt = max(a.nextDue, minTime+lookAhead) - lookAhead // max prevents an overflow
	}
	for _, visit := range a.putAside {
		dueAt := visit.entry.At
		earliestDue = min(earliestDue, dueAt)
		wakeAt = min(wakeAt, visit.notBefore)
	}
	return earliestDue, wakeAt
}
