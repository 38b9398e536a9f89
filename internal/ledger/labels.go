package ledger

import (
	"context"
	"iter"

	"github.com/chronos-go/chronos/store"
)

// selectsJobs reports whether the query selects jobs by their labels or their kind.
func (q Query) selectsJobs() bool { return q.Labels != nil || q.Kind != "" }

// selects reports whether a job has the kind and the labels that the query asks for.
func (q Query) selects(r *store.Reader, id string, job *store.Job) (bool, error) {
	if q.Kind != "" && job.GetKind() != q.ofKind.number {
		return false, nil
	}
	if q.Labels == nil {
		return true, nil
	}
	labels, err := labelsOf(r, id, job)
	return err == nil && q.Labels(labels), err
}

// labelsOf returns the labels of a job. A deleted job has those of its last version.
func labelsOf(r *store.Reader, id string, job *store.Job) ([]*store.Label, error) {
	def := job.GetDefinition()
	if job.GetDeleted() {
		last, err := r.Version(id, job.Version-1)
		if err != nil {
			return nil, err
		}
		def = last.GetDefinition()
	}
	return def.GetLabels(), nil
}

// ifSelected returns what list returns for a query of one job, if that job has the kind and the labels that the
// query asks for. Otherwise the sequence is empty.
func ifSelected(ctx context.Context, s Source, q Query, list func(context.Context, Source, Query) iter.Seq2[Row, error]) iter.Seq2[Row, error] {
	if !q.selectsJobs() {
		return list(ctx, s, q)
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
			list(ctx, s, q)(yield)
		}
	}
}

// selection answers for one job after the other whether a query selects it by its kind and labels.
type selection struct {
	query   Query
	known   map[string]bool // jobs that were looked up; at most selectionMax
	refused int             // lookups of jobs that are not selected
	all     map[string]bool // all selected jobs; nil until they are read
	tooMany bool            // more than selectionMax jobs are selected, so all stays nil
}

const (
	// selectionMax limits the memory of the lookups.
	selectionMax = 4096
	// jobsPerLookup is how many jobs a scan reads in the time of one lookup.
	jobsPerLookup = 8
)

func newSelection(q Query) *selection { return &selection{query: q, known: map[string]bool{}} }

// matches reports whether a job's kind and labels match the query. It looks up single jobs, until the jobs that
// do not match have cost as much as reading all jobs.
func (s *selection) matches(r *store.Reader, id string) (bool, error) {
	if !s.query.selectsJobs() {
		return true, nil
	}
	if few := s.query.ofKind.few; few != nil {
		if !few[id] {
			return false, nil
		}
		if s.query.Labels == nil {
			return true, nil
		}
	}
	if s.all != nil {
		return s.all[id], nil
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
	if selected {
		return true, nil
	}
	s.refused++
	onlyByKind := s.query.Labels == nil // the kind has too many jobs for readAll, perhaps a million
	if s.refused%PageSize != 0 || s.tooMany || onlyByKind {
		return false, nil
	}
	if index, err := r.QueryIndex(); !index.GetComplete() || uint64(s.refused*jobsPerLookup) < index.Jobs {
		return false, err
	}
	return false, s.readAll(r)
}

// readAll fills s.all with the jobs that the query selects, or sets s.tooMany.
func (s *selection) readAll(r *store.Reader) error {
	s.all = map[string]bool{}
	return r.Jobs("", func(id string, decode func() (*store.Job, error)) (bool, error) {
		job, err := decode()
		if err != nil {
			return false, err
		}
		selected, err := s.query.selects(r, id, job)
		if selected {
			s.all[id] = true
		}
		s.tooMany = len(s.all) > selectionMax
		if s.tooMany {
			s.all = nil
		}
		return !s.tooMany, err
	})
}

// selectsNone reports whether it is known that the query selects no job.
func (s *selection) selectsNone() bool { return s.all != nil && len(s.all) == 0 }
