package chronoshttp

import (
	"net/http"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

var eraseRoutes = []route{
	{
		method: "POST", path: base + "/groups:erase", action: ActionErase, name: "eraseGroup",
		doc:    "Cancel and remove the executions of one group in every job, with all their data; only if the program allows that",
		header: []param{headerRequestID}, body: apijson.Group{}, status: http.StatusOK, result: apijson.Changed{}, run: eraseGroup,
	},
	{
		method: "POST", path: base + "/jobs/{id}:erase", action: ActionErase, name: "eraseJob",
		doc:    "Delete a job, also one that was deleted before, with its history and versions; only if the program allows that",
		header: []param{headerMatch, headerRequestID}, status: http.StatusNoContent, run: eraseJob,
	},
}

// eraseGroup erases a group in all jobs. The group's name is in the body, because proxies log URLs.
func eraseGroup(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	var body apijson.Group
	if err := c.readBody(&body); err != nil {
		return err
	}
	var n int
	err := c.once(func() (err error) {
		n, err = c.sched().Erase(c.ctx, body.Group)
		return err
	})
	if err != nil {
		return err
	}
	return c.send(apijson.Changed{Count: n})
}

func eraseJob(c *call) error {
	if err := c.requireEnabled(); err != nil {
		return err
	}
	if err := c.once(func() error { return c.compareAndDelete(chronos.DeleteOptions{Erase: true}) }); err != nil {
		return err
	}
	return c.done()
}
