package metrics

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger/backlog"
)

// Chooser chooses the jobs that get series of their own, up to a limit: declared, failing and overdue jobs
// first, then others by ID.
type Chooser struct {
	s        *chronos.Scheduler
	selector chronos.Selector
	limit    int

	mu         sync.Mutex
	unrepaired *search[failures]
	preferred  []*search[found] // one for each of conditions
	others     *search[found]
	survey     *search[backlog.Survey]
	findings   *search[FindingCounts]

	failures atomic.Pointer[failures] // the result of unrepaired, for the goroutines of other searches
}

// failures are the unrepaired failures by job; nil until they are known.
type failures = map[string]chronos.JobFailures

// Job is a job with the number of its unrepaired failures.
type Job struct {
	chronos.Job
	Unrepaired int
}

// conditions lists what gives a job precedence over others.
var conditions = []condition{
	declaredJobs: {chronos.JobDeclared, (*Job).declared},
	failingJobs:  {chronos.JobFailing, (*Job).failing},
	overdueJobs:  {chronos.JobOverdue, (*Job).overdue},
}

// Indexes into conditions and Chooser.preferred.
const (
	declaredJobs = iota
	failingJobs
	overdueJobs
)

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

// NewChooser returns a Chooser that chooses at most limit of the jobs that match selector. If limit is not
// positive, the Chooser only counts failures and the work of each kind.
func NewChooser(s *chronos.Scheduler, selector chronos.Selector, limit int) *Chooser {
	ctx := context.Background() // a search outlives the scrape that has started it
	c := &Chooser{s: s, selector: selector, limit: limit}
	c.unrepaired = &search[failures]{find: func() (failures, error) { return s.UnrepairedFailures(ctx, "") }}
	for i := range conditions {
		c.preferred = append(c.preferred, &search[found]{find: func() (found, error) { return c.mostUrgent(ctx, i) }})
	}
	c.others = &search[found]{find: func() (found, error) { return first(s.Jobs(ctx, selector), limit) }}
	c.survey = &search[backlog.Survey]{find: func() (backlog.Survey, error) { return backlog.Take(ctx, bridge.Of(s)) }}
	c.findings = searchFindings(ctx, s)
	return c
}

// Choice is the jobs that have series.
type Choice struct {
	Jobs      []Job // only ID, State and Unrepaired are set
	Truncated bool  // more jobs match the selector than the limit allows
	LeftOut   int   // how many declared, failing or overdue jobs are not among Jobs

	// Unrepaired counts the unrepaired failures of all jobs, whatever the selector and the limit. It and
	// Job.Unrepaired are valid only if Counted is set.
	Unrepaired int
	Counted    bool

	kinds workByKind // like Unrepaired, it covers all jobs
}

// Choose returns the chosen jobs in their current state, for which it reads each job once. It does not wait for
// a search that has proved slow, but uses the last result of that search.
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
	failing := c.preferred[failingJobs]
	overdue := c.preferred[overdueJobs]
	if c.limit > 0 {
		refresh(ctx, append(slices.Clone(c.preferred), c.others)...)
	} else {
		refresh(ctx, failing, overdue)
	}
	surveyed.Wait()
	out.kinds = joinKinds(c.survey.found, failing.found.byKind, overdue.found.byKind)
	out.Counted = byJob != nil
	if c.limit <= 0 {
		return out, nil
	}
	var lists [][]string
	preferred := 0
	more := false
	for _, s := range c.preferred {
		lists = append(lists, s.found.ids)
		preferred += s.found.count
		more = more || s.found.more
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

// share merges lists of IDs, so that the first limit distinct IDs have a fair share of each list. The result
// repeats IDs. The lists take turns for half of the limit, so that no list crowds another out. Then they follow
// whole, the shortest first, so that as many as possible fit completely: six declared jobs keep their series
// beside 50,000 failing jobs, and so do three failing jobs beside 50,000 declared jobs.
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
	count int      // the matching jobs, also beyond the limit, except jobs that have an earlier condition

	byKind jobsByKind // all jobs with the condition, whatever the selector; nil until they are known
}

// first returns the IDs of the first limit jobs of a list.
func first(jobs iter.Seq2[chronos.Job, error], limit int) (out found, err error) {
	for j, err := range jobs {
		if err != nil {
			return found{}, err
		}
		if len(out.ids) == limit {
			out.more = true
			break
		}
		out.ids = append(out.ids, j.ID)
	}
	return out, nil
}

// mostUrgent searches the jobs that have conditions[condition], and returns the first c.limit by compareRanks.
func (c *Chooser) mostUrgent(ctx context.Context, condition int) (out found, err error) {
	limit := max(c.limit, 0)
	byJob := *c.failures.Load()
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
		out.byKind.add(&j)
		if !selects(c.selector, stored.Labels) {
			continue
		}
		if j.firstCondition() == condition {
			out.count++
		}
		best = append(best, rank(&j))
		if len(best)/2 >= limit {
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
