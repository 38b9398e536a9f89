package findings

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// failedRuns describes the failed runs of a job's schedules and after other jobs, whether they need a repair or not.
type failedRuns struct {
	listed  int // scheduled ones in the query index, of which a look may read only the newest
	read    int
	first   int64 // the end of the oldest that it has read
	newest  *execution
	byGroup map[string]int64 // the end of the newest
}

func (f *failedRuns) note(x *execution) {
	if x.Origin != store.Origin_ORIGIN_SCHEDULE && (x.Origin != store.Origin_ORIGIN_FOLLOW || !x.isOwnRun()) {
		return
	}
	if f.newest == nil || x.EndedAt > f.newest.EndedAt {
		x.Output = nil // a look keeps thousands of jobs
		f.newest = x
	}
	if f.byGroup == nil {
		f.byGroup = map[string]int64{}
	}
	f.byGroup[x.Group] = max(f.byGroup[x.Group], x.EndedAt)
	if !x.Dismissed {
		f.read++
		f.first = min(x.EndedAt, cmp.Or(f.first, x.EndedAt))
	}
}

// schedulesAfter counts the schedules that have failed after a time.
func (f *failedRuns) schedulesAfter(at int64) (n int) {
	for _, ended := range f.byGroup {
		if ended > at {
			n++
		}
	}
	return n
}

// checkRelapses keeps the finding about a job between its failures, if those of the schedule that has failed last keep
// coming back.
func (l *look) checkRelapses(j *job) {
	all := &j.failed.runs
	x := all.newest
	if x == nil || max(all.listed, all.read) < 2 || j.record.Deleted {
		return
	}
	runs := l.runsOf(j, x.Group)
	enough := recoveredAfter
	if j.heavyHarms&failed != 0 { // a few successes in a row are common while each fifth run fails
		enough = runsWeighed
	}
	if !runs.relapse(enough) || (x.Group != "" && l.groupSchedule(x) == nil) {
		return
	}
	period := runs[0].Due - runs[1].Due
	f := &Finding{
		Code: Failing, Subject: x.subject(), Since: timeOf(x.EndedAt), isRelapse: true, isPast: true,
		Text: sentence("a run of %s failed %s, and its failures keep coming back", x.owner(), ago(l.age(x.EndedAt))),
	}
	r := f.repairOne(x.id(), l.risksOf(x))
	f.Repair = r.withFirstStep(fixCause, r.redriveOrDismiss())
	f.setFailure(x)
	// The dismissal must not take the failures that other findings count.
	if all.schedulesAfter(x.EndedAt-recoveredAfter*period) > 1 && !j.hasEndedByRestore && !j.def.PauseGroupOnFailure {
		f.Subject.Group = ""
		f.Since = timeOf(all.first)
		f.Text = sentence("%s of job %s failed, the last %s, and its failures keep coming back", atLeast(l.isCut, plural(all.read, "run")), j.id, ago(l.age(x.EndedAt)))
		f.Repair = "fix the cause; or accept it: chronos dismiss " + f.setSelection(Selection{Job: j.id, Origin: "schedule", Status: onlyFailures})
	}
	l.add(f)
}
