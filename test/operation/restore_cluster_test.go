package operation

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// many is a backup of so many jobs. Their payloads cannot be compressed, so that it takes many parts.
func many(r *rig.Node, n int) []byte {
	r.T.Helper()
	jobs := make([]chronos.Job, n)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprintf("job-%05d", i), Handler: "h", Schedule: chronos.Every(time.Hour), Payload: make([]byte, 2_500_000/n)}
		_, _ = rand.Read(jobs[i].Payload)
	}
	_, err := r.PutAll(r.Ctx, jobs)
	r.Must(err)
	var file bytes.Buffer
	r.Must(r.Backup(r.Ctx, &file))
	r.Stop()
	return file.Bytes()
}

// restoring runs a test with a backup and a new cluster of three, which runs.
func restoring(t *testing.T, backup func(r *rig.Node) []byte, test func(r *rig.Node, c *rig.Cluster, file []byte)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		file := backup(r)
		c := rig.NewCluster(r.T, "a", "b", "c")
		c.Open(c.Names...)
		for _, name := range c.Names {
			c.Run(name, "h", "slow", "long", "fail")
		}
		defer c.CloseAll()
		time.Sleep(2 * time.Second) // all have agreed on a feature level
		test(r, c, file)
	})
}

// wantEqual waits until all nodes have applied the same. Then the leader has compared their states.
func wantEqual(c *rig.Cluster) {
	c.T.Helper()
	for range 600 {
		var at []uint64
		for _, name := range c.Names {
			at = append(at, c.Nodes[name].Status().AppliedIndex)
		}
		if slices.Min(at) == slices.Max(at) {
			time.Sleep(2 * time.Second) // heartbeats carry the checksums
			for _, m := range c.LeaderNode().Status().Members {
				if m.Differs || m.AppliedIndex < at[0] {
					c.T.Errorf("after entry %d: %+v", at[0], m)
				}
			}
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.T.Error("the nodes do not come to the same entry")
}

func countJobs(c *rig.Cluster, name string) (n int) {
	for _, err := range c.Nodes[name].Jobs(c.T.Context(), nil) {
		if err != nil {
			c.T.Fatal(err)
		}
		n++
	}
	return n
}

// TestClusterRestore: any node may take the backup, all have the same bytes
// afterwards, each further instant runs once, and none of the past.
func TestClusterRestore(t *testing.T) {
	t.Parallel()
	later := func(r *rig.Node) []byte {
		file := backed(r)
		r.AdvanceTo("01:00:00")
		return file
	}
	restoring(t, later, func(r *rig.Node, c *rig.Cluster, file []byte) {
		t := r.T
		r.AdvanceTo("01:00:04")
		if err := c.Nodes[c.Follower()].Restore(t.Context(), bytes.NewReader(file)); err != nil {
			t.Fatal(err)
		}
		when := time.Now()
		wantEqual(c)
		for _, name := range c.Names {
			if err := c.Nodes[name].Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
			restored(t, c.Nodes[name], when)
		}
		time.Sleep(70 * time.Second)
		wantEqual(c)
		once := map[string]int{}
		for _, b := range c.Starts() {
			if !b.Due.After(when) {
				t.Errorf("%s ran, of the past: due %s", b.Job, rig.ClockText(b.Due))
			}
			if k := b.Job + rig.ClockText(b.Due); once[k] > 0 {
				t.Errorf("%s ran twice", k)
			} else {
				once[k]++
			}
		}
		for id, j := range zoo() {
			accounts(t, c.LeaderNode(), id, periodOf(j), time.Now())
		}
		if err := c.LeaderNode().Restore(t.Context(), bytes.NewReader(file)); !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("Restore once more: %v", err)
		}
		var again bytes.Buffer
		if err := c.Nodes[c.Follower()].Backup(t.Context(), &again); err != nil || again.Len() < len(file)/2 {
			t.Errorf("Backup of a follower: %v, %d bytes", err, again.Len())
		}
	})
}

// beginRestore calls Restore and returns when some of the backup has come in. It needs
// rig.SlowLog, or all of it may have.
func beginRestore(ctx context.Context, s *chronos.Scheduler, file []byte) (result chan error) {
	result = make(chan error, 1)
	before := s.Status().Records
	go func() { result <- s.Restore(ctx, bytes.NewReader(file)) }()
	for s.Status().Records < before+3 { // the note of the restore, a block, and the answer to its part
		time.Sleep(100 * time.Microsecond)
	}
	return result
}

// TestClusterRestoreLeaderDies: the leader is lost while a backup comes in by
// another node. The next one takes the rest.
func TestClusterRestoreLeaderDies(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	jobs := testlong.Size(50, 1000)
	restoring(t, func(r *rig.Node) []byte { return many(r, jobs) }, func(r *rig.Node, c *rig.Cluster, file []byte) {
		t := r.T
		leader := c.Leader()
		result := beginRestore(context.Background(), c.Nodes[c.Follower()], file)
		if _, err := c.Nodes[c.Follower()].Put(t.Context(), chronos.Job{ID: "other", Handler: "h"}); !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("Put while a backup comes in: %v", err)
		}
		if err := c.Nodes[leader].Backup(t.Context(), io.Discard); !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("Backup while another comes in: %v", err)
		}
		if err := c.Nodes[leader].Restore(t.Context(), bytes.NewReader(file)); !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("a second Restore while a backup comes in: %v", err)
		}
		c.Net.Isolate("addr-" + leader)
		if err := <-result; err != nil {
			t.Fatal(err)
		}
		c.Net.Join("addr-" + leader)
		time.Sleep(20 * time.Second)
		wantEqual(c)
		for _, name := range c.Names {
			if n := countJobs(c, name); n != jobs {
				t.Errorf("%s has %d jobs", name, n)
			}
		}
	})
}

// TestClusterRestoreCallerDies: the node that restores is lost in the middle. What
// it had brought is taken away, and another one may restore.
func TestClusterRestoreCallerDies(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	t.Run("leader", func(t *testing.T) { restoreLost(t, true) })
	t.Run("follower", func(t *testing.T) { restoreLost(t, false) })
}

func restoreLost(t *testing.T, leader bool) {
	rig.SlowLog(t)
	jobs := testlong.Size(50, 1000)
	restoring(t, func(r *rig.Node) []byte { return many(r, jobs) }, func(r *rig.Node, c *rig.Cluster, file []byte) {
		t := r.T
		caller, other := c.Leader(), c.Follower()
		if !leader {
			caller, other = other, caller
		}
		result := beginRestore(context.Background(), c.Nodes[caller], file)
		c.Net.Isolate("addr-" + caller)
		time.Sleep(20 * time.Second)
		if n := countJobs(c, other); n != 0 {
			t.Errorf("%d jobs are left of a restore that was given up", n)
		}
		if err := c.Nodes[other].Restore(t.Context(), bytes.NewReader(file)); err != nil {
			t.Error(err)
		}
		c.Net.Join("addr-" + caller)
		if err := <-result; err == nil {
			t.Error("the node that was lost says that it has restored")
		}
		time.Sleep(20 * time.Second)
		wantEqual(c)
		for _, name := range c.Names {
			if n := countJobs(c, name); n != jobs {
				t.Errorf("%s has %d jobs", name, n)
			}
		}
	})
}

// TestRestoreInterrupted: the process ends while a backup comes in. The next one
// has nothing, and may restore again.
func TestRestoreInterrupted(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		file := many(r, 1_000)
		r.Opts.InMemory, r.Opts.Dir = false, t.TempDir()
		r.Open()
		result := beginRestore(r.Ctx, r.Scheduler, file)
		r.Stop()
		if err := <-result; !errors.Is(err, chronos.ErrClosed) {
			t.Errorf("Restore of a scheduler that was closed: %v", err)
		}
		r.Must(os.MkdirAll(filepath.Join(r.Opts.Dir, "restore", "state"), 0o700)) // as a killed process leaves it
		r.Open()
		wantClean(r)
		for j := range r.Jobs(r.Ctx, nil) {
			t.Fatalf("%s is left of a restore that was interrupted", j.ID)
		}
		ctx, cancel := context.WithCancel(r.Ctx)
		result = beginRestore(ctx, r.Scheduler, file)
		cancel()
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("Restore with a context that ends: %v", err)
		}
		for j := range r.Jobs(r.Ctx, nil) {
			t.Fatalf("%s is left of a restore that was canceled", j.ID)
		}
		r.Must(r.Backup(r.Ctx, io.Discard)) // it is refused while a restore is under way
		r.Must(r.Restore(r.Ctx, bytes.NewReader(file)))
		n := 0
		for range r.Jobs(r.Ctx, nil) {
			n++
		}
		if n != 1_000 {
			t.Errorf("%d jobs", n)
		}
		wantClean(r)
	})
}
