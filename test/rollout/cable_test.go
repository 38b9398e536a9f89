//go:build campaign

package rollout

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// cable carries all connections of a process. They can go silent, as when a firewall forgets them: nothing arrives
// any more, and neither end is told.
type cable struct {
	net.Listener
	silenced atomic.Int64 // how often; a connection from before the last time is silent
	cut      atomic.Bool  // new connections are silent, too
}

// silence makes the present connections silent. If cut is true, so are new ones, until the next call.
func (c *cable) silence(cut bool) {
	c.cut.Store(cut)
	c.silenced.Add(1)
}

// Accept implements net.Listener.
func (c *cable) Accept() (net.Conn, error) { return c.wrap(c.Listener.Accept()) }

func (c *cable) dial(ctx context.Context, addr string) (net.Conn, error) {
	if c.cut.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return c.wrap(new(net.Dialer).DialContext(ctx, "tcp", addr))
}

func (c *cable) wrap(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return &wire{Conn: conn, cable: c, silenced: c.silenced.Load()}, nil
}

// wire is one connection of a cable.
type wire struct {
	net.Conn
	cable    *cable
	silenced int64
	closed   atomic.Bool
}

func (w *wire) isSilent() bool { return w.cable.cut.Load() || w.cable.silenced.Load() != w.silenced }

// Read implements net.Conn. On a silent wire, only a deadline or Close ends it.
func (w *wire) Read(b []byte) (int, error) {
	for !w.closed.Load() {
		n, err := w.Conn.Read(b)
		if !w.isSilent() || errors.Is(err, os.ErrDeadlineExceeded) && !w.closed.Load() {
			return n, err
		}
		if err != nil {
			time.Sleep(20 * time.Millisecond)
		}
	}
	return 0, net.ErrClosed
}

// Write implements net.Conn.
func (w *wire) Write(b []byte) (int, error) {
	if w.isSilent() && !w.closed.Load() {
		return len(b), nil
	}
	return w.Conn.Write(b)
}

// Close implements net.Conn. The socket of a silent wire stays open until the process ends.
func (w *wire) Close() error {
	if w.closed.Store(true); !w.isSilent() {
		return w.Conn.Close()
	}
	time.AfterFunc(time.Hour, func() { _ = w.Conn.Close() }) // keeps it from the garbage collector
	return w.SetDeadline(time.Now())
}
