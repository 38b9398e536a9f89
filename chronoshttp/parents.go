package chronoshttp

import (
	"fmt"
	"strconv"

	"github.com/chronos-go/chronos/internal/apijson"
)

// listParents answers with the executions that an execution follows, as far as the caller may read them. The cursor is
// the number of parents on the earlier pages.
func listParents(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	seen := 0
	text := c.param("cursor")
	if text != "" {
		if seen, err = strconv.Atoi(text); err != nil || seen < 0 {
			return invalid("cursor", fmt.Sprintf("%q is not one of this list", text))
		}
	}
	out := apijson.Parents{Items: []apijson.Parent{}}
	n := 0
	size := 0
	for p, err := range c.sched().Parents(c.ctx, c.id) {
		if err != nil {
			return err
		}
		if c.ask(Access{Action: ActionRead, Job: p.Job, Execution: p.ID}) != nil {
			continue
		}
		n++
		if n <= seen {
			continue
		}
		if len(out.Items) == limit || size >= pageBytes {
			out.NextCursor = strconv.Itoa(seen + len(out.Items))
			break
		}
		size += len(p.Output)
		one := apijson.Parent{
			ID: p.ID, Job: p.Job, Status: p.Status, Reason: p.Reason, Error: p.Error, OutputTruncated: p.OutputTruncated, EndedAt: p.EndedAt,
		}
		one.Output, one.OutputBase64 = asText(p.Output)
		out.Items = append(out.Items, one)
	}
	return c.send(out)
}
