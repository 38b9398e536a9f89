package findings

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// A harm is a set of ways in which work does not get done.
type harm uint8

const (
	failed      harm = 1 << iota // for good
	pausedGroup                  // the same, and it has paused its group
	retried                      // its attempts fail, and it has further ones
	dropped                      // an item that never ran
	expired                      // the same, by Job.Expires
	noTurn                       // a due time that never ran, because the runs wait too long
)

// harm returns what has happened to the work that a finding is about.
func (f *Finding) harm() harm {
	switch {
	case f.Code == Failing:
		return failed
	case f.Code == AttemptsFailing, f.isRetried:
		return retried
	case f.Code == Blocked:
		return pausedGroup
	case f.isExpired:
		return expired
	case f.Code == Dropped && !f.isOwed && !f.lacksRuns:
		return dropped
	case f.Code == Overloaded:
		return noTurn
	}
	return 0
}

// A casualty is an execution that has come to harm, and that nobody has dismissed or redriven.
//
// It counts at the time at which it began. After their retries, the few failures of a batch end last and in a row, so by
// their ends they would look like an outage.
type casualty struct {
	harm         harm
	began, ended int64 // ended is the present while it is retried
	mayRecover   bool  // it has not been retried for long
	isOwnRun     bool  // see execution.isOwnRun
	group        string
	isGroupRun   bool  // of the schedule of that group
	ownTimeout   int64 // of its trigger
}

// isFailure reports whether the execution has run, and failed.
func (c casualty) isFailure() bool { return c.harm&(failed|pausedGroup|retried) != 0 }

func (j *job) hasLosses() bool { return len(j.casualties) > 0 || j.lacksTurns }

// noteCasualty records the harm of an execution for the alarm.
func (l *look) noteCasualty(x *execution, h harm) {
	j := x.job
	if x.Dismissed || x.Generation != j.state.Generation {
		return
	}
	c := casualty{harm: h, began: cmp.Or(x.FirstStart, x.beginning()), ended: cmp.Or(x.EndedAt, l.now), isOwnRun: x.isOwnRun(), ownTimeout: x.Timeout}
	c.mayRecover = h == retried && (x.setbacks() < 2 || !l.hasLasted(c.began, shortPatience))
	if c.isOwnRun && x.beginning() > j.state.LastSuccess { // a redrive that fails is no new trouble
		c.began = x.beginning()
	}
	c.group = x.Group
	c.isGroupRun = store.IsGroupRun(x.Execution)
	j.addCasualty(x.key, c)
}

// noteUnreadFailure is noteCasualty for a failure of which the look has only the entry in the query index.
func (j *job) noteUnreadFailure(e store.IndexEntry) {
	if _, known := j.casualties[e.Position.Exec()]; !known && e.EndedAt >= j.record.CreatedAt {
		j.addCasualty(e.Position.Exec(), casualty{harm: failed, began: e.Position.Due(), ended: e.EndedAt})
	}
}

func (j *job) addCasualty(key string, c casualty) {
	if j.casualties == nil {
		j.casualties = map[string]casualty{}
	}
	j.casualties[key] = c
}

// noteStuckSchedule counts the schedule of a group that the run x has kept from running since a time. f reports that.
func (l *look) noteStuckSchedule(f *Finding, x *execution, since int64) {
	if store.IsGroupRun(x.Execution) && l.hasLasted(since, shortPatience) {
		f.hasStuckSchedule = true
		x.job.stuckSchedules++
	}
}

// A streak sums up the executions that have begun after their job's last success, and fail. Those of groups that were
// failing before count only in firstEnd.
type streak struct {
	count     int
	harms     harm
	since     int64
	firstEnd  int64 // of those that have failed for good; 0 if none has
	schedules int   // of groups
	hasOwnRun bool
}

func (l *look) streakOf(j *job) (s streak) {
	lastSuccess := j.state.LastSuccess
	var workedAt int64
	if len(j.casualties) > 0 && j.kind.Counts[store.TallySleeping] > 0 { // the success of a workflow may be days away
		l.newestExecutions(j, "", func(x *execution) bool {
			if x.Sleeping {
				lastSuccess = max(lastSuccess, store.NewestAttempt(x.Execution).GetEnded())
				workedAt = max(workedAt, x.workBegan())
			}
			return true
		})
	}
	j.failingGroups = failingGroups{lastSuccess: lastSuccess, workedAt: workedAt}
	failures := j.failuresSince(lastSuccess)
	schedules := countSchedules(failures)
	// The reads for wasFailing are worthwhile only where its answer can change the verdict.
	mayProveStop := len(failures) >= several || schedules >= max(int(j.state.GroupSchedules), 1)
	j.failingGroups.areAll = schedules >= max(int(j.state.GroupSchedules), 2)
	var counted []casualty
	for _, c := range failures {
		if mayProveStop && s.count < many && l.wasFailing(j, c.group) {
			s.noteEnd(c)
			continue
		}
		s.add(c)
		counted = append(counted, c)
	}
	s.schedules = countSchedules(counted)
	if at := j.failed.lostLastRunAt; at != 0 {
		s.add(casualty{harm: failed, began: at, ended: at, isOwnRun: true})
	}
	if j.state.Exhausted && j.state.Runs <= 1 { // a job that runs once is like an item
		s.hasOwnRun = false
	}
	if s.hasOwnRun && int(j.state.Failures) > s.count && j.state.Pruned.GetFailed() > lastSuccess { // retention has removed the first runs
		s.since = max(lastSuccess, j.record.CreatedAt)
	}
	return s
}

// failuresSince returns the failures that have begun after a success, oldest first.
func (j *job) failuresSince(success int64) (all []casualty) {
	for _, c := range j.casualties {
		if c.isFailure() && (c.began > success || (c.began == success && c.isOwnRun)) {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b casualty) int { return cmp.Or(cmp.Compare(a.began, b.began), cmp.Compare(a.group, b.group)) })
	return all
}

// countSchedules counts the groups whose scheduled runs are among some casualties.
func countSchedules(all []casualty) int {
	groups := map[string]bool{}
	for _, c := range all {
		if c.isGroupRun {
			groups[c.group] = true
		}
	}
	return len(groups)
}

func (s *streak) add(c casualty) {
	s.count++
	s.harms |= c.harm
	s.since = min(c.began, cmp.Or(s.since, c.began))
	s.hasOwnRun = s.hasOwnRun || c.isOwnRun
	s.noteEnd(c)
}

func (s *streak) noteEnd(c casualty) {
	if c.harm == failed {
		s.firstEnd = min(c.ended, cmp.Or(s.firstEnd, c.ended))
	}
}
