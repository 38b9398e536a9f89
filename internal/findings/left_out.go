package findings

import (
	"cmp"
	"fmt"

	"github.com/chronos-go/chronos/internal/commit/neverran"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/store"
)

// checkEndedByRestore counts an execution that a restore has ended. Only owed work counts for more than a day, because
// the rest has probably run after the backup.
func (l *look) checkEndedByRestore(x *execution) {
	j := x.job
	j.hasEndedByRestore = true
	if x.Dismissed || ledger.IsReplaced(x.Execution) {
		return
	}
	obligation, err := l.obligations.Of(l.r, j.id, x.key, x.Execution)
	l.noteRead(err)
	if obligation == store.Obligation_OBLIGATION_OWED || (obligation == store.Obligation_OBLIGATION_OPTIONAL && !l.hasLasted(x.EndedAt, recentFor)) {
		l.countForRedrive(&j.leftOut, x)
	}
}

func (l *look) checkLeftOutByRestore(j *job) {
	if t := j.leftOut; t.count > 0 {
		l.add(&Finding{
			Code: RestoreLeftOut, Subject: t.subject, Since: timeOf(t.first), shared: "restore",
			Text:  sentence("a restore has left out %s of job %s", l.amount(t, "execution"), j.id),
			risks: t.risks,
		})
	}
}

// repairAfterRestore returns the repair of the finding that all jobs share.
func repairAfterRestore(r risks) string {
	const leftOut = "--status missed --status lost"
	if r.mayExpire {
		return "dismiss what is past Job.Expires: chronos dismiss --all " + leftOut + " --expired; then redrive or dismiss what this lists: chronos runs " + leftOut + " --unexpired"
	}
	return "redrive or dismiss what this lists: chronos runs " + leftOut
}

// amountOf returns for how many due times or results a record counts. Of a range, those do not count that a backfill has
// covered or Until has cut off, unless the range is too long to list in a look.
func (l *look) amountOf(x *execution) int {
	if !store.NeverRan(x.Execution) {
		return 1
	}
	all := int(max(x.RangeCount, x.ParentCount, 1))
	if x.RangeCount <= 1 || x.RangeCount > rememberedMax || !l.mayBePartlySettled(x) {
		return all
	}
	open, err := neverran.CountRuns(l.r, &l.finder.schedules, x.id(), store.Always)
	l.noteRead(err)
	l.cost += all
	return cmp.Or(open, all) // 0 if no known schedule lists the range
}

func (l *look) mayBePartlySettled(x *execution) bool {
	if x.Group != "" {
		return scheduleend.OfGroup(l.groupSchedule(x)).Excludes(x.RangeTo)
	}
	backfills, err := l.r.Backfills(x.job.id)
	l.noteRead(err)
	return len(backfills) > 0 || scheduleend.OfJob(x.job.record.GetDefinition()).Excludes(x.RangeTo)
}

var whyLeftOut = map[store.Reason]string{
	store.Reason_REASON_OVERLAP:      "because it was busy",
	store.Reason_REASON_BUFFER:       "beyond Job.BufferMax",
	store.Reason_REASON_DEADLINE:     "after Job.StartDeadline",
	store.Reason_REASON_EXPIRED:      "after Job.Expires",
	store.Reason_REASON_WINDOW:       "beyond Job.CatchUpWindow",
	store.Reason_REASON_CATCH_UP_MAX: "beyond Job.CatchUpMax",
	store.Reason_REASON_CATCH_UP:     "after an outage",
	store.Reason_REASON_NODE:         "for lack of a node",
	store.Reason_REASON_DEPTH:        "because too many jobs follow each other",
	store.Reason_REASON_PAUSED:       "during a pause",
	store.Reason_REASON_EDIT:         "at an edit",
	store.Reason_REASON_DELETED:      "before a release without the job",
	store.Reason_REASON_ZONE:         "because of new time-zone data",
}

// checkOwed makes one finding of a job's due times and results that never ran, and need a repair.
func (l *look) checkOwed(j *job) {
	t := j.owed
	if t.count == 0 || (j.isOverloaded && !j.needsEachRun()) { // a redrive would add to the load
		return
	}
	noun := "due time"
	if t.origin == store.Origin_ORIGIN_FOLLOW {
		noun = "result"
	}
	why := whyLeftOut[t.reason]
	if t.reason == store.Reason_REASON_PAUSED && t.origin == store.Origin_ORIGIN_SCHEDULE && j.state.ReturnedAt >= t.first {
		why += " or its absence from the program"
	}
	f := &Finding{Code: Dropped, Subject: t.subject, Since: timeOf(t.first), isOwed: true}
	r := f.repairMany(Selection{Job: j.id, NeverRan: true, Owed: true}, t.risks)
	all := r.dismissed
	repair := r.redriveOrDismiss()
	rest := "no later run has made up for that"
	if j.droppedResults > 0 {
		rest = fmt.Sprintf("has not kept %d of them", j.droppedResults)
		repair = r.redrive() + "; then accept the rest: chronos dismiss " + all
	}
	switch {
	case j.droppedResults == t.count && !l.isCut:
		repair = "do their work by hand, or accept it: chronos dismiss " + all
		f.Selection.Expired = nil
	case t.reason == store.Reason_REASON_DEPTH:
		repair = "end the cycle, then: chronos dismiss " + all
		f.Selection.Expired = nil
	case r.haveAllExpired(): // a dismissal waits for nothing
	case !l.node.RestoredAt.IsZero():
		repair = "unless they ran between the backup and the restore: " + repair
	case j.state.Paused:
		repair = "after the pause: " + repair
	}
	f.Text = sentence("job %s has left out %s %s, and %s", j.id, l.amount(t, noun), why, rest)
	f.Repair = repair
	l.add(f)
}

// checkWithoutRuns makes one finding of the new schedules that MaxRuns leaves without a run.
func (l *look) checkWithoutRuns(j *job) {
	t := j.withoutRuns
	if t.count == 0 {
		return
	}
	repair := "raise Job.MaxRuns"
	if t.group != "" {
		repair += ", or repair the group's earlier runs, and call Unschedule and Schedule to count anew"
	}
	f := &Finding{Code: Dropped, Subject: t.subject, Since: timeOf(t.first), lacksRuns: true}
	records := t.subject.Execution
	if t.count > 1 && j.owed.count == 0 { // or it could give up owed due times, too
		records = f.setSelection(Selection{Job: j.id, NeverRan: true, Owed: true, Status: []string{"dropped"}})
	}
	f.Text = sentence("job %s has %s without any run, because earlier runs have used up Job.MaxRuns", j.id, l.amount(t, "new schedule"))
	f.Repair = repair + "; or accept it: chronos dismiss " + records
	l.add(f)
}

// checkDropped makes one finding of a job's items that never ran.
func (l *look) checkDropped(j *job) {
	t := j.dropped
	if t.count == 0 {
		return
	}
	f := &Finding{Code: Dropped, Subject: t.subject, Since: timeOf(t.first)}
	f.Text = sentence("job %s has left out %s %s", j.id, l.amount(t, "item"), whyLeftOut[t.reason])
	r := f.repairMany(Selection{Job: j.id, Owed: true, Origin: "trigger", Status: []string{"skipped", "missed", "dropped"}}, t.risks)
	f.Repair = r.redriveOrDismiss()
	l.add(f)
}

// passOmission reports whether the query index alone clears a due time that never ran. The index of owed work has those
// that count whatever their schedule has done since, but only records from format 8 on.
func (l *look) passOmission(status store.Status, e store.IndexEntry) bool {
	if !isOfSchedule(e.Position) {
		return false
	}
	j := l.job(e.Position.Job())
	if j == nil {
		return true
	}
	isRecent := l.age(e.EndedAt) < recentFor
	if isRecent {
		j.omissions.note(e.EndedAt)
	}
	switch {
	case j.needsEachRun():
		return false
	case status == store.Status_STATUS_SKIPPED:
		return true
	}
	return !isRecent && j.state.GroupSchedules == 0 && e.EndedAt < j.state.LastDue
}
