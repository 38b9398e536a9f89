package chronosclient

import (
	"context"
	"errors"
	"net/http"
)

// Erase cancels and removes the executions of a group in every job, with all their data, as chronos.Scheduler.Erase does.
// It refuses an empty name, and needs chronoshttp.Config.AllowErase and the action erase for all jobs.
//
// It returns how many executions it has removed. If the request was repeated, the count lacks what the earlier
// requests have removed. After an error, call Erase again to remove the rest.
func (c *Client) Erase(ctx context.Context, group string) (int, error) {
	if err := checkName("group", group); err != nil {
		return 0, err
	}
	call := c.newCall()
	var erased countJSON
	err := call.do(ctx, request{method: http.MethodPost, path: "/groups:erase", body: groupBody(group), status: http.StatusOK}, &erased)
	if errors.Is(err, ErrNotFound) { // the caller must not conclude that the group has no data
		return 0, call.fail(invalid("Config.URL", "does not lead to the API"), nil)
	}
	if err != nil {
		return 0, err
	}
	return *erased.Count, nil
}

// eraseJob deletes a job with its history. It does not read the job first, because a deleted job can still have a history.
func (c *call) eraseJob(ctx context.Context, id string, version uint64) error {
	r := request{method: http.MethodPost, path: jobPath(id) + ":erase", status: http.StatusNoContent}
	if version != 0 {
		r.header = ifVersion(version)
	}
	err := c.do(ctx, r, nil)
	if errors.Is(err, ErrNotFound) && c.isUncertain() { // an earlier request of this call has erased it
		return nil
	}
	return err
}
