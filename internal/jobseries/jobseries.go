// Package jobseries chooses the jobs that get series of their own in the modules prometheus and otel.
//
// A program may combine those modules with a later release of this one, so the exported names keep their meaning.
package jobseries

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/chronos-go/chronos"
)

// Chooser chooses a limited number of jobs: declared, failing and overdue ones first, then others by ID.
type Chooser struct {
	s     *chronos.Scheduler
	limit int

	mu        sync.Mutex
	preferred []*search // one for each of conditions
	others    *search
}

// conditions are those that give a job precedence.
var conditions = []condition{
	{chronos.JobDeclared, isDeclared},
	{chronos.JobFailing, func(j *chronos.Job) bool { return j.State.Failures > 0 }},
	{chronos.JobOverdue, func(j *chronos.Job) bool { return j.State.Overdue }},
}

type condition struct {
	name  chronos.JobCondition
	holds func(*chronos.Job) bool
}

func isDeclared(j *chronos.Job) bool {
	_, declared := j.Labels[chronos.OwnerLabel]
	return declared
}

// firstCondition returns the index of the first of conditions that a job has, -1 if it has none.
func firstCondition(j *chronos.Job) int {
	return slices.IndexFunc(conditions, func(c condition) bool { return c.holds(j) })
}

// New returns a Chooser of at most limit jobs, among those with the labels of a selector.
func New(s *chronos.Scheduler, selector chronos.Selector, limit int) *Chooser {
	c := &Chooser{s: s, limit: limit}
	for i := range conditions {
		c.preferred = append(c.preferred, &search{find: func() (found, error) {
			return mostUrgent(s.JobsWith(context.Background(), conditions[i].name, ""), i, selector, limit)
		}})
	}
	c.others = &search{find: func() (found, error) { return first(s.Jobs(context.Background(), selector), limit) }}
	return c
}

// Choice is the jobs that have series.
type Choice struct {
	Jobs      []chronos.Job // only ID and State are set
	Truncated bool          // the selector picks more jobs
	LeftOut   int           // how many declared, failing or overdue jobs are not among Jobs
}

// Choose returns the chosen jobs as they are now. It reads each of them once, and waits for no search that has
// proved slow; the last result of such a search counts instead.
func (c *Chooser) Choose(ctx context.Context) (out Choice, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	refresh(ctx, append(slices.Clone(c.preferred), c.others))
	var lists [][]string
	preferred, more := 0, false
	for _, s := range c.preferred {
		lists = append(lists, s.found.ids)
		preferred, more = preferred+s.found.count, more || s.found.more
	}
	ids := distinct(share(lists, c.limit))
	mayLeaveOut := more || len(ids) > c.limit
	ids = distinct(append(ids, c.others.found.ids...))
	out.Truncated = mayLeaveOut || c.others.found.more
	for _, id := range ids[:min(len(ids), c.limit)] {
		j, err := c.s.Get(ctx, id)
		if errors.Is(err, chronos.ErrNotFound) {
			continue
		} else if err != nil {
			return Choice{}, err
		}
		if firstCondition(&j) >= 0 {
			preferred--
		}
		out.Jobs = append(out.Jobs, chronos.Job{ID: j.ID, State: j.State})
	}
	if mayLeaveOut { // otherwise a difference comes from jobs that have changed since the search
		out.LeftOut = max(preferred, 0)
	}
	return out, nil
}

// share merges lists in the order in which their IDs get the limit places. The lists first take turns for half of
// the places, so that none crowds another out. Then the shortest comes first, so that as many as possible are whole:
// six declared jobs stay beside 50,000 failing ones, and three failing jobs beside 50,000 declared ones.
func share(lists [][]string, limit int) (ids []string) {
	for turn := 0; turn == 0 || turn < limit/2/len(lists); turn++ {
		before := len(ids)
		for _, list := range lists {
			if turn < len(list) {
				ids = append(ids, list[turn])
			}
		}
		if len(ids) == before {
			break
		}
	}
	slices.SortStableFunc(lists, func(a, b []string) int { return len(a) - len(b) })
	return append(ids, slices.Concat(lists...)...)
}

// distinct removes the repetitions of IDs, and keeps their order.
func distinct(ids []string) []string {
	seen := make(map[string]bool, len(ids))
	return slices.DeleteFunc(ids, func(id string) bool {
		repeated := seen[id]
		seen[id] = true
		return repeated
	})
}

// first returns the first jobs of a list.
func first(jobs iter.Seq2[chronos.Job, error], limit int) (out found, err error) {
	for j, err := range jobs {
		if err != nil {
			return found{}, err
		}
		if out.more = len(out.ids) == limit; out.more {
			break
		}
		out.ids = append(out.ids, j.ID)
	}
	return out, nil
}

// mostUrgent returns the most urgent jobs of a list, which is that of one of conditions.
func mostUrgent(jobs iter.Seq2[chronos.Job, error], condition int, selector chronos.Selector, limit int) (out found, err error) {
	var best []ranked
	cut := func() {
		slices.SortFunc(best, compareRanks)
		out.more = out.more || len(best) > limit
		best = best[:min(len(best), limit)]
	}
	for j, err := range jobs {
		if err != nil {
			return found{}, err
		}
		if !selects(selector, j.Labels) {
			continue
		}
		if firstCondition(&j) == condition {
			out.count++
		}
		if best = append(best, rank(&j)); len(best)/2 >= limit {
			cut()
		}
	}
	cut()
	for _, j := range best {
		out.ids = append(out.ids, j.id)
	}
	return out, nil
}

func selects(selector chronos.Selector, labels map[string]string) bool {
	for key, want := range selector {
		if got, ok := labels[key]; !ok || got != want {
			return false
		}
	}
	return true
}
