package metrics

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/backlog"
	"github.com/chronos-go/chronos/internal/bridge"
)

// Chooser chooses a limited number of jobs: declared, failing and overdue ones first, then others by ID.
type Chooser struct {
	s        *chronos.Scheduler
	selector chronos.Selector
	limit    int

	mu         sync.Mutex
	unrepaired *search[failures]
	preferred  []*search[found] // one for each of conditions
	others     *search[found]
	survey     *search[backlog.Survey]

	failures atomic.Pointer[failures] // the result of unrepaired, for the goroutines of other searches
}

// failures are the unrepaired failures by job; nil until they are known.
type failures = map[string]chronos.JobFailures

// Job is a job with the number of its unrepaired failures.
type Job struct {
	chronos.Job
	Unrepaired int
}

// conditions are those that give a job precedence.
var conditions = []condition{
	declaredJobs: {chronos.JobDeclared, (*Job).declared}, failingJobs: {chronos.JobFailing, (*Job).failing}, overdueJobs: {chronos.JobOverdue, (*Job).overdue},
}

const declaredJobs, failingJobs, overdueJobs = 0, 1, 2

type condition struct {
	name  chronos.JobCondition
	holds func(*Job) bool
}

func (j *Job) declared() bool { return j.Labels[chronos.OwnerLabel] != "" }
func (j *Job) failing() bool  { return j.State.Failures+j.Unrepaired > 0 }
func (j *Job) overdue() bool  { return j.State.Overdue }

// firstCondition returns the index of the first of conditions that a job has, -1 if it has none.
func (j *Job) firstCondition() int {
	return slices.IndexFunc(conditions, func(c condition) bool { return c.holds(j) })
}

// NewChooser returns a Chooser of at most limit jobs, among those with the labels of a selector. If limit is not positive,
// it only counts failures and the work of each kind.
func NewChooser(s *chronos.Scheduler, selector chronos.Selector, limit int) *Chooser {
	ctx := context.Background() // a search outlives the scrape that has started it
	c := &Chooser{s: s, selector: selector, limit: limit}
	c.unrepaired = &search[failures]{find: func() (failures, error) { return s.UnrepairedFailures(ctx, "") }}
	for i := range conditions {
		c.preferred = append(c.preferred, &search[found]{find: func() (found, error) { return c.mostUrgent(ctx, i) }})
	}
	c.others = &search[found]{find: func() (found, error) { return first(s.Jobs(ctx, selector), limit) }}
	c.survey = &search[backlog.Survey]{find: func() (backlog.Survey, error) { return backlog.Take(ctx, bridge.Of(s)) }}
	return c
}

// Choice is the jobs that have series.
type Choice struct {
	Jobs      []Job // only ID, State and Unrepaired are set
	Truncated bool  // the selector picks more jobs
	LeftOut   int   // how many declared, failing or overdue jobs are not among Jobs

	// Unrepaired counts the unrepaired failures of all jobs, whatever the selector and the limit. It and
	// Job.Unrepaired are valid only if Counted is set.
	Unrepaired int
	Counted    bool

	kinds workByKind // of all jobs, too
}

// Choose returns the chosen jobs as they are now. It reads each of them once, and waits for no search that has
// proved slow; the last result of such a search counts instead.
func (c *Chooser) Choose(ctx context.Context) (out Choice, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var surveyed sync.WaitGroup
	surveyed.Go(func() { refresh(ctx, c.survey) })
	refresh(ctx, c.unrepaired)
	byJob := c.unrepaired.found
	c.failures.Store(&byJob)
	for _, f := range byJob {
		out.Unrepaired += f.Count
	}
	failing, overdue := c.preferred[failingJobs], c.preferred[overdueJobs]
	if c.limit > 0 {
		refresh(ctx, append(slices.Clone(c.preferred), c.others)...)
	} else {
		refresh(ctx, failing, overdue)
	}
	surveyed.Wait()
	out.kinds = joinKinds(c.survey.found, failing.found.byKind, overdue.found.byKind)
	if out.Counted = byJob != nil; c.limit <= 0 {
		return out, nil
	}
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
		stored, err := c.s.Get(ctx, id)
		if errors.Is(err, chronos.ErrNotFound) {
			continue
		} else if err != nil {
			return Choice{}, err
		}
		j := Job{stored, byJob[id].Count}
		if j.firstCondition() >= 0 {
			preferred--
		}
		j.Job = chronos.Job{ID: id, State: j.State} // a payload may be large
		out.Jobs = append(out.Jobs, j)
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

// found is the result of a search for jobs.
type found struct {
	ids   []string // in the order in which they get series
	more  bool     // the limit has cut ids
	count int      // of all jobs, those that no search for an earlier condition counts

	byKind jobsByKind // all jobs with the condition, whatever the selector; nil until they are known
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

// mostUrgent returns the most urgent jobs with one of conditions.
func (c *Chooser) mostUrgent(ctx context.Context, condition int) (out found, err error) {
	limit, byJob := max(c.limit, 0), *c.failures.Load()
	out.byKind = jobsByKind{}
	var best []ranked
	cut := func() {
		slices.SortFunc(best, compareRanks)
		out.more = out.more || len(best) > limit
		best = best[:min(len(best), limit)]
	}
	for stored, err := range c.s.JobsWith(ctx, conditions[condition].name, "") {
		if err != nil {
			return found{}, err
		}
		j := Job{stored, byJob[stored.ID].Count}
		if out.byKind.add(&j); !selects(c.selector, stored.Labels) {
			continue
		}
		if j.firstCondition() == condition {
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
