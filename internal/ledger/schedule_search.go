package ledger

import (
	"context"
	"iter"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// The query index has only the groups of executions. These searches find a group that has a schedule, but has not run.

// JobsScheduling lists the jobs in which a group has a schedule. It seeks once in each job whose groups have schedules.
func JobsScheduling(ctx context.Context, s Source, group string) iter.Seq2[string, error] {
	job := ""
	return Pages(ctx, s, func(r *store.Reader) (jobs []string, more bool, err error) {
		for range PageSize {
			if job, err = r.NextJobWithGroupSchedule(job); job == "" {
				return jobs, false, err
			}
			has, err := hasSchedule(r, job, group)
			if err != nil {
				return nil, false, err
			}
			if has {
				jobs = append(jobs, job)
			}
		}
		return jobs, true, nil
	})
}

func hasSchedule(r *store.Reader, job, group string) (bool, error) {
	g, err := r.GroupSchedule(job, group)
	return g != nil && !g.Removed, err
}

// A ScheduledGroup is a group that has a schedule in a job.
type ScheduledGroup struct{ Job, Group string }

// Scheduled is Names for the groups that have schedules.
func (g *GroupSearch) Scheduled(ctx context.Context, s Source) iter.Seq2[ScheduledGroup, error] {
	return func(yield func(ScheduledGroup, error) bool) {
		for _, find := range []func(*store.Reader, string) ([]string, error){g.scheduledAfterStems, g.scheduledAnywhere} {
			job := ""
			nextPage := func(r *store.Reader) (found []ScheduledGroup, more bool, err error) {
				if job, err = r.NextJobWithGroupSchedule(job); job == "" {
					return nil, false, err
				}
				if g.Budget <= 0 {
					g.Incomplete = true
					return nil, false, nil
				}
				names, err := find(r, job)
				for i := 0; i < len(names) && err == nil; i++ {
					var has bool
					if has, err = hasSchedule(r, job, names[i]); has {
						found = append(found, ScheduledGroup{job, names[i]})
					}
				}
				return found, true, err
			}
			for one, err := range Pages(ctx, s, nextPage) {
				if !yield(one, err) || err != nil {
					return
				}
			}
		}
	}
}

// scheduledAfterStems is afterStems for the schedules of a job, and may return names that have none. The first name
// with a stem tells how many leading zeros to try.
func (g *GroupSearch) scheduledAfterStems(r *store.Reader, job string) (names []string, _ error) {
	after := ""
	for range stemsPerLength {
		g.Budget -= 3 * seekCost
		first, err := r.ScheduledGroups(job, after, 1)
		if len(first) == 0 {
			return names, err
		}
		var stem string
		stem, after = stemOf(first[0])
		zeros := strings.Repeat("0", max(0, len(first[0])-len(stem)-len(g.Text)))
		names = append(names, stem+g.Text, stem+zeros+g.Text)
	}
	return names, nil
}

// scheduledAnywhere is anywhere for the schedules of a job.
func (g *GroupSearch) scheduledAnywhere(r *store.Reader, job string) (names []string, _ error) {
	wanted := []byte(strings.ToLower(g.Text))
	var lower []byte
	after := ""
	for g.Budget > 0 && len(names) < PageSize {
		page, err := r.ScheduledGroups(job, after, PageSize)
		g.Budget -= len(page)
		for _, name := range page {
			lower = append(lower[:0], name...)
			if containsInAnyCase(lower, wanted) {
				names = append(names, name)
			}
		}
		if len(page) < PageSize || err != nil {
			return names, err
		}
		after = page[len(page)-1]
	}
	g.Incomplete = true
	return names, nil
}
