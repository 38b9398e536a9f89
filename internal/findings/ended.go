package findings

import (
	"slices"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func (x *execution) hasFailed() bool { return slices.Contains(failedStatuses, x.Status) }

// isSettled reports whether nobody wants a repair of an ended execution, or nobody can make one.
func (x *execution) isSettled() bool {
	return x.Dismissed || ledger.IsReplaced(x.Execution) || x.EndedAt < x.job.record.CreatedAt
}

// checkEnded counts an execution that has failed or was dropped.
func (l *look) checkEnded(x *execution) {
	switch {
	case x.isSettled():
	case x.hasFailed() && x.Reason != store.Reason_REASON_RESTORE:
		l.checkFailure(x)
	default:
		l.checkLeftOut(x)
	}
}

// needsEachRun reports whether a later run does not make up for a due time.
func (j *job) needsEachRun() bool { return j.def.Misfire == store.Misfire_MISFIRE_ALL }

// runsRepairEachOther reports whether a successful run makes up for the job's earlier runs. A success on another node
// does not, and with Parallel a trigger may be an item even without a payload.
func (j *job) runsRepairEachOther() bool {
	return j.isScheduled() && !j.needsEachRun() && !j.def.EveryNode && j.def.Parallel == 0 && j.state.GroupSchedules == 0
}

// onlyLastRunCounts reports whether the job's failures in a row tell if a run needs a repair. They do not after the success
// of an item has reset them.
func (l *look) onlyLastRunCounts(j *job) bool {
	return j.runsRepairEachOther() && !l.endsWithItem(j)
}

// endsWithItem reports whether the newest success of a job is that of an item. Below feature level 7 the state does not
// say, so each trigger counts as an item.
func (l *look) endsWithItem(j *job) bool {
	if l.level >= raftfsm.Level7 {
		return j.state.RunsRepairedUntil != 0
	}
	return slices.ContainsFunc(j.state.NewestSuccesses, func(key string) bool {
		x := l.execution(j, key)
		return x != nil && x.Origin != store.Origin_ORIGIN_SCHEDULE
	})
}

func (l *look) checkFailure(x *execution) {
	j := x.job
	if x.PausedGroup != 0 && l.groupPause(j, x.Group).GetNumber() == x.PausedGroup { // Blocked reports it
		return
	}
	g := l.groupSchedule(x)
	switch {
	case g.GetLastResult() == x.key:
		l.add(l.lastRunFailed(j.subject(x.Group), x.EndedAt, x))
	case g.GetLastResult() != "" && !j.needsEachRun(): // the group has run again
	case store.IsPlainRun(x.Execution) && l.onlyLastRunCounts(j): // checkLastRun decides
	case store.IsPlainRun(x.Execution) && j.runsRepairEachOther() && x.EndedAt <= j.state.RunsRepairedUntil: // a later run has succeeded
	default:
		if x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Group == "" && l.isMaskedLastRun(j, x.Due) {
			l.setLastFailedRun(j, x.EndedAt, x)
		}
		if !l.hasLasted(x.EndedAt, recentFor) {
			l.count(&j.failed, x, x.EndedAt)
		}
	}
}

// isMaskedLastRun reports whether a due time is the newest of a job whose state does not say how its last run has ended.
func (l *look) isMaskedLastRun(j *job, due int64) bool {
	return j.isScheduled() && due == j.state.LastDue && !l.onlyLastRunCounts(j)
}

// checkLastRun notes that the last run of a job with a schedule or Job.Follow has failed, however long ago.
func (l *look) checkLastRun(j *job) {
	runsByItself := j.isScheduled() || j.def.Follow != nil
	if !runsByItself || j.state.Failures == 0 {
		return
	}
	at := j.state.LastEnd
	x := l.newestFailure(j)
	if x != nil {
		if x.isSettled() || x.Group != "" || x.Reason == store.Reason_REASON_RESTORE {
			l.checkExecution(x)
			return
		}
		at = x.EndedAt
	}
	l.setLastFailedRun(j, at, x)
}

func (l *look) setLastFailedRun(j *job, at int64, x *execution) {
	j.lastFailedRun = l.lastRunFailed(j.subject(""), at, x)
	l.noteLead(j.id, "")
}

// newestFailure returns the newest failed execution since the job's last success, nil if it is not among the newest records.
// It prefers one without a group.
func (l *look) newestFailure(j *job) (found *execution) {
	l.newestExecutions(j, store.KeyFloor(j.state.LastEnd+1), func(x *execution) bool {
		if x.hasFailed() && x.EndedAt >= j.state.LastSuccess && (found == nil || x.Group == "") {
			found = x
		}
		return found == nil || found.Group != ""
	})
	return found
}

// lastRunFailed returns the finding about the last run of a schedule. x is nil if retention has removed its record.
func (l *look) lastRunFailed(s Subject, at int64, x *execution) *Finding {
	again := "trigger " + s.Job
	if x != nil {
		again = "redrive " + x.id()
	}
	f := &Finding{
		Code: Failing, Severity: Critical, Subject: s, Since: timeOf(at),
		Text:   sentence("the last run of %s failed %s", nameOf(s.Job, s.Group), ago(l.age(at))),
		Repair: "fix the cause, then: chronos " + again + orDismiss(s, ""),
	}
	f.setFailure(x)
	return f
}

// setFailure names the failed execution that a finding is about. x may be nil.
func (f *Finding) setFailure(x *execution) {
	if x != nil {
		f.Subject.Execution = x.id()
		f.Error = errorOf(x.Execution)
		f.pattern = ledger.PatternOf(x.Execution)
	}
}

func orDismiss(s Subject, flags string) string {
	return "; or accept it: chronos dismiss " + selection(s.Job, s.Group) + " --all" + flags
}

// checkFailed makes one finding of a job's failed items and its last run.
func (l *look) checkFailed(j *job) {
	t := j.failed
	last := j.lastFailedRun
	if last != nil && t.count <= 1 {
		l.add(last)
	} else if t.count > 0 {
		l.add(&Finding{
			Code: Failing, Severity: criticalIf(last != nil || !l.hasLasted(t.last, freshFor)), Subject: t.subject, Since: timeOf(t.first), Error: t.error, pattern: t.pattern,
			Text:   sentence("%s of job %s failed%s", l.amount(t, "execution"), j.id, l.when(t)),
			Repair: "fix the cause, then: chronos redrive " + j.id + " --all" + orDismiss(t.subject, ""),
		})
	}
}

func (l *look) amount(t tally, noun string) string { return atLeast(l.isCut, plural(t.count, noun)) }

func (l *look) when(t tally) string {
	if t.count == 1 {
		return " " + ago(l.age(t.last))
	}
	return ", the last " + ago(l.age(t.last))
}

// The next three functions clear an entry of the query index without a read of its record.

func (l *look) isJudgedByLastRun(p store.Position) bool {
	j := l.job(p.Job())
	return j == nil || (isOfSchedule(p) && l.onlyLastRunCounts(j))
}

func (l *look) isHarmlessSkip(p store.Position) bool {
	j := l.job(p.Job())
	return j == nil || (isOfSchedule(p) && !store.Owes(j.def, j.def.Schedule, j.def.FixedDelay))
}

func (l *look) isNoLastRun(p store.Position) bool {
	if !p.MayHaveOrigin(store.Origin_ORIGIN_SCHEDULE) {
		return true
	}
	j := l.job(p.Job())
	return j == nil || (j.state.GroupSchedules == 0 && !l.isMaskedLastRun(j, p.Due()))
}

func isOfSchedule(p store.Position) bool {
	return p.MayHaveOrigin(store.Origin_ORIGIN_SCHEDULE) && !p.MayHaveOrigin(store.Origin_ORIGIN_TRIGGER)
}
