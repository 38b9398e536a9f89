package chronoshttp

import (
	"fmt"
	"strconv"
	"time"

	"github.com/chronos-go/chronos"
)

// parentJSON is the end of an execution that another one follows.
type parentJSON struct {
	ID              string         `json:"id" doc:"of the execution"`
	Job             string         `json:"job" doc:"whose execution it is"`
	Status          chronos.Status `json:"status" doc:"how it ended"`
	Reason          chronos.Reason `json:"reason,omitempty" doc:"why it ended so"`
	Error           string         `json:"error,omitempty" doc:"of its last attempt"`
	Output          *string        `json:"output,omitempty" doc:"of its last attempt, if it is text"`
	OutputBase64    string         `json:"output_base64,omitempty" doc:"the same, if it is not text"`
	OutputTruncated bool           `json:"output_truncated,omitempty" doc:"the output was longer"`
	EndedAt         time.Time      `json:"ended_at" doc:"when its end was committed"`
}

// parentsJSON is a page of them.
type parentsJSON struct {
	Items      []parentJSON `json:"items" doc:"oldest first"`
	NextCursor string       `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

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
	out := parentsJSON{Items: []parentJSON{}}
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
		one := parentJSON{
			ID: p.ID, Job: p.Job, Status: p.Status, Reason: p.Reason, Error: p.Error, OutputTruncated: p.OutputTruncated, EndedAt: p.EndedAt,
		}
		one.Output, one.OutputBase64 = asText(p.Output)
		out.Items = append(out.Items, one)
	}
	return c.send(out)
}
