package cluster

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// TestClusterPowerFailure: all nodes die at once while jobs are due every second that may run at most
// once, and come back in another order and one after the other. What was due since then starts, and
// is not given to a node that is not up yet: nothing ends as lost without having been started.
func TestClusterPowerFailure(t *testing.T) {
	t.Parallel()
	const jobs = 12
	for seed := range testlong.Size[uint64](1, 6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			synctest.Test(t, func(t *testing.T) {
				c := rig.NewCluster(t, "a", "b", "c")
				c.Open(c.Names...)
				defer c.CloseAll()
				for _, name := range c.Names {
					c.Run(name, "h")
				}
				for i := range jobs {
					policy := rig.Overlaps[i%len(rig.Overlaps)]
					c.MustPut(chronos.Job{ID: fmt.Sprint("job-", i), Handler: "h", Schedule: chronos.Every(time.Second), Delivery: chronos.AtMostOnce, Overlap: policy})
				}
				time.Sleep(4*time.Second + time.Duration(rnd.IntN(1000))*time.Millisecond)
				c.Kill(c.Names...)
				dead := time.Now()
				time.Sleep(time.Duration(rnd.IntN(3000)) * time.Millisecond)

				order := rnd.Perm(len(c.Names))
				first, last := []string{c.Names[order[0]], c.Names[order[1]]}, c.Names[order[2]]
				c.Open(first...)
				for _, name := range first {
					c.Run(name, "h")
				}
				time.Sleep(time.Duration(rnd.IntN(8000)) * time.Millisecond)
				c.Open(last)
				c.Run(last, "h")
				time.Sleep(10 * time.Second)

				began := map[string]bool{}
				for _, s := range c.Starts() {
					began[fmt.Sprint(s.Job, s.Due.UnixNano())] = true
				}
				for i := range jobs {
					job, since := fmt.Sprint("job-", i), 0
					for _, x := range c.Ledger(first[0], job) {
						if x.Status == chronos.StatusLost && !began[fmt.Sprint(job, x.Due.UnixNano())] && x.Due.After(dead.Add(time.Second)) {
							t.Errorf("%s, due %v after the failure, never began, and is lost", x.ID, x.Due.Sub(dead))
						}
						if x.Due.After(dead) && x.Status == chronos.StatusSucceeded {
							since++
						}
					}
					if since < 5 {
						t.Errorf("%s has run %d times since", job, since)
					}
				}
			})
		})
	}
}
