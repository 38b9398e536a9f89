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
func (l *rpcClient) ask(ctx context.Context, node string, code byte, body []byte) (answer frame, sent bool, err error) {
	k, err := l.connTo(ctx, node)
	if err != nil {
		return frame{}, false, err
	}
	number, ch := k.begin()
	if ch == nil {
		return frame{}, false, errConnLost
	}
	if sent, err := k.send(ctx, frame{number, code, body}); err != nil {
		k.abandon(number)
		return frame{}, sent, err
	}
	select {
	case answer, ok := <-ch:
		if !ok {
			return frame{}, true, errConnLost
		}
		return answer, true, nil
	case <-ctx.Done():
		k.abandon(number)
		return frame{}, true, context.Cause(ctx)
	}
}

// send writes a question to the connection. Several callers take turns. sent reports whether a part
// of the question may have arrived.
func (k *rpcConn) send(ctx context.Context, f frame) (sent bool, err error) {
	select {
	case k.sending <- struct{}{}:
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	defer func() { <-k.sending }()
	until := time.Now().Add(writeTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(until) {
		until = d
	}
	_ = k.conn.SetWriteDeadline(until)
	if _, err := k.conn.Write(f.encode()); err != nil {
		k.closeAndFailAll() // half a frame may be sent
		return true, err
	}
	return true, nil
}

// connTo returns the open connection to a node, or makes one.
func (l *rpcClient) connTo(ctx context.Context, node string) (*rpcConn, error) {
	l.mu.Lock()
	k := l.conns[node]
	l.mu.Unlock()
	if k != nil && k.isOpen() {
		return k, nil
	}
	conn, err := l.mesh.Dial(ctx, mesh.Commands, node)
	if err != nil {
		return nil, err
	}
	made := &rpcConn{conn: conn, sending: make(chan struct{}, 1), waiting: map[uint64]chan frame{}}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		conn.Close()
		return nil, ErrClosed
	}
	if k := l.conns[node]; k != nil && k.isOpen() { // another caller was faster
		conn.Close()
		return k, nil
	}
	l.conns[node] = made
	l.tasks.Go(made.readAnswers)
	return made, nil
}

func (l *rpcClient) close() {
	l.mu.Lock()
	l.closed = true
	for _, k := range l.conns {
		k.closeAndFailAll()
	}
	l.mu.Unlock()
	l.tasks.Wait()
}

func (k *rpcConn) isOpen() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.broken
}

// begin returns the number of a new question and the channel for its answer, nil if the
// connection has ended.
func (k *rpcConn) begin() (uint64, chan frame) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.broken {
		return 0, nil
	}
	k.next++
	ch := make(chan frame, 1)
	k.waiting[k.next] = ch
	return k.next, ch
}

func (k *rpcConn) abandon(number uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.waiting, number)
}

// readAnswers reads answers until the connection ends, and passes each to the caller that waits for
// it.
func (k *rpcConn) readAnswers() {
	defer k.closeAndFailAll()
	for {
		f, err := readFrame(k.conn)
		if err != nil {
			return
		}
		k.mu.Lock()
		if ch := k.waiting[f.number]; ch != nil {
			ch <- f
			delete(k.waiting, f.number)
		}
		k.mu.Unlock()
	}
}

// closeAndFailAll ends the connection and all questions that wait for an answer.
func (k *rpcConn) closeAndFailAll() {
	k.conn.Close()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.broken = true
	for number, ch := range k.waiting {
		close(ch)
		delete(k.waiting, number)
	}
}

// commit asks the leader to commit commands, and returns their results. Its errors are those that
// the proposer knows from Raft, so that it treats both ways in the same way.
func (l *rpcClient) commit(ctx context.Context, node string, body []byte) (results []*Result, index uint64, err error) {
	f, sent, err := l.ask(ctx, node, askCommands, body)
	if err != nil && sent {
		return nil, 0, fmt.Errorf("%w (%v)", raft.ErrLeadershipLost, err) // it may have committed them
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%w (%v)", raft.ErrNotLeader, err)
	}
	switch f.code {
	case replyDone:
		return decodeResults(f.body)
	case replyNotLeader:
		return nil, 0, raft.ErrNotLeader
	case replyDiskFull:
		return nil, 0, fmt.Errorf("%w: on the leader %q: %s", store.ErrDiskFull, node, f.body)
	case replyRefused:
		return nil, 0, fmt.Errorf("the leader %q cannot read the commands: %s", node, f.body)
	}
	return nil, 0, fmt.Errorf("%w (%s)", raft.ErrLeadershipLost, f.body)
}
