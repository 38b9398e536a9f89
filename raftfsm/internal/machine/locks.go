package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// acquireLock gives a lock to a node, unless a node with a valid session has it. A node whose own
// session has expired does not get it.
func (e *entry) acquireLock(c *command.Acquire) (*command.Result, error) {
	if !e.sessionLives(c.Node, c.Incarnation) {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: "the node's session has ended"}, nil
	}
	held, err := e.tx.Held(c.Name)
	if err != nil {
		return nil, err
	}
	if held != nil && e.sessionLives(held.Node, held.Incarnation) {
		if held.Holder == c.Holder { // the request is repeated
			return &command.Result{Token: held.Token}, nil
		}
		return &command.Result{Code: command.Code_CODE_BUSY, Text: held.Node}, nil
	}
	token := e.nextSequence()
	rec := &store.Held{Node: c.Node, Incarnation: c.Incarnation, Token: token, Holder: c.Holder, At: e.now}
	return &command.Result{Token: token, Changed: true}, e.tx.PutHeld(c.Name, rec)
}

// releaseLock releases a lock, unless another holder has it by now.
func (e *entry) releaseLock(c *command.Release) (*command.Result, error) {
	held, err := e.tx.Held(c.Name)
	if err != nil {
		return nil, err
	}
	if held == nil || held.Token != c.Token {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: "the lock is somebody else's by now"}, nil
	}
	e.eff.Unlocked = true // callers that wait for a lock try again
	return &command.Result{Changed: true}, e.tx.DeleteHeld(c.Name)
}

// sessionLives reports whether a session is the newest of its node and has not expired.
func (e *entry) sessionLives(node string, incarnation uint64) bool {
	sess := e.m.sessions[node]
	return sess != nil && sess.Incarnation == incarnation && !sess.Expired
}
