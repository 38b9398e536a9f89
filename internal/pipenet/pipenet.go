// Package pipenet is a network in memory between the nodes of a test. It works
// on the fake clock of testing/synctest, which a real socket would stop. Its
// connections behave like TCP's: what is written is buffered, arrives in order
// and after the link's delay, and waits at a link that is cut until that is
// mended. They can be lost, and whole addresses can be cut off.
package pipenet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// Network connects addresses. The zero value is ready.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*listener
	isolated  map[string]bool // from Isolate until Join
	dead      map[string]bool // their processes have died
	links     map[way]*linkState
	conns     map[*conn]struct{}
}

// way is one direction of a link.
type way struct{ from, to string }

// linkState is how a way is when it is not as usual.
type linkState struct {
	cut      bool
	delay    time.Duration
	onlyData bool          // the delay does not apply to connecting
	mended   chan struct{} // closed when it is mended
}

var (
	errNobody = fmt.Errorf("pipenet: nobody listens there: %w", syscall.ECONNREFUSED)
	errClosed = fmt.Errorf("pipenet: the listener was closed: %w", syscall.ECONNREFUSED)
	errDead   = errors.New("pipenet: the process is dead")
	errReset  = errors.New("pipenet: connection reset")
)

// Listen returns a listener for an address. It replaces any earlier one, and undoes Die.
func (n *Network) Listen(addr string) net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{addr: address(addr), in: make(chan net.Conn), done: make(chan struct{})}
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	n.listeners[addr] = l
	delete(n.dead, addr)
	return l
}

// Dialer connects from an address to others. To and from an address that is cut
// off, and over a link that is cut in either direction, a call hangs until its
// context ends.
func (n *Network) Dialer(from string) func(ctx context.Context, to string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		if err := n.awaitRoundTrip(ctx, from, to); err != nil {
			return nil, err
		}
		n.mu.Lock()
		l := n.listeners[to]
		dead := n.dead[from]
		n.mu.Unlock()
		if dead {
			return nil, errDead
		}
		if l == nil {
			return nil, errNobody
		}
		c := n.connect(from, to)
		select {
		case l.in <- c.ends[1]:
			return c.ends[0], nil
		case <-l.done:
			n.forgetConn(c)
			return nil, errClosed
		case <-ctx.Done():
			n.forgetConn(c)
			return nil, ctx.Err()
		}
	}
}

// awaitRoundTrip simulates the handshake of a dial: it waits until neither direction of the link is
// cut, and then for the delays of both. If either address is isolated, it hangs until ctx ends.
func (n *Network) awaitRoundTrip(ctx context.Context, from, to string) error {
	for {
		n.mu.Lock()
		there := n.links[way{from, to}]
		back := n.links[way{to, from}]
		isolated := n.isolated[from] || n.isolated[to]
		roundTrip := there.lag() + back.lag()
		var mended chan struct{} // stays nil unless a direction is cut
		for _, s := range []*linkState{there, back} {
			if s != nil && s.cut {
				mended = s.mended
			}
		}
		n.mu.Unlock()
		switch {
		case isolated:
			<-ctx.Done()
			return ctx.Err()
		case mended == nil && roundTrip == 0:
			return nil
		case mended == nil:
			return sleep.For(ctx, roundTrip)
		}
		select {
		case <-mended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *linkState) lag() time.Duration {
	if s == nil || s.onlyData {
		return 0
	}
	return s.delay
}

// connect creates and registers a connection between two addresses. Each of its two directions
// (streams) inherits any cut or delay that the test has set for that link.
func (n *Network) connect(from, to string) *conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := newConn(n, from, to)
	for _, l := range c.streams {
		if s := n.links[l.way]; s != nil {
			l.cut = s.cut
			l.delay = s.delay
		}
	}
	if n.conns == nil {
		n.conns = map[*conn]struct{}{}
	}
	n.conns[c] = struct{}{}
	return c
}

func (n *Network) forgetConn(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// Isolate disconnects an address from the network until Join is called. Its open connections break,
// and dials to or from it hang.
func (n *Network) Isolate(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isolated == nil {
		n.isolated = map[string]bool{}
	}
	n.isolated[addr] = true
	n.reset(func(w way) bool { return w.from == addr || w.to == addr })
}

// Join undoes Isolate.
func (n *Network) Join(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.isolated, addr)
}

// Cut stops what is sent from one address to another, in this direction only.
// Connections stay: what is written to them waits, as TCP has it.
func (n *Network) Cut(from, to string) { n.change(from, to, func(s *linkState) { s.cut = true }) }

// Mend lets data flow again from one address to another, after Cut has blocked it. It wakes the
// dials that wait for this link.
func (n *Network) Mend(from, to string) {
	n.change(from, to, func(s *linkState) {
		if s.cut {
			close(s.mended)
			s.mended = make(chan struct{})
		}
		s.cut = false
	})
}

// Delay lets what is sent from now on from one address to another take d.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.change(from, to, func(s *linkState) {
		s.delay = d
		s.onlyData = false
	})
}

// DelayData is Delay for a process that reads late, on a machine that accepts connections at once.
func (n *Network) DelayData(from, to string, d time.Duration) {
	n.change(from, to, func(s *linkState) {
		s.delay = d
		s.onlyData = true
	})
}

// change changes the state of one direction of a link: whether it is cut, and its delay. That also
// applies to open connections.
func (n *Network) change(from, to string, how func(*linkState)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.links == nil {
		n.links = map[way]*linkState{}
	}
	s := n.links[way{from, to}]
	if s == nil {
		s = &linkState{mended: make(chan struct{})}
		n.links[way{from, to}] = s
	}
	how(s)
	for c := range n.conns {
		c.setLink(way{from, to}, s.cut, s.delay)
	}
}

// Break loses the connections between two addresses. New ones can be made.
func (n *Network) Break(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reset(func(w way) bool { return w == way{a, b} || w == way{b, a} })
}

// Silence makes the open connections that one address has made to another carry nothing any more, in both
// directions and without a reset, as when a firewall forgets them. New ones work.
func (n *Network) Silence(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.streams[0].way == (way{from, to}) {
			c.setLink(way{from, to}, true, 0)
			c.setLink(way{to, from}, true, 0)
			delete(n.conns, c) // so that nothing mends or resets it
		}
	}
}

// Drop closes the listener of an address and breaks its connections, as if its process had died.
func (n *Network) Drop(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l := n.listeners[addr]; l != nil {
		_ = l.Close()
		delete(n.listeners, addr)
	}
	n.reset(func(w way) bool { return w.from == addr || w.to == addr })
}

// Die simulates the death of the process at an address: it closes its listener and breaks its
// connections. Its goroutines may still run in the test, so their dials fail until Listen is called
// for the address again.
func (n *Network) Die(addr string) {
	n.Drop(addr)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.dead == nil {
		n.dead = map[string]bool{}
	}
	n.dead[addr] = true
}

// reset breaks each open connection for which matches, given its direction from dialer to listener,
// returns true. The caller holds n.mu.
func (n *Network) reset(matches func(way) bool) {
	for c := range n.conns {
		if matches(c.streams[0].way) {
			c.reset()
			delete(n.conns, c)
		}
	}
}

type listener struct {
	addr address
	in   chan net.Conn
	once sync.Once
	done chan struct{}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.in:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }

type address string

// Network implements net.Addr.
func (address) Network() string { return "pipe" }

// String implements net.Addr.
func (a address) String() string { return string(a) }
