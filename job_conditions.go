package chronos

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// JobCondition is something about the state of a job by which JobsWith finds it. A job can have several.
type JobCondition string

// The conditions.
const (
	JobFailing JobCondition = "failing" // it has UnrepairedFailures, or JobState.Failures is not 0
	JobOverdue JobCondition = "overdue" // JobState.Overdue
	JobActive  JobCondition = "active"  // JobState.Unfinished or JobState.Buffered is not 0
	JobPaused  JobCondition = "paused"  // JobState.Paused

	JobDeclared JobCondition = "declared" // Declare has given it an owner (OwnerLabel)
)

// indexedConditions are those that the query index has. Whether a job is overdue depends on the clock.
var indexedConditions = map[JobCondition]store.JobCondition{JobFailing: store.JobFailing, JobActive: store.JobActive, JobPaused: store.JobPaused, JobDeclared: store.JobDeclared}

// holds reports whether a job in some state has the condition.
func (c JobCondition) holds(st *JobState, unrepaired JobFailures) bool {
	return c == JobFailing && st.Failures+unrepaired.Count > 0 || c == JobOverdue && st.Overdue ||
		c == JobActive && st.Unfinished+st.Buffered > 0 || c == JobPaused && st.Paused || c == bridge.JobHasPausedGroups && st.PausedGroups > 0
}

// JobsWith lists the jobs that have a condition, sorted by ID. It begins after the ID after, or with the first
// job if that is empty. It reads no other jobs.
func (s *Scheduler) JobsWith(ctx context.Context, c JobCondition, after string) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		from, err := firstIDAfter(after)
		if _, indexed := indexedConditions[c]; !indexed && c != JobOverdue && c != bridge.JobHasPausedGroups {
			err = invalid("condition", "%q is not a JobCondition", c)
		}
		var unrepaired map[string]JobFailures
		if err == nil && c == JobFailing {
			unrepaired, err = s.sharedUnrepaired(ctx, "", bridge.ScopeOf(ctx).Bounds)
		}
		if err != nil {
			yield(Job{}, err)
			return
		}
		candidates := s.candidatesFor(c).with(slices.Sorted(maps.Keys(unrepaired)))
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (jobs []Job, more bool, err error) {
			ids, err := candidates(r, from)
			if err != nil || len(ids) == 0 {
				return nil, false, err
			}
			from = ids[len(ids)-1] + "\x00"
			jobs, err = s.readJobsWith(r, c, ids, unrepaired)
			return jobs, len(ids) == ledger.PageSize, err
		})(yield)
	}
}

// jobIDs reads a page of sorted IDs of jobs, from an ID on.
type jobIDs func(r *store.Reader, from string) ([]string, error)

// pageOfIDs returns a page of sorted IDs, from an ID on.
func pageOfIDs(sorted []string, from string) []string {
	first, _ := slices.BinarySearch(sorted, from)
	return sorted[first:min(first+ledger.PageSize, len(sorted))]
}

// with adds further sorted IDs.
func (read jobIDs) with(sorted []string) jobIDs {
	return func(r *store.Reader, from string) ([]string, error) {
		ids, err := read(r, from)
		ids = slices.Concat(ids, pageOfIDs(sorted, from))
		slices.Sort(ids)
		return pageOfIDs(slices.Compact(ids), from), err
	}
}

// candidatesFor returns the jobs whose state may give them a condition. Until this node knows better, these are all
// jobs.
func (s *Scheduler) candidatesFor(c JobCondition) jobIDs {
	if c == JobOverdue {
		if overdue, unsure, known := s.overdueJobs.Suspects(); known {
			all := slices.Concat(overdue, unsure)
			slices.Sort(all)
			return func(_ *store.Reader, from string) ([]string, error) { return pageOfIDs(all, from), nil }
		}
	}
	if c == bridge.JobHasPausedGroups {
		return jobsWithGroupPauses
	}
	if stored, indexed := indexedConditions[c]; indexed {
		return func(r *store.Reader, from string) ([]string, error) { return indexedJobs(r, stored, from) }
	}
	return allJobs
}

// jobsWithGroupPauses reads a page of the IDs of jobs that have a paused group.
func jobsWithGroupPauses(r *store.Reader, from string) (ids []string, _ error) {
	for len(ids) < ledger.PageSize {
		id, err := r.NextJobWithGroupPause(from)
		if err != nil || id == "" {
			return ids, err
		}
		ids, from = append(ids, id), id+"\x00"
	}
	return ids, nil
}

// indexedJobs reads a page of the IDs of jobs that may have a condition: all, until the query index is complete.
func indexedJobs(r *store.Reader, c store.JobCondition, from string) (ids []string, err error) {
	index, err := r.QueryIndex()
	if err != nil {
		return nil, err
	}
	if !index.GetComplete() {
		return allJobs(r, from)
	}
	err = r.JobsWith(c, from, func(id string) (bool, error) {
		ids = append(ids, id)
		return len(ids) < ledger.PageSize, nil
	})
	return ids, err
}

// allJobs reads a page of the IDs of all jobs.
func allJobs(r *store.Reader, from string) (ids []string, err error) {
	err = r.Jobs(from, func(id string, _ func() (*store.Job, error)) (bool, error) {
		ids = append(ids, id)
		return len(ids) < ledger.PageSize, nil
	})
	return ids, err
}

// readJobsWith reads those of some jobs that exist and have a condition.
func (s *Scheduler) readJobsWith(r *store.Reader, c JobCondition, ids []string, unrepaired map[string]JobFailures) ([]Job, error) {
	return s.readJobs(r, ids, func(id string, rec *store.Job, st *store.Schedule) bool {
		state := stateFrom(rec, st, s.now())
		return c.holds(&state, unrepaired[id]) || c == JobDeclared && ownerOf(rec.Definition) != ""
	})
}

// readJobs reads those of some jobs that exist and are wanted.
func (s *Scheduler) readJobs(r *store.Reader, ids []string, wanted func(id string, rec *store.Job, st *store.Schedule) bool) (jobs []Job, err error) {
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
		if wanted(id, rec, st) {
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

// CountJobs counts the jobs. Its cost depends only on the number of failures.
func (s *Scheduler) CountJobs(ctx context.Context) (out JobCounts, err error) {
	unrepaired, err := s.sharedUnrepaired(ctx, "", bridge.ScopeOf(ctx).Bounds)
	if err != nil {
		return out, err
	}
	overdue, unsure, counted := s.overdueJobs.Suspects()
	err = s.view(func(r *store.Reader) error {
		index, err := r.QueryIndex()
		if counted = counted && index.GetComplete(); !counted {
			return err
		}
		alsoOverdue, err := s.readJobsWith(r, JobOverdue, unsure, nil)
		if err != nil {
			return err
		}
		out = JobCounts{
			Total: int(index.Jobs), Failing: len(unrepaired), Overdue: len(overdue) + len(alsoOverdue), Active: int(index.Active), Paused: int(index.Paused),
		}
		return r.JobsWith(store.JobFailing, "", func(id string) (bool, error) {
			if unrepaired[id].Count == 0 {
				out.Failing++
			}
			return true, nil
		})
	})
	if err != nil || counted {
		return out, err
	}
	return s.countEachJob(ctx, unrepaired)
}

// countEachJob is CountJobs without the query index.
func (s *Scheduler) countEachJob(ctx context.Context, unrepaired map[string]JobFailures) (out JobCounts, err error) {
	counts := map[JobCondition]*int{JobFailing: &out.Failing, JobOverdue: &out.Overdue, JobActive: &out.Active, JobPaused: &out.Paused}
	for job, err := range s.Jobs(ctx, nil) {
		if err != nil {
			return JobCounts{}, err
		}
		out.Total++
		for c, n := range counts {
			if c.holds(&job.State, unrepaired[job.ID]) {
				*n++
			}
		}
	}
	return out, nil
}
