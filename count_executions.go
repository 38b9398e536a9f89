package chronos

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
)

// CountExecutions returns how many records Executions lists for a query. It stops at Query.Limit, so a result that
// equals the limit means "at least so many". It counts entries of an index, which costs
// far less than the list.
func (s *Scheduler) CountExecutions(ctx context.Context, q Query) (int, error) {
	selected, err := q.ledger()
	if err != nil {
		return 0, err
	}
	selected.WithoutRecords = true
	n := 0
	for _, err := range s.allowedRows(ctx, selected) {
		if err != nil {
			return 0, err
		}
		if n++; n == q.Limit {
			break
		}
	}
	return n, nil
}

// ErrorGroup stands for executions whose errors differ only in numbers, IDs and addresses.
type ErrorGroup struct {
	// Pattern is the first line of their errors, with * for each word that has a digit or an @, except for codes as
	// in "status 503". For a failure without an error, it is the status. Query.ErrorGroup selects by it.
	Pattern string
	Count   int
	Jobs    map[string]int // how many of them each job has
	// FirstEnd and LastEnd are the earliest and the latest Execution.EndedAt; zero if none has ended.
	FirstEnd, LastEnd time.Time
	Example           Execution // the one with the newest due time
}

// ErrorGroups groups the executions that a query selects by their errors, largest group first. Without Query.Status
// and Query.Stage, it takes StageFailed. It reads each of these executions, or the newest Query.Limit of them.
func (s *Scheduler) ErrorGroups(ctx context.Context, q Query) ([]ErrorGroup, error) {
	if len(q.Status) == 0 && q.Stage == "" {
		q.Stage = StageFailed
	}
	selected, err := q.ledger()
	if err != nil {
		return nil, err
	}
	var groups []ErrorGroup
	places, read := map[string]int{}, 0
	for row, err := range s.allowedRows(ctx, selected) {
		if err != nil {
			return nil, err
		}
		if pattern := ledger.PatternOf(row.Record); pattern != "" {
			if _, known := places[pattern]; !known {
				places[pattern] = len(groups)
				groups = append(groups, ErrorGroup{Pattern: pattern, Jobs: map[string]int{}, Example: executionFrom(row.Job, row.Exec, row.Record, row.ReadAt)})
			}
			groups[places[pattern]].add(row.Job, timeFrom(row.EndedAt))
		}
		if read++; read == q.Limit {
			break
		}
	}
	slices.SortStableFunc(groups, func(a, b ErrorGroup) int { return cmp.Compare(b.Count, a.Count) })
	return groups, nil
}

// add counts an execution of a job. ended is zero if it is unfinished.
func (g *ErrorGroup) add(job string, ended time.Time) {
	g.Count++
	g.Jobs[job]++
	if g.FirstEnd.IsZero() || !ended.IsZero() && ended.Before(g.FirstEnd) {
		g.FirstEnd = ended
	}
	if ended.After(g.LastEnd) {
		g.LastEnd = ended
	}
}
