//go:build campaign

package upgrade

import (
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

const items = 60

// bookItems triggers items in two groups that share one slot. Four are due every two seconds, so at each
// restart some wait for their time, and often others for their group or the slot.
func (c *cluster) bookItems() {
	c.t.Helper()
	job := chronos.Job{ID: "items", Handler: "work", Concurrency: chronos.Concurrency{Key: "items", Limit: 1}}
	c.put("a", job)
	now := time.Now()
	for i := range items {
		at := now.Add(time.Duration(i/4)*2*time.Second + time.Duration(i)*time.Millisecond)
		if _, err := c.ask("a", order{Op: "trigger", Job: job, Trigger: chronos.TriggerRequest{Group: fmt.Sprint(i % 2), At: at}}); err != nil {
			c.t.Fatal(err)
		}
	}
}

// checkItems checks that no item is lost, and that those before end have succeeded, in the order of their group.
func (c *cluster) checkItems(end time.Time) {
	c.t.Helper()
	rows := c.awaitLedger("a", "items", "the success of each item that was due", func(rows []chronos.Execution) bool {
		return len(rows) == items && !slices.ContainsFunc(rows, func(x chronos.Execution) bool {
			return x.Due.Before(end) && x.Status != chronos.StatusSucceeded
		})
	})
	ended := map[string]time.Time{}
	for _, x := range successes(rows) {
		if x.EndedAt.Before(ended[x.Group]) {
			c.t.Errorf("the item due %v has passed an earlier one of group %s", x.Due, x.Group)
		}
		ended[x.Group] = x.EndedAt
	}
}
