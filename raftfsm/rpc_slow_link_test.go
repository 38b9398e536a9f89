package raftfsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// narrow is a connection that takes its time to send, once its network is slow.
type narrow struct {
	net.Conn
	slow *atomic.Bool
}

const narrowRate = 1_500_000 // bytes a second

// Write implements net.Conn.
func (c narrow) Write(b []byte) (int, error) {
	sent := 0
	for sent < len(b) {
		n := min(len(b)-sent, 20_000)
		if c.slow.Load() {
			time.Sleep(time.Duration(n) * time.Second / narrowRate)
		}
		k, err := c.Conn.Write(b[sent : sent+n])
		sent += k
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// narrowLinks makes all connections of a node narrow.
func narrowLinks(slow *atomic.Bool) func(*Config) {
	return func(cfg *Config) {
		dial := cfg.Cluster.Dial
		cfg.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			if err != nil {
				return nil, err
			}
			return narrow{conn, slow}, nil
		}
	}
}

// The most that a leader sends in one call takes at most the call's time at 160 KB a second.
func TestOneAppendFitsASlowLink(t *testing.T) {
	most := appendBytes + command.MaxBytes
	if needs := float64(most) / link.RaftTimeout.Seconds(); needs > 160e3 {
		t.Errorf("a follower needs %.0f bytes a second to catch up", needs)
	}
}

// A follower that is behind by more than a slow link carries within one call's
// time catches up all the same, in steps.
func TestClusterSlowLink(t *testing.T) {
	testlong.SkipUnlessAsked(t) // less than 20 MB would fit into one call
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		var slow atomic.Bool
		c.change = narrowLinks(&slow)
		c.start("a", "b", "c")
		defer c.close()
		behind := c.other(c.leader())
		c.stop(behind)
		for i := range 80 { // 20 MB
			big := put(fmt.Sprintf("job-%04d", i))
			big.GetPut().Definition.Payload = bytes.Repeat([]byte{byte(i)}, 250<<10)
			if _, err := c.nodes[c.leader()].Propose(t.Context(), []*Command{big}); err != nil {
				t.Fatal(err)
			}
		}
		slow.Store(true)
		begun := time.Now()
		c.start(behind)
		if took := time.Since(begun); took < 12*time.Second || took > 40*time.Second {
			t.Errorf("it was ready after %v", took)
		}
		slow.Store(false)
		c.same()
	})
}

// A follower catches up although the leader takes several snapshots while it sends one.
func TestClusterSnapshotSlowerThanLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		var slow atomic.Bool
		c.change = narrowLinks(&slow)
		c.start("a", "b", "c")
		defer c.close()
		behind := c.other(c.leader())
		c.stop(behind)
		leader := c.nodes[c.leader()]
		propose := func(cmd *Command) {
			if _, err := leader.Propose(t.Context(), []*Command{cmd}); err != nil {
				t.Error(err)
			}
		}
		random := rand.NewChaCha8([32]byte{})
		for i := range 8 { // 4 MB with the versions, which take three seconds
			big := put(fmt.Sprint("job-", i))
			big.GetPut().Definition.Payload = make([]byte, 250<<10)
			_, _ = random.Read(big.GetPut().Definition.Payload)
			propose(big)
		}
		outrun := func() {
			for range trailingLogs {
				propose(&Command{Body: &Command_Barrier{Barrier: &Barrier{}}})
			}
			if err := leader.Snapshot(); err != nil {
				t.Error(err)
			}
		}
		outrun()
		outrun()
		slow.Store(true)
		var caughtUp atomic.Bool
		var work sync.WaitGroup
		work.Go(func() {
			for ; !caughtUp.Load(); time.Sleep(time.Second) {
				outrun()
			}
		})
		func() {
			defer work.Wait()
			defer caughtUp.Store(true)
			c.start(behind)
		}()
		slow.Store(false)
		c.same()

		time.Sleep(time.Minute) // the leader keeps the entries for a follower at least so long
		outrun()
		outrun()
		first, _ := leader.logs.FirstIndex()
		if last, _ := leader.logs.LastIndex(); last-first > 2*trailingLogs {
			t.Errorf("the log still has the entries %d to %d", first, last)
		}
	})
}

// crawling is a connection that carries 10 KB a second. After cutAt bytes, if that is not 0, it breaks.
type crawling struct {
	net.Conn
	sent, cutAt int
}

// Write implements net.Conn.
func (c *crawling) Write(b []byte) (sent int, err error) {
	if len(b) < 1000 {
		return c.Conn.Write(b)
	}
	for part := range slices.Chunk(b, 1000) {
		time.Sleep(100 * time.Millisecond)
		if c.sent += len(part); c.cutAt > 0 && c.sent > c.cutAt {
			c.Close()
		}
		n, err := c.Conn.Write(part)
		if sent += n; err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// StartTimeout and Raft's deadline are both 10 s.
func TestJoinTakesAsLongAsItsData(t *testing.T) {
	for name, way := range map[string]struct {
		snapshot bool
		cutAt    int
	}{"entries": {}, "snapshot": {snapshot: true}, "snapshot that always breaks off": {snapshot: true, cutAt: 4000}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTrio(t, "a")
				c.change = func(cfg *Config) {
					dial := cfg.Cluster.Dial
					cfg.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) {
						conn, err := dial(ctx, to)
						return &crawling{Conn: conn, cutAt: way.cutAt}, err
					}
				}
				c.start("a")
				defer c.close()
				leader := c.nodes["a"]
				big := put("big")
				big.GetPut().Definition.Payload = make([]byte, 200<<10)
				_, _ = rand.NewChaCha8([32]byte{}).Read(big.GetPut().Definition.Payload)
				if _, err := leader.Propose(t.Context(), []*Command{big}); err != nil {
					t.Fatal(err)
				}
				for i := 0; way.snapshot && i < 2; i++ {
					for range trailingLogs {
						_ = leader.catchUp(t.Context())
					}
					if err := leader.Snapshot(); err != nil {
						t.Fatal(err)
					}
				}
				c.names = append(c.names, "b")
				c.addrs["b"] = "addr-b"
				began := time.Now()
				joined, err := OpenNode(c.config("b"))
				if err == nil {
					c.nodes["b"] = joined
					c.same()
				}
				if took := time.Since(began); errors.Is(err, ErrNoLeader) != (way.cutAt > 0) || took < 10*time.Second || took > 90*time.Second {
					t.Errorf("%v after %v", err, took)
				}
			})
		})
	}
}
