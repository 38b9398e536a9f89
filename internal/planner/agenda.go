package planner

import (
	"math"
	"strconv"
	"sync"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// agenda is what the planner keeps in memory: what is due within the horizon, and how far it has read the
// due index. Idle jobs take no memory in it.
//
// Each entry of the due index is in one of four places: at or after unread, in added, in the lineup, or
// in the hands of the current pass.
type agenda struct {
	mu     sync.Mutex
	unread store.DueEntry // where reading continues; its time is noneKnown at the end of the index
	// until is the horizon. The state machine's new entries up to it go to added; later ones are read later.
	until  int64
	added  []raftfsm.DueEntry
	lineup lineup
	// skipped is the earliest time of the entries that were added beyond the horizon since a read began.
	skipped int64
	resets  uint64 // so that a read notices that it is outdated

	putAside           map[string]revisit // by entryKey; they are in the lineup, too
	whyUnplannable     map[string]string  // by job; see Planner.Trouble
	jobByRejectedEntry map[string]string  // by entryKey; the state machine has rejected their commands
	machineHasWorkLeft bool               // the state machine needs another log entry to finish its work
}

// revisit is a task that the planner has put aside for a time.
type revisit struct {
	task
	notBefore int64
}

const (
	minTime = math.MinInt64
	maxTime = math.MaxInt64
	// noneKnown is the value of an earliest time while there is none: min replaces it by any real time.
	noneKnown = maxTime
)

// reset forgets everything, so that the next pass reads the due index from its beginning.
func (a *agenda) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unread = store.DueEntry{At: minTime}
	a.until = minTime
	a.added = nil
	a.lineup = lineup{}
	a.resets++
	a.putAside = map[string]revisit{}
	a.whyUnplannable = map[string]string{}
	a.jobByRejectedEntry = map[string]string{}
}

// entryKey returns the map key for a piece of due work that the planner has to look at again later. A
// job's own schedule has only one next due time (DueTick), so the job's ID is enough. A job can have many other
// entries, such as retries, so their keys also have the kind, execution and time.
func entryKey(e store.DueEntry) string {
	if e.Kind == store.DueTick && !isGroupTick(e) {
		return e.Job
	}
	return e.Job + "\x00" + string(rune(e.Kind)) + e.Exec + "\x00" + strconv.FormatInt(e.At, 10)
}

// observe updates the agenda after a committed batch, and reports whether the planner should wake up
// now. It should in three cases: something is due earlier than known; a job that was put aside
// is no longer busy or has changed; or the state machine has left work for the next log entry.
func (a *agenda) observe(eff *raftfsm.Effects, now int64) (wake bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, added := range eff.DueEntries {
		at := added.Entry.At
		if at <= a.until {
			a.added = append(a.added, added)
			wake = true
			continue
		}
		a.skipped = min(a.skipped, at)
		if at <= a.unread.At {
			wake = wake || at < a.unread.At
			a.unread = store.DueEntry{At: at}
		}
	}
	for _, job := range eff.Freed { // its last unfinished execution has ended
		if wasRejected := a.jobByRejectedEntry[job] != ""; !wasRejected { // then it waits its full delay
			wake = a.bringBack(job, now) || wake
		}
	}
	for i := range eff.Changes {
		switch c := &eff.Changes[i]; c.Kind {
		case raftfsm.JobPut, raftfsm.JobDeleted, raftfsm.JobPaused:
			// The job has changed, so the reasons for not planning it are outdated.
			delete(a.whyUnplannable, c.Job)
			a.forgetRejections(c.Job)
			wake = a.bringBack(c.Job, now) || wake
		}
	}
	if eff.More { // a Barrier, an empty command, lets the state machine continue
		a.machineHasWorkLeft = true
		wake = true
	}
	return wake
}

// bringBack lines up the next due time of a job at once, and reports whether that was put aside. The caller
// holds a.mu.
func (a *agenda) bringBack(job string, now int64) bool {
	visit, ok := a.putAside[job]
	if ok {
		delete(a.putAside, job)
		a.lineup.add(visit.task, now)
	}
	return ok
}

// takeAdded removes the new entries within the horizon, which the caller lines up.
func (a *agenda) takeAdded() (added []raftfsm.DueEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	added = a.added
	a.added = nil
	return added
}

// lineUp adds tasks to the lineup, each from the time at which its command may be committed.
func (a *agenda) lineUp(tasks []task, lookAhead int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range tasks {
		a.lineup.add(t, max(t.At-lookAhead, earliestCommitTime(t.DueEntry)))
	}
}

// lineUpFrom adds a task to the lineup, from a time after its own.
func (a *agenda) lineUpFrom(t task, from int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lineup.add(t, from)
}

// A readPosition is the part of the due index that a pass has to read.
type readPosition struct {
	from   store.DueEntry
	until  int64
	resets uint64
}

// startRead moves the horizon, and returns what there is to read. Open the view of the state afterwards:
// an entry is then in the view, or the agenda gets it from the state machine.
func (a *agenda) startRead(until int64) (_ readPosition, needed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.until = until
	a.skipped = noneKnown
	return readPosition{a.unread, until, a.resets}, a.unread.At <= until
}

// endRead notes that next is the first entry which a read has left.
func (a *agenda) endRead(read readPosition, next store.DueEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case read.resets != a.resets:
	case a.skipped <= next.At: // the view did not have that entry
		a.unread = store.DueEntry{At: a.skipped}
	default:
		a.unread = next
	}
}

// take removes at most limit tasks whose turn has come, each once. machineHasWorkLeft means that the state
// machine needs another log entry to finish its work.
func (a *agenda) take(now int64, limit int) (tasks []task, machineHasWorkLeft bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	lined := a.lineup.take(now, limit)
	tasks = lined[:0]
	seen := make(map[store.DueEntry]bool, len(lined))
	for _, t := range lined {
		if !seen[t.DueEntry] && a.endWait(t.DueEntry, now) {
			tasks = append(tasks, t)
			seen[t.DueEntry] = true
		}
	}
	machineHasWorkLeft = a.machineHasWorkLeft
	a.machineHasWorkLeft = false
	return tasks, machineHasWorkLeft
}

// endWait reports whether an entry may be planned now. If it is put aside for longer, it may not, and the
// lineup has it again for that time. The caller holds a.mu.
func (a *agenda) endWait(e store.DueEntry, now int64) bool {
	if len(a.putAside) == 0 {
		return true
	}
	key := entryKey(e)
	if visit, ok := a.putAside[key]; ok && visit.DueEntry == e {
		if visit.notBefore > now {
			return false
		}
		delete(a.putAside, key)
	}
	return true
}

// barrierStillNeeded notes that the state machine still has work left for the next log entry. The next
// pass then proposes a Barrier, an empty command.
func (a *agenda) barrierStillNeeded() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.machineHasWorkLeft = true
}

// planAgain puts a task back into the lineup. A pass can take it at the time from, or at its due time if that
// is earlier.
func (a *agenda) planAgain(t task, from int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lineup.add(t, min(t.At, from))
}

// revisitAt puts a task aside until the time at.
func (a *agenda) revisitAt(t task, at int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.putAside[entryKey(t.DueEntry)] = revisit{t, at}
	a.lineup.add(t, at)
}

// isPutAside reports whether a due entry is put aside for later.
func (a *agenda) isPutAside(e store.DueEntry) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.putAside[entryKey(e)].DueEntry == e
}

// setTrouble notes why a job cannot be planned. It reports whether that is new.
func (a *agenda) setTrouble(e store.DueEntry, why string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	isNew := a.whyUnplannable[e.Job] != why
	if isGroupTick(e) {
		isNew = a.whyUnplannable[e.Job] == ""     // each of a million groups may have a reason of its own
		a.jobByRejectedEntry[entryKey(e)] = e.Job // the runs of other groups must not end the trouble
	}
	a.whyUnplannable[e.Job] = why
	return isNew
}

// clearTrouble forgets why a job could not be planned, unless the state machine still rejects one of
// its commands.
func (a *agenda) clearTrouble(job string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, inTrouble := a.whyUnplannable[job]; inTrouble && !a.hasRejected(job) {
		delete(a.whyUnplannable, job)
	}
}

// wakeAt returns when the planner has to act next: at once if there is something to line up.
func (a *agenda) wakeAt(lookAhead int64) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case len(a.added) > 0 || a.unread.At <= a.until:
		return minTime
	case a.unread.At == noneKnown:
		return a.lineup.firstTime()
	}
	return min(a.lineup.firstTime(), a.unread.At-lookAhead)
}

// dueSince returns the due time of the task that has waited longest, noneKnown if there is no task.
func (a *agenda) dueSince() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lineup.dueSince()
}
