package leader

import (
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// expiredLeases are the nodes whose lease has expired and whose attempts are still to be
// recovered, by incarnation. Many attempts take several log entries, and the leader that
// began may have failed: a new leader looks for what is left.
type expiredLeases struct {
	term        uint64 // in which unrecovered was read; Raft's terms begin at 1
	unrecovered map[string]uint64

	readFailures   logonce.Condition
	expireFailures failuresByNode
}

// expireLeases ends the sessions of nodes that have not renewed their lease, and lets other nodes
// have their attempts. It also continues where an earlier leader did not complete that.
func (l *leader) expireLeases(sessions map[string]*store.Session) {
	term, leads := l.currentTerm()
	if !leads {
		return
	}
	if newlyElected := term != l.expired.term; newlyElected {
		unrecovered, err := l.expiredNodesWithAttempts(sessions)
		l.logTry(&l.expired.readFailures, err, "chronos: cannot read the attempts of dead nodes; retrying")
		if err != nil {
			return
		}
		l.expired.unrecovered = unrecovered
		l.expired.term = term
	}
	for node, sess := range sessions {
		if node != l.Name {
			l.expireLeaseIfLost(node, sess, term)
		}
	}
}

// expireLeaseIfLost ends the session of a node that has lost its lease, and recovers its attempts. If that
// fails, the node is noted as unrecovered, and the next call tries again.
func (l *leader) expireLeaseIfLost(node string, sess *store.Session, term uint64) {
	// A node that has started again has a new incarnation, and recovers its attempts itself.
	isRetry := l.expired.unrecovered[node] == sess.Incarnation
	delete(l.expired.unrecovered, node)
	expiry := &raftfsm.Expire{Node: node, Incarnation: sess.Incarnation, Term: term}
	if !isRetry { // a retry ends no lengthened lease, which may be new; the next check judges it
		expiry.Lease = sess.Lease
	}
	if isRetry || l.detectLostLease(node, sess, term) {
		err := l.expireLease(expiry)
		if err != nil {
			l.expired.unrecovered[node] = sess.Incarnation
		}
		l.logTryForNode(l.expired.expireFailures, err, "chronos: cannot end the lease of a dead node; retrying", node)
	}
}

// currentTerm returns the Raft term in which this node leads, false if it does not lead.
func (l *leader) currentTerm() (term uint64, leads bool) {
	const anyIncarnation = 0
	_, term, err := l.Node.LeaseStart(l.Name, anyIncarnation) // returns the term with each renewal time, and fails on a follower
	return term, err == nil
}

// detectLostLease reports whether a node has newly lost its lease, and logs that. The node is known to be
// dead, or has not renewed the lease in time. Only silence counts that this node has observed as the
// leader, in this term.
func (l *leader) detectLostLease(node string, sess *store.Session, term uint64) bool {
	if sess.Expired { // not new
		return false
	}
	renewed, currentTerm, err := l.Node.LeaseStart(node, sess.Incarnation)
	if err != nil || currentTerm != term {
		return false
	}
	if l.isKnownDead(node, sess.Incarnation) {
		return true // findDeadNodes has logged it
	}
	if time.Since(renewed) < max(l.Node.Stretch(l.Lease), time.Duration(sess.Lease)) {
		return false
	}
	level := slog.LevelWarn
	if takesNoAttempts(sess) {
		level = slog.LevelInfo // expected after a clean stop
	}
	l.Logger.Log(l.ctx, level, "chronos: node lease expired; recovering its attempts", "node", node,
		"advice", "unless you have stopped that node, check its process and its network")
	return true
}

// expiredNodesWithAttempts finds nodes whose session has ended, and whose attempts are not recovered yet:
// an earlier leader has left them. It returns their incarnations.
func (l *leader) expiredNodesWithAttempts(sessions map[string]*store.Session) (map[string]uint64, error) {
	out := map[string]uint64{}
	ended := 0
	for _, sess := range sessions {
		if sess.Expired {
			ended++
		}
	}
	if ended == 0 {
		return out, nil
	}
	err := l.Node.Store().View(func(r *store.Reader) error {
		const allJobs, fromStart = "", ""
		return r.Active(allJobs, fromStart, fromStart, func(_, _ string, a *store.Active) (more bool, err error) {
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

// expireLease commits the end of a node's session, and recovers its attempts.
func (l *leader) expireLease(expiry *raftfsm.Expire) error {
	return l.inSteps(func(after string) *raftfsm.Command {
		body := proto.CloneOf(expiry)
		body.After = after
		return &raftfsm.Command{Body: &raftfsm.Command_Expire{Expire: body}}
	})
}
