package chronos

import (
	"context"
	"iter"
	"slices"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// JobCondition is something about the state of a job by which JobsWith finds it. A job can have several.
type JobCondition string

// The conditions.
const (
	JobFailing JobCondition = "failing" // JobState.Failures is not 0
	JobOverdue JobCondition = "overdue" // JobState.Overdue
	JobActive  JobCondition = "active"  // JobState.Unfinished or JobState.Buffered is not 0
	JobPaused  JobCondition = "paused"  // JobState.Paused
)

// indexedConditions are those that the query index has. Whether a job is overdue depends on the clock.
var indexedConditions = map[JobCondition]store.JobCondition{JobFailing: store.JobFailing, JobActive: store.JobActive, JobPaused: store.JobPaused}

// holds reports whether a job in some state has the condition.
func (c JobCondition) holds(st *JobState) bool {
	return c == JobFailing && st.Failures > 0 || c == JobOverdue && st.Overdue || c == JobActive && st.Unfinished+st.Buffered > 0 || c == JobPaused && st.Paused
}

// JobsWith lists the jobs that have a condition, sorted by ID. It begins after the ID after, or with the first
// job if that is empty. From feature level 5 on, it reads no other jobs.
func (s *Scheduler) JobsWith(ctx context.Context, c JobCondition, after string) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		from, err := firstIDAfter(after)
		if _, indexed := indexedConditions[c]; !indexed && c != JobOverdue {
			err = invalid("condition", "%q is not a JobCondition", c)
		}
		if err != nil {
			yield(Job{}, err)
			return
		}
		candidates := s.candidatesFor(c)
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (jobs []Job, more bool, err error) {
			ids, err := candidates(r, from)
			if err != nil || len(ids) == 0 {
				return nil, false, err
			}
			from = ids[len(ids)-1] + "\x00"
			jobs, err = s.readJobsWith(r, c, ids)
			return jobs, len(ids) == ledger.PageSize, err
		})(yield)
	}
}

// candidatesFor returns a function that reads a page of the IDs of jobs that may have a condition, from an ID on.
// Until this node knows better, these are all jobs.
func (s *Scheduler) candidatesFor(c JobCondition) func(r *store.Reader, from string) ([]string, error) {
	if c == JobOverdue {
		if overdue, unsure, known := s.overdueJobs.Suspects(); known {
			all := slices.Concat(overdue, unsure)
			slices.Sort(all)
			return func(_ *store.Reader, from string) ([]string, error) {
				first, _ := slices.BinarySearch(all, from)
				return all[first:min(first+ledger.PageSize, len(all))], nil
			}
		}
	}
	return func(r *store.Reader, from string) (ids []string, err error) {
		add := func(id string) (bool, error) {
			ids = append(ids, id)
			return len(ids) < ledger.PageSize, nil
		}
		index, err := r.QueryIndex()
		switch stored, indexed := indexedConditions[c]; {
		case err != nil:
		case indexed && index.GetComplete():
			err = r.JobsWith(stored, from, add)
		default:
			err = r.Jobs(from, func(id string, _ func() (*store.Job, error)) (bool, error) { return add(id) })
		}
		return ids, err
	}
}

// readJobsWith reads those of some jobs that exist and have a condition.
func (s *Scheduler) readJobsWith(r *store.Reader, c JobCondition, ids []string) (jobs []Job, err error) {
	for _, id := range ids {
		rec, err := r.Job(id)
		if err != nil {
			return nil, err
		}
		if rec == nil || rec.Deleted {
			continue
		}
		st, err := r.Schedule(id)
		if err != nil {
			return nil, err
		}
		if state := stateFrom(rec, st, s.now()); c.holds(&state) {
			jobs = append(jobs, s.jobWithState(id, rec, st))
		}
	}
	return jobs, nil
}

// JobCounts has the number of all jobs, and of those with each JobCondition. Active may count a deleted job until
// its executions have ended.
type JobCounts struct {
	Total                            int
	Failing, Overdue, Active, Paused int
}

// CountJobs counts the jobs. From feature level 5 on, that takes the same time however many there are.
func (s *Scheduler) CountJobs(ctx context.Context) (out JobCounts, err error) {
	if err := s.begin(ctx); err != nil {
		return out, err
	}
	overdue, unsure, counted := s.overdueJobs.Suspects()
	err = s.view(func(r *store.Reader) error {
		index, err := r.QueryIndex()
		if counted = counted && index.GetComplete(); !counted {
			return err
		}
		alsoOverdue, err := s.readJobsWith(r, JobOverdue, unsure)
		out = JobCounts{
			Total: int(index.Jobs), Failing: int(index.Failing), Overdue: len(overdue) + len(alsoOverdue), Active: int(index.Active), Paused: int(index.Paused),
		}
		return err
	})
	if err != nil || counted {
		return out, err
	}
	return s.countEachJob(ctx)
}

// countEachJob is CountJobs without the query index.
func (s *Scheduler) countEachJob(ctx context.Context) (out JobCounts, err error) {
	counts := map[JobCondition]*int{JobFailing: &out.Failing, JobOverdue: &out.Overdue, JobActive: &out.Active, JobPaused: &out.Paused}
	for job, err := range s.Jobs(ctx, nil) {
		if err != nil {
			return JobCounts{}, err
		}
		out.Total++
		for c, n := range counts {
			if c.holds(&job.State) {
				*n++
			}
		}
	}
	return out, nil
}
