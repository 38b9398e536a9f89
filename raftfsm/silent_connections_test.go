package raftfsm

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/raftfsm/mesh"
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

// asker is a client whose peer "b" answers like every release: up to questionsMax questions at a time, and
// those that it does not know at once. The body of any other says how long it takes.
type asker struct {
	*rpcClient
	wires pipenet.Network
	drops dropCounter
}

func withAsker(t *testing.T, test func(t *testing.T, a *asker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a := &asker{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		serve := func(_ string, conn net.Conn) {
			defer conn.Close()
			slots := make(chan struct{}, questionsMax)
			for f, err := readFrame(conn); err == nil; f, err = readFrame(conn) {
				slots <- struct{}{}
				go func() {
					takes, _ := time.ParseDuration(strings.TrimSpace(string(f.body)))
					select {
					case <-time.After(takes):
					case <-ctx.Done():
					}
					_, _ = conn.Write(frame{number: f.number, code: replyDone}.encode())
					<-slots
				}()
			}
		}
		open := func(node string) *mesh.Mesh {
			m := mesh.New(mesh.Config{
				Node: node, Listener: a.wires.Listen(node), Dial: a.wires.Dialer(node), Peers: map[string]string{"b": "b"}, Logger: a.drops.logger(),
			}, map[mesh.Kind]func(string, net.Conn){mesh.Commands: serve})
			m.Start()
			t.Cleanup(func() { m.Close() })
			return m
		}
		open("b")
		a.rpcClient = newRPCClient(open("a"), newSilenceWatch(500*time.Millisecond, a.drops.logger()))
		defer a.close()
		if err := a.question(t.Context(), "0s"); err != nil {
			t.Fatal(err)
		}
		test(t, a)
	})
}

func (a *asker) question(ctx context.Context, takes string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	_, _, err := a.ask(ctx, "b", askCommands, []byte(takes))
	return err
}

// wantDropped checks when a question on the silent connection fails, and that the next one succeeds.
func (a *asker) wantDropped(t *testing.T, body string, earliest, latest time.Duration) {
	t.Helper()
	began := time.Now()
	if err, took := a.question(t.Context(), body), time.Since(began); err == nil || took < earliest || took > latest {
		t.Errorf("the question ended after %v with %v", took, err)
	}
	a.wires.Mend("a", "b")
	if err := a.question(t.Context(), "0s"); err != nil || a.drops.Load() != 1 {
		t.Errorf("afterwards: %v, and %d lines in the log", err, a.drops.Load())
	}
}

func TestSilentCommandConnection(t *testing.T) {
	for name, test := range map[string]func(t *testing.T, a *asker){
		"is dropped": func(t *testing.T, a *asker) {
			time.Sleep(time.Minute)
			a.wires.Silence("a", "b")
			a.wantDropped(t, "0s", 1500*time.Millisecond, 2*time.Second)
		},
		"is dropped while the peer works on a question": func(t *testing.T, a *asker) {
			time.AfterFunc(5*time.Second, func() { a.wires.Silence("a", "b") })
			a.wantDropped(t, "1m", 5*time.Second, 7*time.Second)
		},
		"is dropped although callers give up early": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			for began := time.Now(); ; {
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				err := a.question(ctx, "0s")
				if cancel(); err == nil {
					return
				}
				if time.Since(began) > 2*time.Second {
					t.Fatal(err)
				}
			}
		},
		"is dropped soon after earlier large questions": func(t *testing.T, a *asker) {
			time.AfterFunc(time.Second, func() {
				_ = a.question(t.Context(), "0s"+strings.Repeat(" ", 1<<20))
				a.wires.Silence("a", "b")
			})
			a.wantDropped(t, "1m", time.Second, 3*time.Second)
		},
		"gets time for a large question": func(t *testing.T, a *asker) {
			time.Sleep(time.Minute)
			a.wires.Silence("a", "b")
			a.wantDropped(t, strings.Repeat(" ", 256<<10), 5*time.Second, 6*time.Second)
		},
		"gets limited time for a huge question": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			a.wantDropped(t, strings.Repeat(" ", 1000<<10), 10*time.Second, 12*time.Second)
		},
		"is dropped as soon as a partition ends": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			a.wires.Cut("a", "b")
			time.AfterFunc(20*time.Second, func() { a.wires.Mend("a", "b") })
			a.wantDropped(t, "0s", 20*time.Second, 22*time.Second)
		},
		"is dropped if the peer stays away": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			a.wires.Cut("a", "b")
			a.wantDropped(t, "0s", time.Minute, time.Minute+3*time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) { withAsker(t, test) })
	}
}

func TestSlowPeerKeepsCommandConnection(t *testing.T) {
	for name, prepare := range map[string]func(a *asker){
		"busy": func(*asker) {},
		"far":  func(a *asker) { a.wires.Delay("a", "b", 2*time.Second) },
		"frozen": func(a *asker) {
			a.wires.Cut("b", "a")
			time.AfterFunc(30*time.Second, func() { a.wires.Mend("b", "a") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAsker(t, func(t *testing.T, a *asker) {
				prepare(a)
				var asking sync.WaitGroup
				for range 3 * questionsMax {
					asking.Go(func() {
						if err := a.question(t.Context(), "90s"); err != nil {
							t.Error(err)
						}
					})
				}
				asking.Wait()
				if time.Sleep(2 * time.Minute); a.drops.Load() > 0 {
					t.Error("the connection was dropped")
				}
			})
		})
	}
}

// Raft's own limit is ten seconds for each connection in its pool.
func TestSilentRaftStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		defer c.close()
		fill(t, c.nodes["a"], 0, 20)
		leader := c.leader()
		follower := c.other(leader)
		c.wires.Silence(c.addrs[leader], c.addrs[follower])
		fill(t, c.nodes[leader], 20, 21)
		if time.Sleep(1500 * time.Millisecond); jobs(t, c.nodes[follower]) != 21 {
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

// paced is a connection that calls a function before each write, with the number of bytes written so far.
type paced struct {
	net.Conn
	before  func(written int)
	written int
}

func (p *paced) Write(b []byte) (int, error) {
	p.before(p.written)
	p.written += len(b)
	return p.Conn.Write(b)
}

func pacedLinks(before func(written int)) func(*Config) {
	return func(cfg *Config) {
		dial := cfg.Cluster.Dial
		cfg.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			if err != nil {
				return nil, err
			}
			return &paced{Conn: conn, before: before}, nil
		}
	}
}

// Raft's own limit is 40 s for each megabyte on the leader, and none on the follower.
func TestSilentSnapshotStream(t *testing.T) {
	t.Parallel()
	var halfway atomic.Pointer[func()]
	withSnapshotDue(t, pacedLinks(func(written int) {
		if f := halfway.Load(); f != nil && written > 1<<20 {
			(*f)()
		}
	}), func(t *testing.T, c *trio, leader, behind string) {
		silenced := false
		silence := sync.OnceFunc(func() {
			silenced = true
			c.wires.Silence(c.addrs[leader], c.addrs[behind])
		})
		halfway.Store(&silence)
		began := time.Now()
		c.start(behind)
		if took := time.Since(began); !silenced || took > 25*time.Second {
			t.Errorf("it was ready after %v; silenced: %v", took, silenced)
		}
	})
}

func TestSlowSnapshotKeepsStream(t *testing.T) {
	t.Parallel()
	var slow atomic.Bool
	var drops dropCounter
	withSnapshotDue(t, func(cfg *Config) {
		cfg.Logger = drops.logger()
		pacedLinks(func(written int) {
			if slow.Load() && written > 200<<10 && written < 1500<<10 {
				time.Sleep(8 * time.Second)
			}
		})(cfg)
	}, func(t *testing.T, c *trio, _, behind string) {
		slow.Store(true)
		began := time.Now()
		c.start(behind)
		slow.Store(false)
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
		if time.Sleep(20 * time.Second); drops.Load() > 0 {
			t.Errorf("%d connections were dropped", drops.Load())
		}
	})
}

// withStreams runs a test with a stream layer whose peers "b" and "c" serve each connection with serve.
func withStreams(t *testing.T, serve func(string, net.Conn), test func(t *testing.T, l *streamLayer, wires *pipenet.Network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var wires pipenet.Network
		log := slog.New(slog.DiscardHandler)
		l := newStreamLayer("a", time.Second, newSilenceWatch(500*time.Millisecond, log))
		for _, node := range []string{"c", "b", "a"} {
			l.mesh = mesh.New(mesh.Config{
				Node: node, Listener: wires.Listen(node), Dial: wires.Dialer(node), Peers: map[string]string{"b": "b", "c": "c"}, Logger: log,
			}, map[mesh.Kind]func(string, net.Conn){mesh.Raft: serve})
			l.mesh.Start()
			defer l.mesh.Close()
		}
		test(t, l, &wires)
	})
}

func mustDial(t *testing.T, l *streamLayer, node raft.ServerAddress) net.Conn {
	t.Helper()
	conn, err := l.Dial(node, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A follower loads a snapshot for an hour. It would close the oldest connection, that of the snapshot, for the 33rd.
func TestBusyRaftIsRarelyProbed(t *testing.T) {
	var conns atomic.Int32
	withStreams(t, func(_ string, conn net.Conn) {
		conns.Add(1)
		_, _ = io.Copy(io.Discard, conn)
	}, func(t *testing.T, l *streamLayer, _ *pipenet.Network) {
		conn := mustDial(t, l, "b")
		_, _ = io.WriteString(conn, "snapshot")
		time.Sleep(time.Hour)
		if _, err := io.WriteString(conn, "."); err != nil || conns.Load() < 5 || conns.Load() > 12 {
			t.Errorf("%v, after %d connections", err, conns.Load())
		}
		conn.Close()
		before := conns.Load()
		if time.Sleep(3 * time.Hour); conns.Load() != before || len(l.watch.conns) > 0 {
			t.Error("a closed connection is still watched")
		}
	})
}

func TestIdleStreamsGoWithADeadOne(t *testing.T) {
	withStreams(t, func(_ string, conn net.Conn) { _, _ = io.Copy(conn, conn) }, func(t *testing.T, l *streamLayer, wires *pipenet.Network) {
		dead, idle, toOther := mustDial(t, l, "b"), mustDial(t, l, "b"), mustDial(t, l, "c")
		wires.Silence("a", "b")
		inUse := mustDial(t, l, "b")
		_, _ = io.WriteString(dead, "?")
		time.Sleep(900 * time.Millisecond)
		_, _ = io.WriteString(inUse, "?")
		time.Sleep(200 * time.Millisecond)
		for i, conn := range []net.Conn{dead, idle, toOther, inUse} {
			if _, err := io.WriteString(conn, "?"); (err == nil) != (i >= 2) {
				t.Errorf("connection %d: %v", i, err)
			}
		}
	})
}

func TestIncomingStreamWaitsOnlyBetweenRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		go func() {
			_, _ = io.WriteString(far, "ab")
			_, _ = far.Read(make([]byte, 1))
			time.Sleep(time.Hour)
			_, _ = io.WriteString(far, "c")
		}()
		s, b, began := &incomingStream{Conn: near}, make([]byte, 1), time.Now()
		var err error
		for _, step := range []func([]byte) (int, error){s.Read, s.Read, s.Write, s.Read, s.Read} {
			if _, err = step(b); err != nil {
				break
			}
		}
		if took := time.Since(began); err == nil || took != time.Hour+10*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}
