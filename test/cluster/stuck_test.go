package cluster

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// stuckMachines returns a function that makes the state machine of a node wait, until release is called.
func stuckMachines(t *testing.T) (stick func(node string), release func()) {
	var stuck atomic.Value
	var released atomic.Bool
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		onApply := c.OnApply
		c.OnApply = func(e *raftfsm.Effects) {
			for stuck.Load() == c.ID && !released.Load() {
				time.Sleep(time.Second)
			}
			onApply(e)
		}
	})
	return func(node string) { stuck.Store(node) }, func() {
		released.Store(true)
		time.Sleep(2 * time.Second)
	}
}

func TestStuckNodeStops(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			stick, release := stuckMachines(t)
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				defer release()
				probes := map[string]*chronos.Probes{"a": {}, "b": {}, "c": {}}
				f.Adjust = func(o *chronos.Options) { inMemory(o); o.Probes = probes[o.Node] }
				f.Open("a", "b", "c")
				for name := range probes {
					f.Run(name, "h")
				}
				f.MustPut(eachSecond)
				stuck := f.Leader()
				if role == "follower" {
					stuck = map[string]string{"a": "b", "b": "c", "c": "a"}[stuck]
				}
				stick(stuck)
				time.Sleep(45 * time.Second)
				for name, p := range probes {
					if isStuck := name == stuck; passes(p.Live) == isStuck || passes(p.Ready) == isStuck || strings.Contains(f.Log(name), "is stuck") != isStuck {
						t.Errorf("%s is stuck, and %s is live: %v, and has logged\n%s", stuck, name, passes(p.Live), f.Log(name))
					}
				}
				before := len(f.Starts())
				if time.Sleep(10 * time.Second); len(f.Starts()) < before+9 || f.Leader() == stuck {
					t.Errorf("%d starts in ten seconds, and %s leads", len(f.Starts())-before, f.Leader())
				}
				if err := f.EndRun(stuck); !errors.Is(err, chronos.ErrStopped) {
					t.Errorf("Run returns %v", err)
				}
			})
		})
	}
}

func TestStuckSingleNodeStops(t *testing.T) {
	stick, release := stuckMachines(t)
	var probes chronos.Probes
	rig.OnDisk(t, chronos.Options{Node: "alone", Probes: &probes}, func(r *rig.Node) {
		defer release()
		r.MustHandle(rig.Succeed)
		r.Start()
		r.MustPut(eachSecond)
		stick("alone")
		time.Sleep(35 * time.Second)
		live := httptest.NewRecorder()
		probes.Live(live, nil)
		if status := r.Status(); live.Code != http.StatusServiceUnavailable || status.Ready || !errors.Is(status.Err, chronos.ErrStopped) {
			t.Errorf("Live answers %d, and the status is %+v", live.Code, status)
		}
		if err := r.EndRun(); !errors.Is(err, chronos.ErrStopped) {
			t.Errorf("Run returns %v", err)
		}
		release()
		r.StopFor(time.Second)
		if r.MustGet(eachSecond.ID); r.Status().Recovered != "" {
			t.Errorf("the next start has repaired %s", r.Status().Recovered)
		}
	})
}
