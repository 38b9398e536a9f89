package agent

import (
	"errors"
	"net"
	"sync"
	"time"
)

// LingeringListener keeps a port open after its node has closed it. With fast takeover, the other nodes
// take a refused connection as proof that nothing runs here any more. So the port must not be closed
// while a handler runs. Once the node has closed the listener, each new connection ends at once.
type LingeringListener struct {
	net.Listener
	accepted             chan acceptance
	nodeStoppedAccepting chan struct{}
	closeOnce            sync.Once
	accepting            sync.WaitGroup
}

// acceptance is what Accept returns.
type acceptance struct {
	conn net.Conn
	err  error
}

// Linger begins to accept connections for a node. Call Release when the node's handlers have
// ended.
func Linger(l net.Listener) *LingeringListener {
	h := &LingeringListener{Listener: l, accepted: make(chan acceptance), nodeStoppedAccepting: make(chan struct{})}
	h.accepting.Go(h.acceptUntilReleased)
	return h
}

// Accept implements net.Listener.
func (h *LingeringListener) Accept() (net.Conn, error) {
	select {
	case a := <-h.accepted:
		return a.conn, a.err
	case <-h.nodeStoppedAccepting:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port stays open until Release.
func (h *LingeringListener) Close() error {
	h.closeOnce.Do(func() { close(h.nodeStoppedAccepting) })
	return nil
}

// Release closes the port.
func (h *LingeringListener) Release() error {
	h.Close()
	err := h.Listener.Close()
	h.accepting.Wait()
	return err
}

// ReleaseAfter closes the port once running, the number of running handlers, returns 0. Other nodes
// take a closed port as proof that nothing runs here. It waits in the background.
func (h *LingeringListener) ReleaseAfter(running func() int) {
	if running() == 0 {
		_ = h.Release()
		return
	}
	go func() {
		for running() > 0 {
			time.Sleep(acceptPause)
		}
		_ = h.Release()
	}()
}

// acceptPause is the time between two attempts to accept a connection if that fails.
const acceptPause = 50 * time.Millisecond

// acceptUntilReleased accepts connections until Release closes the port. It passes them to the node, or
// hangs up if the node has stopped accepting. The port stays open that long because other nodes take a
// closed port as proof that no handler runs here.
func (h *LingeringListener) acceptUntilReleased() {
	for {
		conn, err := h.Listener.Accept()
		nodeTookIt := h.passToNode(conn, err)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case nodeTookIt:
			continue
		case err != nil:
			time.Sleep(acceptPause)
		default:
			conn.Close()
		}
	}
}

// passToNode makes conn and err the result of the node's next call of Accept, and waits for that call.
// It returns false if the node has stopped accepting.
func (h *LingeringListener) passToNode(conn net.Conn, err error) bool {
	select {
	case h.accepted <- acceptance{conn, err}:
		return true
	case <-h.nodeStoppedAccepting:
		return false
	}
}
