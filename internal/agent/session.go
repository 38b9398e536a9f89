package agent

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// announceTimeout limits how long the registration of a handler waits for the log.
const announceTimeout = 10 * time.Second

// newIncarnation returns a random number that distinguishes a node's session from its earlier ones.
// It has 63 bits, and is never 0.
func newIncarnation() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])>>1 | 1
}

// Join opens a session for this start of the node, and recovers the attempts of earlier ones. Under
// load the leader may be lost at that moment: Join waits for the next one until ctx ends.
func (a *Agent) Join(ctx context.Context) error {
	a.node.CompareClocks(ctx, a.Incarnation())
	for {
		err := a.recoverAttempts(ctx)
		if ctx.Err() != nil || !errors.Is(err, raftfsm.ErrNoLeader) {
			return err
		}
	}
}

// recoverAttempts cleans up what this node has left when it last stopped or lost its lease: its
// attempts, and the data of an aborted restore. It first opens a new session, because from then on the
// log refuses results from earlier ones.
func (a *Agent) recoverAttempts(ctx context.Context) error {
	const noCapacity = 0 // the node takes no new attempts yet
	if err := a.withSessionLock(ctx, func() error { return a.openSession(ctx, a.Incarnation(), noCapacity) }); err != nil {
		return err
	}
	if err := a.endOrRetryOldAttempts(ctx); err != nil {
		return err
	}
	return a.cfg.RemoveAbortedRestore(ctx)
}

// endOrRetryOldAttempts lets the state machine end or retry the attempts of this node's earlier
// sessions. Each Resolve command handles one page of them.
func (a *Agent) endOrRetryOldAttempts(ctx context.Context) error {
	for cursor := ""; ; {
		body := &raftfsm.Resolve{Node: a.cfg.Name, Incarnation: a.Incarnation(), After: cursor}
		res, err := a.cfg.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Resolve{Resolve: body}})
		if err != nil {
			return err
		}
		if res.Count > 0 {
			a.log.Info("chronos: recovered attempts of an earlier process", "count", res.Count)
		}
		cursor = res.Cursor
		if cursor == "" {
			return nil
		}
	}
}

// Accept makes the dispatcher start attempts until ctx ends. It commits how many attempts this node
// takes, and which handlers it has.
func (a *Agent) Accept(ctx context.Context) error {
	a.EndAnnouncement() // the previous stop may still be trying to commit capacity 0
	a.mu.Lock()
	a.stopAnnounced = nil
	a.mu.Unlock()
	a.node.EndStop()
	signal(a.unseen.runs)
	a.dispatcher.ResumeUntil(ctx)
	return a.setCapacity(ctx, int64(a.cfg.Concurrency))
}

// setCapacity commits how many attempts this node takes at a time.
func (a *Agent) setCapacity(ctx context.Context, n int64) error {
	return a.withSessionLock(ctx, func() error {
		a.capacity = n
		return a.announce(ctx)
	})
}

// AnnounceHandlers commits which handlers this node has, after one was added while Run runs.
func (a *Agent) AnnounceHandlers() error {
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	return a.withSessionLock(ctx, func() error {
		if a.capacity == 0 { // not running: Accept commits them later
			return nil
		}
		return a.announce(ctx)
	})
}

// AnnounceCalls commits which handlers take many items, if the feature level did not allow that before, and does now.
func (a *Agent) AnnounceCalls() error {
	if !a.owesCalls.Load() || a.node.Level() < raftfsm.Level10 {
		return nil
	}
	return a.AnnounceHandlers()
}

// withSessionLock calls announce, which commits this node's session, after the previous such call has
// returned. So an older version of the session never comes last in the log.
func (a *Agent) withSessionLock(ctx context.Context, announce func() error) error {
	select {
	case a.sessionLock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-a.sessionLock }()
	return announce()
}

// announce commits how many attempts this node takes, and its handlers. A node that has lost its
// lease (is fenced) announces nothing until it joins again.
func (a *Agent) announce(ctx context.Context) error {
	// Losing the lease gives the node a new incarnation (session ID), which must get no attempts
	// before it has rejoined. Reading it first ensures that a loss right after the check announces only the
	// old one.
	incarnation := a.Incarnation()
	if a.inCluster() && a.lease.fenced.Load() {
		return nil
	}
	return a.openSession(ctx, incarnation, a.capacity)
}

// openSession commits what other nodes must know about this one: its address, handlers, labels and
// how many attempts it takes. incarnation identifies the session. If the leader has ended that
// session already, the node cancels all that it runs and joins again.
func (a *Agent) openSession(ctx context.Context, incarnation uint64, capacity int64) error {
	body := &raftfsm.Open{Node: a.cfg.Name, Incarnation: incarnation, Capacity: capacity, Handlers: a.dispatcher.Handlers(), Labels: a.cfg.Labels, Features: a.node.Knows()}
	handlers := a.calls.handlerNames()
	if a.node.Level() >= raftfsm.Level10 { // an older member would stop at the field
		body.BatchHandlers = handlers
	}
	a.owesCalls.Store(len(body.BatchHandlers) < len(handlers))
	if a.cfg.Cluster != nil {
		body.Addr = a.node.Addr(a.cfg.Name)
		body.Lease = int64(a.lease.requestLength())
	}
	res, err := a.cfg.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Open{Open: body}})
	switch {
	case err != nil:
		a.owesCalls.Store(len(handlers) > 0)
		return err
	case res.Code == raftfsm.Code_CODE_FENCED && a.inCluster(): // only there do sessions expire
		a.lease.requestFence() // not an error: the node rejoins by itself at its next renewal
	case res.Code == raftfsm.Code_CODE_INVALID:
		return a.cfg.ResultError(res)
	case a.inCluster():
		a.lease.grantLength(time.Duration(body.Lease))
	}
	return nil
}

// Sessions returns what the nodes last reported about themselves. It logs if that cannot be read.
func (a *Agent) Sessions() map[string]*store.Session {
	out, err := a.ReadSessions()
	if a.ctx.Err() == nil {
		a.unreadSessions.Retried(a.log, raftfsm.RetryLevel(err), err, "chronos: cannot read the sessions of the nodes",
			"advice", "fix the cause of the error, often the disk, then restart this node")
	}
	return out
}

// Offers is Sessions for a caller that needs only what the nodes can run, and asks often. It returns nil if they
// cannot be read. The result is shared.
func (a *Agent) Offers() map[string]*store.Session {
	changes := a.sessionChanges.Load()
	if known := a.offers.Load(); known != nil && known.changes == changes {
		return known.sessions
	}
	sessions, err := a.ReadSessions()
	if err != nil {
		return nil
	}
	a.offers.Store(&offers{changes, sessions})
	return sessions
}

// offers are the sessions as they were after so many changes.
type offers struct {
	changes  uint64
	sessions map[string]*store.Session
}

// ReadSessions returns what the nodes last reported about themselves.
func (a *Agent) ReadSessions() (map[string]*store.Session, error) {
	out := map[string]*store.Session{}
	err := a.node.Store().View(func(r *store.Reader) error {
		return r.Sessions(func(node string, sess *store.Session) (bool, error) {
			out[node] = sess
			return true, nil
		})
	})
	return out, err
}
