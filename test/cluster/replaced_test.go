package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// If the members took both processes for c, each could vote for another leader.
func TestRemovedNodeDoesNotReturnBesideItsNamesake(t *testing.T) {
	rig.PassesMinutes(t)
	for name, c := range map[string]struct{ ephemeral, byHand, restarts bool }{
		"with a disk":             {byHand: true},
		"started again":           {byHand: true, restarts: true},
		"ephemeral":               {ephemeral: true, byHand: true},
		"removed for its silence": {ephemeral: true},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				f.Adjust = func(o *chronos.Options) {
					if o.Cluster.Ephemeral = c.ephemeral; o.Node == "c2" {
						o.Node = "c"
					} else if o.Node != "c" {
						inMemory(o)
					}
				}
				f.Start("a", "b", "c")
				time.Sleep(time.Second)
				f.Net.Isolate("addr-c")
				f.List("c", false)
				time.Sleep(8 * time.Second)
				if c.byHand {
					if err := f.Nodes["a"].RemoveMember(t.Context(), "c"); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(5 * time.Second)
				f.Start("c2")
				time.Sleep(3 * time.Second)
				if c.restarts {
					f.Crash("c", "c2")
					if err := os.Remove(filepath.Join(f.Dir, "c2", "member-since")); err != nil { // its log says the same
						t.Error(err)
					}
					f.Start("c2")
				}
				f.Net.Join("addr-c")
				f.List("c", true)
				if c.restarts {
					wantNoStart(t, f, chronos.ErrConflict, "empty directory", "c")
				}
				for range 12 {
					time.Sleep(time.Second)
					if !f.Nodes["c2"].Status().Ready || !c.restarts && f.Nodes["c"].Status().Ready {
						t.Fatalf("the old process has taken the place of the new one:\n%s", f.Log("c2"))
					}
				}
				if !c.restarts {
					if err := f.EndRun("c"); !errors.Is(err, chronos.ErrStopped) || !strings.Contains(err.Error(), "empty directory") {
						t.Errorf("Run: %v", err)
					}
				}
				f.Crash("a") // now the vote of the new one is needed
				time.Sleep(3 * time.Second)
				if _, err := f.Nodes["c2"].Put(t.Context(), eachSecond); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
