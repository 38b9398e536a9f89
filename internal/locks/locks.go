// Package locks takes and releases the named locks that a program uses for its own work. It ends
// their contexts when the node loses its lease. The state machine decides who gets a lock.
package locks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/raftfsm"
)

// Config is what a Manager needs from its scheduler.
type Config struct {
	Node      *raftfsm.Node
	Name      string // of the node
	InCluster bool
	Logger    *slog.Logger

	Now         func() time.Time
	Incarnation func() uint64
	Closed      func() bool
	Propose     func(context.Context, *raftfsm.Command) (*raftfsm.Result, error)
	// Commit proposes a command in the background until it is committed.
	Commit func(*raftfsm.Command)

	// ResultError returns the public error for a refused command.
	ResultError                          func(*raftfsm.Result) error
	ErrConflict, ErrFenced, ErrUncertain error
}

// Manager has the locks that this process holds. WakeWaiters may be called before Config is set.
type Manager struct {
	Config
	// Background has the requests without a certain answer. They end when the node is closed.
	Background sync.WaitGroup

	mu    sync.Mutex
	locks map[*Lock]struct{}
	wake  chan struct{} // closed when a lock may be free; nil if nobody waits
}

// Lock is a lock that this process has taken.
type Lock struct {
	Name    string
	Token   uint64
	Context context.Context // ends when the lock is released or lost

	m      *Manager
	cancel context.CancelCauseFunc
}

// Unlock releases the lock. If that cannot be committed now, it is repeated in the background.
func (l *Lock) Unlock(ctx context.Context) error {
	m := l.m
	if !m.drop(l) {
		if errors.Is(context.Cause(l.Context), m.ErrFenced) {
			return fmt.Errorf("%w: lock %q was lost", m.ErrFenced, l.Name)
		}
		return nil // it was released before
	}
	cmd := &raftfsm.Command{Body: &raftfsm.Command_Release{Release: &raftfsm.Release{Name: l.Name, Token: l.Token}}}
	res, err := m.Propose(ctx, cmd)
	if err != nil {
		m.Commit(cmd) // repeats it until it is committed
		return err
	}
	return m.ResultError(res)
}

// TryLock takes a cluster-wide lock if it is free. If ctx ends first, the request continues in the
// background, because it may still be committed.
func (m *Manager) TryLock(ctx context.Context, name string) (*Lock, error) {
	got := make(chan acquired, 1)
	m.Background.Go(func() { got <- m.acquire(name) })
	select {
	case result := <-got:
		return result.lock, result.err
	case <-ctx.Done():
		m.Background.Go(func() { // the lock may still be granted: release it then
			if result := <-got; result.err == nil {
				_ = result.lock.Unlock(context.Background())
			}
		})
		return nil, ctx.Err()
	}
}

// acquired is the result of acquire.
type acquired struct {
	lock *Lock
	err  error
}

// acquire requests a lock. It repeats the request until it is certain whether the lock was
// granted.
func (m *Manager) acquire(name string) acquired {
	incarnation := m.Incarnation()
	request := &raftfsm.Acquire{Name: name, Node: m.Name, Incarnation: incarnation, Holder: uuid.NewString()}
	res, err := m.Propose(context.Background(), &raftfsm.Command{Body: &raftfsm.Command_Acquire{Acquire: request}})
	for wait := 10 * time.Millisecond; errors.Is(err, m.ErrUncertain) && !m.Closed(); wait = min(2*wait, time.Second) {
		select {
		case <-time.After(wait): // back off: the cause, such as a full disk, may last
		case <-m.Node.Stopped():
		}
		// Repeating is safe: if this Holder ID already has the lock, the request succeeds again.
		res, err = m.Propose(context.Background(), &raftfsm.Command{Body: &raftfsm.Command_Acquire{Acquire: request}})
	}
	switch {
	case err != nil:
		return acquired{err: err}
	case res.Code == raftfsm.Code_CODE_BUSY:
		return acquired{err: fmt.Errorf("%w: lock %q is held by node %q", m.ErrConflict, name, res.Text)}
	case res.Code != raftfsm.Code_CODE_OK:
		return acquired{err: m.ResultError(res)}
	}
	return m.register(name, res.Token, incarnation)
}

// register records a lock that the cluster has granted, and returns it. The grant is tied to the node's
// incarnation, a number that changes when the node starts a new session, as after losing its lease. If
// that has changed or the node has closed meanwhile, register fails: nothing would end the lock's context.
func (m *Manager) register(name string, token, incarnation uint64) acquired {
	l := &Lock{Name: name, Token: token, m: m}
	l.Context, l.cancel = context.WithCancelCause(context.Background())
	stillValid := func() bool { return m.Incarnation() == incarnation && !m.Closed() }
	if !m.addIfValid(l, stillValid) {
		l.cancel(m.ErrFenced)
		if m.Closed() {
			m.releaseLocks([]*Lock{l}) // so that other nodes need not wait for the lease to end
		}
		return acquired{err: fmt.Errorf("%w: the node was given up while it took lock %q", m.ErrFenced, name)}
	}
	return acquired{lock: l}
}

// addIfValid adds a lock if it is still valid, and reports whether it was. valid runs under m.mu, so
// LoseAll cannot miss the lock between the check and the addition.
func (m *Manager) addIfValid(l *Lock, valid func() bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !valid() {
		return false
	}
	if m.locks == nil {
		m.locks = map[*Lock]struct{}{}
	}
	m.locks[l] = struct{}{}
	return true
}

// drop removes a lock and ends its context. It reports whether the lock was still held.
func (m *Manager) drop(l *Lock) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, ok := m.locks[l]
	delete(m.locks, l)
	l.cancel(context.Canceled)
	return ok
}

// LoseAll ends the contexts of all locks, removes them, and returns them.
func (m *Manager) LoseAll(cause error) []*Lock {
	m.mu.Lock()
	defer m.mu.Unlock()
	lost := make([]*Lock, 0, len(m.locks))
	for l := range m.locks {
		l.cancel(cause)
		lost = append(lost, l)
	}
	clear(m.locks)
	return lost
}

// releaseTimeout is how long a closing scheduler tries to release its locks. The other nodes may
// be down, too.
const releaseTimeout = time.Second

// releaseLocks releases locks whose contexts have ended, so that other nodes can take them before
// this node's lease ends. Without a cluster, the next start releases them.
func (m *Manager) releaseLocks(locks []*Lock) {
	if !m.InCluster || len(locks) == 0 {
		return
	}
	now := m.Now().UnixNano()
	cmds := make([]*raftfsm.Command, len(locks))
	for i, l := range locks {
		cmds[i] = &raftfsm.Command{Now: now, Body: &raftfsm.Command_Release{Release: &raftfsm.Release{Name: l.Name, Token: l.Token}}}
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if _, err := m.Node.Propose(ctx, cmds); err != nil {
		m.Logger.Info("chronos: locks could not be given back; they are free when the lease of this node ends", "count", len(locks), "error", err)
	}
}

// MayBeFree returns a channel that is closed when a lock may have become free.
func (m *Manager) MayBeFree() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.wake == nil {
		m.wake = make(chan struct{})
	}
	return m.wake
}

// WakeWaiters wakes the callers that wait for a lock.
func (m *Manager) WakeWaiters() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.wake != nil {
		close(m.wake)
		m.wake = nil
	}
}

// ReleaseAll ends the contexts of all locks with a cause, and releases the locks.
func (m *Manager) ReleaseAll(cause error) { m.releaseLocks(m.LoseAll(cause)) }
