package operation

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// chorus is a cluster whose nodes write to one logbook.
func chorus(t *testing.T, names []string, test func(t *testing.T, c *rig.Cluster, j *logbook)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		j := &logbook{}
		c := rig.NewCluster(t, names...)
		c.Change = func(o *chronos.Options) { o.Logger = j.logger(o.Node) }
		c.Open(names...)
		for _, name := range names {
			runFailing(c, name)
		}
		defer c.CloseAll()
		test(t, c, j)
	})
}

// runFailing runs a node with handlers that fail, and that wait to be canceled.
func runFailing(c *rig.Cluster, name string) {
	c.T.Helper()
	s := c.Nodes[name]
	err := errors.Join(
		s.Handle("bad", func(context.Context, chronos.Execution) error { return rig.ErrBoom }),
		s.Handle("waits", func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return ctx.Err() }))
	if err != nil {
		c.T.Fatal(err)
	}
	c.Run(name)
}

// Whoever leads, dies, comes back or hands over: each failure is one line in the whole
// cluster.
func TestClusterLogsEachFailureOnce(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	names := []string{"a", "b", "c"}
	chorus(t, names, func(t *testing.T, c *rig.Cluster, j *logbook) {
		made := 0
		failSome := func() {
			for range 10 {
				id := fmt.Sprintf("bad-%d", made)
				made++
				if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: id, Handler: "bad"}); err != nil {
					t.Fatal(err)
				}
				if _, err := c.LeaderNode().Trigger(t.Context(), id, chronos.TriggerRequest{}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(20 * time.Second) // below 50 lines a minute
		}
		failSome()
		for range testlong.Size(1, 3) {
			leader := c.Leader()
			c.Kill(leader)
			failSome()
			c.Open(leader)
			runFailing(c, leader)
			failSome()
		}
		leader := c.Leader()
		c.Close(leader)
		failSome()
		c.Open(leader)
		runFailing(c, leader)
		time.Sleep(time.Minute)
		for i := range made {
			id := fmt.Sprintf("bad-%d", i)
			lines := j.about(id)
			if len(lines) != 2 || lines[0].message != "chronos: job created" || lines[1].message != "chronos: execution failed" {
				t.Errorf("%s has %d lines: %v", id, len(lines), lines)
			}
		}
	})
}

// An execution whose node died is one line, too, though that node cannot write it.
func TestClusterLogsALostExecutionOnce(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c"}
	chorus(t, names, func(t *testing.T, c *rig.Cluster, j *logbook) {
		for _, name := range names {
			job := chronos.Job{ID: "on-" + name, Handler: "waits", Delivery: chronos.AtMostOnce}
			if _, err := c.LeaderNode().Put(t.Context(), job); err != nil {
				t.Fatal(err)
			}
			if _, err := c.LeaderNode().Trigger(t.Context(), job.ID, chronos.TriggerRequest{}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		dead := c.Leader()
		c.Kill(dead)
		time.Sleep(time.Minute)
		c.Open(dead)
		runFailing(c, dead)
		time.Sleep(time.Minute)
		wantLines(t, withoutIDs(j.about("execution ")),
			"ERROR execution lost; it is not repeated attempts=1 error=the node stopped or was restarted before it could report job="+lostOn(j))
	})
}

func lostOn(j *logbook) string {
	for _, l := range j.about("execution lost") {
		return l.fields["job"].(string)
	}
	return "none"
}
