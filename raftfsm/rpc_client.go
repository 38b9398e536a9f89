package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
	"github.com/chronos-go/chronos/store"
)

// rpcClient asks questions of other nodes. It connects to each of them when needed.
type rpcClient struct {
	mesh  *mesh.Mesh
	watch *silenceWatch

	mu     sync.Mutex
	conns  map[string]*rpcConn
	closed bool
	tasks  sync.WaitGroup
}

// rpcConn is the connection to one node. Questions share it, and each waits for its own answer.
type rpcConn struct {
	conn    *watchedConn
	sending chan struct{} // held while a question is written
	// slots has an element for each open question, also if nobody waits for its answer any more. It leaves
	// one of the peer's questionsMax free, so that a busy peer still answers a ping.
	slots chan struct{}

	mu      sync.Mutex
	next    uint64
	waiting map[uint64]openQuestion
	broken  chan struct{} // closed when the connection has ended
}

// openQuestion is a question without an answer.
type openQuestion struct {
	size   int
	answer chan frame
}

func newRPCClient(m *mesh.Mesh, watch *silenceWatch) *rpcClient {
	return &rpcClient{mesh: m, watch: watch, conns: map[string]*rpcConn{}}
}

var errConnLost = errors.New("the connection ended before the answer came")

// ask sends a question to a node and waits for the answer. sent reports whether the question
// may have arrived.
func (client *rpcClient) ask(ctx context.Context, node string, code byte, body []byte) (answer frame, sent bool, err error) {
	c, err := client.connTo(ctx, node)
	if err != nil {
		return frame{}, false, err
	}
	if err := c.acquire(ctx, c.slots); err != nil {
		return frame{}, false, err
	}
	if err := c.acquire(ctx, c.sending); err != nil {
		<-c.slots
		return frame{}, false, err
	}
	number, ch := c.begin(frameHeader + len(body))
	if ch == nil {
		return frame{}, false, errConnLost
	}
	if err := c.send(ctx, frame{number, code, body}); err != nil {
		return frame{}, true, err
	}
	select {
	case answer, ok := <-ch:
		if !ok {
			return frame{}, true, errConnLost
		}
		return answer, true, nil
	case <-ctx.Done():
		return frame{}, true, context.Cause(ctx)
	}
}

// acquire waits for room in slots or sending.
func (c *rpcConn) acquire(ctx context.Context, room chan<- struct{}) error {
	select {
	case room <- struct{}{}:
		return nil
	case <-c.broken:
		return errConnLost
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// send writes a question to the connection, and releases sending, which the caller has acquired.
func (c *rpcConn) send(ctx context.Context, f frame) error {
	defer func() { <-c.sending }()
	until := time.Now().Add(writeTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(until) {
		until = d
	}
	_ = c.conn.SetWriteDeadline(until)
	_, err := c.conn.Write(f.encode())
	if err != nil {
		c.closeAndFailAll() // half a frame may be sent
	}
	return err
}

// ping makes the peer send something. No caller waits for the answer.
func (c *rpcConn) ping() {
	if ctx := context.Background(); c.acquire(ctx, c.sending) == nil {
		_ = c.send(ctx, frame{code: askNothing}) // an error ends the connection
	}
}

// connTo returns the open connection to a node, or makes one.
func (client *rpcClient) connTo(ctx context.Context, node string) (*rpcConn, error) {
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
	made := &rpcConn{
		sending: make(chan struct{}, 1), slots: make(chan struct{}, questionsMax-1),
		waiting: map[uint64]openQuestion{}, broken: make(chan struct{}),
	}
	probe := func(ctx context.Context, _ time.Duration) error { return client.probe(ctx, node) }
	made.conn = client.watch.add(conn, node, silenceCheck{ping: made.ping, probe: probe})
	client.conns[node] = made
	client.tasks.Go(made.readAnswers)
	return made, nil
}

// probe connects to a node, and hangs up.
func (client *rpcClient) probe(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*client.watch.patience)
	defer cancel()
	conn, err := client.mesh.Dial(ctx, mesh.Commands, node)
	if err != nil {
		return err
	}
	return conn.Close()
}

// close ends all connections and the questions that wait on them. Later questions fail.
func (client *rpcClient) close() {
	client.mu.Lock()
	client.closed = true
	for _, c := range client.conns {
		c.closeAndFailAll()
	}
	client.mu.Unlock()
	client.tasks.Wait()
}

func (c *rpcConn) isOpen() bool {
	select {
	case <-c.broken:
		return false
	default:
		return true
	}
}

// begin returns the number of a new question of so many bytes, and the channel for its answer, nil if the
// connection has ended.
func (c *rpcConn) begin(size int) (uint64, chan frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isOpen() {
		return 0, nil
	}
	c.next++
	ch := make(chan frame, 1)
	c.waiting[c.next] = openQuestion{size, ch}
	c.conn.asked(size)
	return c.next, ch
}

// readAnswers reads answers until the connection ends, and passes each to the caller that waits for
// it.
func (c *rpcConn) readAnswers() {
	defer c.closeAndFailAll()
	for {
		f, err := readFrame(c.conn)
		if err != nil {
			return
		}
		c.mu.Lock()
		if q, ok := c.waiting[f.number]; ok {
			q.answer <- f
			delete(c.waiting, f.number)
			c.conn.answered(int64(q.size))
			<-c.slots
		}
		c.mu.Unlock()
	}
}

// closeAndFailAll ends the connection and all questions that wait for an answer.
func (c *rpcConn) closeAndFailAll() {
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

// commit asks the leader to commit commands, and returns their results. Its errors are those that
// the proposer knows from Raft, so that it treats both ways in the same way.
func (client *rpcClient) commit(ctx context.Context, node string, body []byte) (results []*Result, index uint64, err error) {
	f, sent, err := client.ask(ctx, node, askCommands, body)
	if err != nil && sent {
		return nil, 0, fmt.Errorf("%w (%v)", raft.ErrLeadershipLost, err) // it may have committed them
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%w (%v)", raft.ErrNotLeader, err)
	}
	switch f.code {
	case replyDone:
		return decodeResults(f.body)
	case replyTryAgain:
		return nil, 0, raft.ErrNotLeader
	case replyDiskFull:
		return nil, 0, fmt.Errorf("%w: on the leader %q: %s", store.ErrDiskFull, node, f.body)
	case replyRefused:
		return nil, 0, fmt.Errorf("the leader %q cannot read the commands: %s", node, f.body)
	}
	return nil, 0, fmt.Errorf("%w (%s)", raft.ErrLeadershipLost, f.body)
}
