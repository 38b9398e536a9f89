package ledger

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// GroupWork counts the executions of a group in one job that are unfinished or wait for a repair.
type GroupWork struct {
	Job              string
	Unfinished       PhaseCounts
	Failed, NeverRan int // without those that are dismissed
}

// GroupJobs selects the jobs in which a group has something to end: a schedule, a pause, or GroupWork.
type GroupJobs struct {
	Group  string
	After  string // the ID of the job after which the list begins
	Limit  int    // how many jobs it has at most; its memory depends only on this
	Wanted func(job string) bool
	// WithHistory adds the jobs in which the group has any execution, even if they do not exist.
	WithHistory bool
}

// List returns the jobs that exist or MayComeBack, by their IDs. It reads each execution that it counts, and those of the other jobs.
func (q GroupJobs) List(ctx context.Context, s Source) ([]GroupWork, error) {
	found := firstJobs{GroupJobs: q, Source: s, work: map[string]*GroupWork{}}
	for _, jobs := range []iter.Seq2[string, error]{JobsScheduling(ctx, s, q.Group), JobsPausing(ctx, s, q.Group)} {
		for job, err := range jobs {
			if err == nil {
				_, err = found.add(job)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	found.takesRemoved = true // in such a job, only executions can be ended
	found.listed = Memo{}
	// One list for all statuses, because an execution that moves between two lists would be in neither.
	executions := executionsOf(q.Group)
	if !q.WithHistory {
		executions.Statuses.Final = slices.DeleteFunc(executions.Statuses.Final, NeedsNoDismissal)
		executions.Narrowing.Dismissed = new(bool)
	}
	for row, err := range Executions(ctx, s, executions) {
		var work *GroupWork
		if err == nil {
			work, err = found.add(row.Job)
		}
		if err != nil {
			return nil, err
		}
		if work != nil {
			work.count(row)
		}
	}
	return found.first(), nil
}

func executionsOf(group string) Query {
	return Query{Group: group, Statuses: AnyStatus(), Due: store.Always, Ended: store.Always, WithoutReasons: true}
}

// JobsWithWorkOf returns the jobs in which a group has a schedule or unfinished executions, by their IDs.
func JobsWithWorkOf(ctx context.Context, s Source, group string) ([]string, error) {
	jobs := map[string]bool{}
	for job, err := range JobsScheduling(ctx, s, group) {
		if err != nil {
			return nil, err
		}
		jobs[job] = true
	}
	unfinished := executionsOf(group)
	unfinished.Statuses.Final = nil
	for row, err := range Executions(ctx, s, unfinished) {
		if err != nil {
			return nil, err
		}
		jobs[row.Job] = true
	}
	return slices.Sorted(maps.Keys(jobs)), nil
}

// NeedsNoDismissal reports whether a final status is neither a failure nor that of work that never ran.
func NeedsNoDismissal(final store.Status) bool {
	return final == store.Status_STATUS_SUCCEEDED || final == store.Status_STATUS_CANCELED || final == store.Status_STATUS_TERMINATED
}

func (w *GroupWork) count(row Row) {
	switch phase := PhaseOf(row.Record, row.ReadAt); {
	case phase != "":
		w.Unfinished[phase]++
	case row.Record.Dismissed || NeedsNoDismissal(row.Record.Status):
	case HasFailed(row.Record):
		w.Failed++
	default:
		w.NeverRan++
	}
}

// firstJobs keeps the jobs with the lowest IDs among those that come in any order.
type firstJobs struct {
	GroupJobs
	Source
	work map[string]*GroupWork
	last string // once the list is full, its highest ID

	takesRemoved bool // jobs that MayComeBack belong to the list, too
	listed       Memo // the answers of isListed
}

// add returns the counts of a job, nil if it does not belong to the list.
func (f *firstJobs) add(job string) (*GroupWork, error) {
	if len(f.work) == 2*f.Limit {
		f.last = f.first()[f.Limit-1].Job
		maps.DeleteFunc(f.work, func(id string, _ *GroupWork) bool { return id > f.last })
	}
	if work := f.work[job]; work != nil || job <= f.After || (f.last != "" && job > f.last) {
		return work, nil
	}
	if listed, err := f.listed.Of(job, f.isListed); !listed {
		return nil, err
	}
	f.work[job] = &GroupWork{Job: job, Unfinished: PhaseCounts{}}
	return f.work[job], nil
}

func (f *firstJobs) isListed(job string) (exists bool, err error) {
	err = f.View(func(r *store.Reader) error {
		rec, err := r.Job(job)
		if exists = rec != nil && !rec.Deleted; !exists && f.takesRemoved && err == nil {
			exists, err = MayComeBack(r, job)
		}
		return err
	})
	return (exists || (f.takesRemoved && f.WithHistory)) && f.Wanted(job), err
}

// MayComeBack reports whether a job that does not exist has removed itself, so that a redrive would bring it back.
func MayComeBack(r *store.Reader, job string) (bool, error) {
	st, err := r.Schedule(job)
	return st.GetRemovedByItself(), err
}

func (f *firstJobs) first() (out []GroupWork) {
	ids := slices.Sorted(maps.Keys(f.work))
	for _, id := range ids[:min(len(ids), f.Limit)] {
		out = append(out, *f.work[id])
	}
	return out
}

// JobsPausing lists the jobs in which a group is paused. It seeks once in each job that has paused groups.
func JobsPausing(ctx context.Context, s Source, group string) iter.Seq2[string, error] {
	from := ""
	return Pages(ctx, s, func(r *store.Reader) (jobs []string, more bool, err error) {
		for range PageSize {
			job, err := r.NextJobWithGroupPause(from)
			if job == "" {
				return jobs, false, err
			}
			from = job + "\x00"
			pause, err := r.GroupPause(job, group)
			if err != nil {
				return nil, false, err
			}
			if pause != nil {
				jobs = append(jobs, job)
			}
		}
		return jobs, true, nil
	})
}
