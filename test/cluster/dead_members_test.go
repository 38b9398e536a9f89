package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// voters lists who votes, as a node sees it.
func voters(s *chronos.Scheduler) (names []string) {
	for _, m := range s.Status().Members {
		if m.Voter {
			names = append(names, m.Node)
		}
	}
	return names
}

// Two of five die one after the other, and a worker: all are taken out, so that
// another one may die; three stay, whatever happens to them. No instant is lost.
func TestClusterRemovesTheDead(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c", "d", "e")
		defer c.CloseAll()
		c.Change = func(o *chronos.Options) { o.Cluster.RemoveDeadAfter = time.Minute }
		c.Open(c.Names...)
		c.Workers["w"] = true
		c.Names = append(c.Names, "w")
		c.Open("w")
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		jobs := testlong.Size(1, 3)
		for i := range jobs {
			job := chronos.Job{ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: chronos.Every(time.Second)}
			if _, err := c.Nodes["a"].Put(t.Context(), job); err != nil {
				t.Fatal(err)
			}
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		want := []string{"a", "b", "c", "d", "e"}
		for _, dead := range []string{c.Leader(), "w", "any"} {
			if dead == "any" {
				dead = slices.DeleteFunc(slices.Clone(want), func(name string) bool { return name == c.Leader() })[0]
			}
			c.Kill(dead)
			time.Sleep(50 * time.Second)
			if got := voters(c.LeaderNode()); !slices.Equal(got, want) {
				t.Errorf("voters before the time: %v, want %v", got, want)
			}
			time.Sleep(40 * time.Second)
			want = slices.DeleteFunc(want, func(name string) bool { return name == dead })
			if got := voters(c.LeaderNode()); !slices.Equal(got, want) {
				t.Errorf("%s died: voters %v, want %v", dead, got, want)
			}
		}
		c.Kill(slices.DeleteFunc(slices.Clone(want), func(name string) bool { return name == c.Leader() })[0])
		time.Sleep(testlong.Size(90*time.Second, 3*time.Minute))
		if got := voters(c.LeaderNode()); !slices.Equal(got, want) {
			t.Errorf("one of three died: voters %v, want %v", got, want)
		}
		for i := range jobs {
			job := fmt.Sprintf("job-%d", i)
			c.WantComplete(c.Leader(), job, begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
			if c.MostAtOnce(job) > 1 {
				t.Errorf("%s had %d live attempts", job, c.MostAtOnce(job))
			}
		}
	})
}

// Processes with names of their own come and go, killed or removed. When what they
// ran is resolved nothing is left of them, and their names can be used again.
func TestClusterForgetsTheRemoved(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		defer c.CloseAll()
		c.Change = func(o *chronos.Options) { o.Cluster.RemoveDeadAfter = time.Minute }
		c.Open("a", "b", "c")
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		if _, err := c.Nodes["a"].Put(t.Context(), chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
			t.Fatal(err)
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		pod := func(name string) {
			c.Workers[name], c.Names = true, []string{"a", "b", "c", name}
			c.Open(name)
			c.Run(name, "h")
		}
		for i := range testlong.Size(3, 6) {
			name := fmt.Sprintf("pod-%d", i%testlong.Size(2, 4))
			if err := os.RemoveAll(filepath.Join(c.Dir, name)); err != nil {
				t.Fatal(err)
			}
			pod(name)
			time.Sleep(3*time.Second + 100*time.Millisecond)
			if got := len(c.LeaderNode().Status().Members); got != 4 {
				t.Errorf("%d members: %+v", got, c.LeaderNode().Status().Members)
			}
			if i%2 == 0 {
				c.Kill(name)
				time.Sleep(90 * time.Second)
				continue
			}
			if err := c.LeaderNode().RemoveMember(t.Context(), name); err != nil {
				t.Fatal(err)
			}
			listed := func() bool {
				return slices.ContainsFunc(c.LeaderNode().Status().Members, func(m chronos.Member) bool { return m.Node == name && m.Removed })
			}
			if !listed() {
				t.Errorf("%s is not listed as removed while it may still run something", name)
			}
			c.Kill(name)
			time.Sleep(15 * time.Second)
			if listed() {
				t.Errorf("%s is still there: %+v", name, c.LeaderNode().Status().Members)
			}
		}
		if got := len(c.LeaderNode().Status().Members); got != 3 {
			t.Errorf("%d members are left: %+v", got, c.LeaderNode().Status().Members)
		}
		c.WantComplete(c.Leader(), "job", begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
		if c.MostAtOnce("job") > 1 {
			t.Errorf("%d live attempts", c.MostAtOnce("job"))
		}
	})
}
