package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func peersFile(c *rig.Cluster, names ...string) {
	c.T.Helper()
	var entries []string
	for _, name := range names {
		entries = append(entries, fmt.Sprintf(`{"node": %q, "addr": %q}`, name, "addr-"+name))
	}
	for _, name := range names {
		path := filepath.Join(c.Dir, name, "peers.json")
		if err := os.WriteFile(path, []byte("["+strings.Join(entries, ",\n")+"]\n"), 0o600); err != nil {
			c.T.Fatal(err)
		}
	}
}

// Two of three are lost while they run jobs. The survivor goes on alone with a
// peers file; what the dead ran is resolved after a lease, no instant is left out,
// and the dead are refused with their disks and join with empty ones.
func TestClusterRecoversFromLostMajority(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for i := range 6 {
			if _, err := c.Nodes["b"].Put(t.Context(), chronos.Job{ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
				t.Fatal(err)
			}
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		time.Sleep(4*time.Second + 100*time.Millisecond) // in the midst of it
		if err := c.Nodes["a"].Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.Kill("b", "c")
		if _, err := c.Nodes["a"].Put(t.Context(), chronos.Job{ID: "late", Handler: "h"}); !errors.Is(err, chronos.ErrNoLeader) {
			t.Errorf("a minority of one takes writes: %v", err)
		}
		_ = c.EndRun("a")
		if err := c.Nodes["a"].Close(); err != nil {
			t.Fatal(err)
		}
		peersFile(c, "a")
		c.Open("a")
		c.Run("a", "h")
		back := time.Now()
		time.Sleep(15 * time.Second)
		for i := range 6 {
			job := fmt.Sprintf("job-%d", i)
			c.WantComplete("a", job, begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
			if c.MostAtOnce(job) > 1 {
				t.Errorf("%s had %d live attempts", job, c.MostAtOnce(job))
			}
			for x := range openRows(t, c.Nodes["a"], job) {
				if x.Node != "a" && x.Node != "" {
					t.Errorf("%s is still %s's, %v after the recovery", x.ID, x.Node, time.Since(back))
				}
			}
		}
		o := c.Options("b")
		if s, err := rig.New(t, o); !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "recovered") {
			t.Errorf("the dead came back: %v, %v", s, err)
		}
		if err := os.RemoveAll(filepath.Join(c.Dir, "b")); err != nil {
			t.Fatal(err)
		}
		c.Names = []string{"a", "b", "d"}
		c.Open("b", "d")
		c.Run("b", "h")
		c.Run("d", "h")
		time.Sleep(5 * time.Second)
		voters := 0
		for _, m := range c.Nodes["d"].Status().Members {
			if m.Voter {
				voters++
			}
		}
		if voters != 3 {
			t.Errorf("members %+v", c.Nodes["d"].Status().Members)
		}
		c.Close(c.Leader())
		time.Sleep(5 * time.Second)
		for i := range 6 {
			job := fmt.Sprintf("job-%d", i)
			c.WantComplete(c.Leader(), job, begin, time.Now().Add(-3*time.Second).Truncate(time.Second))
			if c.MostAtOnce(job) > 1 {
				t.Errorf("%s had %d live attempts", job, c.MostAtOnce(job))
			}
		}
	})
}

// openRows walks the rows of a job that have not ended.
func openRows(t *testing.T, s *chronos.Scheduler, job string) func(yield func(chronos.Execution) bool) {
	return func(yield func(chronos.Execution) bool) {
		for x, err := range s.Executions(t.Context(), chronos.Query{Job: job}) {
			if err != nil {
				t.Fatal(err)
			}
			if x.EndedAt.IsZero() && !yield(x) {
				return
			}
		}
	}
}

// Two of five are left: both are given the file, and are a cluster of two.
func TestClusterRecoversTwoOfFive(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c", "d", "e"}, func(t *testing.T, c *rig.Cluster) {
		if _, err := c.Nodes["e"].Put(t.Context(), chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
			t.Fatal(err)
		}
		begin := time.Now().Truncate(time.Second).Add(time.Second)
		time.Sleep(3 * time.Second)
		for _, name := range []string{"a", "b"} {
			if err := c.Nodes[name].Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.Kill("c", "d", "e")
		for _, name := range []string{"a", "b"} {
			_ = c.EndRun(name)
			if err := c.Nodes[name].Close(); err != nil {
				t.Fatal(err)
			}
		}
		peersFile(c, "a", "b")
		c.Open("a", "b")
		c.Run("a", "h")
		c.Run("b", "h")
		time.Sleep(12 * time.Second)
		c.WantComplete("b", "job", begin, time.Now().Add(-2*time.Second).Truncate(time.Second))
		if c.MostAtOnce("job") > 1 {
			t.Errorf("%d live attempts", c.MostAtOnce("job"))
		}
		var survivors []string
		for change, err := range c.Nodes["b"].NotableChanges(t.Context(), chronos.NotableChangeQuery{Kinds: []chronos.ChangeKind{chronos.ChangeRecovered}}) {
			if err != nil {
				t.Fatal(err)
			}
			survivors = append(survivors, change.Nodes...)
		}
		rig.WantSame(t, "survivors in the changes", survivors, []string{"a", "b"})
	})
}

// A list that cannot be meant is an error that names the file and says what is
// wrong with it.
func TestClusterPeersFileRefused(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(time.Second)
		c.Close("a")
		path := filepath.Join(c.Dir, "a", "peers.json")
		for text, want := range map[string]string{
			`{}`:                                 "JSON list",
			`[{"node": "b", "addr": "addr-b"}]`:  "does not list this node",
			`[{"node": "a", "addr": "addr-a"}]`:  "is there and answers", // the others are alive
			`[{"node": "a", "address": "addr"}]`: "address",
		} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			_, err := rig.New(t, c.Options("a"))
			rig.WantField(t, err, path)
			if err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", text, err)
			}
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		c.Open("a")
		c.Run("a", "h")
	})
}
