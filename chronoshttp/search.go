package chronoshttp

import (
	"errors"
	"iter"
	"net/http"
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

const (
	maxSearchText   = 256 // bytes; no ID, group or key is longer
	maxSimilarNames = 10
	maxJobsOfGroup  = 100
)

var searchRoutes = []route{{
	method: "GET", path: base + "/search", action: ActionRead, name: "search", status: http.StatusOK, result: apijson.Search{}, run: search,
	doc:   "Find the job, execution, group and key with a name, and groups that contain it; the effort is bounded",
	query: []param{{name: "q", kind: "string", doc: "the name; required"}, {name: "exact", kind: "boolean", doc: "true: leave out groups, which takes less time"}, paramSync},
}}

// search looks for a job, an execution, a group and a key with a name, among the jobs that the caller may read.
func search(c *call) error {
	text := c.param("q")
	out := apijson.Search{Groups: []string{}}
	if text == "" {
		return invalid("q", "is required")
	}
	exact, err := c.isTrue("exact")
	if err != nil {
		return err
	}
	if len(text) > maxSearchText {
		return c.send(out)
	}
	_, err = c.sched().Get(c.ctx, text)
	out.Job = err == nil && c.canRead(text)
	if err != nil && !errors.Is(err, chronos.ErrNotFound) && !errors.Is(err, chronos.ErrInvalid) {
		return err
	}
	if out.Execution, err = c.isExecutionID(text); err != nil {
		return err
	}
	if out.Group, err = c.hasExecutions(chronos.Query{Group: text}); err != nil {
		return renameField(err, "Query.Group", "q")
	}
	if out.ScheduledIn, err = c.jobsScheduling(text); err != nil {
		return err
	}
	isPaused, err := c.isPausedAnywhere(text)
	if err != nil {
		return err
	}
	out.Group = out.Group || len(out.ScheduledIn) > 0 || isPaused
	if out.Key, err = c.hasExecutions(chronos.Query{Key: text}); err != nil {
		return err
	}
	if !exact {
		if err := c.addSimilarGroups(&out, text); err != nil {
			return err
		}
	}
	return c.send(out)
}

// isExecutionID reports whether a text is the ID of an execution that the caller may read.
func (c *call) isExecutionID(text string) (bool, error) {
	x, err := c.sched().Execution(c.ctx, text)
	if errors.Is(err, chronos.ErrNotFound) || errors.Is(err, chronos.ErrInvalid) {
		return false, nil
	}
	return err == nil && c.canRead(x.Job), err
}

// hasExecutions reports whether a query selects an execution that the caller may read.
func (c *call) hasExecutions(q chronos.Query) (bool, error) {
	q.Limit = 1
	n, err := c.sched().CountExecutions(c.onlyReadable(), q)
	return n > 0, err
}

// jobsScheduling returns the readable jobs in which a group has a schedule.
func (c *call) jobsScheduling(group string) (jobs []string, _ error) {
	for job, err := range ledger.JobsScheduling(c.ctx, bridge.Of(c.sched()).Source, group) {
		if err != nil || len(jobs) == maxJobsOfGroup {
			return jobs, err
		}
		if c.canRead(job) {
			jobs = append(jobs, job)
		}
	}
	return jobs, nil
}

// isPausedAnywhere reports whether a group is paused in a readable job.
func (c *call) isPausedAnywhere(group string) (bool, error) {
	for job, err := range ledger.JobsPausing(c.ctx, bridge.Of(c.sched()).Source, group) {
		if err != nil || c.canRead(job) {
			return err == nil, err
		}
	}
	return false, nil
}

// addSimilarGroups adds the groups that contain a text.
func (c *call) addSimilarGroups(out *apijson.Search, text string) error {
	groups := ledger.GroupSearch{Text: text, Budget: c.h.limits.searched}
	for name, err := range groups.Names(c.ctx, bridge.Of(c.sched()).Source) {
		if err != nil {
			return err
		}
		if name == text || slices.Contains(out.Groups, name) {
			continue
		}
		readable, err := c.hasExecutions(chronos.Query{Group: name})
		if err != nil {
			return err
		}
		if !readable {
			continue
		}
		if len(out.Groups) == maxSimilarNames {
			out.GroupsCut = true
			return nil
		}
		out.Groups = append(out.Groups, name)
	}
	out.GroupsCut = groups.Incomplete || !c.canRead(AllJobs) // the answer must not tell how many groups others have
	return c.addScheduledGroups(out, text)
}

// addScheduledGroups adds the groups with schedules that contain a text. It has its own budget, so that a long history
// does not hide a new customer.
func (c *call) addScheduledGroups(out *apijson.Search, text string) error {
	groups := ledger.GroupSearch{Text: text, Budget: c.h.limits.searched}
	for g, err := range groups.Scheduled(c.ctx, bridge.Of(c.sched()).Source) {
		if err != nil {
			return err
		}
		if g.Group == text || slices.Contains(out.Groups, g.Group) || !c.canRead(g.Job) {
			continue
		}
		if len(out.Groups) == maxSimilarNames {
			out.GroupsCut = true
			return nil
		}
		out.Groups = append(out.Groups, g.Group)
	}
	out.GroupsCut = out.GroupsCut || groups.Incomplete
	return nil
}

// searchJobs lists the jobs after an ID that have the text, the labels and the handler of a filter. It decodes no others.
func (c *call) searchJobs(f jobFilter, after string) iter.Seq2[chronos.Job, error] {
	q := ledger.JobSearch{Text: f.text, Handler: f.handler}
	if f.byLabels {
		q.Labels = f.hasLabels
	}
	return func(yield func(chronos.Job, error) bool) {
		if after != "" { // Get checks that the cursor is a valid ID
			if _, err := c.sched().Get(c.ctx, after); errors.Is(err, chronos.ErrInvalid) {
				yield(chronos.Job{}, err)
				return
			}
		}
		for id, err := range q.IDs(c.ctx, bridge.Of(c.sched()).Source, after) {
			var j chronos.Job
			if err == nil {
				j, err = c.sched().Get(c.ctx, id)
			}
			if errors.Is(err, chronos.ErrNotFound) { // somebody has just deleted it
				continue
			}
			if !yield(j, err) {
				return
			}
		}
	}
}
