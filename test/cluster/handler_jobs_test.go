package cluster

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/caution"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The HTTP API lets a caller name a handler only if they may use its job. A node that serves it need not have the handlers.
func TestEachNodeKnowsTheJobOfAHandler(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"web", "worker"}, func(t *testing.T, c *rig.Cluster) {
		worker := c.Nodes["worker"]
		nothing := func(context.Context, chronos.Execution, struct{}) error { return nil }
		chronos.Define(worker, chronos.Job{ID: "payroll"}, nothing)
		chronos.Define(worker, chronos.Job{ID: "bonus", Handler: "renamed"}, nothing)
		for _, name := range []string{"mail", "report", "export", "sync"} {
			if err := worker.Handle(name, rig.Succeed); err != nil {
				t.Fatal(err)
			}
		}
		c.MustPut(chronos.Job{ID: "report", Handler: "report"})
		if _, err := worker.Declare(t.Context(), "files", []chronos.Job{{ID: "digest", Handler: "mail"}, {ID: "export", Handler: "h"}, {ID: "sync", Handler: "sync"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		want := map[string]string{"payroll": "payroll", "renamed": "bonus", "h": "", "mail": "", "report": "", "export": "", "sync": "", "unknown": "unknown"}
		check := func(node string, search bool) {
			t.Helper()
			got := caution.JobsOfHandlers(t.Context(), c.Nodes[node], slices.Collect(maps.Keys(want)), search)
			if !maps.Equal(got, want) {
				t.Errorf("%s, with search %v: %v", node, search, got)
			}
		}
		check("worker", false)
		check("worker", true)
		want["sync"] = "sync" // only the worker knows that it comes from Handle
		check("web", true)
		want["renamed"] = ""
		check("web", false)
	})
}
