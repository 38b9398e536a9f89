package groupschedules

import (
	"cmp"
	"fmt"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/store"
)

// A Row is the schedule of a group, as a read finds it.
type Row struct {
	planner.GroupSeries
	Payload []byte
	NextDue int64 // 0 if no run is to come at present
}

// Read returns the schedule of a group, or ErrNotFound.
func (o OfJob) Read(r *store.Reader, group string) (Row, error) {
	s, err := planner.ReadGroupSeries(r, o.Job, group, o.Log.Now().UnixNano())
	switch {
	case err != nil:
		return Row{}, err
	case !s.JobExists():
		return Row{}, o.noJob()
	case s.Record == nil:
		return Row{}, fmt.Errorf("%w: the group has no schedule in job %q", errs.ErrNotFound, o.Job)
	}
	return o.rowOf(r, s)
}

// Page returns the next schedules after a group, and the group after which to continue, "" after the last page.
func (o OfJob) Page(r *store.Reader, after string) (rows []Row, next string, err error) {
	if job, err := r.Job(o.Job); job.GetDefinition() == nil {
		return nil, "", cmp.Or(err, o.noJob())
	}
	groups, err := r.ScheduledGroups(o.Job, after, ledger.PageSize)
	if err != nil {
		return nil, "", err
	}
	series := planner.SeriesReader{Reader: r}
	for i, size := 0, 0; i < len(groups) && size < ledger.PageBytes; i++ {
		next = groups[i]
		s, err := series.Group(o.Job, next, o.Log.Now().UnixNano())
		if err != nil {
			return nil, "", err
		}
		if s.Record == nil {
			continue
		}
		row, err := o.rowOf(r, s)
		if err != nil {
			return nil, "", err
		}
		rows = append(rows, row)
		size += len(row.Payload)
	}
	return rows, next, nil
}

func (o OfJob) rowOf(r *store.Reader, s planner.GroupSeries) (Row, error) {
	payload, err := payloadOf(r, s)
	if err != nil {
		return Row{}, err
	}
	next, err := s.NextRun(r, o.Schedules, o.Log.Now().UnixNano())
	return Row{s, payload, next}, err
}

func payloadOf(r *store.Reader, s planner.GroupSeries) ([]byte, error) {
	p, err := r.Payload(s.Job, store.SharedPayloadKey(s.Record.State.Generation))
	return p.GetData(), err
}

// HasAny reports whether this node knows a schedule of one of the job's groups.
func (o OfJob) HasAny() (has bool, err error) {
	err = o.Log.View(func(r *store.Reader) error {
		st, err := r.Schedule(o.Job)
		has = st.GetGroupSchedules() > 0
		return err
	})
	return has, err
}

// Payload returns the payload of a group's schedule, nil if there is none.
func (o OfJob) Payload(group string) (payload []byte, err error) {
	err = o.Log.View(func(r *store.Reader) error {
		s, err := planner.ReadGroupSeries(r, o.Job, group, o.Log.Now().UnixNano())
		if err == nil && s.Record != nil {
			payload, err = payloadOf(r, s)
		}
		return err
	})
	return payload, err
}
