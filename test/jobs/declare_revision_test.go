package jobs

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// release is what a program of some revision declares: its jobs say which one it was.
func release(revision uint64) []chronos.Job {
	shared := hourly("shared")
	shared.Description = fmt.Sprint("release ", revision)
	return []chronos.Job{shared, hourly(fmt.Sprint("only-in-", revision))}
}

func declareRelease(c *rig.Cluster, node string, revision uint64) chronos.Declared {
	c.T.Helper()
	jobs := release(revision)
	defer clear(jobs) // a program may reuse its list, although the scheduler may declare it again
	d, err := c.Nodes[node].DeclareWith(c.T.Context(), "app", jobs, chronos.DeclareOptions{Revision: revision})
	if err != nil {
		c.T.Fatalf("Declare on %s: %v", node, err)
	}
	return d
}

// restartRelease ends a node and starts it with the program of some revision.
func restartRelease(c *rig.Cluster, node string, revision uint64) chronos.Declared {
	c.T.Helper()
	c.Close(node)
	c.Open(node)
	d := declareRelease(c, node, revision)
	c.Run(node, "h")
	time.Sleep(time.Second) // it takes part
	return d
}

// wantRelease checks which release's jobs there are.
func wantRelease(c *rig.Cluster, revision uint64) {
	c.T.Helper()
	s := c.LeaderNode()
	if err := s.Sync(c.T.Context()); err != nil {
		c.T.Fatal(err)
	}
	var got []string
	for j, err := range s.Jobs(c.T.Context(), nil) {
		if err != nil {
			c.T.Fatal(err)
		}
		got = append(got, j.ID+" "+j.Description)
	}
	if want := fmt.Sprintf("only-in-%d , shared release %d", revision, revision); strings.Join(got, ", ") != want {
		c.T.Errorf("the jobs are %q, want %q", strings.Join(got, ", "), want)
	}
}

// syncLog is a log that several nodes write.
type syncLog struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *syncLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *syncLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), text)
}

// deployed is a cluster whose nodes all run the program of revision 41.
func deployed(t *testing.T, test func(c *rig.Cluster, log *syncLog)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log := &syncLog{}
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) {
			o.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelInfo}))
		}
		c.Open("a", "b", "c")
		for _, n := range c.Names {
			declareRelease(c, n, 41)
			c.Run(n, "h")
		}
		time.Sleep(time.Second)
		wantRelease(c, 41)
		test(c, log)
		c.CloseAll()
	})
}

// During a rolling deployment an old process that restarts does not bring the old jobs back.
// To go back to the older release works the same way: node by node.
func TestRollingDeploymentWithRevisions(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	deployed(t, func(c *rig.Cluster, log *syncLog) {
		restartRelease(c, "a", 42)
		wantRelease(c, 42)
		if d := restartRelease(c, "b", 41); d.HigherRevision != 42 || d.String() != "ignored: another node has declared revision 42" || len(d.Added)+len(d.Changed)+len(d.Removed) > 0 {
			t.Errorf("an old process: %+v", d)
		}
		if log.count("level=WARN msg=\"chronos: a live node has declared a higher revision") != 1 {
			t.Error("it is not logged once")
		}
		wantRelease(c, 42)
		restartRelease(c, "b", 42)
		restartRelease(c, "c", 42)
		time.Sleep(5 * time.Minute)
		wantRelease(c, 42)

		restartRelease(c, "a", 41)
		restartRelease(c, "b", 41)
		wantRelease(c, 42)
		if d := restartRelease(c, "c", 41); d.HigherRevision != 0 {
			t.Errorf("the last one: %+v", d)
		}
		wantRelease(c, 41)
	})
}

// A canary is taken away again. Nobody restarts, and the old release counts after a minute.
func TestRevisionCountsAgainWhenHigherOnesAreGone(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	for name, leave := range map[string]func(c *rig.Cluster, node string){
		"closed": func(c *rig.Cluster, node string) { c.Close(node) },
		"dead":   func(c *rig.Cluster, node string) { c.Net.Isolate("addr-" + node) },
	} {
		t.Run(name, func(t *testing.T) {
			deployed(t, func(c *rig.Cluster, log *syncLog) {
				restartRelease(c, "b", 42)
				wantRelease(c, 42)
				leave(c, "b")
				time.Sleep(30 * time.Second) // as a restart may take
				wantRelease(c, 42)
				time.Sleep(2 * time.Minute)
				wantRelease(c, 41)
				if n := log.count("no live node has a higher revision any more"); n == 0 || n > 2 {
					t.Errorf("%d nodes said that their revision counts again", n)
				}
			})
		})
	}
}

// Two releases that declare at the same moment end with the higher one.
func TestRevisionsDeclaredAtOnce(t *testing.T) {
	deployed(t, func(c *rig.Cluster, _ *syncLog) {
		for n := uint64(50); n < 70; n += 2 {
			var wg sync.WaitGroup
			for i, node := range c.Names {
				wg.Go(func() { declareRelease(c, node, n+uint64(i%2)) })
			}
			wg.Wait()
			wantRelease(c, n+1)
		}
	})
}
