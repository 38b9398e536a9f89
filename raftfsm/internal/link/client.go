package link

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Client asks questions of other nodes. It connects to each of them when needed.
type Client struct {
	mesh  *mesh.Mesh
	watch *SilenceWatch

	mu     sync.Mutex
	conns  map[string]*clientConn
	closed bool
	tasks  sync.WaitGroup
}

// clientConn is the connection to one node. Questions share it, and each waits for its own answer.
type clientConn struct {
	conn    *watchedConn
	sending chan struct{} // held while a question is written
	// slots has an element for each open question, also if nobody waits for its answer any more. It leaves
	// one of the peer's QuestionsMax free, so that a busy peer still answers a ping.
	slots chan struct{}

	mu      sync.Mutex
	next    uint64
	waiting map[uint64]openQuestion
	broken  chan struct{} // closed when the connection has ended
}

// openQuestion is a question without an answer.
type openQuestion struct {
	size   int
	answer chan Frame
}

// NewClient returns a client that connects through m. watch drops the connections that stop answering.
func NewClient(m *mesh.Mesh, watch *SilenceWatch) *Client {
	return &Client{mesh: m, watch: watch, conns: map[string]*clientConn{}}
}

// ErrClosed means that the client was closed, which a node does when it closes.
var ErrClosed = errors.New("node is closed")

var errConnLost = errors.New("the connection ended before the answer came")

// Ask sends a question to a node and waits for the answer. sent reports whether the question
// may have arrived.
func (client *Client) Ask(ctx context.Context, node string, code byte, body []byte) (answer Frame, sent bool, err error) {
	c, err := client.connTo(ctx, node)
	if err != nil {
		return Frame{}, false, err
	}
	if err := c.acquire(ctx, c.slots); err != nil {
		return Frame{}, false, err
	}
	if err := c.acquire(ctx, c.sending); err != nil {
		<-c.slots
		return Frame{}, false, err
	}
	number, ch := c.begin(frameHeader + len(body))
	if ch == nil {
		return Frame{}, false, errConnLost
	}
	if err := c.send(ctx, Frame{Number: number, Code: code, Body: body}); err != nil {
		return Frame{}, true, err
	}
	select {
	case answer, ok := <-ch:
		if !ok {
			return Frame{}, true, errConnLost
		}
		return answer, true, nil
	case <-ctx.Done():
		return Frame{}, true, context.Cause(ctx)
	}
}

// acquire waits for room in slots or sending.
func (c *clientConn) acquire(ctx context.Context, room chan<- struct{}) error {
	select {
	case room <- struct{}{}:
		return nil
	case <-c.broken:
		return errConnLost
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// writeGrace is how long a write goes on after its caller has given up. Half a frame ends the connection.
const writeGrace = 250 * time.Millisecond

// send writes a question to the connection, and releases sending, which the caller has acquired.
func (c *clientConn) send(ctx context.Context, f Frame) error {
	defer func() { <-c.sending }()
	until := time.Now().Add(WriteTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(until) {
		until = d
	}
	_ = c.conn.SetWriteDeadline(until)
	shortened := make(chan struct{})
	stop := context.AfterFunc(ctx, func() { // a peer that reads nothing must not keep a caller that has given up
		_ = c.conn.SetWriteDeadline(time.Now().Add(writeGrace))
		close(shortened)
	})
	_, err := c.conn.Write(f.Encode())
	if !stop() {
		<-shortened // or the deadline could hit the next question
	}
	if err != nil {
		c.closeAndFailAll() // half a frame may be sent
	}
	return err
}

// ping makes the peer send something. No caller waits for the answer.
func (c *clientConn) ping() {
	ctx := context.Background()
	if err := c.acquire(ctx, c.sending); err == nil {
		_ = c.send(ctx, Frame{Code: askNothing}) // an error ends the connection
	}
}

// Connect connects to a node ahead of a question, unless there is a connection.
func (client *Client) Connect(ctx context.Context, node string) error {
	_, err := client.connTo(ctx, node)
	return err
}

// connTo returns the open connection to a node, or makes one.
func (client *Client) connTo(ctx context.Context, node string) (*clientConn, error) {
	client.mu.Lock()
	c := client.conns[node]
	client.mu.Unlock()
	if c != nil && c.isOpen() {
		return c, nil
	}
	conn, err := client.mesh.Dial(ctx, mesh.Commands, node)
	if err != nil {
		return nil, err
	}
	client.mu.Lock()
	defer client.mu.Unlock()
	if client.closed {
		conn.Close()
		return nil, ErrClosed
	}
	if c := client.conns[node]; c != nil && c.isOpen() { // another caller was faster
		conn.Close()
		return c, nil
	}
	made := &clientConn{
		sending: make(chan struct{}, 1), slots: make(chan struct{}, QuestionsMax-1),
		waiting: map[uint64]openQuestion{}, broken: make(chan struct{}),
	}
	probe := func(ctx context.Context, _ time.Duration) error { return client.probe(ctx, node) }
	made.conn = client.watch.add(conn, node, silenceCheck{ping: made.ping, probe: probe})
	client.conns[node] = made
	client.tasks.Go(made.readAnswers)
	return made, nil
}

// probe connects to a node, and hangs up.
func (client *Client) probe(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, client.watch.Lag.StretchDial(2*client.watch.timeout))
	defer cancel()
	conn, err := client.mesh.Dial(ctx, mesh.Commands, node)
	if err != nil {
		return err
	}
	return conn.Close()
}

// Close ends all connections and the questions that wait on them. Later questions fail.
func (client *Client) Close() {
	client.mu.Lock()
	client.closed = true
	for _, c := range client.conns {
		c.closeAndFailAll()
	}
	client.mu.Unlock()
	client.tasks.Wait()
}

func (c *clientConn) isOpen() bool {
	select {
	case <-c.broken:
		return false
	default:
		return true
	}
}

// begin registers a question of size bytes, and returns its number and the channel for its answer. The channel is
// nil if the connection has ended.
func (c *clientConn) begin(size int) (uint64, chan Frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isOpen() {
		return 0, nil
	}
	c.next++
	ch := make(chan Frame, 1)
	c.waiting[c.next] = openQuestion{size, ch}
	c.conn.asked(size)
	return c.next, ch
}

// readAnswers reads answers until the connection ends, and passes each to the caller that waits for
// it.
func (c *clientConn) readAnswers() {
	defer c.closeAndFailAll()
	for {
		f, err := ReadFrame(c.conn)
		if err != nil {
			return
		}
		c.mu.Lock()
		if q, ok := c.waiting[f.Number]; ok {
			q.answer <- f
			delete(c.waiting, f.Number)
			c.conn.answered(int64(q.size))
			<-c.slots
		}
		c.mu.Unlock()
	}
}

// closeAndFailAll ends the connection and all questions that wait for an answer.
func (c *clientConn) closeAndFailAll() {
	c.conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isOpen() {
		close(c.broken)
	}
	for number, q := range c.waiting {
		close(q.answer)
		delete(c.waiting, number)
	}
}
