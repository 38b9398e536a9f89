package raftfsm

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// dropCounter is a log that counts the connections that were dropped for their silence.
type dropCounter struct{ atomic.Int32 }

func (d *dropCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "has stopped answering") {
		d.Add(1)
	}
	return len(line), nil
}

func (d *dropCounter) logger() *slog.Logger { return slog.New(slog.NewTextHandler(d, nil)) }

// A leader soon replaces a silent connection. Raft alone would wait ten seconds for each connection in its pool.
func TestSilentRaftStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.change = inMemory
		c.start("a", "b", "c")
		defer c.close()
		fill(t, c.nodes["a"], 0, 20)
		leader := c.leader()
		follower := c.other(leader)
		c.wires.Silence(c.addrs[leader], c.addrs[follower])
		fill(t, c.nodes[leader], 20, 21)
		time.Sleep(1500 * time.Millisecond)
		if jobs(t, c.nodes[follower]) != 21 {
			t.Error("the follower gets no entries")
		}
	})
}

// withSnapshotDue runs a test with a stopped follower that needs a snapshot of 4 MB.
func withSnapshotDue(t *testing.T, change func(*Config), test func(t *testing.T, c *trio, leader, behind string)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.change = func(cfg *Config) {
			cfg.StartTimeout = 5 * time.Minute
			change(cfg)
		}
		c.start("a", "b", "c")
		defer c.close()
		leader := c.leader()
		behind := c.other(leader)
		c.stop(behind)
		random := rand.NewChaCha8([32]byte{})
		for i := range 8 + 2*trailingLogs {
			cmd := barrier()
			if i < 8 {
				cmd = put(fmt.Sprint("job-", i))
				cmd.GetPut().Definition.Payload = make([]byte, 250<<10)
				_, _ = random.Read(cmd.GetPut().Definition.Payload)
			}
			_, err := c.nodes[leader].Propose(t.Context(), []*Command{cmd})
			if err == nil && i%trailingLogs == 7 && i > 7 {
				err = c.nodes[leader].Snapshot()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		test(t, c, leader, behind)
	})
}

// paced is a connection that calls a function before each write, with the address that was dialed and the number
// of bytes written so far. The number alone does not identify a snapshot, because the log is as large.
type paced struct {
	net.Conn
	before  func(to string, written int)
	to      string
	written int
}

func (p *paced) Write(b []byte) (int, error) {
	p.before(p.to, p.written)
	p.written += len(b)
	return p.Conn.Write(b)
}

func pacedLinks(before func(to string, written int)) func(*Config) {
	return func(cfg *Config) {
		dial := cfg.Cluster.Dial
		cfg.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			if err != nil {
				return nil, err
			}
			return &paced{Conn: conn, before: before, to: to}, nil
		}
	}
}

// A snapshot whose connection falls silent is soon sent again. Raft alone would wait 40 s for each megabyte on the
// leader, and without a limit on the follower.
func TestSilentSnapshotStream(t *testing.T) {
	t.Parallel()
	var halfway atomic.Pointer[func(to string)]
	withSnapshotDue(t, pacedLinks(func(to string, written int) {
		if f := halfway.Load(); f != nil && written > 1<<20 {
			(*f)(to)
		}
	}), func(t *testing.T, c *trio, leader, behind string) {
		silenced := false
		silence := sync.OnceFunc(func() {
			silenced = true
			c.wires.Silence(c.addrs[leader], c.addrs[behind])
		})
		silenceSnapshot := func(to string) {
			if to == c.addrs[behind] {
				silence()
			}
		}
		halfway.Store(&silenceSnapshot)
		began := time.Now()
		c.start(behind)
		if took := time.Since(began); !silenced || took > 25*time.Second {
			t.Errorf("it was ready after %v; silenced: %v", took, silenced)
		}
	})
}

func TestSlowSnapshotKeepsStream(t *testing.T) {
	t.Parallel()
	var slow atomic.Pointer[string] // an address
	var drops dropCounter
	withSnapshotDue(t, func(cfg *Config) {
		cfg.Logger = drops.logger()
		pacedLinks(func(to string, written int) {
			if addr := slow.Load(); addr != nil && *addr == to && written > 200<<10 && written < 1500<<10 {
				time.Sleep(8 * time.Second)
			}
		})(cfg)
	}, func(t *testing.T, c *trio, _, behind string) {
		addr := c.addrs[behind]
		slow.Store(&addr)
		began := time.Now()
		c.start(behind)
		slow.Store(nil)
		if took := time.Since(began); took < 30*time.Second || drops.Load() > 0 {
			t.Errorf("it was ready after %v, with %d dropped connections", took, drops.Load())
		}
	})
}

func TestSlowDiskKeepsRaftStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		var slow atomic.Pointer[string]
		var drops dropCounter
		c.change = func(cfg *Config) {
			node := cfg.ID
			cfg.Logger, cfg.LogWrite = drops.logger(), func() error {
				if name := slow.Load(); name != nil && *name == node {
					time.Sleep(2500 * time.Millisecond)
				}
				return nil
			}
		}
		c.start("a", "b", "c")
		defer c.close()
		follower := c.other(c.leader())
		slow.Store(&follower)
		fill(t, c.nodes[follower], 0, 3)
		slow.Store(nil)
		time.Sleep(20 * time.Second)
		if drops.Load() > 0 {
			t.Errorf("%d connections were dropped", drops.Load())
		}
	})
}
