package ledger

import (
	"context"
	"iter"

	"github.com/chronos-go/chronos/store"
)

// selects reports whether the labels of a job are those that the query asks for. A deleted job has the
// labels of its last version.
func (q Query) selects(r *store.Reader, id string, job *store.Job) (bool, error) {
	def := job.GetDefinition()
	if job.GetDeleted() {
		last, err := r.Version(id, job.Version-1)
		if err != nil {
			return false, err
		}
		def = last.GetDefinition()
	}
	return q.Labels(def.GetLabels()), nil
}

// ifSelected returns list, the executions of the job q.Job, if that job has the labels that the query asks
// for. Otherwise the sequence is empty.
func ifSelected(ctx context.Context, s Source, q Query, list iter.Seq2[Row, error]) iter.Seq2[Row, error] {
	if q.Labels == nil {
		return list
	}
	return func(yield func(Row, error) bool) {
		err := s.CheckOpen(ctx)
		selected := false
		if err == nil {
			err = s.View(func(r *store.Reader) error {
				selected, err = newSelection(q).matches(r, q.Job)
				return err
			})
		}
		switch {
		case err != nil:
			yield(Row{}, err)
		case selected:
			list(yield)
		}
	}
}

// selection answers for one job after the other whether a query selects it by its labels.
type selection struct {
	query Query
	known map[string]bool // jobs that were looked up; at most selectionMax
}

// selectionMax limits the memory of a selection.
const selectionMax = 4096

func newSelection(q Query) *selection { return &selection{query: q, known: map[string]bool{}} }

// matches reports whether a job's labels match the query. It caches up to selectionMax answers.
func (s *selection) matches(r *store.Reader, id string) (bool, error) {
	if s.query.Labels == nil {
		return true, nil
	}
	if selected, known := s.known[id]; known {
		return selected, nil
	}
	job, err := r.Job(id)
	if err != nil {
		return false, err
	}
	selected, err := s.query.selects(r, id, job)
	if err != nil {
		return false, err
	}
	if len(s.known) == selectionMax {
		clear(s.known)
	}
	s.known[id] = selected
	return selected, nil
}
