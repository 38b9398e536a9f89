package chronoshttp

import (
	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// listGroups answers with the groups in which executions wait, of the jobs that the caller may read.
func listGroups(c *call) (err error) {
	q := chronos.GroupQuery{Job: c.param("job"), Kind: c.param("kind")}
	if q.Limit, err = c.pageSize(); err != nil {
		return err
	}
	if q.Oldest, err = c.isTrue("oldest"); err != nil {
		return err
	}
	previews, err := c.newPreviewer()
	if err != nil {
		return err
	}
	ctx := c.ctx
	if !c.canRead(AllJobs) {
		ctx = c.onlyReadable()
	}
	groups, err := c.sched().Groups(ctx, q)
	if err != nil {
		return err
	}
	out := apijson.WaitingGroups{Items: []apijson.WaitingGroup{}}
	for _, g := range groups {
		if !c.canRead(g.Job) { // Authorize may allow AllJobs by mistake
			continue
		}
		shown := apijson.WaitingGroup{Job: g.Job, Group: g.Name, Node: g.Node, Kind: g.Kind, Backlog: g.Backlog, Since: g.Since, Paused: g.Paused}
		if g.Blocker.ID != "" {
			blocker, err := previews.show(g.Blocker)
			if err != nil {
				return err
			}
			shown.Blocker = &blocker
		}
		out.Items = append(out.Items, shown)
	}
	return c.send(out)
}
