package faults

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// proxyNetwork carries the connections between the nodes of a cluster, each direction by
// itself, and can be cut as a network is: what was sent is not lost, and comes
// when the cut has healed, as TCP would have sent it again by then.
type proxyNetwork struct {
	mu        sync.Mutex
	changed   *sync.Cond
	cuts      map[direction]bool
	inFlight  map[direction]int // what is on its way
	closed    bool
	conns     map[net.Conn]direction
	listeners map[direction]net.Listener

	targets    map[string]string // addresses of the nodes
	goroutines sync.WaitGroup
}

// direction is a direction from one node to another.
type direction struct{ from, to string }

// newProxyNetwork starts a TCP proxy for each ordered pair of nodes, so that a test can cut each direction
// separately. proxyAddrs holds the address that one node must dial to reach the other.
func newProxyNetwork(t *testing.T, peers []chronos.Peer) (w *proxyNetwork, proxyAddrs map[direction]string, err error) {
	w = &proxyNetwork{
		cuts: map[direction]bool{}, inFlight: map[direction]int{}, conns: map[net.Conn]direction{},
		listeners: map[direction]net.Listener{}, targets: map[string]string{},
	}
	w.changed, proxyAddrs = sync.NewCond(&w.mu), map[direction]string{}
	for _, from := range peers {
		w.targets[from.Node] = from.Addr
	}
	for _, from := range peers {
		for _, to := range peers {
			if from == to {
				continue
			}
			dir := direction{from.Node, to.Node}
			if err := w.open(dir, testport.Addr(t)); err != nil { // refuse closes the port for a time
				return nil, nil, errors.Join(err, w.close())
			}
			proxyAddrs[dir] = w.listeners[dir].Addr().String()
		}
	}
	return w, proxyAddrs, nil
}

// open starts a TCP proxy at addr, through which node dir.from reaches node dir.to.
func (w *proxyNetwork) open(dir direction, addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	w.mu.Lock()
	w.listeners[dir] = l
	w.mu.Unlock()
	w.goroutines.Go(func() { w.accept(l, dir) })
	return nil
}

// refuse hangs up the connections of these directions and refuses new ones, as a proxy does that has
// no target. reopen ends that.
func (w *proxyNetwork) refuse(ways ...direction) (reopen func() error, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var errs []error
	for _, on := range ways {
		errs = append(errs, w.listeners[on].Close())
	}
	for conn, on := range w.conns {
		if slices.Contains(ways, on) {
			conn.Close()
		}
	}
	return func() error {
		var errs []error
		for _, on := range ways {
			errs = append(errs, w.open(on, w.listeners[on].Addr().String()))
		}
		return errors.Join(errs...)
	}, errors.Join(errs...)
}

// close closes all ports and connections.
func (w *proxyNetwork) close() error {
	w.mu.Lock()
	var errs []error
	for _, l := range w.listeners {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	w.closed = true
	for conn := range w.conns {
		conn.Close()
	}
	w.changed.Broadcast()
	w.mu.Unlock()
	w.goroutines.Wait()
	return errors.Join(errs...)
}

// setCuts blocks traffic in these directions between nodes, and unblocks all others. It waits for
// writes that are in flight, so no data passes there once it returns.
func (w *proxyNetwork) setCuts(dirs ...direction) {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cuts)
	for _, dir := range dirs {
		w.cuts[dir] = true
	}
	w.changed.Broadcast()
	for _, dir := range dirs {
		for w.inFlight[dir] > 0 && !w.closed {
			w.changed.Wait()
		}
	}
}

// accept proxies each connection that arrives at l to the node dir.to, until l is closed.
func (w *proxyNetwork) accept(l net.Listener, dir direction) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		w.goroutines.Go(func() { w.connectNodes(conn, dir) })
	}
}

// connectNodes proxies a connection from node dir.from to node dir.to, until both directions have
// ended. Like a TCP handshake, it first waits until the test's network is not cut in either
// direction.
func (w *proxyNetwork) connectNodes(caller net.Conn, dir direction) {
	defer caller.Close()
	back := direction{dir.to, dir.from}
	if !w.track(caller, dir) || !w.whenConnected(dir, nil) || !w.whenConnected(back, nil) {
		return
	}
	defer w.forgetConn(caller)
	target, err := net.Dial("tcp", w.targets[dir.to])
	if err != nil {
		return
	}
	defer target.Close()
	if !w.track(target, dir) {
		return
	}
	defer w.forgetConn(target)
	var both sync.WaitGroup
	both.Go(func() { w.copyData(dir, caller, target) })
	both.Go(func() { w.copyData(back, target, caller) })
	both.Wait()
}

// copyData forwards one direction of a proxied connection. While the test has cut that direction,
// it holds back both the data and the EOF. An EOF closes only the writing half of dst, so that
// replies still arrive.
func (w *proxyNetwork) copyData(dir direction, src, dst net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := src.Read(buf)
		passed := w.whenConnected(dir, func() error {
			_, err := dst.Write(buf[:n])
			return err
		})
		if err != nil || !passed {
			_ = dst.(*net.TCPConn).CloseWrite()
			if !errors.Is(err, io.EOF) {
				dst.Close()
			}
			return
		}
	}
}

// whenConnected blocks while the test has cut the network in a direction, and then calls send, unless
// that is nil. It counts the send as in flight, so that a new cut can wait for it. It returns false
// if send failed or the network is closed.
func (w *proxyNetwork) whenConnected(dir direction, send func() error) bool {
	w.mu.Lock()
	for w.cuts[dir] && !w.closed {
		w.changed.Wait()
	}
	closed := w.closed
	w.inFlight[dir]++
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		w.inFlight[dir]--
		w.changed.Broadcast()
		w.mu.Unlock()
	}()
	return !closed && (send == nil || send() == nil)
}

// track registers a connection, so that close and refuse can end it. It returns false after close.
func (w *proxyNetwork) track(conn net.Conn, on direction) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return false
	}
	w.conns[conn] = on
	return true
}

func (w *proxyNetwork) forgetConn(conn net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.conns, conn)
}
