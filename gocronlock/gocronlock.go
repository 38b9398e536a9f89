package gocronlock

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/chronos-go/chronos"
)

// Options configure a Locker or an Elector. The zero value has the defaults.
type Options struct {
	// Prefix begins the names of the locks. Give each application its own. Default "gocron".
	Prefix string
	// Hold is the shortest time for which a Locker keeps a lock. Default 1 s. If it is negative,
	// the lock is released when the job has ended.
	Hold time.Duration
	// Patience is how long a call waits for a lock, or for its release, while this process has
	// no contact with a majority. Default 5 s. A Locker waits at most half of Hold: after that,
	// the lock could be free because another process has already run the job.
	Patience time.Duration
}

// withDefaults fills in the options that are not set, and checks Prefix.
func (o Options) withDefaults() (Options, error) {
	o.Prefix = cmp.Or(o.Prefix, "gocron")
	o.Hold = cmp.Or(o.Hold, time.Second)
	o.Patience = cmp.Or(o.Patience, 5*time.Second)
	if !isLockName(o.Prefix) || len(o.Prefix) > maxPrefix {
		return o, fmt.Errorf("gocronlock: Options.Prefix %q is not a lock name; use up to %d letters, digits and ._-/, beginning with a letter or digit", o.Prefix, maxPrefix)
	}
	return o, nil
}

const (
	maxPrefix = 40
	maxName   = 128 // of a lock
)

// isLockName reports whether name consists of letters, digits and ._-/, and begins with a letter or
// digit.
func isLockName(name string) bool {
	for i, c := range []byte(name) {
		letter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
		if !letter && (i == 0 || strings.IndexByte("._-/", c) < 0) {
			return false
		}
	}
	return name != ""
}

// lockName returns "prefix/key". If that is too long or not a valid lock name, as with the key
// "main.(*T).Run", a hash replaces the key.
func lockName(prefix, key string) string {
	if name := prefix + "/" + key; isLockName(name) && len(name) <= maxName {
		return name
	}
	sum := sha256.Sum256([]byte(key))
	return prefix + "/" + hex.EncodeToString(sum[:16])
}

// Locker is a gocron.Locker. It needs no Close, because a scheduler that closes releases its
// locks.
type Locker struct {
	s       *chronos.Scheduler
	options Options
}

var _ gocron.Locker = (*Locker)(nil)

// NewLocker returns a Locker that uses the locks of a scheduler. The scheduler must be open, but
// need not run.
func NewLocker(s *chronos.Scheduler, o Options) (*Locker, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	return &Locker{s: s, options: o}, nil
}

// Lock acquires the lock of a job. If another process has it, Lock returns at once with an error
// that matches chronos.ErrConflict, and gocron skips the run.
func (l *Locker) Lock(ctx context.Context, key string) (gocron.Lock, error) {
	patience := l.options.Patience
	if l.options.Hold > 0 {
		// A request that takes longer than Hold could get the lock after another process has run
		// the job, and run it again. Half of Hold is left for clocks that differ.
		patience = min(patience, l.options.Hold/2)
	}
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	held, err := l.s.TryLock(asking, lockName(l.options.Prefix, key))
	if err != nil {
		return nil, fmt.Errorf("gocronlock: job %q: %w", key, err)
	}
	return &lock{held: held, options: l.options, taken: time.Now()}, nil
}

// lock is one that a job has.
type lock struct {
	held    *chronos.Lock
	options Options
	taken   time.Time
}

// Unlock releases the lock. If less than Hold has passed since Lock, a timer releases it later, so
// that a process with a slower clock does not run the job again. The error is chronos.ErrFenced if
// the lock was lost while the job ran.
func (l *lock) Unlock(ctx context.Context) error {
	early := l.options.Hold - time.Since(l.taken)
	if early <= 0 || l.held.Context().Err() != nil {
		return l.held.Unlock(ctx)
	}
	go func() {
		timer := time.NewTimer(early)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-l.held.Context().Done(): // lost, or the scheduler was closed
		}
		ctx, cancel := context.WithTimeout(context.Background(), l.options.Patience)
		defer cancel()
		_ = l.held.Unlock(ctx) // after an error it is given back as soon as that is possible
	}()
	return nil
}

// Elector is a gocron.Elector. The leader is the process that has a lock: the first one that
// asks for it, until that process ends or loses contact.
type Elector struct {
	s       *chronos.Scheduler
	options Options
	name    string

	turn   chan struct{} // who has it may look at what follows; a mutex knows no context
	held   *chronos.Lock
	closed bool
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector returns an Elector that uses the locks of a scheduler. The scheduler must be open,
// but need not run.
func NewElector(s *chronos.Scheduler, o Options) (*Elector, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	return &Elector{s: s, options: o, name: lockName(o.Prefix, "leader"), turn: make(chan struct{}, 1)}, nil
}

// IsLeader returns nil if this process is the leader. It becomes the leader if there is none.
// The error names the leader.
func (e *Elector) IsLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, e.options.Patience)
	defer cancel()
	if err := e.lock(ctx); err != nil {
		return err
	}
	defer e.unlock()
	if e.closed {
		return errors.New("gocronlock: the elector was closed")
	}
	if e.held != nil && e.held.Context().Err() == nil {
		return nil
	}
	held, err := e.s.TryLock(ctx, e.name)
	if err != nil {
		return fmt.Errorf("gocronlock: not the leader: %w", err)
	}
	e.held = held
	return nil
}

// lock serializes the calls of an Elector, like a mutex whose wait ends with ctx.
func (e *Elector) lock(ctx context.Context) error {
	select {
	case e.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("gocronlock: nobody answers who leads: %w", ctx.Err())
	}
}

func (e *Elector) unlock() { <-e.turn }

// Close gives up the leadership permanently. A scheduler that closes also does this.
func (e *Elector) Close(ctx context.Context) error {
	if err := e.lock(ctx); err != nil {
		return err
	}
	defer e.unlock()
	e.closed = true
	if e.held == nil {
		return nil
	}
	return e.held.Unlock(ctx)
}

// Leadership is a gocron.Elector that follows the leader of the Chronos cluster. It takes no
// lock, but moves to another process with each election. A worker never leads.
type Leadership struct{ s *chronos.Scheduler }

var _ gocron.Elector = Leadership{}

// NewLeadership returns a Leadership. The scheduler must be a node of a cluster.
func NewLeadership(s *chronos.Scheduler) Leadership { return Leadership{s} }

// IsLeader returns nil if this node led the cluster during the call. It asks a majority, for up
// to 5 s.
func (l Leadership) IsLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if !l.s.Status().Leading {
		return fmt.Errorf("gocronlock: node %q does not lead; the leader is %q", l.s.Status().Node, l.s.Status().Leader)
	}
	if err := l.s.Sync(ctx); err != nil { // it may have been cut off, and not know yet
		return fmt.Errorf("gocronlock: nobody knows if this node leads: %w", err)
	}
	if !l.s.Status().Leading {
		return fmt.Errorf("gocronlock: node %q leads no more", l.s.Status().Node)
	}
	return nil
}
