package raftfsm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestIsPurgeDue(t *testing.T) {
	hour := func(h float64) time.Time { return time.Unix(1e9, 0).Add(time.Duration(h * float64(time.Hour))) }
	rounds := func(previous, newest float64) *store.ErasureRounds {
		return &store.ErasureRounds{PreviousClosedAt: hour(previous).UnixNano(), ClosesAt: hour(newest).UnixNano()}
	}
	first := &store.ErasureRounds{ClosesAt: hour(20).UnixNano()}
	for name, c := range map[string]struct {
		rounds        *store.ErasureRounds
		purgedAt, now time.Time
		want          bool
	}{
		"the first round is open":                    {first, time.Time{}, hour(19), false},
		"it has closed, and the delay is not over":   {first, time.Time{}, hour(21.1), false},
		"the delay is over":                          {first, time.Time{}, hour(21.2), true},
		"the node has purged since":                  {first, hour(21.2), hour(500), false},
		"it has purged within the grace":             {first, hour(20.1), hour(21.2), true},
		"a new round does not put the last one off":  {rounds(20, 40.5), hour(1), hour(21.2), true},
		"nor does it bring the next purge forward":   {rounds(20, 40.5), hour(21.2), hour(41), false},
		"a wrong clock has opened the round":         {rounds(20, 9_000), hour(21.2), hour(43), true},
		"which costs one purge a day, and not more":  {rounds(20, 9_000), hour(43), hour(62), false},
		"the node was away for more than two rounds": {rounds(100, 200), hour(1), hour(190), true},
	} {
		if got := isPurgeDue(c.rounds, c.purgedAt, c.now, time.Hour); got != c.want {
			t.Errorf("%s: due is %v", name, got)
		}
	}
}

func TestPurgesAreSpreadWithinADay(t *testing.T) {
	minutes := map[time.Duration]bool{}
	for i := range 20 {
		delay := purgeDelay(fmt.Sprint("web-", i))
		minutes[delay.Truncate(time.Minute)] = true
		if latest := time.Duration(command.ErasureRound) + purgeGrace + delay + purgeCheckEvery; delay < 0 || latest+3*purgeRetryAfter > 24*time.Hour {
			t.Errorf("node %d begins after %v", i, latest)
		}
	}
	if len(minutes) < 15 {
		t.Errorf("20 nodes begin in %d different minutes", len(minutes))
	}
}

// TestPurgeBesideWrites rebuilds the state from the new snapshots and log, which must have every acknowledged write.
func TestPurgeBesideWrites(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, t.TempDir())
	n := mustOpen(t, cfg)
	var writing sync.WaitGroup
	written, done := 0, make(chan struct{})
	writing.Go(func() {
		for ; ; written++ {
			select {
			case <-done:
				return
			case <-time.After(time.Millisecond):
			}
			put := &Put{Job: fmt.Sprint(written), Definition: &store.Definition{Handler: "h"}}
			if _, err := n.Propose(t.Context(), []*Command{{Now: 1, Body: &Command_Put{Put: put}}}); err != nil {
				t.Error(err)
			}
		}
	})
	eventually(t, func() bool { return n.st.Index() > 20 })
	err := n.purge(t.Context())
	first, _ := n.logs.FirstIndex()
	term, _ := n.logs.GetUint64([]byte("LastVoteTerm"))
	close(done)
	writing.Wait()
	if err != nil || first <= 20 || term != n.raft.CurrentTerm() {
		t.Fatalf("the log begins at %d, and has a vote in term %d: %v", first, term, err)
	}
	if err := errors.Join(n.st.Displaced(), n.Close(), os.RemoveAll(filepath.Join(cfg.Dir, "state"))); err != nil {
		t.Fatal(err)
	}
	err = mustOpen(t, cfg).st.View(func(r *store.Reader) error {
		for i := range written {
			if job, err := r.Job(fmt.Sprint(i)); job == nil {
				return errors.Join(fmt.Errorf("job %d of %d is lost", i, written), err)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// After a purge, a follower still has the entry that precedes the leader's next entry, even if the leader has to
// send that entry twice.
func TestPurgedFollowerTakesARepeatedEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		var loseAnswer atomic.Pointer[string] // of this node
		c.change = func(cfg *Config) {
			cfg.LogWrite = func() error {
				if name := loseAnswer.Load(); name != nil && *name == cfg.ID && loseAnswer.CompareAndSwap(name, nil) {
					c.wires.Isolate(c.addrs[cfg.ID])
				}
				return nil
			}
		}
		c.start("a", "b", "c")
		defer c.close()
		lead, name := c.nodes[c.leader()], c.other(c.leader())
		for i := range 2 { // the leader's log does not reach back to the beginning
			fill(t, lead, 100*i, 100*i+100)
			snapshotRPC(t, lead)
		}
		c.same()
		if err := c.nodes[name].purge(t.Context()); err != nil {
			t.Fatal(err)
		}
		loseAnswer.Store(&name)
		fill(t, lead, 200, 201)
		time.Sleep(testlong.Size(25*time.Second, time.Minute))
		c.wires.Join(c.addrs[name])
		time.Sleep(testlong.Size(25*time.Second, time.Minute))
		c.same()
	})
}

// A node that joins anew gets the log of a leader that may not have purged, whatever its own earlier files had.
func TestJoiningForgetsAnEarlierPurge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		defer c.close()
		c.same()
		name := c.other(c.leader())
		if err := c.nodes[name].dir.NotePurged(time.Now()); err != nil {
			t.Fatal(err)
		}
		c.stop(name)
		if _, err := store.QuarantineFiles(filepath.Join(c.dir, name), []string{logName, "snapshots", "state", "member-since"}, "", nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(leaseDefault)
		c.start(name)
		if at := c.nodes[name].dir.PurgedAt(); !at.IsZero() {
			t.Errorf("it has purged at %v", at)
		}
	})
}
