package ledger

import (
	"context"
	"iter"
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/heap"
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
	// Filter reports whether an execution belongs to the list. Nil: they all do.
	Filter func(x *store.Execution, now time.Time) bool
	// Labels reports whether executions belong to the list whose job has these labels. Nil: they all do.
	Labels func([]*store.Label) bool
	// FailedStatuses selects executions that ended with one of these statuses. It requires that the index of
	// failures has them all (store.InFailureIndex). Nil: the ledgers are read.
	FailedStatuses []store.Status
	// Limit is how many executions the caller reads at most; 0 is any number. It saves reading more.
	Limit int
}

// Executions lists the executions that a query selects, newest first. Query.Limit only reduces how much is
// read at a time, so the caller must stop at the limit itself.
func Executions(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	switch {
	case q.Job != "":
		beforeKey := ""
		if q.After != "" { // continue an earlier list after this execution
			_, beforeKey, _ = store.SplitID(q.After)
		}
		pageSize := PageSize
		if q.Limit > 0 && q.Filter == nil { // with a filter, more than Limit records may be needed
			pageSize = min(pageSize, q.Limit)
		}
		return ifSelected(ctx, s, q, ofJob(ctx, s, q, q.Job, beforeKey, pageSize))
	case q.FailedStatuses != nil:
		return failures(ctx, s, q)
	}
	return ofAllJobs(ctx, s, q)
}

// ofJob lists the executions of one job that are due from q.From to q.To, newest first, reading at most
// pageSize records at a time. Keys sort by due time. If beforeKey is set, the list begins below that key.
func ofJob(ctx context.Context, s Source, q Query, job, beforeKey string, pageSize int) iter.Seq2[Row, error] {
	if beforeKey == "" && q.To != math.MaxInt64 {
		beforeKey = store.KeyFloor(q.To + 1)
	}
	return Pages(ctx, s, func(r *store.Reader) (rows []Row, more bool, err error) {
		read, bytes, now := 0, 0, s.Now()
		missingFinder := MissingFinder{Reader: r} // explains why no node can run a waiting execution
		err = r.ExecutionsReverse(job, beforeKey, func(exec string, x *store.Execution) (bool, error) {
			if x.Due < q.From {
				return false, nil
			}
			if read == pageSize || bytes >= pageBytes {
				more = true
				return false, nil
			}
			read++
			bytes += len(x.Output)
			beforeKey = exec // where the next page continues
			if x.Due > q.To || q.Filter != nil && !q.Filter(x, now) {
				return true, nil
			}
			row, err := newRow(&missingFinder, job, exec, x, now)
			rows = append(rows, row)
			return err == nil, err
		})
		return rows, more, err
	})
}

func newRow(missingFinder *MissingFinder, job, exec string, x *store.Execution, now time.Time) (Row, error) {
	lack, err := missingFinder.Of(job, x)
	return Row{ID: store.JoinID(job, exec), Job: job, Exec: exec, Record: x, Missing: lack, ReadAt: now}, err
}

// jobCursor is where the list of one job stands while those of all jobs are merged.
type jobCursor struct {
	current Row
	next    func() (Row, error, bool)
	stop    func()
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
		cursors, err := openCursors(ctx, s, q)
		defer func() {
			for _, cursor := range cursors.All() {
				cursor.stop()
			}
		}()
		if err != nil {
			yield(Row{}, err)
			return
		}
		for cursors.Len() > 0 {
			cursor := cursors.First()
			if !yield(cursor.current, nil) {
				return
			}
			row, err, ok := cursor.next()
			if err != nil {
				yield(Row{}, err)
				return
			}
			if cursor.current = row; ok {
				cursors.Fix(0)
			} else {
				cursors.Pop().stop()
			}
		}
	}
}

// openCursors prepares the merge of all jobs' executions. It returns a heap with one cursor for each job, with
// the newest execution on top. If the query continues an earlier list, the cursors begin after its last
// execution, q.After. The caller must stop them, also after an error.
func openCursors(ctx context.Context, s Source, q Query) (*heap.Heap[*jobCursor], error) {
	cursors := &heap.Heap[*jobCursor]{Less: func(a, b *jobCursor) bool { return a.current.before(&b.current) }}
	beforeKey := ""
	if q.After != "" {
		beforeKey = store.KeyFloor(q.AfterDue + 1) // includes AfterDue, which other executions may share
	}
	const pageSize = 1 // keeps only one execution of each job in memory
	for job, err := range jobs(ctx, s, q) {
		if err != nil {
			return cursors, err
		}
		next, stop := iter.Pull2(ofJob(ctx, s, q, job, beforeKey, pageSize))
		row, err, ok := next()
		for err == nil && ok && q.After != "" && row.Record.Due == q.AfterDue && row.ID >= q.After {
			row, err, ok = next() // it was listed before
		}
		if err != nil || !ok {
			stop()
			if err != nil {
				return cursors, err
			}
			continue
		}
		cursors.Push(&jobCursor{current: row, next: next, stop: stop})
	}
	return cursors, nil
}

// jobs lists the IDs of the jobs whose labels match a query. It includes deleted jobs, because their
// executions may still be stored.
func jobs(ctx context.Context, s Source, q Query) iter.Seq2[string, error] {
	from := ""
	return Pages(ctx, s, func(r *store.Reader) (ids []string, more bool, err error) {
		read := 0
		err = r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
			if more = read == PageSize; more {
				return false, nil
			}
			read++
			from = id + "\x00" // the lowest ID after this one, where the next page begins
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
