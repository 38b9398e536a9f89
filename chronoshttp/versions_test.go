package chronoshttp

import (
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestDiffAndRollbackDoNoMoreThanNeeded(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.change("job", 100)
		if list, diff := r.allocations("/jobs/job:versions?limit=1"), r.allocations("/jobs/job:diff?from=99&to=100"); diff > 1.5*list {
			t.Errorf("a list of all versions allocates %v times, and a diff %v times", list, diff)
		}
		before := r.s.Status().AppliedIndex
		r.call("POST", base+"/jobs/job:rollback", `{"version": 1}`).want(http.StatusOK)
		equal(t, "log entries", r.s.Status().AppliedIndex-before, 1)
	})
}

func TestRollbackToVersionThatTheNodeLacks(t *testing.T) {
	testrig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *testrig.Cluster) {
		follower := c.Follower()
		r := on(t, c.Nodes[follower], allowing(func(a Access) bool { return a.Definition == nil || a.Definition.Description == "first" }))
		c.Net.Delay("addr-"+c.Leader(), "addr-"+follower, 100*time.Millisecond)
		leader := on(t, c.LeaderNode(), anybody)
		leader.put(chronos.Job{ID: "job", Description: "first"})
		leader.put(chronos.Job{ID: "job", Description: "second"})
		r.get(base + "/jobs/job:versions").want(http.StatusNotFound)
		equal(t, "description", decode[apijson.Job](r.call("POST", base+"/jobs/job:rollback", `{"version": 1}`).want(http.StatusOK)).Definition.Description, "first")
		r.call("POST", base+"/jobs/job:rollback", `{"version": 9}`).want(http.StatusNotFound)
	})
}
