package chronos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
	"uuid"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Lock is a named lock that only one caller in the whole cluster can hold at a time. It also works without a
// cluster. Use it for your program's own work, such as electing a leader; jobs do not need it (see [Overlap]).
//
// The lock is lost when this node's lease expires. Its Context then ends before another node
// can get the lock. [Scheduler.Close] releases this node's locks without waiting for their holders.
//
// Stop the work when [Lock.Context] ends, and call [Lock.Unlock] when you are done. A frozen process notices too late
// that it has lost the lock. So have your database remember the highest [Lock.FencingToken] that it has seen, and
// refuse writes with a lower token.
type Lock struct {
	name        string
	token       uint64
	incarnation uint64 // of the session that holds it
	ctx         context.Context
	cancel      context.CancelCauseFunc
	s           *Scheduler
}

// Name returns the name of the lock.
func (l *Lock) Name() string { return l.name }

// FencingToken returns a number that grows with every holder of any lock. A resource that
// remembers the highest token can refuse a former holder that does not yet know that it lost
// the lock.
func (l *Lock) FencingToken() uint64 { return l.token }

// Context returns a context that ends when the lock is released or lost. context.Cause is
// ErrFenced if it was lost, and ErrClosed if the scheduler was closed.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock. It returns ErrFenced if the lock was already lost. After another
// error, the scheduler keeps trying to release it, so that error matches ErrUncertain.
func (l *Lock) Unlock(ctx context.Context) error {
	if !l.s.locks.drop(l) {
		if errors.Is(context.Cause(l.ctx), ErrFenced) {
			return fmt.Errorf("%w: lock %q was lost", ErrFenced, l.name)
		}
		return nil // it was released before
	}
	o, err := l.s.commits.Call("").Commit(ctx, commit.Fixed(l.releaseCommand()))
	if err != nil && o.Res == nil {
		l.s.agent.Commit(l.releaseCommand()) // repeats it until it is committed
		return errs.Uncertain(err)
	}
	return err
}

func (l *Lock) releaseCommand() *raftfsm.Command {
	return &raftfsm.Command{Now: l.s.now().UnixNano(), Body: &raftfsm.Command_Release{Release: &raftfsm.Release{Name: l.name, Token: l.token}}}
}

// Lock waits for a lock until ctx ends. Waiting callers get it in no particular order. The name has at most 128
// characters: letters, digits, '.', '_', '-' and '/'. It begins with a letter or digit.
func (s *Scheduler) Lock(ctx context.Context, name string) (*Lock, error) {
	for {
		freed := s.locks.mayBeFree()
		l, err := s.TryLock(ctx, name)
		tryAgain := errors.Is(err, ErrConflict) || errors.Is(err, ErrFenced) // taken, or this node's lease has expired
		if !tryAgain {
			return l, err
		}
		select {
		case <-freed:
		case <-time.After(time.Second): // this node may not learn when the lock is free
		case <-ctx.Done():
			return nil, errors.Join(err, ctx.Err())
		}
	}
}

// TryLock takes a lock without waiting for its holder. If the lock is taken, it returns
// ErrConflict with the name of the node that holds it. A lock is not reentrant: its holder
// cannot take it again.
func (s *Scheduler) TryLock(ctx context.Context, name string) (*Lock, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if err := checkID("name", name); err != nil {
		return nil, err
	}
	got := make(chan acquired, 1)
	s.background.Go(func() { got <- s.acquireLock(name) })
	select {
	case result := <-got:
		return result.lock, result.err
	case <-ctx.Done():
		s.background.Go(func() { // the lock may still be granted: release it then
			if result := <-got; result.err == nil {
				_ = result.lock.Unlock(context.Background())
			}
		})
		return nil, ctx.Err()
	}
}

// acquired is the result of acquireLock.
type acquired struct {
	lock *Lock
	err  error
}

// acquireLock requests a lock. It repeats the request until it is certain whether the lock was
// granted, or there is no leader.
func (s *Scheduler) acquireLock(name string) acquired {
	incarnation := s.agent.Incarnation()
	request := &raftfsm.Acquire{Name: name, Node: s.options.Node, Incarnation: incarnation, Holder: uuid.NewV4().String()}
	ask := func() (commit.Outcome, error) {
		cmd := &raftfsm.Command{Body: &raftfsm.Command_Acquire{Acquire: request}}
		return s.commits.Call("").Commit(context.Background(), commit.Fixed(cmd))
	}
	o, err := ask()
	mayBeGranted := errors.Is(err, ErrUncertain)
	backoff := sleep.Backoff{First: 10 * time.Millisecond, Max: time.Second}
	for errors.Is(err, ErrUncertain) && !errors.Is(err, ErrNoLeader) && !s.closed() {
		select {
		case <-time.After(backoff.Next()): // the cause, such as a full disk, may last
		case <-s.node.Stopped():
		}
		// Repeating is safe: if this Holder ID already has the lock, the request succeeds again.
		o, err = ask()
	}
	switch {
	case o.Res.GetCode() == raftfsm.Code_CODE_BUSY:
		return acquired{err: fmt.Errorf("%w: lock %q is held by node %q", ErrConflict, name, o.Res.Text)}
	case err != nil:
		if mayBeGranted && o.Res == nil {
			s.background.Go(func() { s.releaseIfGranted(request) })
		}
		return acquired{err: err}
	}
	return s.registerLock(name, o.Res.Token, incarnation)
}

// releaseIfGranted waits for a leader, and releases the lock of a failed request if the cluster has granted it. To
// repeat the request instead could take the lock from a later call.
func (s *Scheduler) releaseIfGranted(request *raftfsm.Acquire) {
	for !s.closed() {
		var held *store.Held
		err := s.commits.Sync(context.Background())
		if err == nil {
			err = s.view(func(r *store.Reader) (err error) {
				held, err = r.Held(request.Name)
				return err
			})
		}
		if err == nil {
			if held.GetHolder() == request.Holder {
				(&Lock{name: request.Name, token: held.Token, incarnation: request.Incarnation, s: s}).releaseLost()
			}
			return
		}
		select {
		case <-time.After(commit.LeaderPause):
		case <-s.node.Stopped():
			return
		}
	}
}

// registerLock records a lock that the cluster has granted, and returns it. The grant is tied to the node's
// incarnation, a number that changes when the node starts a new session, as after losing its lease. If
// that has changed, the lease has run out or the node has closed meanwhile, registerLock fails.
func (s *Scheduler) registerLock(name string, token, incarnation uint64) acquired {
	l := &Lock{name: name, token: token, incarnation: incarnation, s: s}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	stillValid := func() bool {
		return s.agent.Incarnation() == incarnation && !s.closed() && (s.options.Cluster == nil || s.agent.Alive())
	}
	if !s.locks.addIfValid(l, stillValid) {
		l.cancel(ErrFenced)
		if s.closed() {
			s.releaseLocks([]*Lock{l}) // so that other nodes need not wait for the lease to end
		} else {
			l.releaseLost()
		}
		return acquired{err: fmt.Errorf("%w: the node was given up while it took lock %q", ErrFenced, name)}
	}
	return acquired{lock: l}
}

// loseLocks ends this node's locks, because its lease has run out.
func (s *Scheduler) loseLocks() {
	for _, l := range s.locks.loseAll(ErrFenced) {
		l.releaseLost()
	}
}

// releaseLost releases a lost lock in the background if its session goes on. The end of a session frees its
// locks anyway, and a queued release would only delay the node's stop.
func (l *Lock) releaseLost() {
	if l.incarnation == l.s.agent.Incarnation() {
		l.s.agent.Commit(l.releaseCommand())
	}
}

// releaseTimeout is how long a closing scheduler tries to release its locks. The other nodes may
// be down, too.
const releaseTimeout = time.Second

// releaseLocks releases locks whose contexts have ended, so that other nodes can take them before
// this node's lease ends. Without a cluster, the next start releases them.
func (s *Scheduler) releaseLocks(locks []*Lock) {
	if s.options.Cluster == nil || len(locks) == 0 {
		return
	}
	cmds := make([]*raftfsm.Command, len(locks))
	for i, l := range locks {
		cmds[i] = l.releaseCommand()
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	ctx, stopWatching := s.node.UntilCutOff(ctx)
	defer stopWatching()
	if _, err := s.node.Propose(ctx, cmds); err != nil {
		s.log.Info("chronos: locks could not be given back; they are free when the lease of this node ends", "count", len(locks), "error", err)
	}
}

// ownLocks has the locks that this process has taken, and wakes the calls that wait for one.
type ownLocks struct {
	mu    sync.Mutex
	locks map[*Lock]struct{}
	wake  chan struct{} // closed when a lock may be free; nil if nobody waits
}

// addIfValid adds a lock if it is still valid, and reports whether it was. valid runs under h.mu, so
// loseAll cannot miss the lock between the check and the addition.
func (h *ownLocks) addIfValid(l *Lock, valid func() bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !valid() {
		return false
	}
	if h.locks == nil {
		h.locks = map[*Lock]struct{}{}
	}
	h.locks[l] = struct{}{}
	return true
}

// drop removes a lock and ends its context. It reports whether the lock was still held.
func (h *ownLocks) drop(l *Lock) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, ok := h.locks[l]
	delete(h.locks, l)
	l.cancel(context.Canceled)
	return ok
}

// loseAll ends the contexts of all locks, removes them, and returns them.
func (h *ownLocks) loseAll(cause error) []*Lock {
	h.mu.Lock()
	defer h.mu.Unlock()
	lost := make([]*Lock, 0, len(h.locks))
	for l := range h.locks {
		l.cancel(cause)
		lost = append(lost, l)
	}
	clear(h.locks)
	return lost
}

// mayBeFree returns a channel that is closed when a lock may have become free.
func (h *ownLocks) mayBeFree() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.wake == nil {
		h.wake = make(chan struct{})
	}
	return h.wake
}

// wakeWaiters wakes the callers that wait for a lock.
func (h *ownLocks) wakeWaiters() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.wake != nil {
		close(h.wake)
		h.wake = nil
	}
}
