package pipenet

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// window is how much may be on the way before a writer has to wait.
const window = 1 << 20

// conn is a connection: two streams, one for each direction, and two ends.
type conn struct {
	net     *Network
	mu      sync.Mutex
	changed *sync.Cond // whenever anything has changed
	streams [2]*stream
	ends    [2]*end
	broken  bool
}

// stream is one direction of a connection.
type stream struct {
	way
	cut         bool // the link is cut
	delay       time.Duration
	chunks      []chunk
	size        int
	ended       bool      // by its writer
	lastArrival time.Time // when the newest chunk, or the end, is there
}

type chunk struct {
	at time.Time // when it is there; zero: at once
	b  []byte
}

func newConn(n *Network, from, to string) *conn {
	c := &conn{net: n}
	c.changed = sync.NewCond(&c.mu)
	c.streams = [2]*stream{{way: way{from, to}}, {way: way{to, from}}}
	c.ends = [2]*end{{conn: c, out: c.streams[0], in: c.streams[1]}, {conn: c, out: c.streams[1], in: c.streams[0]}}
	return c
}

// setLink sets the delay of one direction of the connection, and whether its data is kept back
// because the link is cut.
func (c *conn) setLink(w way, cut bool, delay time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.streams {
		if l.way == w {
			l.cut = cut
			l.delay = delay
		}
	}
	c.changed.Broadcast()
}

func (c *conn) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.broken = true
	c.changed.Broadcast()
}

// wake lets everybody look again.
func (c *conn) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changed.Broadcast()
}

// scheduleArrival returns when data that is sent now arrives, and wakes the reader then. Data never
// overtakes earlier data.
func (c *conn) scheduleArrival(l *stream) time.Time {
	if l.delay == 0 && !l.lastArrival.After(time.Now()) {
		return time.Time{} // at once
	}
	at := time.Now().Add(l.delay)
	if at.Before(l.lastArrival) {
		at = l.lastArrival
	}
	l.lastArrival = at
	time.AfterFunc(time.Until(at), c.wake)
	return at
}

// arrived tells if something sent to be there at an instant is there.
func (l *stream) arrived(at time.Time) bool {
	return !l.cut && (at.IsZero() || !at.After(time.Now()))
}

// end is one of the two ends.
type end struct {
	conn          *conn
	in, out       *stream
	closed        bool
	readDeadline  deadline
	writeDeadline deadline
}

type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !d.at.After(time.Now()) }

// set replaces the deadline of a Read or Write, and wakes the caller when it has passed. The zero
// Time means none.
func (d *deadline) set(at time.Time, wake func()) {
	d.at = at
	if d.timer != nil {
		d.timer.Stop()
	}
	switch {
	case at.IsZero():
	case d.timer == nil:
		d.timer = time.AfterFunc(time.Until(at), wake)
	default:
		d.timer.Reset(time.Until(at))
	}
}

// Read implements net.Conn.
func (e *end) Read(b []byte) (int, error) {
	c := e.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case e.closed:
			return 0, net.ErrClosed
		case c.broken:
			return 0, errReset
		case e.readDeadline.passed():
			return 0, os.ErrDeadlineExceeded
		case len(e.in.chunks) > 0 && e.in.arrived(e.in.chunks[0].at):
			return e.readChunk(b), nil
		case len(e.in.chunks) == 0 && e.peerClosed():
			return 0, io.EOF
		case len(b) == 0:
			return 0, nil
		}
		c.changed.Wait()
	}
}

// readChunk moves bytes from the oldest unread write into b, and returns their number. If the
// buffer was full, it wakes the writer, which may be waiting for space.
func (e *end) readChunk(b []byte) int {
	first := &e.in.chunks[0]
	n := copy(b, first.b)
	first.b = first.b[n:]
	if len(first.b) == 0 {
		e.in.chunks = e.in.chunks[1:]
	}
	if e.in.size >= window {
		e.conn.changed.Broadcast()
	}
	e.in.size -= n
	return n
}

// peerClosed reports whether the Close of the other end has arrived.
func (e *end) peerClosed() bool { return e.in.ended && e.in.arrived(e.in.lastArrival) }

// Write implements net.Conn. It queues a copy of b, which the peer can read after the link's delay.
// It blocks while the queue is full.
func (e *end) Write(b []byte) (int, error) {
	c := e.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case e.closed:
			return 0, net.ErrClosed
		case c.broken, e.peerClosed():
			return 0, errReset
		case e.writeDeadline.passed():
			return 0, os.ErrDeadlineExceeded
		case e.out.size < window:
			e.out.chunks = append(e.out.chunks, chunk{at: c.scheduleArrival(e.out), b: append([]byte(nil), b...)})
			e.out.size += len(b)
			c.changed.Broadcast()
			return len(b), nil
		}
		c.changed.Wait()
	}
}

// Close implements net.Conn.
func (e *end) Close() error {
	c := e.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.closed {
		return nil
	}
	e.closed = true
	e.readDeadline.set(time.Time{}, nil)
	e.writeDeadline.set(time.Time{}, nil)
	c.scheduleArrival(e.out) // the EOF is delayed like data
	e.out.ended = true
	c.changed.Broadcast()
	if c.ends[0].closed && c.ends[1].closed {
		go c.net.forgetConn(c) // in a goroutine: the network must not be locked while c.mu is held
	}
	return nil
}

// LocalAddr implements net.Conn.
func (e *end) LocalAddr() net.Addr { return address(e.out.from) }

// RemoteAddr implements net.Conn.
func (e *end) RemoteAddr() net.Addr { return address(e.out.to) }

// SetDeadline implements net.Conn.
func (e *end) SetDeadline(t time.Time) error {
	_ = e.SetReadDeadline(t)
	return e.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (e *end) SetReadDeadline(t time.Time) error {
	e.conn.mu.Lock()
	defer e.conn.mu.Unlock()
	e.readDeadline.set(t, e.conn.wake)
	e.conn.changed.Broadcast()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (e *end) SetWriteDeadline(t time.Time) error {
	e.conn.mu.Lock()
	defer e.conn.mu.Unlock()
	e.writeDeadline.set(t, e.conn.wake)
	e.conn.changed.Broadcast()
	return nil
}
