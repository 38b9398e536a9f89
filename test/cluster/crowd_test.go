package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
)

// The leader goes in the middle of a crowd. Each due time has one record, and a handover misses none.
func TestLeaderGoesDuringCrowd(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	for name, c := range map[string]struct {
		end     func(c *rig.Cluster, leader string)
		misfire chronos.Misfire
	}{
		"handover": {(*rig.Cluster).Close, chronos.MisfireSkip},
		"kill":     {func(c *rig.Cluster, leader string) { c.Kill(leader) }, chronos.MisfireLatest},
	} {
		t.Run(name, func(t *testing.T) {
			var delay atomic.Int64
			rig.AdjustRaft(t, func(c *raftfsm.Config) {
				c.LogWrite = func() error {
					time.Sleep(time.Duration(delay.Load()))
					return nil
				}
			})
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, cl *rig.Cluster) {
				due := time.Now().Add(5 * time.Second).Truncate(time.Second)
				jobs := make([]chronos.Job, 4_000)
				for i := range jobs {
					jobs[i] = chronos.Job{ID: fmt.Sprint("customer/", i), Handler: "h", Schedule: chronos.Cron(due.UTC().Format("5 4 15 * * *")), Misfire: c.misfire}
				}
				cl.MustPut(jobs...)
				leader := cl.Leader()
				delay.Store(int64(170 * time.Millisecond))
				time.Sleep(time.Until(due.Add(1200 * time.Millisecond)))
				if started := len(cl.Starts()); started == 0 || started == len(jobs) {
					t.Fatalf("%d have started, which is not the middle", started)
				}
				c.end(cl, leader)
				delay.Store(0)
				time.Sleep(20 * time.Second)
				records := map[string]int{}
				for x, err := range cl.LeaderNode().Executions(t.Context(), chronos.Query{}) {
					if err != nil || x.Status != chronos.StatusSucceeded {
						t.Fatalf("%s: %s, %v", x.Job, rig.RecordText(x), err)
					}
					if records[x.Job]++; records[x.Job] > 1 {
						t.Fatalf("%s has two records", x.Job)
					}
				}
				if len(records) != len(jobs) {
					t.Errorf("%d of %d jobs have a record", len(records), len(jobs))
				}
			})
		})
	}
}
