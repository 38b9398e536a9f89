package chronoshttp

import (
	"time"

	"github.com/chronos-go/chronos"
)

// waitingGroupJSON is a group in which executions wait.
type waitingGroupJSON struct {
	Job     string         `json:"job" doc:"whose group it is"`
	Group   string         `json:"group" doc:"its name; empty for the executions of the job that have no group"`
	Node    string         `json:"node,omitempty" doc:"the node that they are for, if the job runs on every node"`
	Kind    string         `json:"kind" doc:"the job's kind of work"`
	Backlog int            `json:"backlog" doc:"how many executions wait in its line"`
	Since   time.Time      `json:"since,omitzero" doc:"since when the first of them is due"`
	Paused  bool           `json:"paused" doc:"the group or its job is paused"`
	Blocker *executionJSON `json:"blocker,omitempty" doc:"the execution that they wait for, or whose failure has paused the group"`
}

// waitingGroupsJSON has the largest or the oldest groups in which executions wait.
type waitingGroupsJSON struct {
	Items []waitingGroupJSON `json:"items" doc:"largest first, or oldest first; as many as limit allows"`
}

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
	out := waitingGroupsJSON{Items: []waitingGroupJSON{}}
	for _, g := range groups {
		if !c.canRead(g.Job) { // Authorize may allow AllJobs by mistake
			continue
		}
		shown := waitingGroupJSON{Job: g.Job, Group: g.Name, Node: g.Node, Kind: g.Kind, Backlog: g.Backlog, Since: g.Since, Paused: g.Paused}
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
