package backups

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/base/logonce"
)

// Each process that may write backups has a lock file in the store, until it has written its last backup. That process
// is a holder. A scheduler that is about to restore writes a probe: a lock file of the kind lockAsking. A live holder
// answers by renewing its own file. The scheduler waits until each holder has released the lock, or has been silent for
// lockSilence.
//
// The leader also renews its file in each round, so that the file's age shows a crash to a process that cannot wait.
// Followers mostly renew only after a probe, which saves requests. So does the leader if the store refuses deletes,
// because its old files would accumulate.

const (
	// lockRound is how often a holder lists the store, and lockRetry how soon it does so again after a failure.
	lockRound, lockRetry = 10 * time.Second, 2 * time.Second
	// lockSilence is how long a holder has to answer a probe. It may miss one round, unless it is idle.
	lockSilence = 25 * time.Second
	// lockRefresh is how often a holder renews its file without a probe.
	lockRefresh = 10 * time.Minute
	// lockAbandoned is the age from which a file certainly belongs to a dead process, even if clocks differ by minutes.
	lockAbandoned = 3 * lockRefresh
)

// LockConfig is what a Lock needs from its scheduler.
type LockConfig struct {
	Store  backup.Store
	Logger *slog.Logger
	Node   string
	// Scheduler returns the identity of this scheduler, which all nodes of a cluster share.
	Scheduler func() string
	Leads     func() bool
}

// Lock is the lock of one process on a store.
type Lock struct {
	LockConfig
	newest    chan string // has the name of the newest backup when that has changed
	listCache listCache
	idle      atomic.Bool // the Keeper has had nothing to save for idleAfter

	stop, endListing, interrupt context.CancelFunc // nil before Hold
	done                        sync.WaitGroup
	wasFree                     bool            // this process has waited until no other scheduler held the lock; set before Hold
	dead                        map[string]bool // the files of others that were not renewed during the wait; set before Hold

	// One goroutine at a time uses these.
	own              []lockFile      // the files of this node that may be in the store, oldest first
	current          lockFile        // the last file that this process has stored
	answered         map[string]bool // the probes that current answers
	probeSeenAt      time.Time       // when a round last found a new probe
	silence          silence         // of the other holders; the next file records it
	deleteFailed     bool            // the last delete has failed
	seen             lockFiles       // in the last listing
	listedAt         time.Time       // when that listing began
	seenNewest       string          // the last name that was sent to newest
	timeout          time.Duration   // how long a Put or Delete may take
	slowest          time.Duration   // the longest time that a Put or Delete has taken
	lastPut          time.Duration   // the time that the last Put has taken
	followsIdleRound bool            // then a request that hangs has little of lockSilence left
	failing          logonce.Condition

	mu             sync.Mutex
	ownership      ownership
	confirmed      time.Time // the end of the last round that has succeeded, by the wall clock
	lastLapse      span      // the last period in which another scheduler may have presumed this process dead
	hasOtherHolder bool
	saved          backupMark // of the backup that has all changes at the end
}

// NewLock returns a Lock that is not held.
func NewLock(cfg LockConfig) *Lock {
	return &Lock{
		LockConfig: cfg, newest: make(chan string, 1), dead: map[string]bool{}, timeout: lockRound, failing: logonce.Condition{Patience: lockSilence},
	}
}

func (l *Lock) holder() holder {
	return holder{scheduler: hash(l.Scheduler()), node: hash(l.Node)}
}

func hash(s string) uint64 { return xxhash.Sum64String(s) }

// Hold writes and renews the lock file until Release, even if another scheduler holds the lock, too. It works in the
// background, so a store that fails does not stop the scheduler.
func (l *Lock) Hold() {
	if l.stop != nil {
		return
	}
	calls, interrupt := context.WithCancel(context.Background())
	rounds, stop := context.WithCancel(calls)
	listings, endListing := context.WithCancel(calls)
	l.stop = stop
	l.endListing = endListing
	l.interrupt = interrupt
	l.done.Go(func() {
		for rounds.Err() == nil {
			began := time.Now()
			err := l.round(calls, listings)
			length := l.roundLength()
			l.followsIdleRound = err == nil && length > lockRound
			next := time.After(length - time.Since(began))
			if err != nil && rounds.Err() == nil {
				l.failing.Warn(l.Logger, "chronos: cannot renew the lock on the store of backups; a new instance may not wait for this one", "error", err,
					"advice", "check the backup store, and start no deployment until it works")
				next = time.After(lockRetry)
			} else {
				l.failing.Forget()
			}
			select {
			case <-next:
			case <-rounds.Done():
			}
		}
	})
}

// An End is how the process that releases a Lock has ended.
type End int

// The ends of a process.
const (
	Left    End = iota // other nodes go on, or it has accepted nothing
	Saved              // a backup has all its changes
	Unsaved            // its last backup has failed
)

// Release lets the next scheduler go on, and tells it how this process has ended.
func (l *Lock) Release(limit time.Duration, end End) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if l.stop != nil {
		l.stop()
		if l.listCache.latency() > limit/2 {
			l.endListing()
		}
		// A renewal gets time to end, because an interrupted Put may still arrive, and would then hold the lock again.
		late := time.AfterFunc(limit/2, l.interrupt)
		l.done.Wait()
		late.Stop()
		l.interrupt()
	}
	if !slices.ContainsFunc(l.own, lockFile.holds) {
		return // probes stay, so that the next start can tell how long they have been unanswered
	}
	var err error
	switch {
	case end == Unsaved:
		err = l.put(ctx, lockUnsaved)
	case end == Saved:
		err = l.leaveOnly(ctx, lockClosed, limit*2/3)
	case l.silence.files != 0 && l.currentOwnership() == unproven: // the next start need not wait for the same holders again
		err = l.leaveOnly(ctx, lockAsking, limit*2/3)
	default:
		err = l.drop(ctx)
	}
	l.clearOthers(ctx)
	l.own = nil
	if err != nil {
		l.Logger.Warn("chronos: cannot release the lock on the store of backups; the next instance waits half a minute", "error", err,
			"advice", "check the backup store, and start no deployment until it works")
	}
}

// leaveOnly replaces the files of this node with one file of a kind that holds no lock. If the store does not take that
// file within limit, leaveOnly drops the lock.
func (l *Lock) leaveOnly(ctx context.Context, kind lockKind, limit time.Duration) error {
	putCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if l.put(putCtx, kind) != nil {
		return l.drop(ctx)
	}
	l.remove(ctx, l.own[:len(l.own)-1])
	return nil
}

// request makes one Put or Delete. It gives up soon, so that a connection that hangs does not cost the lock. Its
// timeout doubles each time it expires, so that a slow store works, and falls to twice the slowest request after a
// success.
func (l *Lock) request(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	began := time.Now()
	err := do(ctx)
	if took := time.Since(began); err == nil {
		l.slowest = max(l.slowest, took)
		l.timeout = min(max(lockRound, 2*l.slowest), l.timeout)
	} else if took >= l.timeout {
		l.timeout = min(2*l.timeout, stallLimit)
	}
	return err
}

// round renews the lock if that is due, and removes the files that others have left. The listing has its own context,
// so that Release can end a long listing without interrupting a Put.
func (l *Lock) round(ctx, listCtx context.Context) error {
	if l.renewWithoutListing(ctx) {
		return nil
	}
	listed, err := l.list(listCtx)
	if err != nil {
		return err
	}
	all := listed.locks
	live := all.liveLocks(l.holder(), listed.began)
	l.mu.Lock()
	ownership := l.ownership
	l.hasOtherHolder = len(live) > 0
	l.mu.Unlock()
	if ownership == displaced {
		return l.drop(ctx)
	}
	isProbed := slices.ContainsFunc(all.probes(), func(q lockFile) bool { return !l.answered[q.name] })
	if isProbed {
		l.probeSeenAt = time.Now()
	}
	if isProbed || l.mustRenew(all) {
		if err := l.renew(ctx, all); err != nil {
			return err
		}
	}
	l.confirm()
	l.clearOthers(ctx)
	return nil
}

// list lists the store, and tells the Keeper if there is another newest backup.
func (l *Lock) list(ctx context.Context) (listing, error) {
	listed, err := l.listCache.listHedged(ctx, l.Store, l.hedgeDelay())
	if err != nil {
		return listing{}, err
	}
	if newest := listed.newestBackup(); newest != l.seenNewest {
		select {
		case l.newest <- newest:
			l.seenNewest = newest
		default:
		}
	}
	l.seen = listed.locks
	l.listedAt = listed.began
	l.own = append(l.own, listed.locks[l.holder()]...) // also those of an earlier process
	slices.SortFunc(l.own, compareLockFiles)
	l.own = slices.Compact(l.own)
	return listed, nil
}

// wantedKind returns the kind of file by which this process holds the lock now.
func (l *Lock) wantedKind() lockKind {
	if l.Leads() && !l.deleteFailed {
		return lockRenewed
	}
	return lockHeld
}

// mustRenew reports whether this process needs a new lock file even without a probe.
func (l *Lock) mustRenew(all lockFiles) bool {
	maxAge := lockRefresh
	if l.current.kind == lockRenewed {
		maxAge = lockRound / 2
	}
	isOld := time.Since(l.current.time).Abs() >= maxAge
	isWrong := all.newest(l.holder()) != l.current || l.current.kind != l.wantedKind()
	return isOld || isWrong
}

// renew replaces the files of this node with a new file that holds the lock. That answers all probes so far.
func (l *Lock) renew(ctx context.Context, all lockFiles) error {
	if !l.followsIdleRound || !l.putQuickly(ctx, l.wantedKind()) {
		if err := l.put(ctx, l.wantedKind()); err != nil {
			return err
		}
	}
	l.answered = map[string]bool{}
	for _, q := range all.probes() {
		l.answered[q.name] = true
	}
	l.removeOlder(ctx)
	return nil
}

// removeOlder deletes the files of this node before the one that it has just stored.
func (l *Lock) removeOlder(ctx context.Context) {
	l.own = l.remove(ctx, l.own[:len(l.own)-1])
	l.own = append(l.own, l.current)
}

// put adds a file of this node.
func (l *Lock) put(ctx context.Context, kind lockKind) error {
	f := nextLockFile(l.own, l.holder(), kind)
	f.saved = l.silence.mark()
	if kind == lockClosed {
		f.saved = l.savedIn()
	}
	f = f.named()
	l.own = append(l.own, f) // a Put that fails may have stored it
	began := time.Now()
	err := l.store(ctx, f)
	if err == nil {
		l.lastPut = time.Since(began)
		l.current = f
	} else if ctx.Err() == nil {
		l.own = l.own[:len(l.own)-1] // keeps own small during an outage; if the file was stored, the next listing shows it
	}
	return err
}

func (l *Lock) store(ctx context.Context, f lockFile) error {
	return l.request(ctx, func(ctx context.Context) error { return putEmpty(ctx, l.Store, f.name) })
}

// nextLockFile returns a new file of a holder, with a higher number than all given files.
func nextLockFile(files []lockFile, h holder, kind lockKind) lockFile {
	next := lockFile{holder: h, time: time.Now(), nonce: rand.Uint32(), kind: kind}
	for _, f := range files {
		next.number = max(next.number, f.number)
	}
	next.number++
	return next.named()
}

// remove deletes files in their order, and returns those that are left.
func (l *Lock) remove(ctx context.Context, files []lockFile) (left []lockFile) {
	for i, f := range files {
		err := l.request(ctx, func(ctx context.Context) error { return remove(ctx, l.Store, f.name) })
		l.deleteFailed = err != nil
		if l.deleteFailed {
			return files[i:]
		}
	}
	return nil
}

// drop gives up the lock.
func (l *Lock) drop(ctx context.Context) error {
	if l.current.kind == lockFree {
		return nil
	}
	l.own = l.remove(ctx, l.own)
	if len(l.own) > 0 {
		return l.put(ctx, lockFree)
	}
	return nil
}

// clearOthers removes the lock files of processes that have ended, or marks them as free if the store refuses deletes.
// It does nothing before this scheduler's first backup: until then, the files tell a restore whether the newest backup
// is complete.
func (l *Lock) clearOthers(ctx context.Context) {
	if l.currentOwnership() != owner {
		return
	}
	self := l.holder()
	all := l.seen
	l.seen = nil
	for h, files := range all {
		f := all.newest(h)
		hasEnded := l.dead[f.name] || time.Since(f.time) > lockAbandoned
		if h == self || !hasEnded {
			continue
		}
		if !l.deleteFailed {
			files = l.remove(ctx, files)
		}
		if len(files) > 0 && (f.holds() || f.kind == lockUnsaved) {
			_ = l.store(ctx, nextLockFile(files, h, lockFree)) // the next round tries again
		}
	}
}
