package jobs

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// lagging lets tests hold up what a node hears from its state machine, as a slow disk does.
func lagging(t *testing.T) *atomic.Pointer[string] {
	var slow atomic.Pointer[string]
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		node, apply := c.ID, c.OnApply
		c.OnApply = func(e *raftfsm.Effects) {
			for p := slow.Load(); p != nil && *p == node; p = slow.Load() {
				time.Sleep(10 * time.Millisecond)
			}
			apply(e)
		}
	})
	return &slow
}

// A node that applies the log late, because its disk is slow, shows that it lives all
// the same, and is given work. When it goes on it hears first that it was to
// run a job, and then that the job was edited before that: it does not begin the old one.
func TestClusterEditUnheardOf(t *testing.T) {
	t.Parallel()
	for _, before := range []time.Duration{
		1800 * time.Millisecond, // all are assigned to it by then, for in 200 ms
		2200 * time.Millisecond, // their instant has passed
	} {
		t.Run(before.String(), func(t *testing.T) { editUnheardOf(t, before) })
	}
}

func editUnheardOf(t *testing.T, before time.Duration) {
	lags := lagging(t)
	labels := map[string]map[string]string{"a": {"is": "a"}, "b": {"is": "b"}, "c": {"is": "c"}}
	rig.InClusterWithLabels(t, labels, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		slow := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == c.Leader() })[0]
		on := c.Leader()
		job := func(i int, text string) chronos.Job {
			return chronos.Job{
				ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: chronos.Every(10 * time.Second), Description: text,
				Placement: chronos.Placement{Labels: map[string]string{"is": slow}}, Overlap: chronos.OverlapAllowAll,
			}
		}
		const jobs = 20
		put := func(text string) {
			for i := range jobs {
				if _, err := c.Nodes[on].Put(t.Context(), job(i, text)); err != nil {
					t.Fatal(err)
				}
			}
		}
		put("old")
		time.Sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(18 * time.Second)))
		lags.Store(&slow)
		time.Sleep(before)
		put("new")
		edited := time.Now()
		time.Sleep(4 * time.Second)
		lags.Store(nil)
		time.Sleep(26 * time.Second)
		ran := 0
		for i := range jobs {
			for x, err := range c.Nodes[on].Executions(t.Context(), chronos.Query{Job: fmt.Sprintf("job-%d", i)}) {
				if err != nil {
					t.Fatal(err)
				}
				for _, a := range x.Attempts {
					if a.Version == 1 && a.Started.After(edited) {
						t.Errorf("%s began %v after the edit: %+v", x.ID, a.Started.Sub(edited), a)
					}
					ran++
				}
			}
		}
		if ran < 2*jobs {
			t.Errorf("%d attempts", ran)
		}
	})
}
