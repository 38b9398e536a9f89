package chronosclient

import (
	"context"
	"iter"
	"net/url"
	"strconv"
	"time"
)

// Query selects the executions that match all of its fields. They mean the same as those of chronos.Query. An empty
// field selects all, so check a Group that comes from a customer.
type Query struct {
	Job        string
	Group, Key string   // of the TriggerRequest
	AwaitedBy  string   // the ID of a parent, whose children it selects
	Status     []Status // one of these
	Origin     string   // as in Execution.Origin
	// NeverRan selects the due times, and the runs after other jobs, that were skipped, missed or dropped.
	NeverRan bool
	// From and To limit Execution.Due; both are inclusive.
	From, To time.Time
	// EndedFrom and EndedTo limit Execution.EndedAt; both are inclusive. Either leaves out unfinished executions.
	EndedFrom, EndedTo time.Time
	// Limit is how many executions the list has at most. Default: no limit.
	Limit int
}

// pageSize is how many executions one request asks for.
const pageSize = 200

// values returns the parameters of a request for the first page.
func (q Query) values() url.Values {
	v := url.Values{"sync": {"true"}, "limit": {strconv.Itoa(pageSize)}}
	if q.Limit != 0 {
		v.Set("limit", strconv.Itoa(min(q.Limit, pageSize)))
	}
	for name, text := range map[string]string{"job": q.Job, "group": q.Group, "key": q.Key, "awaited_by": q.AwaitedBy, "origin": q.Origin} {
		if text != "" {
			v.Set(name, text)
		}
	}
	for name, t := range map[string]time.Time{"from": q.From, "to": q.To, "ended_from": q.EndedFrom, "ended_to": q.EndedTo} {
		if !t.IsZero() {
			v.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	if q.NeverRan {
		v.Set("never_ran", "true")
	}
	for _, status := range q.Status {
		v.Add("status", string(status))
	}
	return v
}

// pageJSON is one page of a list of executions.
type pageJSON struct {
	Items      []executionJSON `json:"items"`
	NextCursor string          `json:"next_cursor"`
}

func (p pageJSON) isComplete() bool { return p.Items != nil }

// Executions lists executions, the newest due time first, without their outputs and logs. It reads further pages as the
// loop goes on, and ends after an error. Its first page sees all earlier writes, which costs the scheduler a write. It
// needs the action read, and leaves out the jobs that the caller may not read.
func (c *Client) Executions(ctx context.Context, q Query) iter.Seq2[Execution, error] {
	return func(yield func(Execution, error) bool) {
		query := q.values()
		listed := 0
		for {
			var page pageJSON
			if err := c.newCall().do(ctx, get("/executions", query), &page); err != nil {
				yield(Execution{}, err)
				return
			}
			for _, x := range page.Items {
				listed++
				if !yield(x.execution(), nil) || listed == q.Limit {
					return
				}
			}
			if page.NextCursor == "" {
				return
			}
			query.Set("cursor", page.NextCursor)
			query.Del("sync")
		}
	}
}
