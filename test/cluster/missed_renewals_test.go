package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// everySecond are jobs that are due each second, one so much after the other, and may
// overlap.
func everySecond(n int, apart time.Duration) (jobs []chronos.Job) {
	base := time.Now().Truncate(time.Second)
	for i := range n {
		every := chronos.Every(time.Second).Anchor(base.Add(time.Duration(i) * apart))
		jobs = append(jobs, chronos.Job{ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: every, Overlap: chronos.OverlapAllowAll})
	}
	return jobs
}

// A node falls silent. What is due from the third missing beat on goes to the others,
// in time: nobody waits for the lease. When it is back it gets work again.
func TestClusterSilentNode(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		const jobs = 24
		c.MustPut(everySecond(jobs, 0)...)
		time.Sleep(5*time.Second + 300*time.Millisecond)
		lead := c.Leader()
		silent := c.Names[slices.IndexFunc(c.Names, func(n string) bool { return n != lead })]
		cut := time.Now()
		c.Net.Isolate("addr-" + silent)
		time.Sleep(3 * time.Second)
		for _, m := range c.Nodes[lead].Status().Members {
			if m.Held != (m.Node == silent) || m.Expired {
				t.Errorf("after 3 s: %+v", m)
			}
		}
		time.Sleep(7 * time.Second)
		healed := time.Now()
		c.Net.Join("addr-" + silent)
		time.Sleep(10 * time.Second)
		lateness(c, t, cut, healed)
		byNode := map[string]int{}
		for _, s := range c.Starts() {
			if s.At.After(healed.Add(5 * time.Second)) {
				byNode[s.Node]++
			}
		}
		if byNode[silent] < jobs {
			t.Errorf("starts by node when %s was back: %v", silent, byNode)
		}
		for i := range jobs {
			c.WantComplete(lead, fmt.Sprintf("job-%d", i), cut.Truncate(time.Second), healed.Truncate(time.Second))
		}
	})
}

// A leader is cut off. The next one gives it nothing from the beginning, without waiting
// for beats to be missed: all that is due since begins as soon as there is a leader.
func TestClusterSilentLeader(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		jobs := testlong.Size(12, 48)
		c.MustPut(everySecond(jobs, time.Second/time.Duration(jobs))...)
		time.Sleep(5*time.Second + 300*time.Millisecond)
		lead := c.Leader()
		cut := time.Now()
		c.Net.Isolate("addr-" + lead)
		time.Sleep(8 * time.Second)
		c.Net.Join("addr-" + lead)
		time.Sleep(10 * time.Second)
		began := map[string]time.Duration{}
		for _, s := range c.Starts() {
			id := fmt.Sprint(s.Job, s.Due)
			if late, ok := began[id]; s.Due.After(cut) && s.Due.Before(cut.Add(8*time.Second)) && (!ok || s.At.Sub(s.Due) < late) {
				began[id] = s.At.Sub(s.Due)
			}
		}
		worst := time.Duration(0)
		for id, late := range began {
			if worst = max(worst, late); late > 1500*time.Millisecond {
				t.Errorf("%s began %v late", id, late)
			}
		}
		t.Logf("%d since the cut, the latest %v late", len(began), worst)
		for i := range jobs {
			c.WantComplete(c.Leader(), fmt.Sprintf("job-%d", i), cut, cut.Add(8*time.Second))
		}
		for _, m := range c.Nodes[c.Leader()].Status().Members {
			if m.Held {
				t.Errorf("it was back 10 s ago: %+v", m)
			}
		}
	})
}

// Who leads after the one that held a dead node does not take it back: there was no beat.
func TestClusterHeldStaysHeld(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	rig.InCluster(t, []string{"a", "b", "c", "d", "e"}, func(t *testing.T, c *rig.Cluster) {
		const jobs = 40
		c.MustPut(everySecond(jobs, 0)...)
		time.Sleep(5*time.Second + 300*time.Millisecond)
		dead := c.Leader()
		c.Net.Isolate("addr-" + dead)
		time.Sleep(2500 * time.Millisecond)
		c.Close(c.Leader()) // it hands over, within the lease of the dead one
		handed := time.Now()
		time.Sleep(700 * time.Millisecond)
		for _, m := range c.Nodes[c.Leader()].Status().Members {
			if m.Node == dead && !m.Held {
				t.Errorf("%s was taken back: %+v", dead, m)
			}
		}
		time.Sleep(10 * time.Second)
		for _, s := range c.Starts() {
			if late := s.At.Sub(s.Due); s.Due.After(handed.Add(time.Second)) && late > 500*time.Millisecond {
				t.Errorf("%s, due %v after the hand-over, began %v late", s.Job, s.Due.Sub(handed), late)
			}
		}
	})
}

// lateness checks how late what was due in a time began, by the first start of
// each: nothing later than two and a half beats, a look and the look-ahead after the
// beginning.
func lateness(c *rig.Cluster, t *testing.T, from, to time.Time) {
	t.Helper()
	first := map[string]rig.Start{}
	for _, s := range c.Starts() {
		id := fmt.Sprint(s.Job, s.Due)
		if old, ok := first[id]; !ok || s.At.Before(old.At) {
			first[id] = s
		}
	}
	var late []time.Duration
	for _, s := range first {
		if s.Due.Before(from) || s.Due.After(to) {
			continue
		}
		if d := s.At.Sub(s.Due); d > 100*time.Millisecond {
			late = append(late, d)
			if s.Due.Sub(from) > 2750*time.Millisecond {
				t.Errorf("%s, due %v after the cut, began %v late", s.Job, s.Due.Sub(from), d)
			}
		}
	}
	slices.Sort(late)
	if len(late) > 0 {
		t.Logf("%d began late, from %v to %v", len(late), late[0], late[len(late)-1])
	}
}
