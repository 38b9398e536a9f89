package chronosclient

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"
)

// CancelGroup cancels the executions of a group that are unfinished when the call begins. Waiting executions end at once,
// and running executions are asked to stop. It returns their number, which is too low if an answer was lost. It refuses
// an empty name, and needs the actions read and cancel.
//
// Items that are triggered, replaced or redriven during the call stay, also if the client or a proxy repeats the request.
func (c *Client) CancelGroup(ctx context.Context, job, group string) (int, error) {
	if err := cmp.Or(checkJob("job", job), checkName("group", group)); err != nil {
		return 0, err
	}
	call := c.newCall()
	var newest struct{ Items []struct{ Due time.Time } }
	unfinished := url.Values{"job": {job}, "group": {group}, "status": {"pending", "running"}, "limit": {"1"}, "sync": {"true"}}
	if err := call.do(ctx, get("/executions", unfinished), &newest); err != nil {
		return 0, err
	}
	if len(newest.Items) == 0 { // a mistyped job must not look like an empty group
		return 0, call.do(ctx, get(jobPath(job), synced), nil)
	}
	// A trigger is due at the time of its call. This bound spares later triggers even if the scheduler cannot use call.position.
	upToNewest := url.Values{"job": {job}, "group": {group}, "to": {newest.Items[0].Due.Format(time.RFC3339Nano)}}
	var changed countJSON
	if err := call.do(ctx, request{method: http.MethodPost, path: "/executions:cancel", query: upToNewest, status: http.StatusOK}, &changed); err != nil {
		return 0, err
	}
	return *changed.Count, nil
}

// countJSON is the answer to a request that changes many executions.
type countJSON struct{ Count *int }

func (n countJSON) isComplete() bool { return n.Count != nil }
