package ledger

import (
	"slices"
	"sort"

	"github.com/chronos-go/chronos/store"
)

// othersBeforeFollower is how many of a job's scheduled and triggered executions the search for a follower passes.
// A follower is due at the end that it follows, or earlier if it had to wait and has taken that end along.
const othersBeforeFollower = 1000

// FollowingJobs returns the sorted IDs of up to limit jobs that follow the job id. The list begins after the ID
// after.
func FollowingJobs(r *store.Reader, id, after string, limit int) (jobs []string, err error) {
	job, err := r.Job(id)
	if err != nil {
		return nil, err
	}
	labels, err := labelsOf(r, id, job)
	if err != nil {
		return nil, err
	}
	lacks := func(want *store.Label) bool {
		return !slices.ContainsFunc(labels, func(l *store.Label) bool { return l.Key == want.Key && l.Value == want.Value })
	}
	err = r.Followers(func(follower string, _ uint64, f *store.Follower) (bool, error) {
		if follower <= after { // this also skips repetitions: an edited job has several rules
			return true, nil
		}
		if rule := f.Follow; rule.GetJob() == id || (rule.GetJob() == "" && !slices.ContainsFunc(rule.GetLabels(), lacks)) {
			jobs = append(jobs, follower)
			after = follower
		}
		return len(jobs) < limit, nil
	})
	return jobs, err
}

// FollowerOf returns the execution of a job that follows the end of another one, false if it has none.
func FollowerOf(f *MissingFinder, job string, ended Row) (found Row, ok bool, err error) {
	others := 0
	err = f.Reader.ExecutionsReverse(job, store.KeyFloor(ended.EndedAt+1), func(exec string, x *store.Execution) (bool, error) {
		if x.Origin != store.Origin_ORIGIN_FOLLOW {
			others++
			return others < othersBeforeFollower, nil
		}
		var err error
		if ok, err = hasParent(f.Reader, job, exec, x, ended); ok {
			found, err = NewRow(f, job, exec, x, ended.ReadAt)
		}
		return !ok && x.Due == ended.EndedAt, err // of the earlier ones, only the newest can have waited
	})
	return found, ok, err
}

// hasParent reports whether an execution follows an end. Its parents are numbered from 1 in the order of their ends.
func hasParent(r *store.Reader, job, exec string, x *store.Execution, ended Row) (has bool, err error) {
	before := sort.Search(int(x.ParentCount), func(i int) (notEarlier bool) {
		if err == nil {
			err = r.Parents(job, exec, uint64(i+1), func(_ uint64, p *store.Parent) (bool, error) {
				notEarlier = p.EndedAt >= ended.EndedAt
				return false, nil
			})
		}
		return notEarlier
	})
	if err != nil {
		return false, err
	}
	err = r.Parents(job, exec, uint64(before+1), func(_ uint64, p *store.Parent) (bool, error) {
		has = p.Job == ended.Job && p.Execution == ended.Exec
		return !has && p.EndedAt <= ended.EndedAt, nil
	})
	return has, err
}
