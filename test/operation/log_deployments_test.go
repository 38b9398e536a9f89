package operation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A job that is longer than the time between deployments never ends. The log says so, unless the job saves its work.
func TestLogWarnsOfEndlessInterruptions(t *testing.T) {
	t.Parallel()
	j := &logbook{}
	rig.OnDisk(t, chronos.Options{Logger: j.logger("local")}, func(r *rig.Node) {
		for _, id := range []string{"long", "saves", "saved-once"} {
			r.MustPut(chronos.Job{ID: id})
			r.MustTrigger(id, chronos.TriggerRequest{})
		}
		for range 4 {
			r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
				if x.Job == "saves" || x.Job == "saved-once" && x.Attempt == 1 {
					r.Must(chronos.Checkpoint(ctx, []byte("half")))
				}
				return rig.Busy(40*time.Second)(ctx, x)
			})
			r.Start()
			time.Sleep(30 * time.Second)
			r.StopFor(time.Second)
		}
		got := map[string]string{}
		for _, l := range j.about("execution is interrupted again and again") {
			got[fmt.Sprint(l.fields["job"])] += fmt.Sprint(l.level, " ", l.fields["attempt"], " ", l.fields["count"], " ", l.fields["duration"], ";")
			if !strings.Contains(l.message, "DrainTimeout") || !strings.Contains(l.message, "Checkpoint") {
				t.Errorf("no advice in %v", l)
			}
		}
		const want = "WARN 3 3 37s;WARN 4 4 37s;"
		if got["long"] != want || got["saved-once"] != want || got["saves"] != "" {
			t.Errorf("the log says %v", got)
		}
	})
}

// The node that declares says so, also if another leads.
func TestLogNamesWhoDeclares(t *testing.T) {
	t.Parallel()
	j := &logbook{}
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b")
		c.Change = func(o *chronos.Options) { o.Logger = j.logger(o.Node) }
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		node := c.Follower()
		for revision, ids := range [][]string{{"x", "y"}, {"x", "y"}, {"x", "z"}} {
			var jobs []chronos.Job
			for _, id := range ids {
				jobs = append(jobs, chronos.Job{ID: id, Handler: "h"})
			}
			if _, err := c.Nodes[node].DeclareWith(t.Context(), "billing", jobs, chronos.DeclareOptions{Revision: uint64(revision)}); err != nil {
				t.Fatal(err)
			}
		}
		wantLines(t, j.about("declared jobs"),
			"INFO declared jobs added=2 changed=0 node="+node+" owner=billing removed=0 unchanged=0",
			"INFO declared jobs added=1 changed=0 node="+node+" owner=billing removed=1 revision=2 unchanged=1")
	})
}
