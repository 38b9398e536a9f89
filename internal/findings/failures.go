package findings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/store"
)

// failures has what a look knows of the failed executions of one job.
type failures struct {
	tally                          // of those that need a repair
	groups         map[string]bool // of these
	ungrouped      int
	schedules      int  // groups whose scheduled runs are among them
	hasOwnRun      bool // of the job's schedule, or after another job
	hasOtherErrors bool

	holding       int // further ones that need a repair, and keep their groups paused
	runs          failedRuns
	lostLastRunAt int64 // the end of a failed last run whose record is gone
}

func (x *execution) hasFailed() bool { return ledger.HasFailed(x.Execution) }

// needsRepair reports whether nothing has made up for an ended execution.
func (l *look) needsRepair(x *execution) bool {
	needs, err := l.obligations.NeedsRepair(l.r, x.job.id, x.key, x.Execution)
	l.noteRead(err)
	return needs
}

func (l *look) holdsGroup(x *execution) bool {
	if x.PausedGroup == 0 {
		return false
	}
	holds, err := ledger.HoldsGroup(l.r, x.job.id, x.Execution)
	l.err = cmp.Or(l.err, err) // it costs nothing, because needsRepair has read the pause
	return holds
}

// checkEnded counts an execution that has failed or was left out.
func (l *look) checkEnded(x *execution) {
	switch {
	case x.Reason == store.Reason_REASON_RESTORE:
		l.checkEndedByRestore(x)
	case x.hasFailed():
		l.checkFailure(x)
	case scheduleend.HasCanceled(x.Execution):
		l.checkEndedByUntil(x)
	case ledger.MissedExpiry(x.Execution) && x.Origin == store.Origin_ORIGIN_TRIGGER:
		l.noteExpiredItem(x)
	case !l.needsRepair(x):
	case x.Reason == store.Reason_REASON_MAX_RUNS:
		l.count(&x.job.withoutRuns, x, x.EndedAt)
	case x.Origin == store.Origin_ORIGIN_TRIGGER:
		l.countForRedrive(&x.job.dropped, x)
		l.noteCasualty(x, dropped)
	default:
		l.countForRedrive(&x.job.owed, x)
		if x.ParentsDropped {
			x.job.droppedResults += l.amountOf(x)
		}
	}
}

func (l *look) checkFailure(x *execution) {
	f := &x.job.failed
	f.runs.note(x)
	needsRepair := l.needsRepair(x)
	if needsRepair && l.holdsGroup(x) { // the finding of its pause reports it
		f.holding++
		needsRepair = false
	}
	if x.PausedGroup != 0 && !needsRepair {
		l.noteCasualty(x, pausedGroup)
	} else {
		l.noteCasualty(x, failed)
	}
	if !needsRepair {
		l.checkFailedBeyondEnd(x)
		return
	}
	f.hasOtherErrors = f.hasOtherErrors || (f.count > 0 && ledger.PatternOf(x.Execution) != f.pattern)
	l.countForRedrive(&f.tally, x)
	if x.Group == "" {
		f.ungrouped++
		f.hasOwnRun = f.hasOwnRun || x.isOwnRun()
		return
	}
	if f.groups == nil {
		f.groups = map[string]bool{}
	}
	if store.IsGroupRun(x.Execution) && !f.groups[x.Group] {
		f.schedules++
	}
	f.groups[x.Group] = true
}

// isOwnRun reports whether an execution is a run of its job's own schedule, or does the same work as the job's other runs.
func (x *execution) isOwnRun() bool {
	return (x.Origin == store.Origin_ORIGIN_SCHEDULE && x.Group == "") || ledger.IsRepeatedWork(x.job.def, x.Execution)
}

// checkLastRun finds the failed last run of a job with a schedule or Job.Follow, even if retention has removed it.
func (l *look) checkLastRun(j *job) {
	runsByItself := j.isScheduled() || j.def.Follow != nil
	if !runsByItself || j.state.Failures == 0 {
		return
	}
	x := l.newestFailure(j)
	if x == nil {
		j.failed.lostLastRunAt = j.state.LastEnd
		l.noteLead(j.id, "")
	}
	l.checkExecution(x)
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

// setFailure names the failed execution that a finding is about. x may be nil.
func (f *Finding) setFailure(x *execution) {
	if x != nil {
		f.Subject.Execution = x.id()
		f.Error = errorOf(x.Execution)
		f.pattern = ledger.PatternOf(x.Execution)
	}
}

const (
	fixCause  = "fix the cause"
	fixCauses = "fix the causes, which --dry-run lists"
	// muchIsAffected says why a loss is an alarm, which its number alone does not.
	muchIsAffected = "at least a fifth of the recent work is affected"
)

// checkFailed makes one finding of a job's failures.
func (l *look) checkFailed(j *job) {
	switch f := &j.failed; {
	case f.count > 0 && !l.awaitsNextRuns(j):
		l.add(l.unrepaired(j))
	case f.count == 0 && f.lostLastRunAt != 0:
		repair := "fix the cause, then: chronos trigger " + j.id + "; or accept it: "
		if j.def.Expires > 0 && !j.needsEachRun() { // a trigger would do the work of that run at any time
			repair = "fix the cause; or accept it: "
		}
		l.add(&Finding{
			Code: Failing, Subject: j.subject(""), Since: timeOf(f.lostLastRunAt),
			Text:   sentence("the last run of job %s failed %s", j.id, ago(l.age(f.lostLastRunAt))),
			Repair: repair + "chronos dismiss " + j.id + " --all --owed",
		})
	default:
		l.checkRelapses(j)
	}
}

// awaitsNextRuns reports whether all failures of a job are single ones of frequent schedules, whose next runs make up for
// them before a person could.
func (l *look) awaitsNextRuns(j *job) bool {
	f := &j.failed
	schedules := slices.Collect(maps.Keys(f.groups))
	if f.hasOwnRun {
		schedules = append(schedules, "")
	}
	areLastRuns := f.count == len(schedules) && f.schedules == len(f.groups) && !j.needsEachRun()
	if !areLastRuns || f.count > separateMax || l.hasLasted(f.first, slipSpan) {
		return false
	}
	return !slices.ContainsFunc(schedules, func(group string) bool { return !l.runsOf(j, group).haveOneSlip() })
}

// unrepaired returns the finding about the failures of a job that need a repair.
func (l *look) unrepaired(j *job) *Finding {
	t := &j.failed
	f := &Finding{Code: Failing, Subject: t.subject, Since: timeOf(t.first), Error: t.error, pattern: t.pattern}
	f.isPast = t.last < j.state.LastSuccess
	if len(t.groups) == 1 && t.ungrouped == 0 {
		f.Subject.Group = t.group
	}
	owner := nameOf(j.id, f.Subject.Group)
	share := ""
	if t.schedules > 1 {
		share = fmt.Sprintf(" for %d of its %d schedules", t.schedules, j.state.GroupSchedules)
	}
	f.Text = sentence("%s of %s failed%s%s", l.amount(t.tally, "execution"), owner, share, l.when(t.tally))
	var r repair
	switch {
	case t.count == 1 && (t.hasOwnRun || t.schedules > 0) && (!l.isCut || j.hasOnlyRepeatedRuns()):
		r = f.repairOne(t.subject.Execution, t.risks)
		f.isLastRun = !j.needsEachRun()
		f.Text = sentence("%s of %s failed%s", j.nameOfFailedRun(), owner, l.when(t.tally))
	case j.isPlainQueue() && !j.hasEndedByRestore: // each failure counts, but a dismissal also takes what never ran
		r = f.repairMany(Selection{Job: j.id}, t.risks)
		r.dismissed += " --owed"
	default:
		r = f.repairMany(Selection{Job: j.id, Owed: true}, t.risks)
		if t.holding > 0 {
			f.Text = withRemark(f.Text, "the repair also takes "+plural(t.holding, "failure")+" whose group is paused")
		}
	}
	if j.heavyHarms&failed != 0 {
		f.Text = withRemark(f.Text, muchIsAffected)
	}
	step := fixCause
	if t.hasOtherErrors {
		f.pattern = ""
		step = fixCauses
	}
	if j.state.Paused && r.mayExpire && !r.haveAllExpired() { // what is redriven does not expire while it waits
		step += ", and end the pause"
	}
	f.Repair = r.withFirstStep(step, r.redriveOrDismiss())
	return f
}

func (j *job) nameOfFailedRun() string {
	if j.needsEachRun() {
		return "a run"
	}
	return "the last run"
}

func (l *look) amount(t tally, noun string) string { return atLeast(l.isCut, plural(t.count, noun)) }

func (l *look) when(t tally) string {
	if t.count == 1 {
		return " " + ago(l.age(t.last))
	}
	return ", the last " + ago(l.age(t.last))
}

// needsEachRun reports whether a later run does not make up for a due time.
func (j *job) needsEachRun() bool { return store.Owes(j.def, j.def.Schedule, j.def.FixedDelay) }

// hasOnlyRepeatedRuns reports whether each scheduled run of a job makes up for all earlier ones.
func (j *job) hasOnlyRepeatedRuns() bool {
	return j.isScheduled() && !j.needsEachRun() && !j.def.EveryNode && !store.HasGroupSeries(j.state)
}

// isPlainQueue reports whether all executions of a job are items that do not pause their groups.
func (j *job) isPlainQueue() bool {
	return !j.isScheduled() && j.state.LastDue == 0 && j.def.Follow == nil && !store.HasGroupSeries(j.state) && j.state.PausedGroups == 0
}

// The next two functions deal with an entry of the query index without a read of its record, and report whether they have.

// passEarlierRun passes the failed runs of a schedule after the newest.
func (l *look) passEarlierRun(e store.IndexEntry) bool {
	j := l.job(e.Position.Job())
	if j == nil || !isOfSchedule(e.Position) {
		return j == nil
	}
	j.failed.runs.listed++
	if j.failed.runs.listed == 1 || !j.hasOnlyRepeatedRuns() {
		return false
	}
	j.noteUnreadFailure(e)
	return true
}

// countOldItem counts a failed item after the first few of its job. They may stay for weeks, and be many.
func (l *look) countOldItem(e store.IndexEntry) bool {
	j := l.job(e.Position.Job())
	if j == nil || j.failed.ungrouped+len(j.failed.groups) < neighborsRead || !j.isPlainQueue() || e.EndedAt <= max(j.state.LastSuperseded, j.record.CreatedAt) {
		return l.passEarlierRun(e)
	}
	if id := store.JoinID(j.id, e.Position.Exec()); !l.checked[id] {
		l.checked[id] = true
		j.noteUnreadFailure(e)
		j.failed.count++
		j.failed.first = min(j.failed.first, e.EndedAt)
		hasExpired := j.def.Expires > 0 && l.age(e.Position.Due()) > time.Duration(j.def.Expires)
		j.failed.risks.add(risks{hasExpired: hasExpired, hasPlain: !hasExpired})
	}
	return true
}

func isOfSchedule(p store.Position) bool {
	return p.MayHaveOrigin(store.Origin_ORIGIN_SCHEDULE) && !p.MayHaveOrigin(store.Origin_ORIGIN_TRIGGER)
}
