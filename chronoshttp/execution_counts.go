package chronoshttp

import (
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

const (
	// defaultBound is where counting stops, unless a request says otherwise; maxBound is the most that it may ask for.
	defaultBound, maxBound = 10_000, 10_000_000
	// passedPerCounted is how many executions of other jobs the count of one job may pass, for each that it may count.
	passedPerCounted = 10
)

var paramBound = param{name: "up_to", kind: "integer", doc: "where counting stops; 1 to 10000000, by default 10000"}

// countExecutions answers with the number of executions in each stage. Unfinished executions have no end, so they
// are counted whatever ends the request asks for.
func countExecutions(c *call) error {
	q, bound, err := c.boundedQuery()
	if err != nil {
		return err
	}
	out := apijson.Counts{At: time.Now().UTC()}
	ctx := c.ctx
	mayPass := passedPerCounted * bound
	if !c.canRead(AllJobs) { // a count that stops early would reveal that other jobs have many executions
		ctx = c.onlyReadable()
		mayPass = 0
	}
	for stage, into := range map[chronos.Stage]*apijson.Count{
		chronos.StageWaiting: &out.Waiting, chronos.StageRunning: &out.Running, chronos.StageRetrying: &out.Retrying,
		chronos.StageFailed: &out.Failed, chronos.StageSucceeded: &out.Succeeded, chronos.StageOther: &out.Other,
	} {
		if q.Stage != "" && q.Stage != stage {
			continue
		}
		one := q
		one.Stage = stage
		if slices.Contains(unfinishedStages, stage) {
			one.EndedFrom = time.Time{}
			one.EndedTo = time.Time{}
		}
		if *into, err = c.countUpTo(ctx, one, bound, mayPass); err != nil {
			return err
		}
	}
	out.PayloadsHidden = c.payloadsHidden
	return c.send(out)
}

var (
	unfinishedStages = []chronos.Stage{chronos.StageWaiting, chronos.StageRunning, chronos.StageRetrying}
	stages           = slices.Concat(unfinishedStages, []chronos.Stage{chronos.StageFailed, chronos.StageSucceeded, chronos.StageOther})
)

// onlyReadable returns a context in which the scheduler counts only executions that the caller may read.
func (c *call) onlyReadable() context.Context {
	readable := func(job string) (bool, error) { return c.canRead(job), nil }
	return bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.Jobs = readable })
}

// boundedQuery reads which executions a request wants counted, and where counting stops.
func (c *call) boundedQuery() (q chronos.Query, bound int, err error) {
	if q, err = c.executionQuery(); err != nil {
		return q, 0, err
	}
	bound, err = c.number(paramBound.name, defaultBound, 1, maxBound)
	return q, bound, err
}

// countUpTo counts the executions of a query, and finds out whether there are more than bound. Unless mayPass is
// 0, it also stops after so many executions of other jobs.
func (c *call) countUpTo(ctx context.Context, q chronos.Query, bound, mayPass int) (apijson.Count, error) {
	q.Limit = bound + 1
	n, isCut, err := bridge.CallsOf(c.sched()).CountExecutions(ctx, q, mayPass)
	return apijson.Count{Count: min(n, bound), IsFloor: n > bound || isCut}, err
}

// listErrorGroups answers with executions grouped by their errors.
func listErrorGroups(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	q, bound, err := c.boundedQuery()
	if err != nil {
		return err
	}
	if len(q.Status) == 0 && q.Stage == "" && q.Phase == "" && !q.NeverRan {
		q.Stage = chronos.StageFailed
	}
	bound = min(bound, c.h.limits.grouped)
	all, err := c.countUpTo(c.onlyReadable(), q, bound, 0)
	if err != nil {
		return err
	}
	q.Limit = bound
	groups, err := c.sched().ErrorGroups(c.onlyReadable(), q)
	if err != nil {
		return err
	}
	out := apijson.ErrorGroups{Items: []apijson.ErrorGroup{}, Groups: len(groups), IsFloor: all.IsFloor, PayloadsHidden: c.payloadsHidden}
	for _, g := range groups[:min(limit, len(groups))] {
		out.Items = append(out.Items, apijson.ErrorGroup{
			Pattern: g.Pattern, Count: g.Count, Jobs: len(g.Jobs), FirstEnd: g.FirstEnd, LastEnd: g.LastEnd, Example: showExecution(g.Example, false),
		})
	}
	return c.send(out)
}
