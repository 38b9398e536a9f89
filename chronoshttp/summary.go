package chronoshttp

import (
	"errors"
	"math"
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

var paramJobBound = param{name: "up_to", kind: "integer", doc: "where counting stops if there is a filter; 1 to 10000000, by default nowhere"}

// summarizeJobs answers with how many jobs there are, fail, are overdue or paused, and with the
// failing ones. So the dashboard can show these first, and read the list of all jobs page by page.
func summarizeJobs(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	filter, err := c.jobFilter()
	if err != nil {
		return err
	}
	bound, err := c.number(paramJobBound.name, math.MaxInt, 1, maxBound)
	if err != nil {
		return err
	}
	out := apijson.Summary{Items: []apijson.Job{}, FailuresCut: c.bounds.FailuresCut}
	hasFilter := slices.ContainsFunc(paramsOfJobs, func(p param) bool { return c.param(p.name) != "" })
	countsAll := !hasFilter && c.canRead(AllJobs)
	if countsAll { // the scheduler knows these numbers, so only the failing jobs are read
		n, err := c.sched().CountJobs(c.ctx)
		if err != nil {
			return err
		}
		out.Total = n.Total
		out.Failing = n.Failing
		out.Overdue = n.Overdue
		out.Active = n.Active
		out.Paused = n.Paused
		failing := true
		filter.failing = &failing
	}
	for j, err := range c.candidates(filter, "") {
		if err != nil {
			return err
		}
		if countsAll && len(out.Items) == limit {
			break
		}
		if !filter.wants(j) {
			continue
		}
		if !countsAll && out.Total == bound {
			out.IsFloor = true
			break
		}
		failing := isFailing(j, filter.unrepaired[j.ID])
		if !countsAll {
			countJob(&out, j.State, failing)
		}
		if !failing || len(out.Items) == limit {
			continue
		}
		shown, err := c.showJobWithError(j, filter.unrepaired[j.ID])
		if err != nil {
			return err
		}
		out.Items = append(out.Items, shown)
	}
	return c.send(out)
}

// countJob adds a job to the numbers of the summary.
func countJob(s *apijson.Summary, st chronos.JobState, failing bool) {
	s.Total++
	if failing {
		s.Failing++
	}
	if st.Overdue {
		s.Overdue++
	}
	if st.Unfinished+st.Buffered > 0 {
		s.Active++
	}
	if st.Paused {
		s.Paused++
	}
}

// isFailing reports whether a job has the condition chronos.JobFailing.
func isFailing(j chronos.Job, unrepaired chronos.JobFailures) bool {
	return j.State.Failures+unrepaired.Count > 0
}

// showJobWithError is showJob, plus the job's failures and their newest error.
func (c *call) showJobWithError(j chronos.Job, unrepaired chronos.JobFailures) (apijson.Job, error) {
	out := c.showJob(j)
	if err := c.addPauses(&out); err != nil {
		return out, err
	}
	out.State.Failing = isFailing(j, unrepaired)
	out.State.Unrepaired = unrepaired.Count
	out.State.UnrepairedAt = unrepaired.LastEnd
	if unrepaired.Count > 0 {
		last, err := c.sched().Execution(c.ctx, unrepaired.Last)
		if err != nil && !errors.Is(err, chronos.ErrNotFound) { // retention may just have removed it
			return out, err
		}
		out.State.UnrepairedError = last.Error
	}
	if j.State.Failures == 0 {
		return out, nil
	}
	var err error
	out.State.LastError, err = c.lastError(j.ID)
	return out, err
}

// lastError returns the error of a job's newest failed execution, "" if there is none among the
// newest 100. It does not look further, because a list needs this for every failing job.
func (c *call) lastError(job string) (string, error) {
	for _, limit := range []int{5, 100} { // a short read usually finds it
		n := 0
		for x, err := range c.sched().Executions(c.ctx, chronos.Query{Job: job, Limit: limit}) {
			if err != nil {
				return "", err
			}
			if failed(x.Status) {
				return x.Error, nil
			}
			n++
		}
		if n < limit {
			break
		}
	}
	return "", nil
}

func failed(s chronos.Status) bool {
	return s == chronos.StatusFailed || s == chronos.StatusTimedOut || s == chronos.StatusLost
}
