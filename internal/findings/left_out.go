package findings

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

// checkLeftOut counts an execution that never ran, or that a restore has ended. Owed work counts at any age.
func (l *look) checkLeftOut(x *execution) {
	j := x.job
	switch obligation := l.obligationOf(x); {
	case obligation == store.Obligation_OBLIGATION_EXCUSED:
	case obligation != store.Obligation_OBLIGATION_OWED && l.hasLasted(x.EndedAt, recentFor):
	case x.Reason == store.Reason_REASON_RESTORE:
		l.count(&j.leftOut, x, x.EndedAt)
	case obligation == store.Obligation_OBLIGATION_OWED:
		l.count(&j.owed, x, x.EndedAt)
	case l.isDropped(x):
		l.count(&j.dropped, x, x.EndedAt)
	}
}

// obligationOf says what is to be done about an execution that has ended without a result.
func (l *look) obligationOf(x *execution) store.Obligation {
	switch {
	case store.NeverRan(x.Execution):
		obligation, err := l.obligations.Of(l.r, x.job.id, x.key, x.Execution)
		l.noteRead(err)
		return obligation
	case x.Reason == store.Reason_REASON_RESTORE && l.isBackfilled(x):
		return store.Obligation_OBLIGATION_EXCUSED
	case x.hasFailed():
		return x.Obligation
	}
	return store.Obligation_OBLIGATION_OPTIONAL
}

// whyOwed has the reasons that matter only if no later run makes up for the work.
var whyOwed = map[store.Reason]string{
	store.Reason_REASON_PAUSED:  "during a pause",
	store.Reason_REASON_EDIT:    "before an edit",
	store.Reason_REASON_DELETED: "before a release without the job",
	store.Reason_REASON_ZONE:    "because of new time-zone data",
}

// checkOwed makes one finding of a job's owed work.
func (l *look) checkOwed(j *job) {
	t := j.owed
	if t.count == 0 {
		return
	}
	all := j.id + " --all --never-ran --owed"
	if j.leftOut.count > 0 { // those may have run after the backup
		all += statusFlags[t.status]
	}
	repair := "chronos redrive " + all + "; or accept it: chronos dismiss " + all
	if j.state.Paused {
		repair = "after the pause: " + repair
	}
	l.add(&Finding{
		Code: Dropped, Severity: Warning, Subject: t.subject, Since: timeOf(t.first), Repair: repair, isOwed: true,
		Text: sentence("job %s has left out %s %s, and no later run makes up for that", j.id, l.amount(t, t.noun), whyDropped[t.reason]+whyOwed[t.reason]),
	})
}

// whyDropped has the reasons for which work is lost without a request.
var whyDropped = map[store.Reason]string{
	store.Reason_REASON_OVERLAP:      "because it was busy",
	store.Reason_REASON_BUFFER:       "beyond Job.BufferMax",
	store.Reason_REASON_DEADLINE:     "after Job.StartDeadline",
	store.Reason_REASON_WINDOW:       "beyond Job.CatchUpWindow",
	store.Reason_REASON_CATCH_UP_MAX: "beyond Job.CatchUpMax",
	store.Reason_REASON_CATCH_UP:     "after an outage",
	store.Reason_REASON_NODE:         "for lack of a node",
	store.Reason_REASON_DEPTH:        "because too many jobs follow each other",
}

// isDropped reports whether an execution has never run, although its program probably counts on it.
func (l *look) isDropped(x *execution) bool {
	j := x.job
	lateness := time.Duration(x.CreatedAt - x.Due)
	switch {
	case !slices.Contains(neverRanStatuses, x.Status):
		return false
	case x.Reason == store.Reason_REASON_OVERLAP && x.Origin == store.Origin_ORIGIN_TRIGGER:
		wasChosen := x.HasOverlap || j.def.HasTriggerOverlap
		return x.HasPayload && !wasChosen
	case x.Reason == store.Reason_REASON_OVERLAP:
		return false
	case x.Reason == store.Reason_REASON_CATCH_UP:
		// The policy asks for this, and each restart of a frequent job has such a record.
		hasNoSubstitute := j.def.Misfire == store.Misfire_MISFIRE_SKIP && j.state.LastEnd <= x.EndedAt && l.hasLasted(x.EndedAt, longWait)
		return (hasNoSubstitute || lateness >= longOutage) && !l.hasLasted(x.EndedAt, freshFor)
	}
	return whyDropped[x.Reason] != ""
}

// isBackfilled reports whether a backfill covers the due time of a run.
func (l *look) isBackfilled(x *execution) bool {
	if x.Origin != store.Origin_ORIGIN_SCHEDULE || x.Group != "" {
		return false
	}
	backfills, err := l.r.Backfills(x.job.id)
	l.noteRead(err)
	return store.IsBackfilled(backfills, x.Due, x.Due)
}

var statusFlags = map[store.Status]string{
	store.Status_STATUS_SKIPPED: " --status skipped", store.Status_STATUS_MISSED: " --status missed", store.Status_STATUS_DROPPED: " --status dropped",
}

func (l *look) checkDropped(j *job) {
	if t := j.leftOut; t.count > 0 {
		l.add(&Finding{
			Code: RestoreLeftOut, Severity: Warning, Subject: t.subject, Since: timeOf(t.first), shared: "restore",
			Text:   sentence("a restore has left out %s of job %s", l.amount(t, "execution"), j.id),
			Repair: "redrive, backfill or dismiss what this lists: chronos runs --status missed --status lost",
		})
	}
	t := j.dropped
	if t.count == 0 {
		return
	}
	repair := "chronos redrive " + j.id + " --all" + statusFlags[t.status]
	switch {
	case t.reason == store.Reason_REASON_DEPTH:
		repair = "make up for it with Scheduler.Trigger"
	case !t.isItem: // the time spares older ones, for which later runs have made up
		repair += " --never-ran --since " + timeOf(t.first).Format(time.RFC3339)
	}
	if t.isItem && t.reason == store.Reason_REASON_OVERLAP {
		repair = "set Job.Parallel, then: " + repair
	}
	f := &Finding{
		Code: Dropped, Severity: criticalIf(t.isItem && !l.hasLasted(t.last, freshFor)), Subject: t.subject, Since: timeOf(t.first),
		Text:   sentence("job %s has left out %s %s", j.id, l.amount(t, t.noun), whyDropped[t.reason]),
		Repair: repair + orDismiss(t.subject, statusFlags[t.status]),
	}
	if t.reason == store.Reason_REASON_CATCH_UP {
		f.shared = "outage"
		f.Repair = repair + "; or accept it: chronos dismiss --all --status missed"
	}
	l.add(f)
}
