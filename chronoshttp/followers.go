package chronoshttp

import "github.com/chronos-go/chronos/internal/apijson"

// listFollowers lists the executions that the end of another one has caused, as far as the caller may read them.
// The cursor is the last job that was seen.
func listFollowers(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	out := apijson.Followers{Items: []apijson.Execution{}}
	after := c.param("cursor")
	for x, err := range c.sched().Followers(c.ctx, c.id) {
		if err != nil {
			return err
		}
		if x.Job <= after || c.ask(Access{Action: ActionRead, Job: x.Job, Execution: x.ID}) != nil {
			continue
		}
		if len(out.Items) == limit {
			out.NextCursor = out.Items[limit-1].Job
			break
		}
		out.Items = append(out.Items, showExecution(x, false))
	}
	return c.send(out)
}
