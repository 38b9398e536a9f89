package raftfsm

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// pulse has all nodes beat twice a second, and the leader commit something; the
// returned function ends it.
func (c *trio) pulse() (end func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	for name, n := range c.nodes {
		wg.Go(func() {
			for i := 0; ; i++ {
				ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
				_ = n.Beat(ctx, 1)
				if n.IsLeader() {
					_, _ = n.Propose(ctx, []*Command{put("pulse-" + name)})
				}
				cancel()
				select {
				case <-done:
					return
				case <-time.After(500 * time.Millisecond):
				}
			}
		})
	}
	return func() {
		close(done)
		wg.Wait()
	}
}

// corrupt changes a node's state beside the log, so that the state's own sum holds.
func corrupt(t *testing.T, n *Node) {
	t.Helper()
	synctest.Wait() // Apply is idle
	tx := n.st.Begin()
	defer tx.Discard()
	if err := tx.PutHeld("ghost", &store.Held{Node: "nobody", Token: 1}); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := n.st.Verify(t.Context()); err != nil {
		t.Fatalf("the node's own check found it: %v", err)
	}
}

// awaitStop waits some beats for a node to stop, and tells how long that took.
func awaitStop(n *Node, limit time.Duration) (took time.Duration, err error) {
	begun := time.Now()
	select {
	case <-n.Stopped():
	case <-time.After(limit):
	}
	return time.Since(begun), n.Err()
}

// One node's state is not that of the others, and its own checks do not find it: it
// stops within a few beats, whether it leads or not, leaves its directory
// behind at its next start, and is filled anew. The control does not compare, and
// does not find it.
func TestClusterDiverged(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ leads, worker, off bool }{
		"follower": {}, "leader": {leads: true}, "worker": {worker: true}, "control": {off: true},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.worker { // it is found in the same way as a follower
				testlong.SkipUnlessAsked(t)
			}
			synctest.Test(t, func(t *testing.T) {
				c := newTrio(t, "a", "b", "c")
				c.change = func(cfg *Config) { cfg.testIgnoresDivergence = tc.off }
				c.start("a", "b", "c")
				defer c.close()
				c.raise()
				victim := c.leader()
				switch {
				case tc.worker:
					victim, c.worker = "w", "w"
					c.addrs["w"] = "addr-w"
					c.names = append(c.names, "w")
					c.start("w")
				case !tc.leads:
					victim = c.other(victim)
				}
				fill(t, c.nodes["a"], 0, 20)
				c.divergeAndReturn(victim, tc.off)
			})
		})
	}
}

// raise has the cluster use all that this program knows; the root does so when the
// members have announced themselves.
func (c *trio) raise() {
	c.t.Helper()
	cmd := &Command{Now: time.Now().UnixNano(), Body: &Command_Raise{Raise: &Raise{Level: Level}}}
	if _, err := c.nodes[c.leader()].Propose(c.t.Context(), []*Command{cmd}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *trio) divergeAndReturn(victim string, off bool) {
	t, led := c.t, c.leader() == victim
	end := c.pulse()
	time.Sleep(3 * time.Second)
	corrupt(t, c.nodes[victim])
	took, err := awaitStop(c.nodes[victim], 20*time.Second)
	if off {
		if err != nil {
			t.Errorf("found without comparing: %v", err)
		}
		end()
		return
	}
	if !errors.Is(err, ErrDiverged) || !errors.Is(err, ErrStopped) || took > 3*time.Second {
		t.Errorf("stopped after %v: %v", took, err)
	}
	t.Logf("found after %v", took)
	time.Sleep(2 * time.Second)
	for name, n := range c.nodes {
		if name != victim && n.Err() != nil {
			t.Errorf("%s stopped as well: %v", name, n.Err())
		}
	}
	if !led && !c.nodes[c.leader()].Members()[victim].Differs {
		t.Error("the leader does not show it")
	}
	end()
	c.stop(victim)
	fill(t, c.nodes[c.leader()], 20, 30)
	time.Sleep(leaseDefault)
	c.start(victim)
	end = c.pulse()
	time.Sleep(3 * time.Second)
	end()
	c.same()
	if c.nodes[c.leader()].Members()[victim].Differs {
		t.Error("it still counts as different")
	}
	dir := filepath.Join(c.dir, victim)
	if _, err := os.Stat(filepath.Join(dir, "diverged")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the mark is still there: %v", err)
	}
	for _, name := range []string{"raft.db", "state", "WHY"} {
		if found, _ := filepath.Glob(filepath.Join(dir, "quarantine", "*", name)); len(found) != 1 {
			t.Errorf("%s in quarantine: %v", name, found)
		}
	}
}

// With two nodes nobody can say whose state is right: it is reported, and both go on.
func TestClusterTwoDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b")
		c.start("a", "b")
		defer c.close()
		c.raise()
		fill(t, c.nodes["a"], 0, 5)
		end := c.pulse()
		defer func() { end() }()
		time.Sleep(2 * time.Second)
		for _, name := range c.names {
			for of, m := range c.nodes[name].Members() {
				if m.Differs {
					t.Errorf("%s takes %s for different before it is", name, of)
				}
			}
		}
		lead := c.leader()
		odd := c.other(lead)
		corrupt(t, c.nodes[odd])
		time.Sleep(5 * time.Second)
		for _, name := range c.names {
			if m := c.nodes[name].Members()[odd]; !m.Differs {
				t.Errorf("%s does not know of it: %+v", name, m)
			}
			if err := c.nodes[name].Err(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// A majority is one of the voters and of those who spoke, and of three at least.
func TestMajority(t *testing.T) {
	three := map[string]bool{"a": true, "b": true, "c": true}
	five := map[string]bool{"a": true, "b": true, "c": true, "d": true, "e": true}
	one := map[string]bool{"a": true, "w": false, "x": false}
	for _, tc := range []struct {
		text    string
		sums    map[string]uint64
		members map[string]bool
		right   uint64
	}{
		{"all agree", map[string]uint64{"a": 1, "b": 1, "c": 1}, three, 1},
		{"one is odd", map[string]uint64{"a": 1, "b": 2, "c": 1}, three, 1},
		{"two have spoken", map[string]uint64{"a": 1, "b": 2}, three, 0},
		{"two that agree", map[string]uint64{"a": 1, "b": 1}, three, 0},
		{"three sums", map[string]uint64{"a": 1, "b": 2, "c": 3}, three, 0},
		{"two of five are no majority of the votes", map[string]uint64{"a": 1, "b": 1, "c": 2}, five, 0},
		{"three of five", map[string]uint64{"a": 1, "b": 1, "c": 2, "d": 1}, five, 1},
		{"two to two", map[string]uint64{"a": 1, "b": 1, "c": 2, "d": 2}, five, 0},
		{"a worker is odd", map[string]uint64{"a": 1, "w": 1, "x": 2}, one, 1},
		{"workers do not outvote", map[string]uint64{"a": 1, "w": 2, "x": 2}, one, 0},
	} {
		right, ok := majorityChecksum(tc.sums, tc.members)
		if right != tc.right || ok != (tc.right != 0) {
			t.Errorf("%s: %d, %v", tc.text, right, ok)
		}
	}
}

// However the log is cut into batches, each node has a commit that ends with every
// checkpoint, and the same sum there.
func TestCheckpoints(t *testing.T) {
	const entries = 3 * checkpointEvery
	data, err := command.Encode(&Batch{Commands: []*Command{put("job-0001")}})
	if err != nil {
		t.Fatal(err)
	}
	var logs []*raft.Log
	for i := range uint64(entries) {
		logs = append(logs, &raft.Log{Index: i + 1, Term: 1, Type: raft.LogCommand, Data: data})
	}
	var first *recentChecksums
	for _, batch := range []int{entries, 100, 7} {
		f := newFSM(memoryStore(t), Level, nil, slog.New(slog.DiscardHandler))
		f.checksums = newRecentChecksums(f.st.Applied())
		for i := 0; i < entries; i += batch {
			f.ApplyBatch(logs[i:min(i+batch, entries)])
		}
		if first == nil {
			first = f.checksums
		}
		for index := uint64(checkpointEvery); index <= entries; index += checkpointEvery {
			want, _ := first.sum(index)
			if got, known := f.checksums.sum(index); !known || got != want {
				t.Errorf("batches of %d: after entry %d: %x, known: %v, want %x", batch, index, got, known, want)
			}
		}
		if marks := f.checksums.newest(); marks[0].Index != entries {
			t.Errorf("batches of %d: newest %v", batch, marks)
		}
	}
	if _, known := first.sum(100); known {
		t.Error("one batch is one commit but for checkpoints")
	}
}

// recentChecksums remembers the newest commits, finds them by entry, and forgets all of a
// state that was replaced.
func TestTrail(t *testing.T) {
	tr := newRecentChecksums(&store.Applied{})
	for i := uint64(1); i <= checksumsKept+1000; i++ {
		tr.add(&store.Applied{Index: 2 * i, Digest: i})
	}
	last := uint64(2 * (checksumsKept + 1000))
	for _, tc := range []struct {
		index uint64
		known bool
	}{{last, true}, {last - 1, false}, {last - 2, true}, {last + 2, false}, {2002, true}, {2000, false}, {0, false}} {
		sum, known := tr.sum(tc.index)
		if known != tc.known || known && sum != sumOf(&store.Applied{Index: tc.index, Digest: tc.index / 2}) {
			t.Errorf("entry %d: %x, known: %v", tc.index, sum, known)
		}
	}
	if marks := tr.newest(); len(marks) != 2 || marks[0].Index != last || marks[1].Index%checkpointEvery != 0 {
		t.Errorf("newest %v", marks)
	}
	for _, tc := range [][2]uint64{{last, 0}, {last + 5, 0}, {last - 10, 10}, {0, last}} {
		if entries, _ := tr.lagOf(tc[0]); entries != tc[1] {
			t.Errorf("who has applied %d is behind by %d, not by %d", tc[0], entries, tc[1])
		}
	}
	tr.restart(&store.Applied{Index: 7})
	if _, known := tr.sum(last); known || len(tr.newest()) != 1 || tr.newest()[0].Index != 7 {
		t.Errorf("after a restart %v", tr.newest())
	}
}
