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
	// watermark is where the next scan starts: everything below is processed or held. Seeking from
	// it skips the tombstones of earlier entries.
	watermark  int64
	next       int64            // earliest due time known beyond the last scan, maxTime if none
	held       map[string]*held // by job, or by job, kind, execution and due time
	freed      map[string]bool  // keys of held entries that may be looked at now
	trouble    map[string]string
	rejected   map[string]string // jobs of held entries whose commands were rejected, by the same key
	needsEntry bool              // the state machine needs another log entry to finish its work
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
	a.watermark, a.next = minTime, minTime
	a.held, a.freed, a.trouble, a.rejected = map[string]*held{}, map[string]bool{}, map[string]string{}, map[string]string{}
}

// holdKey returns the key under which the agenda holds a due entry. For a schedule that is the
// job's ID. Other entries also need kind, execution and time, because a job can have many of them.
func holdKey(e store.DueEntry) string {
	if e.Kind == store.DueTick {
		return e.Job
	}
	return e.Job + "\x00" + string(rune(e.Kind)) + e.Exec + "\x00" + strconv.FormatInt(e.At, 10)
}

// observe notes what a committed batch means for the planner, and reports whether the planner
// should look now. That is the case if something is due earlier, if a job that was held is no
// longer busy, or if the state machine needs another entry.
func (a *agenda) observe(eff *raftfsm.Effects) (wake bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if eff.Due != 0 {
		a.watermark = min(a.watermark, eff.Due)
		if eff.Due < a.next {
			a.next = eff.Due
			wake = true
		}
	}
	for _, job := range eff.Freed {
		if a.held[job] != nil && a.rejected[job] == "" {
			a.freed[job] = true
			wake = true
		}
	}
	for _, c := range eff.Changes {
		switch c.Kind {
		case raftfsm.JobPut, raftfsm.JobDeleted, raftfsm.JobPaused:
			delete(a.trouble, c.Job)
			delete(a.held, c.Job)
			maps.DeleteFunc(a.rejected, func(_, job string) bool { return job == c.Job })
		}
	}
	if eff.More {
		a.needsEntry, wake = true, true
	}
	return wake
}

// startScan begins a pass over the due index. It returns where to start, the held entries whose
// time has come, and whether the state machine needs another log entry. Changes that are observed
// during the scan lower the watermark again.
func (a *agenda) startScan(now int64) (from int64, ready []store.DueEntry, needsEntry bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, h := range a.held {
		if h.at <= now || a.freed[key] {
			ready = append(ready, h.entry)
			delete(a.held, key)
		}
	}
	clear(a.freed)
	from, needsEntry = a.watermark, a.needsEntry
	a.watermark, a.next, a.needsEntry = maxTime, maxTime, false
	return from, ready, needsEntry
}

// entryStillNeeded notes that the log entry which the state machine needs was not written.
func (a *agenda) entryStillNeeded() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.needsEntry = true
}

// endScan notes how far the scan came, and the next due time beyond that.
func (a *agenda) endScan(scanned, next int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.watermark = min(a.watermark, scanned)
	a.next = min(a.next, next)
}

// hold keeps an entry until the planner looks at it again, at the time at.
func (a *agenda) hold(e store.DueEntry, at int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.held[holdKey(e)] = &held{e, at}
}

func (a *agenda) isHeld(e store.DueEntry) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held[holdKey(e)] != nil
}

// setTrouble notes why a job cannot be planned. It reports whether that is new.
func (a *agenda) setTrouble(job, why string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	isNew := a.trouble[job] != why
	a.trouble[job] = why
	return isNew
}

// clearTrouble notes that a job can be planned.
func (a *agenda) clearTrouble(job string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.hasRejected(job) {
		delete(a.trouble, job)
	}
}

// nextTimes returns the earliest due time that waits, and the earliest time at which the planner
// has to act: before that due time by the look-ahead, or when a held entry has to be looked at.
func (a *agenda) nextTimes(lookAhead int64) (next, act int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	next, act = a.next, maxTime
	if a.next != maxTime {
		act = max(a.next, minTime+lookAhead) - lookAhead // max prevents an overflow
	}
	for _, h := range a.held {
		next, act = min(next, h.entry.At), min(act, h.at)
	}
	return next, act
}
