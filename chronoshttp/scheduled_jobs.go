package chronoshttp

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

const (
	maxFirst      = 100 // values of the parameter first
	shownRuns     = 7   // a week of a nightly job
	searchedRuns  = 100 // the newest executions of a job among which its last runs are looked for
	sampledGroups = 100 // the schedules of a job's groups among which the next due time is looked for
)

var paramFirst = param{name: "first", kind: "string", many: true, doc: "up to 100 jobs that come first if they have a schedule, whatever their kinds"}

// listScheduledJobs answers with the jobs that run by a schedule, their own or those of their groups.
func listScheduledJobs(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	first := c.params(paramFirst.name)
	if len(first) > maxFirst {
		return invalid(paramFirst.name, fmt.Sprintf("names %d jobs; name at most %d", len(first), maxFirst))
	}
	others, err := c.jobsOfSmallKinds()
	if err != nil {
		return err
	}
	out := apijson.ScheduledJobs{Items: []apijson.ScheduledJob{}, Kinds: map[string]int{}}
	seen := map[string]bool{}
	for _, id := range slices.Concat(first, others) {
		if seen[id] || !c.canRead(id) {
			continue
		}
		seen[id] = true
		err := c.addIfScheduled(&out, id, limit)
		if err != nil && !errors.Is(err, chronos.ErrNotFound) { // somebody may just have deleted it
			return renameField(err, "id", paramFirst.name)
		}
	}
	return c.send(out)
}

// jobsOfSmallKinds returns the sorted IDs of the jobs that the caller may read, of the kinds with at most maxFold such
// jobs. If they are too many, the smallest kinds stay.
func (c *call) jobsOfSmallKinds() ([]string, error) {
	lists, err := ledger.JobsByKind(c.ctx, bridge.Of(c.sched()).Source)
	if err != nil {
		return nil, err
	}
	var kinds [][]string
	for _, list := range lists {
		var ids []string
		passed := 0
		for id, err := range list {
			if err != nil {
				return nil, err
			}
			if c.canRead(id) {
				ids = append(ids, id)
			}
			passed++
			if len(ids) > maxFold || passed == c.h.limits.scheduled {
				break
			}
		}
		if len(ids) <= maxFold {
			kinds = append(kinds, ids)
		}
	}
	slices.SortStableFunc(kinds, func(a, b []string) int { return cmp.Compare(len(a), len(b)) })
	all := slices.Concat(kinds...)
	all = all[:min(len(all), c.h.limits.scheduled)]
	slices.Sort(all)
	return all, nil
}

// addIfScheduled counts a job that runs by a schedule, and lists it while there are fewer than limit.
func (c *call) addIfScheduled(out *apijson.ScheduledJobs, id string, limit int) error {
	j, err := c.sched().Get(c.ctx, id)
	st := j.State
	if err != nil || st.Retiring || (j.Schedule.IsZero() && st.Schedules == 0) {
		return err
	}
	out.Kinds[st.Kind]++
	if len(out.Items) == limit {
		return nil
	}
	row := apijson.ScheduledJob{
		ID: id, Kind: st.Kind, InWords: c.inWords(j.Schedule, id), Schedules: st.Schedules, NextDue: st.NextDue,
		Paused: st.Paused, PausedUntil: st.PausedUntil, LastStatus: st.LastStatus, LastEnd: st.LastEnd,
	}
	if err := c.addNextOfGroups(&row); err != nil {
		return err
	}
	row.SkipsNext = !st.SkipDue.IsZero() && st.SkipDue.Equal(row.NextDue)
	if row.Runs, err = c.lastRuns(id); err != nil {
		return err
	}
	out.Items = append(out.Items, row)
	return nil
}

// addNextOfGroups moves the next due time of a row to the earliest of its first groups. No index has it for all.
func (c *call) addNextOfGroups(row *apijson.ScheduledJob) error {
	if row.Schedules == 0 {
		return nil
	}
	read := 0
	for g, err := range c.sched().Schedules(c.ctx, row.ID, "") {
		row.NextIsBound = read == sampledGroups
		if err != nil || row.NextIsBound {
			return err
		}
		read++
		if !g.NextDue.IsZero() {
			row.NextDue = earlierEnd(row.NextDue, g.NextDue)
		}
	}
	return nil
}

// lastRuns returns the newest executions of a job, without those that are booked for later.
func (c *call) lastRuns(job string) ([]apijson.Execution, error) {
	list := func(after chronos.Execution, limit int) iter.Seq2[chronos.Execution, error] {
		return c.sched().Executions(c.ctx, chronos.Query{Job: job, After: after.ID, Limit: cmp.Or(limit, searchedRuns)})
	}
	runs := []apijson.Execution{}
	for x, err := range readOn(shownRuns, list) {
		if err != nil {
			return nil, err
		}
		if x.Waiting == chronos.WaitingInstant && len(x.Attempts) == 0 {
			continue
		}
		runs = append(runs, showExecution(x, false))
		if len(runs) == shownRuns {
			return c.withOlderActive(job, runs)
		}
	}
	return runs, nil
}

// withOlderActive lets an older execution that is still active replace the last of a job's runs. The due times that
// are skipped for a hung run would otherwise hide it.
func (c *call) withOlderActive(job string, runs []apijson.Execution) ([]apijson.Execution, error) {
	oldest := &runs[len(runs)-1]
	id, err := ledger.FirstActive(bridge.Of(c.sched()).Source, job)
	if err != nil || id == "" || id >= oldest.ID {
		return runs, err
	}
	x, err := c.sched().Execution(c.ctx, id)
	*oldest = showExecution(x, false)
	return runs, err
}
