package mesh

import (
	"fmt"
	"net"
	"time"
)

// Two clusters can have the same ID and the same node names, and one can get an address of the other. So
// a cluster has a random identity. A node that knows it writes the kind of its hello in lower case. After
// the welcome, both sides then send one more message, which has their identity. A node that knows none,
// because it has yet to join, matches any.

// identityLogEvery is the least time between two log messages about another identity.
const identityLogEvery = time.Minute

// lowerCase is the bit that makes a capital letter a small one.
const lowerCase = 'a' - 'A'

// identified returns the kind for a hello after which both sides send their identity.
func (k Kind) identified() Kind { return k | lowerCase }

// plain undoes identified, and reports whether identities follow the hello.
func (k Kind) plain() (plain Kind, identified bool) { return k &^ lowerCase, k&lowerCase != 0 }

func (m *Mesh) identity() string {
	if m.cfg.Identity == nil {
		return ""
	}
	return m.cfg.Identity()
}

// compareIdentities exchanges identities with another node, and returns an error if they differ, or if either node
// was replaced.
func (m *Mesh) compareIdentities(conn net.Conn, node, addr string) error {
	ours, err := encodeFrame(byte(welcome), m.withNumbers(node, m.identity())...)
	if err != nil {
		return err
	}
	sent := make(chan error, 1) // both sides write first, and a connection may have no buffer
	go func() {
		_, err := conn.Write(ours)
		sent <- err
	}()
	theirs, readErr := readFrame(conn, answerLimit, 1)
	if writeErr := <-sent; readErr == nil && writeErr != nil {
		return writeErr
	}
	if readErr != nil {
		return readErr
	}
	if err := m.CheckIdentity(node, addr, theirs.texts[0]); err != nil {
		return err
	}
	return m.checkNumbers(conn, node, string(theirs.epoch)) // the numbers are in the field in which a hello has the epoch
}

// CheckIdentity returns ErrIdentity, and logs it, if a node has another identity than this one.
func (m *Mesh) CheckIdentity(node, addr, theirs string) error {
	ours := m.identity()
	if ours == "" || theirs == "" || ours == theirs {
		return nil
	}
	m.NoteForeigner(node, addr)
	if m.isDue(&m.identityLoggedAt, identityLogEvery) {
		m.cfg.Logger.Error("chronos: node belongs to another cluster with the same ID; refusing it",
			"node", node, "addr", addr, "peer_identity", theirs, "identity", ours,
			"advice", `"chronos status" says how to keep one of the two`)
	}
	return fmt.Errorf("%w: %q, not %q", ErrIdentity, theirs, ours)
}
