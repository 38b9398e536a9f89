package faults

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/chronos-go/chronos"
)

// wires carry the connections between the nodes of a cluster, each direction by
// itself, and can be cut as a network is: what was sent is not lost, and comes
// when the cut has healed, as TCP would have sent it again by then.
type wires struct {
	mu      sync.Mutex
	changed *sync.Cond
	cuts    map[way]bool
	passing map[way]int // what is on its way
	closed  bool
	ends    map[net.Conn]way
	ports   map[way]net.Listener

	targets map[string]string // addresses of the nodes
	owned   sync.WaitGroup
}

// way is a direction from one node to another.
type way struct{ from, to string }

// newWires opens a port for each direction between two nodes, so that a test can cut each of them.
func newWires(peers []chronos.Peer) (w *wires, via map[way]string, err error) {
	w = &wires{
		cuts: map[way]bool{}, passing: map[way]int{}, ends: map[net.Conn]way{},
		ports: map[way]net.Listener{}, targets: map[string]string{},
	}
	w.changed, via = sync.NewCond(&w.mu), map[way]string{}
	for _, from := range peers {
		w.targets[from.Node] = from.Addr
	}
	for _, from := range peers {
		for _, to := range peers {
			if from == to {
				continue
			}
			on := way{from.Node, to.Node}
			if err := w.open(on, "127.0.0.1:0"); err != nil {
				return nil, nil, errors.Join(err, w.close())
			}
			via[on] = w.ports[on].Addr().String()
		}
	}
	return w, via, nil
}

// open accepts connections of one direction at an address.
func (w *wires) open(on way, addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	w.mu.Lock()
	w.ports[on] = l
	w.mu.Unlock()
	w.owned.Go(func() { w.accept(l, on) })
	return nil
}

// refuse hangs up the connections of these directions and refuses new ones, as a proxy does that has
// no target. reopen ends that.
func (w *wires) refuse(ways ...way) (reopen func() error, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var errs []error
	for _, on := range ways {
		errs = append(errs, w.ports[on].Close())
	}
	for conn, on := range w.ends {
		if slices.Contains(ways, on) {
			conn.Close()
		}
	}
	return func() error {
		var errs []error
		for _, on := range ways {
			errs = append(errs, w.open(on, w.ports[on].Addr().String()))
		}
		return errors.Join(errs...)
	}, errors.Join(errs...)
}

// close closes all ports and connections.
func (w *wires) close() error {
	w.mu.Lock()
	var errs []error
	for _, l := range w.ports {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	w.closed = true
	for conn := range w.ends {
		conn.Close()
	}
	w.changed.Broadcast()
	w.mu.Unlock()
	w.owned.Wait()
	return errors.Join(errs...)
}

// setCuts cuts these directions, and no others. When it returns, no data passes there.
func (w *wires) setCuts(ways ...way) {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cuts)
	for _, one := range ways {
		w.cuts[one] = true
	}
	w.changed.Broadcast()
	for _, one := range ways {
		for w.passing[one] > 0 && !w.closed {
			w.changed.Wait()
		}
	}
}

func (w *wires) accept(l net.Listener, on way) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		w.owned.Go(func() { w.connectNodes(conn, on) })
	}
}

// connectNodes connects two nodes, and copies data in both directions until one of them hangs up.
func (w *wires) connectNodes(near net.Conn, on way) {
	defer near.Close()
	back := way{on.to, on.from}
	if !w.keep(near, on) || !w.passOrWait(on, nil) || !w.passOrWait(back, nil) {
		return
	}
	defer w.forget(near)
	far, err := net.Dial("tcp", w.targets[on.to])
	if err != nil {
		return
	}
	defer far.Close()
	if !w.keep(far, on) {
		return
	}
	defer w.forget(far)
	var both sync.WaitGroup
	both.Go(func() { w.copyData(on, near, far) })
	both.Go(func() { w.copyData(back, far, near) })
	both.Wait()
}

// copyData copies the data of one direction. While that is cut, it waits, also with the end of the
// connection.
func (w *wires) copyData(on way, from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		passed := w.passOrWait(on, func() error {
			_, err := to.Write(buf[:n])
			return err
		})
		if err != nil || !passed {
			_ = to.(*net.TCPConn).CloseWrite()
			if !errors.Is(err, io.EOF) {
				to.Close()
			}
			return
		}
	}
}

// passOrWait waits until a direction is not cut, and then calls do. A cut waits until do has
// returned. passOrWait returns false if do failed or the wires are closed.
func (w *wires) passOrWait(on way, do func() error) bool {
	w.mu.Lock()
	for w.cuts[on] && !w.closed {
		w.changed.Wait()
	}
	closed := w.closed
	w.passing[on]++
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		w.passing[on]--
		w.changed.Broadcast()
		w.mu.Unlock()
	}()
	return !closed && (do == nil || do() == nil)
}

// keep registers a connection, so that close and refuse can end it. It returns false after close.
func (w *wires) keep(conn net.Conn, on way) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return false
	}
	w.ends[conn] = on
	return true
}

func (w *wires) forget(conn net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.ends, conn)
}
