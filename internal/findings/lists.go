package findings

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

var (
	failedStatuses   = []store.Status{store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT, store.Status_STATUS_LOST}
	neverRanStatuses = []store.Status{store.Status_STATUS_SKIPPED, store.Status_STATUS_MISSED, store.Status_STATUS_DROPPED}
)

// The names of the lists about which a rule asks whether they were cut.
const (
	recentFailures      = "failures"
	allRetries          = "retries"
	recentCancellations = "cancellations"
)

// lists returns the lists that may have a trouble now.
func (l *look) lists() []list {
	index, err := l.r.QueryIndex()
	l.noteRead(err)
	if !index.GetComplete() { // it is still being built
		return []list{l.allJobs(), l.allExecutions(), l.groups(), l.pausedGroups()}
	}
	dayAgo := l.now - int64(recentFor)
	recent := store.Period{From: dayAgo, To: math.MaxInt64}
	old := store.Period{From: math.MinInt64, To: dayAgo - 1}

	lists := []list{
		l.pausedGroups(), l.owedWork(), l.ended(recentFailures, failedStatuses, recent, l.passEarlierRun),
		l.ended("old failures", []store.Status{store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT}, old, l.countOldItem),
		l.ended("old losses", []store.Status{store.Status_STATUS_LOST}, old, l.passEarlierRun), // only the record says if a restore was the cause
		l.canceledRuns(),
	}
	for _, status := range neverRanStatuses { // apart, because harmless skips are common
		lists = append(lists, l.ended(status.String(), []store.Status{status}, store.Always, func(e store.IndexEntry) bool { return l.passOmission(status, e) }))
	}
	if index.Failing > 0 {
		lists = append(lists, l.jobsWith("failing jobs", store.JobFailing))
	}
	if index.Paused > 0 {
		lists = append(lists, l.jobsWith("paused jobs", store.JobPaused))
	}
	if index.Active == 0 {
		return lists
	}
	lists = append(lists, l.unfinished("attempts", l.r.AssignedCursor), l.unfinished(allRetries, l.r.RetryingCursor), l.jobsWith("active jobs", store.JobActive))
	withSchedules, err := l.r.NextJobWithGroupSchedule("")
	l.noteRead(err)
	if withSchedules != "" || l.mayHaveOldBacklog() {
		lists = append(lists, l.groups())
	}
	return lists
}

func (l *look) jobsWith(name string, condition store.JobCondition) list {
	return list{name: name, check: l.checkJob, each: func(from string, visit visitor) error {
		return l.r.JobsWith(condition, from, func(id string) (bool, error) { return visit(id, false), nil })
	}}
}

func (l *look) allJobs() list {
	return list{name: "jobs", check: l.checkJob, each: func(from string, visit visitor) error {
		return l.r.Jobs(from, func(id string, _ func() (*store.Job, error)) (bool, error) { return visit(id, false), nil })
	}}
}

// allExecutions lists the records of all jobs. Its keys are the IDs of executions.
func (l *look) allExecutions() list {
	each := func(from string, visit visitor) error {
		if from != "" && !visit(from, false) { // AllExecutions begins after it
			return nil
		}
		job, key, _ := store.SplitID(from)
		return l.r.AllExecutions(job, key, func(job, key string, x *store.Execution) (bool, error) {
			l.cost += recordCost
			return visit(store.JoinID(job, key), x.Status == store.Status_STATUS_SUCCEEDED), nil
		})
	}
	return list{name: "executions", each: each, check: func(id string) {
		job, key, _ := store.SplitID(id)
		l.checkRecord(job, key)
	}}
}

func (l *look) checkRecord(job, key string) {
	if j := l.job(job); j != nil {
		l.checkExecution(l.execution(j, key))
	}
}

func (l *look) unfinished(name string, open func(due store.Period) *store.Cursor) list {
	cursors := func() []*store.Cursor { return []*store.Cursor{open(store.Always)} }
	return l.indexed(name, cursors, func(store.IndexEntry) bool { return false })
}

func (l *look) ended(name string, statuses []store.Status, period store.Period, isHarmless func(store.IndexEntry) bool) list {
	cursors := func() (all []*store.Cursor) {
		for _, status := range statuses {
			const dismissed = false
			some, err := l.r.EndedCursorsByDismissal(status, dismissed, store.Always, period)
			l.noteRead(err)
			all = append(all, some...)
		}
		return all
	}
	return l.indexed(name, cursors, func(e store.IndexEntry) bool { return !period.Has(e.EndedAt) || isHarmless(e) })
}

// indexed lists executions from the query index, newest first. Its keys are positions.
func (l *look) indexed(name string, cursors func() []*store.Cursor, isHarmless func(store.IndexEntry) bool) list {
	each := func(from string, visit visitor) error {
		below := store.PositionAfter(math.MaxInt64)
		if from != "" {
			below = store.Position(from).Next()
		}
		return ledger.EachBelow(cursors(), below, func(e store.IndexEntry) bool { return visit(string(e.Position), isHarmless(e)) })
	}
	return list{name: name, each: each, check: func(key string) {
		l.checkRecord(store.Position(key).Job(), store.Position(key).Exec())
	}}
}

// owedWork lists the records that were owed when they ended. A key has the job, the time in the index and the execution.
func (l *look) owedWork() list {
	parse := func(key string) (job string, entry store.TriggerEntry) {
		job, rest, _ := strings.Cut(key, "\x00")
		at, exec, _ := strings.Cut(rest, "\x00")
		entry.At, _ = strconv.ParseInt(at, 10, 64)
		entry.Exec = exec
		return job, entry
	}
	each := func(from string, visit visitor) error {
		next, first := parse(from)
		for goesOn := true; goesOn; {
			job, err := l.r.NextJobWithOwedWork(next)
			if job == "" {
				return err
			}
			if job != next {
				first = store.TriggerEntry{}
			}
			l.noteRead(l.r.EndedTriggersFrom(job, store.OwedWork, first, func(e store.TriggerEntry) (bool, error) {
				goesOn = visit(fmt.Sprintf("%s\x00%d\x00%s", job, e.At, e.Exec), false)
				return goesOn, nil
			}))
			next = job + "\x00"
		}
		return nil
	}
	return list{name: "owed work", each: each, check: func(key string) {
		job, entry := parse(key)
		l.checkRecord(job, entry.Exec)
	}}
}

// groups lists the groups with executions whose time has come.
func (l *look) groups() list {
	each := func(from string, visit visitor) error {
		return l.r.AllGroups("", groupOf(from), func(id store.GroupID, g *store.Group) bool {
			l.cost++ // for decoding g
			return visit(keyOf(id), l.isCalm(id, g))
		})
	}
	return list{name: "groups", each: each, check: func(key string) { l.checkGroup(groupOf(key)) }}
}

func (l *look) pausedGroups() list {
	each := func(from string, visit visitor) error {
		next := groupOf(from)
		for goesOn := true; goesOn; {
			job, err := l.r.NextJobWithGroupPause(next.Job)
			if job == "" {
				return err
			}
			if job != next.Job {
				next.Name = ""
			}
			l.noteRead(l.r.GroupPauses(job, next.Name, func(name string, p *store.GroupPause) bool {
				goesOn = visit(keyOf(store.GroupID{Job: job, Name: name}), l.passOwnPause(job, p))
				return goesOn
			}))
			next = store.GroupID{Job: job + "\x00"}
		}
		return nil
	}
	return list{name: "paused groups", each: each, check: func(key string) { l.checkGroupPause(groupOf(key)) }}
}

// keyOf returns the key of a group in a list. The name comes last, because it may have any byte.
func keyOf(g store.GroupID) string { return g.Job + "\x00" + g.Node + "\x00" + g.Name }

func groupOf(key string) store.GroupID {
	job, rest, _ := strings.Cut(key, "\x00")
	node, name, _ := strings.Cut(rest, "\x00")
	return store.GroupID{Job: job, Name: name, Node: node}
}
