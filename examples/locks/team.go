package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// node is one member of the cluster.
type node struct {
	name    string
	cable   *cable
	s       *chronos.Scheduler
	leading sync.WaitGroup
	resign  context.CancelFunc // ends lead; nil before start
	leadErr error              // how lead ended
}

type team []*node

// form makes a cluster of three. Locks need no Run: only jobs do.
func form(ctx context.Context, dir string) (team, error) {
	var t team
	var peers []chronos.Peer
	for _, name := range []string{"a", "b", "c"} {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, errors.Join(err, t.close())
		}
		t = append(t, &node{name: name, cable: &cable{Listener: l}})
		peers = append(peers, chronos.Peer{Node: name, Addr: l.Addr().String()})
	}
	var opening sync.WaitGroup // each waits for the others
	errs := make([]error, len(t))
	for i, n := range t {
		opening.Go(func() {
			n.s, errs[i] = chronos.New(chronos.Options{
				Dir: filepath.Join(dir, n.name), Node: n.name,
				Cluster: &chronos.Cluster{ID: "locks-example", Listener: n.cable, Dial: n.cable.dial, Peers: peers, Lease: 3 * time.Second},
				Logger:  slog.New(slog.DiscardHandler), // keeps the demo quiet; use a real logger in your program
			})
		})
	}
	opening.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

func (t team) node(name string) *node {
	for _, n := range t {
		if n.name == name {
			return n
		}
	}
	return nil
}

// close has all nodes resign first, so that none takes over the lock while the cluster loses its quorum.
func (t team) close() error {
	for _, n := range t {
		if n.resign != nil {
			n.resign()
		}
	}
	for _, n := range t {
		n.leading.Wait()
	}
	var errs []error
	for _, n := range t {
		errs = append(errs, n.close())
	}
	return errors.Join(errs...)
}

// start lets the node work whenever it has the lock, until it is closed.
func (n *node) start(ctx context.Context, books *ledger) {
	ctx, n.resign = context.WithCancel(context.WithoutCancel(ctx))
	n.leading.Go(func() { n.leadErr = lead(ctx, n.s, "books", books.work) })
}

// rejoin connects a node that was cut off, and waits until it has caught up with the others.
func (n *node) rejoin(ctx context.Context) error {
	n.cable.setCut(false)
	for {
		if err := n.s.Sync(ctx); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond) // it has not found the leader yet
	}
}

// close ends the work first, because Close releases the lock without waiting for its holder. It may
// be called more than once.
func (n *node) close() error {
	if n.s == nil {
		return n.cable.Close()
	}
	if n.resign != nil {
		n.resign()
	}
	n.leading.Wait()
	return errors.Join(n.leadErr, n.s.Close())
}

// cable is what connects a node to the others. It can be cut.
type cable struct {
	net.Listener

	mu    sync.Mutex
	isCut bool
	conns []net.Conn
}

func (c *cable) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		c.track(conn)
	}
	return conn, err
}

func (c *cable) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", addr)
	if err == nil {
		c.track(conn)
	}
	return conn, err
}

// track keeps a new connection for setCut to close. During a simulated failure, it closes it at once.
func (c *cable) track(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isCut {
		conn.Close()
		return
	}
	c.conns = append(c.conns, conn)
}

// setCut begins or ends a simulated network failure. Either way, it closes the open connections.
func (c *cable) setCut(isCut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isCut = isCut
	for _, conn := range c.conns {
		conn.Close()
	}
	c.conns = nil
}
