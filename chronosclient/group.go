package chronosclient

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// CancelGroup cancels the executions of a group that are unfinished when the call begins. Waiting executions end at once,
// and running executions are asked to stop. It returns their number, which is too low if an answer was lost. It refuses
// an empty name, and needs the actions read and cancel. If the scheduler has the relay of an outbox, the group's committed
// rows become void, and count; that can include rows that are committed during the call.
//
// Items that are enqueued, replaced or redriven during the call stay, also if the client or a proxy repeats the request.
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
	var changed countJSON
	if call.hasOutbox { // its rows are in no list, and become items at any time
		if err := call.post(ctx, jobPath(job)+":cancel-group", groupBody(group), http.StatusOK, &changed); err != nil {
			return 0, err
		}
		return *changed.Count, nil
	}
	if len(newest.Items) == 0 { // a mistyped job must not look like an empty group
		return 0, call.do(ctx, get(jobPath(job), synced), nil)
	}
	// A trigger is due at the time of its call. This bound spares later triggers even if the scheduler cannot use call.position.
	upToNewest := url.Values{"job": {job}, "group": {group}, "to": {newest.Items[0].Due.Format(time.RFC3339Nano)}}
	if err := call.do(ctx, request{method: http.MethodPost, path: "/executions:cancel", query: upToNewest, status: http.StatusOK}, &changed); err != nil {
		return 0, err
	}
	return *changed.Count, nil
}

// EndGroup ends all that a job does for a group, such as a customer who leaves. It removes the group's schedule, cancels
// its unfinished executions, dismisses its failures and left-out runs, and ends its pause. History and keys stay. After an
// error, call it again. It refuses an empty name, and needs the actions cancel, redrive and resume.
func (c *Client) EndGroup(ctx context.Context, job, group string) error {
	if err := cmp.Or(checkJob("job", job), checkName("group", group)); err != nil {
		return err
	}
	return c.newCall().post(ctx, jobPath(job)+":end-group", groupBody(group), http.StatusNoContent, nil)
}

func groupBody(group string) []byte {
	body, _ := json.Marshal(map[string]string{"group": group}) // encoding a string cannot fail
	return body
}

// EndGroup is [Client.EndGroup] for this job.
func (j *TypedJob[T]) EndGroup(ctx context.Context, group string) error {
	return j.client.EndGroup(ctx, j.id, group)
}

// countJSON is the answer to a request that changes many executions.
type countJSON struct{ Count *int }

func (n countJSON) isComplete() bool { return n.Count != nil }
