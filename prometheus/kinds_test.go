package chronosprom_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	chronosprom "github.com/chronos-go/chronos/prometheus"
)

// The second of two triggers waits four minutes for the first. That is lateness and backlog, whatever makes it wait.
func TestLatenessOfTriggers(t *testing.T) {
	for name, c := range map[string]struct {
		job     chronos.Job
		trigger chronos.TriggerRequest
		slots   int
		waiting string
	}{
		"capacity": {job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll}, slots: 1, waiting: "room"},
		"key":      {job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "k", Limit: 1}}, waiting: "key"},
		"rate":     {job: chronos.Job{TriggerOverlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "k", Rate: 1, Per: 4 * time.Minute}}, waiting: "key"},
		"group":    {trigger: chronos.TriggerRequest{Group: "g"}, waiting: "overlap"},
		"queue":    {job: chronos.Job{TriggerOverlap: chronos.OverlapQueue}, waiting: "overlap"},
		"buffer":   {job: chronos.Job{TriggerOverlap: chronos.OverlapBufferAll}, waiting: "overlap"},
		"parallel": {job: chronos.Job{Parallel: 1}, waiting: "room"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := open(t, chronosprom.Options{}, chronos.Options{Concurrency: c.slots})
				defer n.close()
				n.handle("export", rig.Busy(4*time.Minute))
				c.job.ID, c.job.Handler = "export", "export"
				n.put(c.job)
				n.run()
				if _, err := n.TriggerAll(t.Context(), "export", []chronos.TriggerRequest{c.trigger, c.trigger}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * time.Minute)
				labels := "{kind=export,waiting=" + c.waiting + "}"
				n.want(map[string]float64{"chronos_kind_backlog" + labels: 1, "chronos_kind_backlog_age_seconds" + labels: 180})
				time.Sleep(2 * time.Minute)
				if late := n.values()["chronos_attempt_lateness_seconds_sum{handler=export}"]; late < 239 || late > 241 {
					t.Errorf("the triggers were %v s late, want 240", late)
				}
			})
		})
	}
}
