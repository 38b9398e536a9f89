package ledger

import (
	"context"
	"iter"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// kindJobs says which jobs a kind of work has.
type kindJobs struct {
	number uint32
	few    map[string]bool // the IDs of all its jobs; nil if there are more than selectionMax
}

// ofKind lists the executions of a query with a Kind.
func ofKind(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		q := q // a copy for each iteration of the list
		err := s.CheckOpen(ctx)
		if err == nil {
			err = s.View(func(r *store.Reader) (err error) {
				q.ofKind, err = readKindJobs(r, q.Kind)
				return err
			})
		}
		if err != nil {
			yield(Row{}, err)
			return
		}
		if few := q.ofKind.few; few != nil && len(few) == 0 {
			return
		}
		// If the kind has only one job, list that job, which saves passing the executions of other jobs.
		afterJob, _, _ := store.SplitID(q.After)
		continuesInKind := q.After == "" || q.ofKind.few[afterJob]
		if q.Job == "" && len(q.ofKind.few) == 1 && continuesInKind {
			for id := range q.ofKind.few {
				q.Job = id
			}
		}
		bestList(ctx, s, q)(yield)
	}
}

func readKindJobs(r *store.Reader, name string) (kindJobs, error) {
	out := kindJobs{few: map[string]bool{}}
	table, err := kinds.Read(r)
	if err != nil {
		return out, err
	}
	out.number = table.Number(name)
	if out.number == 0 {
		return out, nil
	}
	err = r.JobsOfKind(out.number, "", func(id string) bool {
		out.few[id] = true
		if len(out.few) > selectionMax {
			out.few = nil
		}
		return out.few != nil
	})
	return out, err
}
