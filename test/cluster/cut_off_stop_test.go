package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestVoterThatReachesNobodyClosesSoon(t *testing.T) {
	for i, role := range []string{"leader", "follower"} {
		for since, limit := range map[time.Duration]time.Duration{0: time.Second, 6 * time.Second: 400 * time.Millisecond} {
			t.Run(fmt.Sprint(role, " after ", since), func(t *testing.T) {
				rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
					store := backup.Dir(t.TempDir())
					f.Adjust = func(o *chronos.Options) {
						inMemory(o)
						o.Cluster.Ephemeral = true
						o.Backups = &chronos.Backups{Store: store}
					}
					f.Start(numbered("n", 3)...)
					f.MustPut(chronos.Job{ID: "job", Handler: "h"})
					name := leaderFirst(f.Cluster, numbered("n", 3))[i]
					if _, err := f.Nodes[name].Lock(t.Context(), "lock"); err != nil {
						t.Fatal(err)
					}
					f.Net.Isolate("addr-" + name)
					time.Sleep(since)
					began := time.Now()
					f.Stop(name)
					t.Log("the stop took", time.Since(began))
					if time.Since(began) > limit {
						t.Errorf("that is more than %v:\n%s", limit, f.Log(name))
					}
					if files, err := backups.List(t.Context(), store); len(files) == 0 {
						t.Errorf("no last backup: %v", err)
					}
				})
			})
		}
	}
}
