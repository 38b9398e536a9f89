package chronos

import (
	"context"
	"iter"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// followersAtOnce is how many IDs of following jobs a list keeps in memory.
const followersAtOnce = 2048

// Followers is the opposite of Parents: it lists the executions that the end of execution id has caused, by job ID.
// It looks in the jobs that follow its job now (Job.Follow). After a Redrive, only the newest end counts.
func (s *Scheduler) Followers(ctx context.Context, id string) iter.Seq2[Execution, error] {
	job, exec, err := splitExecution(id)
	if err != nil {
		return func(yield func(Execution, error) bool) { yield(Execution{}, err) }
	}
	return func(yield func(Execution, error) bool) {
		ended := ledger.Row{Job: job, Exec: exec}
		var jobs []string // in which it has yet to look
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []Execution, more bool, err error) {
			if ended.EndedAt == 0 { // the first page
				x, err := r.Execution(job, exec)
				if err == nil && x == nil {
					err = noExecution(id)
				}
				if err != nil || x.Status == store.Status_STATUS_PENDING {
					return nil, false, err
				}
				ended.EndedAt = x.EndedAt
				jobs, err = ledger.FollowingJobs(r, job, "", followersAtOnce)
				return nil, len(jobs) > 0, err
			}
			ended.ReadAt = s.now()
			row, ok, err := ledger.FollowerOf(&ledger.MissingFinder{Reader: r}, jobs[0], ended)
			last := jobs[0]
			if jobs = jobs[1:]; len(jobs) == 0 && err == nil {
				jobs, err = ledger.FollowingJobs(r, job, last, followersAtOnce)
			}
			if ok {
				x := executionFrom(row.Job, row.Exec, row.Record, row.ReadAt)
				x.Missing = row.Missing
				items = append(items, x)
			}
			return items, len(jobs) > 0, err
		})(yield)
	}
}
