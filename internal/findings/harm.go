package findings

import (
	"math"
	"slices"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// Severity follows the share of a job's work that a trouble harms.

func isLargeShare(harmed, unharmed int) bool {
	return harmed > 0 && float64(harmed) >= criticalShare*float64(harmed+unharmed)
}

// isMuchOfSchedules reports whether so many groups are a large share of those that have schedules in the job.
func (j *job) isMuchOfSchedules(groups int) bool {
	return isLargeShare(groups, max(int(j.state.GroupSchedules)-groups, 0))
}

// weighGroups makes warnings of the findings about single groups, if those are few of their job's schedules, or if
// most of the job's work gets done beside them.
func (l *look) weighGroups() {
	troubled := map[string]map[string]bool{}
	since := map[string]int64{} // of the newest
	ofGroups := slices.DeleteFunc(slices.Clone(l.found), func(f *Finding) bool { return f.identity().group == "" })
	for _, f := range ofGroups {
		if troubled[f.Subject.Job] == nil {
			troubled[f.Subject.Job] = map[string]bool{}
		}
		troubled[f.Subject.Job][f.Subject.Group] = true
		since[f.Subject.Job] = max(since[f.Subject.Job], f.Since.UnixNano())
	}
	isWide := map[string]bool{}
	for id, groups := range troubled {
		if j := l.job(id); j.state.GroupSchedules > 0 {
			isWide[id] = len(groups) >= rememberedMax || j.isMuchOfSchedules(len(groups))
		} else {
			isWide[id] = isLargeShare(max(len(groups), j.unfinished()), l.successesSince(j, since[id]))
		}
	}
	for _, f := range ofGroups {
		if !isWide[f.Subject.Job] {
			f.Severity = Warning
		}
	}
}

// runs are the newest runs of one schedule that have succeeded or failed, newest first.
type runs []*execution

// runsOf reads the runs of a group's schedule, or of the job's own if group is "".
func (l *look) runsOf(j *job, group string) (all runs) {
	add := func(x *execution) bool {
		if x != nil && x.Group == group && (group != "" || x.isOwnRun()) && (x.hasFailed() || x.Status == store.Status_STATUS_SUCCEEDED) {
			all = append(all, x)
		}
		return len(all) < runsWeighed
	}
	read := 0
	if group == "" {
		newest := j.state.LastEnd
		if j.def.Parallel > 0 && j.def.Follow == nil && j.state.LastDue > 0 { // what is newer are items
			newest = j.state.LastDue
		}
		l.noteRead(l.r.ExecutionsReverse(j.id, store.KeyFloor(newest+1), func(key string, record *store.Execution) (bool, error) {
			read++
			return add(l.executionFrom(j, key, record)) && read < runsWeighed*neighborsRead, nil
		}))
		return all
	}
	named := []*store.Cursor{l.r.NamedCursor(store.ByGroup, group, store.Always)}
	l.noteRead(ledger.EachBelow(named, store.PositionAfter(math.MaxInt64), func(e store.IndexEntry) bool {
		read++
		return read < rememberedMax && (e.Position.Job() != j.id || add(l.execution(j, e.Position.Exec())))
	}))
	return all
}

// failWidely reports whether a large share has failed in the day up to the newest run. So one failure of a rare job
// weighs more than one of a frequent job. If other records hide the runs, it assumes so.
func (all runs) failWidely() bool {
	var day results
	for _, x := range all {
		if all[0].Due-x.Due <= int64(recentFor) {
			day.include(x)
		}
	}
	return len(all) == 0 || isLargeShare(day.failed, day.succeeded)
}

// haveOneSlip reports whether the runs are frequent, and only the newest of the last few has failed.
func (all runs) haveOneSlip() bool {
	if len(all) <= recoveredAfter || all[0].Due-all[1].Due > int64(resultsSpan) {
		return false
	}
	return !slices.ContainsFunc(all[1:1+recoveredAfter], (*execution).hasFailed)
}

// relapse reports whether runs have failed, succeeded and failed again, and the schedule has not recovered since. It has
// after recoveredAfter successes in a row, or once a person has repaired or dismissed a failure.
func (all runs) relapse() bool {
	hasFailed := false
	successes := 0
	for _, x := range all {
		switch {
		case x.Dismissed || x.AttemptsBeforeRedrive > 0 || successes == recoveredAfter:
			return false
		case !x.hasFailed():
			successes++
		case hasFailed && successes > 0:
			return true
		default:
			hasFailed = true
			successes = 0
		}
	}
	return false
}

// results counts executions by how they have ended.
type results struct{ succeeded, failed, leftOut int }

func (r *results) include(x *execution) {
	switch {
	case x.Status == store.Status_STATUS_SUCCEEDED:
		r.succeeded++
	case x.hasFailed():
		r.failed++
	case store.NeverRan(x.Execution):
		r.leftOut++
	}
}

func (r *results) add(a *store.Activity) {
	r.succeeded += int(endedAs(a, store.Status_STATUS_SUCCEEDED))
	for _, status := range failedStatuses {
		r.failed += int(endedAs(a, status))
	}
	for _, status := range neverRanStatuses {
		r.leftOut += int(endedAs(a, status))
	}
}

func (r *results) areEnough() bool { return r.succeeded+r.failed >= manyAttempts }

// hasKindToItself reports whether the activity of a job's kind is that of the job.
func (j *job) hasKindToItself() bool { return j.kind.Counts[store.TallyJobs] == 1 }

// recentResults counts the newest results of a job, however long ago they are. A kind has exact counts. For a job that
// shares its kind, the newest records have to do.
func (l *look) recentResults(j *job) (sum results) {
	if j.hasKindToItself() {
		if sum = newestResults(l.periods(j.kind, store.ByMinute, l.now-int64(recentFor), l.now), store.ByMinute); !sum.areEnough() {
			sum = newestResults(l.periods(j.kind, store.ByHour, l.now-int64(history), l.now), store.ByHour)
		}
	}
	if sum != (results{}) {
		return sum
	}
	_, newest, _ := store.SplitID(j.failed.subject.Execution) // a backlog may lie beyond these
	l.newestExecutions(j, slices.Max(append([]string{newest}, j.state.NewestSuccesses...))+"\x00", func(x *execution) bool {
		sum.include(x)
		return true
	})
	return sum
}

// newestResults sums up the last periods that span resultsSpan, and have enough results.
func newestResults(periods []*store.Activity, res store.Resolution) (sum results) {
	for _, one := range slices.Backward(periods) {
		if sum.areEnough() && (periods[len(periods)-1].Period-one.Period)*int64(res) >= int64(resultsSpan) {
			break
		}
		sum.add(one)
	}
	return sum
}

// successesSince counts the successes of a job from the minute of a time on, 0 if they are not known.
func (l *look) successesSince(j *job, at int64) int {
	if !j.hasKindToItself() {
		return 0
	}
	res := store.ByMinute
	if l.age(at) >= recentFor {
		res = store.ByHour
	}
	return int(endedAs(sum(l.periods(j.kind, res, max(at, l.now-int64(history)), l.now)), store.Status_STATUS_SUCCEEDED))
}
