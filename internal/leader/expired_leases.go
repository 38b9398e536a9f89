package leader

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// expiredLeases are the nodes whose lease has expired and whose attempts are still to be
// recovered, by incarnation. Many attempts take several log entries, and the leader that
// began may have failed: a new leader looks for what is left.
type expiredLeases struct {
	term        uint64
	unrecovered map[string]uint64

	readFailures, expireFailures retryLog
}

// expireLeases ends the sessions of nodes that have not renewed their lease, and lets other nodes
// have their attempts. It also continues where an earlier leader did not complete that.
func (l *leader) expireLeases(expired *expiredLeases, sessions map[string]*store.Session) {
	_, term, err := l.Node.LastBeat(l.Name, 0) // only for the Raft term
	if err != nil {
		return // this node no longer leads
	}
	if expired.unrecovered == nil || expired.term != term { // newly elected
		expired.unrecovered, err = l.nodesWithAttempts(sessions)
		expired.readFailures.note(l.ctx, l.Logger, err, "chronos: cannot read the attempts of dead nodes; retrying", "")
		if err != nil {
			expired.unrecovered = nil
			return
		}
		expired.term = term
	}
	for node, sess := range sessions {
		if node == l.Name {
			continue
		}
		// A node stays in unrecovered until expireLease succeeds. If it starts again before that (a new
		// incarnation), it recovers its attempts itself.
		recovering := expired.unrecovered[node] == sess.Incarnation
		if !recovering {
			delete(expired.unrecovered, node)
			if sess.Expired || !l.hasExpired(node, sess, term) {
				continue
			}
			expired.unrecovered[node] = sess.Incarnation
		}
		err := l.expireLease(node, sess.Incarnation, term)
		if err == nil {
			delete(expired.unrecovered, node)
		}
		expired.expireFailures.note(l.ctx, l.Logger, err, "chronos: cannot end the lease of a dead node; retrying", node)
	}
}

// hasExpired reports whether a node has lost its lease: it is known to be dead, or has not renewed the
// lease for as long as that lasts. Only silence counts that this node has observed as the leader, in
// this term.
func (l *leader) hasExpired(node string, sess *store.Session, term uint64) bool {
	renewed, currentTerm, err := l.Node.LastBeat(node, sess.Incarnation)
	if err != nil || currentTerm != term {
		return false
	}
	if l.isKnownDead(node, sess.Incarnation) {
		return true
	}
	if time.Since(renewed) < l.Lease {
		return false
	}
	level := slog.LevelWarn
	if sess.Capacity == 0 {
		level = slog.LevelInfo // it had stopped in order
	}
	l.Logger.Log(l.ctx, level, "chronos: node lease expired; recovering its attempts", "node", node)
	return true
}

// nodesWithAttempts finds nodes whose session has ended, and whose attempts are not recovered yet:
// an earlier leader has left them. It returns their incarnations.
func (l *leader) nodesWithAttempts(sessions map[string]*store.Session) (map[string]uint64, error) {
	out, ended := map[string]uint64{}, 0
	for _, sess := range sessions {
		if sess.Expired {
			ended++
		}
	}
	if ended == 0 {
		return out, nil
	}
	err := l.Node.Store().View(func(r *store.Reader) error {
		return r.Active("", "", "", func(_, _ string, a *store.Active) (bool, error) {
			if sess := sessions[a.Node]; sess != nil && sess.Expired {
				out[a.Node] = sess.Incarnation
			}
			return len(out) < ended, nil
		})
	})
	if err != nil {
		return nil, fmt.Errorf("active executions: %w", err)
	}
	return out, nil
}

// expireLease commits the end of a node's session, and recovers its attempts. incarnation says which
// start of the node is meant, and term when this leader found the lease expired.
func (l *leader) expireLease(node string, incarnation, term uint64) error {
	return l.inSteps(func(after string) *raftfsm.Command {
		body := &raftfsm.Expire{Node: node, Incarnation: incarnation, Term: term, After: after}
		return &raftfsm.Command{Body: &raftfsm.Command_Expire{Expire: body}}
	})
}
