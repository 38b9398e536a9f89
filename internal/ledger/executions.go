package ledger

import (
	"context"
	"iter"
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/heap"
	"github.com/chronos-go/chronos/internal/missing"
	"github.com/chronos-go/chronos/store"
)

// Row is one execution in a list.
type Row struct {
	ID        string
	Job, Exec string
	Record    *store.Execution
	Missing   string    // what no running node has; see package missing
	ReadAt    time.Time // when the record was read
}

// Query selects executions.
type Query struct {
	Job      string // "": all jobs
	From, To int64  // due times, both inclusive
	// After is the ID of the execution after which the list begins, AfterDue its due time. The list
	// begins with the newest one if After is empty.
	After    string
	AfterDue int64
	// Wants reports whether an execution belongs to the list. Nil: they all do.
	Wants func(x *store.Execution, now time.Time) bool
	// Labels reports whether executions belong to the list whose job has these labels. Nil: they all do.
	Labels func([]*store.Label) bool
	// Failed selects executions that ended with one of these statuses. It requires that the index of
	// failures has them all (store.InFailureIndex). Nil: the ledgers are read.
	Failed []store.Status
	// Limit is how many executions the caller reads at most; 0 is any number. It saves reading more.
	Limit int
}

// Executions lists the executions that a query selects. It may list more than Query.Limit.
func Executions(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	switch {
	case q.Job != "":
		before := ""
		if q.After != "" {
			_, before, _ = store.SplitID(q.After)
		}
		size := PageSize
		if q.Limit > 0 && q.Wants == nil {
			size = min(size, q.Limit)
		}
		return ifSelected(ctx, s, q, ofJob(ctx, s, q, q.Job, before, size))
	case q.Failed != nil:
		return failures(ctx, s, q)
	}
	return ofAllJobs(ctx, s, q)
}

// ofJob lists the executions of one job, newest first, and reads at most size records for each
// page. If before is set, it lists only those with a lower key.
func ofJob(ctx context.Context, s Source, q Query, job, before string, size int) iter.Seq2[Row, error] {
	if before == "" && q.To != math.MaxInt64 {
		before = store.KeyFloor(q.To + 1)
	}
	return Pages(ctx, s, func(r *store.Reader) (rows []Row, more bool, err error) {
		read, bytes, now := 0, 0, s.Now()
		missingFinder := missing.Finder{Reader: r}
		err = r.ExecutionsReverse(job, before, func(exec string, x *store.Execution) (bool, error) {
			if x.Due < q.From {
				return false, nil
			}
			if read == size || bytes >= pageBytes {
				more = true
				return false, nil
			}
			read++
			bytes += len(x.Output)
			before = exec
			if x.Due > q.To || q.Wants != nil && !q.Wants(x, now) {
				return true, nil
			}
			row, err := newRow(&missingFinder, job, exec, x, now)
			rows = append(rows, row)
			return err == nil, err
		})
		return rows, more, err
	})
}

func newRow(missingFinder *missing.Finder, job, exec string, x *store.Execution, now time.Time) (Row, error) {
	lack, err := missingFinder.Of(job, x)
	return Row{ID: store.JoinID(job, exec), Job: job, Exec: exec, Record: x, Missing: lack, ReadAt: now}, err
}

// position is where the list of one job stands while those of all jobs are merged.
type position struct {
	head Row
	next func() (Row, error, bool)
	stop func()
}

// before reports whether a comes before b in the list of all jobs.
func (a *Row) before(b *Row) bool {
	if a.Record.Due != b.Record.Due {
		return a.Record.Due > b.Record.Due
	}
	return a.ID > b.ID
}

// ofAllJobs merges the executions of all jobs into one list, newest first. A heap holds the next
// execution of each job.
func ofAllJobs(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		all, err := openAll(ctx, s, q)
		defer func() {
			for _, p := range all.All() {
				p.stop()
			}
		}()
		if err != nil {
			yield(Row{}, err)
			return
		}
		for all.Len() > 0 {
			p := all.First()
			if !yield(p.head, nil) {
				return
			}
			row, err, ok := p.next()
			if err != nil {
				yield(Row{}, err)
				return
			}
			if p.head = row; ok {
				all.Fix(0)
			} else {
				all.Pop().stop()
			}
		}
	}
}

// openAll returns a heap with an iterator for each job, each at its first execution after
// Query.After. The caller must stop the iterators, also after an error.
func openAll(ctx context.Context, s Source, q Query) (*heap.Heap[*position], error) {
	all := &heap.Heap[*position]{Less: func(a, b *position) bool { return a.head.before(&b.head) }}
	before := ""
	if q.After != "" {
		before = store.KeyFloor(q.AfterDue + 1)
	}
	for job, err := range jobs(ctx, s, q) {
		if err != nil {
			return all, err
		}
		next, stop := iter.Pull2(ofJob(ctx, s, q, job, before, 1))
		row, err, ok := next()
		for err == nil && ok && q.After != "" && row.Record.Due == q.AfterDue && row.ID >= q.After {
			row, err, ok = next() // it was listed before
		}
		if err != nil || !ok {
			stop()
			if err != nil {
				return all, err
			}
			continue
		}
		all.Push(&position{head: row, next: next, stop: stop})
	}
	return all, nil
}

// jobs lists the IDs of all jobs that have executions for a query, deleted ones included.
func jobs(ctx context.Context, s Source, q Query) iter.Seq2[string, error] {
	from := ""
	return Pages(ctx, s, func(r *store.Reader) (ids []string, more bool, err error) {
		read := 0
		err = r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
			if more = read == PageSize; more {
				return false, nil
			}
			read++
			from = id + "\x00"
			if q.Labels != nil {
				job, err := decode()
				if err != nil {
					return false, err
				}
				if selected, err := q.selects(r, id, job); err != nil || !selected {
					return true, err
				}
			}
			ids = append(ids, id)
			return true, nil
		})
		return ids, more, err
	})
}
