package planner

import (
	"maps"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// busyDelay is how long a fire waits if its due time has come while its job is still busy. A node
// was asked to requeue an attempt, and has not answered yet. It may be far away, or dead.
const busyDelay = 10 * time.Millisecond

// putAsideRefused goes through the answers of the state machine to the commands of a pass. If a command
// was refused, its due entry is put aside, and planned again later: after busyDelay if the job was busy,
// after unplannableDelay if the command was rejected.
func (p *Planner) putAsideRefused(work []item, results []*raftfsm.Result) {
	now := p.now()
	for i, res := range results {
		entry := work[i].task
		switch {
		case work[i].isBarrier(): // belongs to no due entry, so there is nothing to plan again
		case res.Code == raftfsm.Code_CODE_STALE && entry.Kind == store.DueResume: // the job was edited just as its pause ended
			p.agenda.revisitAt(entry, now+int64(busyDelay))
		case res.Code == raftfsm.Code_CODE_STALE && entry.Kind == store.DueTick: // the job has changed, and may still be due
			p.agenda.planAgain(entry, now)
		case res.Code == raftfsm.Code_CODE_BUSY:
			p.agenda.revisitAt(entry, max(entry.At, now+int64(busyDelay)))
		case res.Code == raftfsm.Code_CODE_REJECTED:
			p.agenda.revisitAt(entry, now+unplannableDelay)
			if isNew := p.agenda.reject(entry.DueEntry, res.Text); isNew {
				p.cfg.Logger.Error("chronos: execution cannot be started; trying again every minute",
					"job", entry.Job, "execution", publicID(entry.DueEntry), "reason", res.Text,
					"advice", "put the job again with shorter texts, or cancel the execution")
			}
		default:
			p.agenda.accept(entry.DueEntry) // forgets an earlier rejection
		}
	}
}

// publicID returns the ID of the execution that an entry is about, "" if it is about the job.
func publicID(e store.DueEntry) string {
	if e.Exec == "" || isGroupTick(e) {
		return ""
	}
	return store.JoinID(e.Job, e.Exec)
}

// reject notes that the state machine rejected the command for a due entry, so that Planner.Trouble
// lists its job. It reports whether that is new.
func (a *agenda) reject(e store.DueEntry, why string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, known := a.jobByRejectedEntry[entryKey(e)]
	a.jobByRejectedEntry[entryKey(e)] = e.Job
	a.whyUnplannable[e.Job] = why
	return !known
}

// accept notes that the state machine has not rejected the latest command for e, a piece of due work such
// as a retry. If it rejected an earlier one, the job has been listed as one that cannot be scheduled
// (Planner.Trouble). accept takes it off that list, unless other work of the job is still rejected.
func (a *agenda) accept(e store.DueEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.jobByRejectedEntry) == 0 {
		return
	}
	if _, known := a.jobByRejectedEntry[entryKey(e)]; !known {
		return
	}
	delete(a.jobByRejectedEntry, entryKey(e))
	if !a.hasRejected(e.Job) {
		delete(a.whyUnplannable, e.Job)
	}
}

// hasRejected reports whether a command for the job was rejected and has not been accepted
// since.
func (a *agenda) hasRejected(job string) bool {
	for _, rejectedJob := range a.jobByRejectedEntry {
		if rejectedJob == job {
			return true
		}
	}
	return false
}

// forgetRejections forgets all rejected commands of a job. The caller holds a.mu.
func (a *agenda) forgetRejections(job string) {
	maps.DeleteFunc(a.jobByRejectedEntry, func(_, rejectedJob string) bool { return rejectedJob == job })
}
