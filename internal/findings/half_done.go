package findings

import (
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/store"
)

// A run is half done if Schedule.Until has ended it, or its repair, after it had stored some work. Its next step may ship what the
// customer has paid for, or charge one who has left. Only a person can tell, so the finding has no bulk repair.

// halfDoneRuns are those of one job.
type halfDoneRuns struct {
	count       int
	hasFailures bool
	first       []*execution // as the lists have them; at most one more than separateMax
}

// canceledRuns lists the executions that were canceled within halfDoneFor.
func (l *look) canceledRuns() list {
	period := store.Period{From: l.now - int64(halfDoneFor), To: store.Always.To}
	isItem := func(e store.IndexEntry) bool {
		return !e.Position.MayHaveOrigin(store.Origin_ORIGIN_SCHEDULE) && !e.Position.MayHaveOrigin(store.Origin_ORIGIN_BACKFILL)
	}
	all := l.ended(recentCancellations, []store.Status{store.Status_STATUS_CANCELED}, period, isItem)
	all.standsApart = true // a healthy service may cancel any number of items
	return all
}

// checkFailedBeyondEnd counts a half-done run whose failure Until has taken out of the other findings.
func (l *look) checkFailedBeyondEnd(x *execution) {
	if !x.HasCheckpoint || x.Dismissed || !store.IsForDueTime(x.Execution) {
		return
	}
	end := scheduleend.OfJob(x.job.def)
	if x.Group != "" {
		end = scheduleend.OfGroup(l.groupSchedule(x))
	}
	if end.Excludes(x.Due) {
		l.checkEndedByUntil(x)
	}
}

// checkEndedByUntil counts a run that lies beyond the end of its schedule, if it is half done.
func (l *look) checkEndedByUntil(x *execution) {
	if !x.HasCheckpoint || l.hasLasted(x.EndedAt, halfDoneFor) {
		return
	}
	saved, err := l.r.Checkpoint(x.job.id, x.key)
	l.noteRead(err)
	l.cost += len(saved.GetData()) >> 10
	if store.RecordsNoWork(saved) {
		return
	}
	runs := &x.job.halfDone
	runs.count++
	runs.hasFailures = runs.hasFailures || x.hasFailed()
	if len(runs.first) <= separateMax {
		runs.first = append(runs.first, x)
		l.noteLead(x.job.id, x.Group)
	}
}

// checkHalfDone makes a finding for each of a few runs, because a canceled one cannot be dismissed to reveal the next.
// Many get one together.
func (l *look) checkHalfDone(j *job) {
	runs := j.halfDone
	if runs.count <= separateMax {
		for _, x := range runs.first {
			f := l.findingOfHalfDone(x)
			f.halfDone = x.key
			f.Text = sentence("Schedule.Until has ended a run of %s after a stored step, %s", x.owner(), ago(l.age(x.EndedAt)))
			if x.hasFailed() {
				f.Text = sentence("a run of %s failed after a stored step %s, and lies beyond Schedule.Until", x.owner(), ago(l.age(x.EndedAt)))
			}
			l.add(f)
		}
		return
	}
	f := l.findingOfHalfDone(runs.first[0])
	f.halfDone = "many"
	f.Subject.Group = "" // the finding is about the job
	amount := atLeast(l.isCut || l.cutLists[recentCancellations], plural(runs.count, "run"))
	f.Text = sentence("%s of job %s have stopped after a stored step, and lie beyond Schedule.Until", amount, j.id)
	others := "--status canceled --error-part Schedule.Until"
	if runs.hasFailures {
		others = "--status canceled --status " + strings.Join(onlyFailures, " --status ")
	}
	f.Repair += "; the others are among: chronos runs " + j.id + " " + others
	l.add(f)
}

func (l *look) findingOfHalfDone(x *execution) *Finding {
	f := &Finding{Code: Dropped, Subject: x.subject(), Since: timeOf(x.EndedAt), mayBeIntended: true}
	ends := timeOf(x.EndedAt).Add(halfDoneFor).Format(time.DateOnly)
	r := f.repairOne(x.id(), l.risksOf(x))
	f.Repair = "if its remaining steps should still run: " + r.redrive() + "; otherwise it is reported until " + ends
	if r.hasExpired {
		f.Repair = pastExpires + ", so check by hand what its steps have left; it is reported until " + ends
	}
	return f
}
