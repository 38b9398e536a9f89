package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
	"github.com/chronos-go/chronos/store"
)

// rpcClient asks questions of other nodes. It connects to each of them when needed.
type rpcClient struct {
	mesh *mesh.Mesh

	mu     sync.Mutex
	conns  map[string]*rpcConn
	closed bool
	tasks  sync.WaitGroup
}

// rpcConn is the connection to one node. Questions share it, and each waits for its own answer.
type rpcConn struct {
	conn    net.Conn
	sending chan struct{} // held while a question is written

	mu      sync.Mutex
	next    uint64
	waiting map[uint64]chan frame
	broken  bool
}

func newRPCClient(m *mesh.Mesh) *rpcClient { return &rpcClient{mesh: m, conns: map[string]*rpcConn{}} }

var errConnLost = errors.New("the connection ended before the answer came")

// ask sends a question to a node and waits for the answer. sent reports whether the question
// may have arrived.
func (client *rpcClient) ask(ctx context.Context, node string, code byte, body []byte) (answer frame, sent bool, err error) {
	c, err := client.connTo(ctx, node)
	if err != nil {
		return frame{}, false, err
	}
	number, ch := c.begin()
	if ch == nil {
		return frame{}, false, errConnLost
	}
	if sent, err := c.send(ctx, frame{number, code, body}); err != nil {
		c.abandon(number)
		return frame{}, sent, err
	}
	select {
	case answer, ok := <-ch:
		if !ok {
			return frame{}, true, errConnLost
		}
		return answer, true, nil
	case <-ctx.Done():
		c.abandon(number)
		return frame{}, true, context.Cause(ctx)
	}
}

// send writes a question to the connection. Several callers take turns. sent reports whether a part
// of the question may have arrived.
func (c *rpcConn) send(ctx context.Context, f frame) (sent bool, err error) {
	select {
	case c.sending <- struct{}{}:
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	defer func() { <-c.sending }()
	until := time.Now().Add(writeTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(until) {
		until = d
	}
	_ = c.conn.SetWriteDeadline(until)
	if _, err := c.conn.Write(f.encode()); err != nil {
		c.closeAndFailAll() // half a frame may be sent
		return true, err
	}
	return true, nil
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
	made := &rpcConn{conn: conn, sending: make(chan struct{}, 1), waiting: map[uint64]chan frame{}}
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
	client.conns[node] = made
	client.tasks.Go(made.readAnswers)
	return made, nil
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
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.broken
}

// begin returns the number of a new question and the channel for its answer, nil if the
// connection has ended.
func (c *rpcConn) begin() (uint64, chan frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broken {
		return 0, nil
	}
	c.next++
	ch := make(chan frame, 1)
	c.waiting[c.next] = ch
	return c.next, ch
}

// abandon stops waiting for the answer to a question. If it still comes, it is dropped.
func (c *rpcConn) abandon(number uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiting, number)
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
		if ch := c.waiting[f.number]; ch != nil {
			ch <- f
			delete(c.waiting, f.number)
		}
		c.mu.Unlock()
	}
}

// closeAndFailAll ends the connection and all questions that wait for an answer.
func (c *rpcConn) closeAndFailAll() {
	c.conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.broken = true
	for number, ch := range c.waiting {
		close(ch)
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
