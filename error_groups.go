package chronos

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

// ErrorGroup stands for executions whose errors differ only in numbers, IDs, addresses and one name.
type ErrorGroup struct {
	// Pattern is the first line of their errors, with * for each word that has a digit or an @, except for codes as
	// in "status 503" and ports as in "dial tcp *:25". Where the errors differ in a name, such as a tenant's, it has
	// @name. For a failure without an error, it is the status. Query.ErrorGroup selects by it.
	Pattern string
	Count   int
	Jobs    map[string]int // how many of them each job has
	// FirstEnd and LastEnd are the earliest and the latest Execution.EndedAt; zero if none has ended.
	FirstEnd, LastEnd time.Time
	Example           Execution // the one with the newest due time
}

// ErrorGroups groups the executions that a query selects by their errors, largest group first. Without Query.Status
// and Query.Stage, it takes StageFailed. It reads each of these executions, or the newest Query.Limit of them. Its
// memory grows with their jobs and patterns, so set that limit if you have very many jobs.
func (s *Scheduler) ErrorGroups(ctx context.Context, q Query) ([]ErrorGroup, error) {
	if len(q.Status) == 0 && q.Stage == "" {
		q.Stage = StageFailed
	}
	selected, err := q.ledger()
	if err != nil {
		return nil, err
	}
	scope := bridge.ScopeOf(ctx)
	var tallies errorTallies
	read := 0
	for row, err := range s.rowsInScope(ctx, scope, selected) {
		if err != nil {
			return nil, err
		}
		if scope.Bounds != nil && scope.Bounds.NoOutputs {
			row.Record.Output = nil
		}
		if pattern := ledger.PatternOf(row.Record); pattern != "" {
			tallies.of(pattern, row).add(row.Job, 1, timeFrom(row.EndedAt))
		}
		if read++; read == q.Limit {
			break
		}
	}
	return tallies.withoutNames().groups(), nil
}

// errorTallies counts executions by patterns, in the order in which it meets these.
type errorTallies struct {
	all       []*errorTally
	byPattern map[string]*errorTally
}

// errorTally becomes an ErrorGroup. Its example stays a row until then, which is much smaller.
type errorTally struct {
	pattern           string
	count             int
	jobs              map[string]int
	firstEnd, lastEnd time.Time
	example           ledger.Row
}

// of returns the tally of a pattern. A new one gets the example.
func (t *errorTallies) of(pattern string, example ledger.Row) *errorTally {
	if t.byPattern == nil {
		t.byPattern = map[string]*errorTally{}
	}
	if t.byPattern[pattern] == nil {
		t.byPattern[pattern] = &errorTally{pattern: pattern, jobs: map[string]int{}, example: example}
		t.all = append(t.all, t.byPattern[pattern])
	}
	return t.byPattern[pattern]
}

// add counts n executions of a job. An end is zero if its execution is unfinished.
func (t *errorTally) add(job string, n int, ends ...time.Time) {
	t.count += n
	t.jobs[job] += n
	for _, ended := range ends {
		if t.firstEnd.IsZero() || !ended.IsZero() && ended.Before(t.firstEnd) {
			t.firstEnd = ended
		}
		if ended.After(t.lastEnd) {
			t.lastEnd = ended
		}
	}
}

// withoutNames joins the tallies whose patterns differ only in a name.
func (t *errorTallies) withoutNames() *errorTallies {
	samples := make([]ledger.Sample, len(t.all))
	for i, one := range t.all {
		samples[i] = ledger.Sample{Pattern: one.pattern, Group: one.example.Record.Group}
	}
	templates, joined := ledger.Templates(samples), &errorTallies{}
	for _, one := range t.all {
		into := joined.of(cmp.Or(templates[one.pattern], one.pattern), one.example)
		for job, n := range one.jobs {
			into.add(job, n, one.firstEnd, one.lastEnd)
		}
	}
	return joined
}

// groups returns the groups, largest first.
func (t *errorTallies) groups() (out []ErrorGroup) {
	slices.SortStableFunc(t.all, func(a, b *errorTally) int { return cmp.Compare(b.count, a.count) })
	out = slices.Grow(out, len(t.all))
	for _, one := range t.all {
		row := one.example
		out = append(out, ErrorGroup{
			Pattern: one.pattern, Count: one.count, Jobs: one.jobs, FirstEnd: one.firstEnd, LastEnd: one.lastEnd,
			Example: executionFrom(row.Job, row.Exec, row.Record, row.ReadAt),
		})
	}
	return out
}
