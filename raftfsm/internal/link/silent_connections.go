package link

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/cpulag"
	"github.com/chronos-go/chronos/internal/base/sleep"
)

// A connection can die without a reset: a firewall forgets it, or the machine of the peer is gone. It still takes
// writes, on Linux for 15 minutes. Silence alone does not prove that a connection is dead, because a peer may be
// busy for minutes. So a node that waits for an answer checks whether the peer answers on a new connection, and
// drops the old connection only then. The checks use only questions that every release answers.

const (
	// slowestLink is the lowest speed that the watch assumes for a connection, in bytes a second.
	slowestLink = 64 << 10
	// unreachableMax is how long the watch keeps a silent connection while it cannot make a new connection to the
	// peer.
	unreachableMax = time.Minute
)

// errPeerBusy means that a new connection was made, and that its question still waits for its turn.
var errPeerBusy = errors.New("the peer is busy")

// SilenceWatch drops connections that this node has made, when they have stopped answering.
type SilenceWatch struct {
	// Lag lengthens all waits for other nodes. Replace it only before the first connection.
	Lag *cpulag.Meter

	timeout time.Duration // for each step of a check
	log     *slog.Logger

	mu    sync.Mutex
	conns map[*watchedConn]struct{}
}

// NewSilenceWatch returns a watch that waits for timeout before it checks a silent connection, and after each
// step of the check.
func NewSilenceWatch(timeout time.Duration, log *slog.Logger) *SilenceWatch {
	return &SilenceWatch{Lag: new(cpulag.Meter), timeout: timeout, log: log, conns: map[*watchedConn]struct{}{}}
}

// silenceCheck has the questions that distinguish a dead connection from a busy peer.
type silenceCheck struct {
	// ping asks something on the connection itself that even a busy peer answers at once. It may be nil.
	ping func()
	// probe returns nil if the peer answers on a new connection, and so could have answered on the old one. If
	// a busy peer delays it, it returns errPeerBusy after wait.
	probe func(ctx context.Context, wait time.Duration) error
}

// watchedConn is a connection whose user says which questions are open.
type watchedConn struct {
	net.Conn
	watch *SilenceWatch
	node  string
	check silenceCheck

	mu       sync.Mutex
	open     int64     // bytes of the questions without an answer
	since    time.Time // when the silence began
	timer    *time.Timer
	endCheck context.CancelFunc // nil unless a check runs
	closed   bool
}

// add begins to watch a connection to a node, until it is closed.
func (w *SilenceWatch) add(conn net.Conn, node string, check silenceCheck) *watchedConn {
	c := &watchedConn{Conn: conn, watch: w, node: node, check: check}
	c.timer = time.AfterFunc(time.Hour, c.checkIfSilent)
	c.timer.Stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conns[c] = struct{}{}
	return c
}

// drop closes a dead connection, and the idle ones to the same node. Those have probably died with it, and
// each would delay another question.
func (w *SilenceWatch) drop(dead *watchedConn) {
	w.log.Warn("chronos: a connection to another node has stopped answering; making a new one", "node", dead.node,
		"advice", "if this repeats, look for a firewall or NAT that drops connections")
	toClose := []*watchedConn{dead}
	w.mu.Lock()
	for c := range w.conns {
		if c.node == dead.node && c.isIdle() {
			toClose = append(toClose, c)
		}
	}
	w.mu.Unlock()
	for _, c := range toClose {
		c.Close()
	}
}

func (c *watchedConn) isIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open == 0
}

// asked notes that so many bytes of a question are about to be written.
func (c *watchedConn) asked(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == 0 {
		c.since = time.Now()
		c.timer.Reset(c.watch.timeout)
	}
	c.open += int64(bytes)
}

// noteProgress notes that the connection has taken a part of its only open question, so no answer is due yet.
func (c *watchedConn) noteProgress() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since = time.Now()
}

// answered notes that questions of so many bytes have their answer.
func (c *watchedConn) answered(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open -= min(bytes, c.open)
}

// Read implements net.Conn. Each byte shows that the connection is alive.
func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.since = time.Now()
		if c.endCheck != nil {
			c.endCheck()
		}
	}
	return n, err
}

// Close implements net.Conn.
func (c *watchedConn) Close() error {
	c.watch.mu.Lock()
	delete(c.watch.conns, c)
	c.watch.mu.Unlock()
	c.mu.Lock()
	c.closed = true
	if c.endCheck != nil {
		c.endCheck()
	}
	c.timer.Stop()
	c.mu.Unlock()
	return c.Conn.Close()
}

// checkIfSilent drops the connection if an answer is overdue and the connection is dead.
func (c *watchedConn) checkIfSilent() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if !c.beginCheck(cancel) {
		return
	}
	if c.isDead(ctx) {
		c.watch.drop(c)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endCheck = nil
	if !c.closed {
		c.timer.Reset(c.watch.timeout)
	}
}

// beginCheck reports whether an answer is overdue. If so, the connection calls end at its next sign of life. Large
// questions get more time, because they may still be on their way.
func (c *watchedConn) beginCheck(end context.CancelFunc) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == 0 || c.closed || c.endCheck != nil {
		return false
	}
	travel := min(time.Duration(c.open)*(time.Second/slowestLink), RaftTimeout)
	if left := c.watch.Lag.Stretch(c.watch.timeout) + travel - time.Since(c.since); left > 0 {
		c.timer.Reset(left)
		return false
	}
	c.endCheck = end
	return true
}

// isDead reports whether a silent connection is dead: the peer answers only on a new connection, or has been
// unreachable for unreachableMax. ctx ends at the connection's next sign of life.
func (c *watchedConn) isDead(ctx context.Context) bool {
	staysSilent := func() bool {
		_ = sleep.For(ctx, c.watch.Lag.Stretch(c.watch.timeout))
		return ctx.Err() == nil
	}
	if c.check.ping != nil {
		go c.check.ping() // its write may block until the connection is closed
		if !staysSilent() {
			return false
		}
	}
	wait := RaftTimeout
	reached := time.Now()
	for {
		err := c.check.probe(ctx, wait)
		if !staysSilent() { // the awaited answer may come just after the probe's answer
			return false
		}
		switch {
		case errors.Is(err, errPeerBusy):
			// Probe less and less often. The peer keeps the connection of each probe open until it has time to answer, and
			// accepts only a limited number.
			wait *= 2
			reached = time.Now()
		case err == nil, time.Since(reached) >= unreachableMax:
			return true
		}
	}
}
