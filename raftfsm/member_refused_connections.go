package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/chronos-go/chronos/store"
)

// Contact is what came of an attempt to connect to another node.
type Contact byte

// The kinds of contact.
const (
	ContactUnclear Contact = iota // nothing answered in time, or nobody could be asked
	ContactRefused                // the machine answered that nothing listens at the node's port
	ContactMade                   // something else answered, or the node is connected to this one
)

// ContactEvery is the time between two attempts to connect to a node that may be dead. Refusals count
// as uninterrupted if they are at most ContactGap apart.
const (
	ContactEvery = 100 * time.Millisecond
	ContactGap   = 4 * ContactEvery
)

// refusalStreaks has the nodes whose machines refuse this node's connections.
type refusalStreaks struct {
	mu    sync.Mutex
	nodes map[string]refusalStreak
}

// refusalStreak is a time in which each attempt to connect to an incarnation was refused.
type refusalStreak struct {
	incarnation uint64
	from, to    time.Time
}

// note records the result of a dial to a node, which started at began. It returns for how long all dials
// have been refused, the leader's evidence that the process is dead. Another result, a restart of the
// node (incarnation) or a long gap between dials ends the streak.
func (r *refusalStreaks) note(node string, incarnation uint64, outcome Contact, began time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if outcome != ContactRefused {
		delete(r.nodes, node)
		return 0
	}
	s := r.nodes[node]
	if s.incarnation != incarnation || began.Sub(s.to) > ContactGap {
		s = refusalStreak{incarnation, began, began}
	}
	if began.After(s.to) {
		s.to = began
	}
	if r.nodes == nil {
		r.nodes = map[string]refusalStreak{}
	}
	r.nodes[node] = s
	return s.to.Sub(s.from)
}

// probePeriod is how long a node tries to connect to another one that has hung up. It is longer than
// an election, so that a new leader need not wait for refusals of the old one from the beginning.
const probePeriod = 3 * time.Second

// probeForDeadProcess is called when a node's last connection to this one has ended. For a few seconds
// it keeps trying to connect, and TryContact notes the refusals. The leader asks for these: they show
// that the process is dead, before its lease expires (option FastTakeover).
func (n *Node) probeForDeadProcess(node string) {
	if !n.cfg.Cluster.FastTakeover || !n.server.isOpen() {
		return
	}
	var sess *store.Session
	err := n.st.View(func(r *store.Reader) (err error) {
		sess, err = r.Session(node)
		return err
	})
	if err != nil || sess == nil {
		return
	}
	tick := time.NewTicker(ContactEvery)
	defer tick.Stop()
	for end := time.Now().Add(probePeriod); time.Now().Before(end) && !n.mesh.HasConnectionFrom(node); {
		ctx, cancel := context.WithTimeout(context.Background(), contactTimeout)
		n.TryContact(ctx, node, sess.Incarnation)
		cancel()
		select {
		case <-tick.C:
		case <-n.closing:
			return
		}
	}
}

// TryContact connects to the address that an incarnation of a node has announced, and says what came
// of it, and for how long all attempts have been refused. It works only with Cluster.FastTakeover.
func (n *Node) TryContact(ctx context.Context, node string, incarnation uint64) (outcome Contact, refusedFor time.Duration) {
	began := time.Now()
	outcome = n.probeProcess(ctx, node, incarnation)
	return outcome, n.refusals.note(node, incarnation, outcome, began)
}

// probeProcess dials a node to find out whether its process is dead, and hangs up at once. It uses the
// address that this incarnation (one start of the node) has announced. The result is:
//
//   - ContactRefused if nothing listens at the port, so the process is dead;
//   - ContactUnclear if nothing answered in time, or no dial was possible;
//   - ContactMade in every other case, even after an error: the process may be alive.
func (n *Node) probeProcess(ctx context.Context, node string, incarnation uint64) Contact {
	if n.cfg.Cluster == nil || !n.cfg.Cluster.FastTakeover {
		return ContactUnclear
	}
	addr := ""
	err := n.st.View(func(r *store.Reader) error {
		sess, err := r.Session(node)
		if err == nil && sess.GetIncarnation() == incarnation {
			addr = sess.GetAddr()
		}
		return err
	})
	if err != nil || addr == "" {
		return ContactUnclear
	}
	if n.mesh.HasConnectionFrom(node) {
		return ContactMade // it lives, because the death of a process ends its connections
	}
	conn, err := n.cfg.Cluster.Dial(ctx, addr)
	if err == nil {
		conn.Close()
		return ContactMade
	}
	timeout := net.Error(nil)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return ContactRefused
	case ctx.Err() != nil, errors.As(err, &timeout) && timeout.Timeout():
		return ContactUnclear
	}
	return ContactMade // such as a reset or a TLS failure
}

// AskContact asks voter, which may be this node, to connect to a node that may be dead. It returns
// what came of it, and for how long all of voter's attempts have been refused. So the leader does not
// rely on its own view of the network.
func (n *Node) AskContact(ctx context.Context, voter, node string, incarnation uint64) (outcome Contact, refusedFor time.Duration) {
	if voter == n.id {
		return n.TryContact(ctx, node, incarnation)
	}
	body := append(binary.BigEndian.AppendUint64(nil, incarnation), node...)
	f, _, err := n.controlClient.Ask(ctx, voter, askContact, body)
	if err != nil || f.Code != replyDone || len(f.Body) != contactBytes || Contact(f.Body[0]) > ContactMade {
		return ContactUnclear, 0
	}
	return Contact(f.Body[0]), time.Duration(binary.BigEndian.Uint64(f.Body[1:]))
}

// contactTimeout bounds how long a node tries to connect to another one on behalf of the leader. A
// refusal comes within one round trip.
const contactTimeout = 300 * time.Millisecond

// contactBytes is the length of the answer: the kind of contact, and for how long all attempts have
// been refused.
const contactBytes = 1 + 8

// answerContact dials a node that may be dead, because the leader asks for it. The answer has the outcome,
// and for how long all dials have been refused. The address comes from the state, not from the request, so
// nobody can have this node connect to other addresses.
func (srv *rpcServer) answerContact(ctx context.Context, body []byte) (code byte, answer []byte) {
	if len(body) < incarnationBytes || !srv.isOpen() {
		return replyRefused, nil
	}
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	incarnation := binary.BigEndian.Uint64(body)
	node := string(body[incarnationBytes:])
	outcome, refusedFor := srv.node.TryContact(ctx, node, incarnation)
	return replyDone, binary.BigEndian.AppendUint64([]byte{byte(outcome)}, uint64(refusedFor))
}

// HungUp reports whether a node's connections to this one have ended since it last renewed its lease.
// It may have died, or just lost them. It is also true for the previous leader, if this node replaced
// it because it fell silent.
func (n *Node) HungUp(node string, incarnation uint64) bool {
	return n.renewals.lastHangUp(node).After(n.LastHeard(node, incarnation)) || n.Deposed(node, incarnation)
}
