package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/store"
)

// Config is what a Keeper needs from its scheduler.
type Config struct {
	Store    backup.Store
	Interval time.Duration
	Keep     int
	KeepDays int
	Logger   *slog.Logger
	// StartNeedsBackup reports whether the next start may have nothing but the backups. WriteLast then retries until
	// its deadline.
	StartNeedsBackup bool
	// Single reports whether only one node has the state, except during a handover. Hurry then also works on a follower.
	Single bool
	// RestoreBefore is the option with which the scheduler has started. The Keeper keeps later starts from applying it.
	RestoreBefore time.Time

	Lock  *Lock
	State *store.Store
	Leads func() bool
	// CatchUp returns when this node has applied all that is committed.
	CatchUp func(context.Context) error
	// Claim commits a claim, and returns when this node has applied it.
	Claim func(ctx context.Context, number, ticket uint64) error
	// WholeLog returns the state after all entries that this node has, also those that it has not applied.
	WholeLog func(context.Context) *store.Snapshot
	// Write writes a state as a backup. It completes the head.
	Write func(ctx context.Context, content *store.Snapshot, head *store.Backup, w io.Writer) error
	// Busy reports whether many attempts start within a time.
	Busy func(within time.Duration) bool
	// AfterRound is called after each round that Stop has not interrupted. It may be nil.
	AfterRound func()
}

// Status is what a node knows of the backups.
type Status struct {
	Newest  File // of this state; zero if there is none
	Overdue bool
	Err     error
	// Displaced reports whether another scheduler has taken the store, so that this scheduler writes no backups.
	Displaced bool
}

// ErrOtherWriter means that the newest backup in the store is of another scheduler.
var ErrOtherWriter = errors.New("another scheduler writes to the store of backups")

// pollIntervalMax is the longest time between two polls of the store.
const pollIntervalMax = time.Minute

// Keeper polls the store on every node, so that each node knows the newest backup and notices other writers. On the
// leader it also writes the backups.
type Keeper struct {
	Config
	stop  context.CancelFunc
	done  sync.WaitGroup
	wake  chan struct{} // asks for a round at once
	hurry chan struct{} // asks for a backup before it is due

	uploading  atomic.Pointer[upload] // nil if there is none
	uploadTook atomic.Int64           // the duration of the last upload; 0 before the first

	// One goroutine at a time uses these.
	wasDown       bool            // the process has started without waiting for the lock, which a successor may have taken
	ownedSince    time.Time       // since when the store has belonged to this state at each poll; zero if not at the last
	lastRound     time.Time       // when the last round ended, by the wall clock, which also runs while the machine sleeps
	writesFrom    time.Time       // when this process wrote its first backup, or its first after another writer's
	restoredAt    time.Time       // when the state was last restored from a backup, as of the last poll
	written       map[string]bool // the files of this process; true once it has read them back
	verified      string          // the newest file that this process has read back
	damaged       string          // the newest file that it has found damaged, and could not remove
	unsavedFrom   uint64          // the first log entry that the store may lack after WriteLast
	logged        *store.Snapshot // the state after the whole log; only in WriteOnlyLast and SaveOrphan
	hasUnusedUndo bool            // this process has stored an undo for RestoreBefore
	unlisted      ownChanges
	unchanged     unchangedState
	failing       logonce.Condition
	displaced     logonce.Condition
	copied        logonce.Condition
	pruneFailing  logonce.Condition

	mu      sync.Mutex
	status  Status
	savedAt time.Time // the last time at which the store is known to have had all changes
}

// Start returns a Keeper that works until Stop.
func Start(cfg Config) *Keeper {
	ctx, stop := context.WithCancel(context.Background())
	k := &Keeper{
		Config: cfg, stop: stop, wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1), written: map[string]bool{}, savedAt: time.Now(),
		wasDown: !cfg.Lock.wasFree,
	}
	k.done.Go(func() { k.run(ctx) })
	return k
}

// Stop interrupts a backup that is being written, and ends the polling.
func (k *Keeper) Stop() {
	k.stop()
	k.done.Wait()
}

// Status returns the result of the last poll.
func (k *Keeper) Status() Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := k.status
	out.Overdue = time.Since(k.savedAt) > 2*(k.Interval+k.pollInterval())
	return out
}

// HasAll reports whether the newest backup that this node knows has all changes of the state. Call Stop first.
func (k *Keeper) HasAll() bool {
	content := k.State.Snapshot()
	defer content.Release()
	digest, err := content.ContentDigest()
	newest := k.Status().Newest
	equalsNewest := err == nil && newest.Name != "" && newest.digest == digest
	return equalsNewest || content.Applied().GetIndex() < k.unsavedFrom
}

func (k *Keeper) pollInterval() time.Duration { return min(k.Interval, pollIntervalMax) }

func (k *Keeper) run(ctx context.Context) {
	hurried := false
	for ctx.Err() == nil {
		wait, err := k.round(ctx, hurried)
		if ctx.Err() != nil {
			return
		}
		k.report(err)
		if k.AfterRound != nil {
			k.AfterRound()
		}
		hurried = k.awaitNextRound(ctx, wait)
	}
}

// hurryDelay is how long the backup of a drain waits. It is not needed if the last backup begins meanwhile, or if this node
// hands over its leadership.
const hurryDelay = 250 * time.Millisecond

// Hurry has the leader write a backup now, if something has changed. Call it when a drain begins.
func (k *Keeper) Hurry() {
	select {
	case k.hurry <- struct{}{}:
	default:
	}
}

// awaitNextRound waits for the next round, and reports whether Hurry has asked for it. A backup of another writer ends
// the wait.
func (k *Keeper) awaitNextRound(ctx context.Context, wait time.Duration) (hurried bool) {
	next := time.After(wait)
	for {
		select {
		case newest := <-k.Lock.newest:
			_, own := k.written[newest]
			st := k.Status()
			isKnown := own || newest == st.Newest.Name
			if isKnown && !st.Displaced {
				continue
			}
		case <-k.hurry:
			return sleep.For(ctx, hurryDelay) == nil
		case <-next:
		case <-k.wake:
		case <-ctx.Done():
		}
		return false
	}
}

// round polls the store, and writes a backup if one is due. It returns the time until the next round.
func (k *Keeper) round(ctx context.Context, hurried bool) (wait time.Duration, err error) {
	defer func() { k.lastRound = time.Now().Round(0) }()
	wait = k.pollInterval()
	list := k.listForRound
	if hurried {
		list = k.listForDrain
	}
	v, err := k.pollUnlessIdle(ctx, list)
	if err == nil {
		err = k.recordUnusedUndo(ctx, v.listing)
	}
	writes := k.Leads() || (hurried && k.Single)
	if err != nil || !writes {
		return wait, err
	}
	if isFirst := k.lastRound.IsZero(); isFirst && k.timeUntilDue(v) > 0 {
		k.pruneLeftovers(ctx, v)
	}
	if needed, err := k.needsBackup(ctx, v); err != nil || !needed {
		return wait, err
	}
	if left := k.timeUntilDue(v); left > 0 && !hurried {
		return min(wait, left), nil
	}
	if err := k.claim(ctx, &v); err != nil {
		return wait, err
	}
	return wait, k.writeCurrent(ctx, v, list)
}

// pollOwnership calls poll, and records in the lock and the status who owns the store. A node that is
// behind may not know the claim of its own leader, so it counts as displaced only after it has caught up.
func (k *Keeper) pollOwnership(ctx context.Context, list lister) (view, error) {
	v, err := k.poll(ctx, list)
	if errors.Is(err, ErrOtherWriter) {
		if k.CatchUp(ctx) != nil {
			return v, err
		}
		v, err = k.poll(ctx, list)
	}
	ownership := unproven
	switch {
	case errors.Is(err, ErrOtherWriter):
		ownership = displaced
	case err != nil:
		return v, err
	case len(v.files) == 0 || k.hasOwnNewestBackup(v):
		ownership = owner
	}
	k.Lock.setOwnership(ownership)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.status.Displaced = ownership == displaced
	return v, err
}

// A view is the result of a poll.
type view struct {
	listing
	isNew   bool      // the listing was made for this poll
	at      time.Time // when the poll began
	claimed []File    // the files that have a claim, newest first
	claims  *store.BackupClaims
	empty   bool // the state has nothing to save, or a restore is filling it
	saved   bool // the newest file has all changes of the state
}

// owns reports whether a file is of this state.
func (v *view) owns(f File) bool { return slices.Contains(v.claims.GetTickets(), f.ticket) }

// ownsNewest reports whether there is a file with a claim, and the newest such file is of this state.
func (v *view) ownsNewest() bool { return len(v.claimed) > 0 && v.owns(v.claimed[0]) }

// hasOwnNewestBackup reports whether the newest file is one that this state has claimed since it was last restored, and
// is neither set aside nor known to be damaged.
func (k *Keeper) hasOwnNewestBackup(v view) bool {
	return v.ownsNewest() && !v.files[0].unclaimed && !v.files[0].SetAside && !v.claims.Inherited && v.files[0].Name != k.damaged
}

// poll lists the store, and compares it with the state. It fails if this scheduler must not write there.
func (k *Keeper) poll(ctx context.Context, list lister) (v view, err error) {
	began := time.Now()
	if began.Round(0).Sub(k.lastRound) > k.pollInterval()+pollIntervalMax { // the machine has slept
		k.ownedSince = time.Time{}
	}
	if v, err = k.read(ctx, list); err != nil {
		k.ownedSince = time.Time{}
		return v, err
	}
	v.at = began
	k.noteFiles(v)
	k.restoredAt = time.Unix(0, v.claims.GetRestoredAt())
	lapsedFrom, hasLapsed := k.Lock.lapsedSince(k.Status().Newest.Time)
	if len(v.claimed) == 0 || v.ownsNewest() {
		if k.wasDown && v.ownsNewest() { // a lock from before the newest backup or the restore belongs to a predecessor
			err = k.checkNoSuccessor(v, slices.MaxFunc([]time.Time{v.claimed[0].Time, k.restoredAt}, time.Time.Compare))
		} else if hasLapsed {
			err = k.checkNoSuccessor(v, lapsedFrom)
		}
		if err != nil {
			return v, err
		}
		k.wasDown = false
		k.copied.Forget()
		if k.ownedSince.IsZero() {
			k.ownedSince = began.Truncate(time.Second).Add(k.nameOffset())
		}
		return v, nil
	}
	other := v.claimed[0]
	k.writesFrom = time.Time{}
	wasThereFirst := !hasLapsed && !k.ownedSince.IsZero() && k.ownedSince.UnixMilli() < other.since
	if !wasThereFirst || v.claims == nil { // the other writer is not a copy of this scheduler
		k.ownedSince = time.Time{}
		return v, fmt.Errorf("%w: it wrote %s; give each its own store, or set Backups.ReadOnly for a copy. If this one is "+
			"the right one, stop the other and move its backups away. After a recovery, the other may be a node that was given up: "+
			"move its backup away, or repeat \"chronos recover --confirm\"", ErrOtherWriter, other.Name)
	}
	if k.Leads() {
		k.copied.Error(k.Logger, "chronos: a copy of this scheduler has written to its store of backups; set Backups.ReadOnly there", "name", other.Name,
			"advice", "stop the copy, and restart it with Backups.ReadOnly or with its own backup store")
	}
	return v, nil
}

// checkNoSuccessor fails if another scheduler has taken the lock since a time. The successor's first backup may still be
// on its way, and would then compete with this scheduler's next backup.
func (k *Keeper) checkNoSuccessor(v view, since time.Time) error {
	if name := k.Lock.takenSince(v.listing, since); name != "" {
		return fmt.Errorf("%w: it has taken over while this one was down or could not reach the store; its lock is %s. "+
			"Stop one of the two; if the other is gone, delete that file", ErrOtherWriter, name)
	}
	return nil
}

// nameOffset returns up to a second that depends on the node, and goes into the names of its backups. Without it, nodes
// that have started and stop together would give their last backups the same name.
func (k *Keeper) nameOffset() time.Duration {
	return time.Duration(hash(k.Lock.Node)%1000) * time.Millisecond
}

// readFiles lists the store, and then reads the claims of the state. In this order, the state has the claim of each
// listed file that it has written.
func (k *Keeper) readFiles(ctx context.Context, list lister) (v view, err error) {
	if v.listing, v.isNew, err = list(ctx); err != nil {
		return v, err
	}
	v.claimed = slices.DeleteFunc(slices.Clone(v.files), func(f File) bool { return f.unclaimed })
	err = k.State.View(func(r *store.Reader) error {
		restore, err := r.Loading()
		if err != nil {
			return err
		}
		v.empty = restore != nil || store.NeverUsed(r.Applied())
		if v.claims, err = r.BackupClaims(); err != nil {
			return err
		}
		return v.addLoggedClaim(k.logged)
	})
	return v, err
}

// read lists the store, reads the claims, and finds out whether the newest file has all changes of the state.
func (k *Keeper) read(ctx context.Context, list lister) (view, error) {
	v, err := k.readFiles(ctx, list)
	if err != nil || !k.hasOwnNewestBackup(v) {
		return v, err
	}
	content := k.State.Snapshot()
	defer content.Release()
	digest, err := content.ContentDigest()
	v.saved = err == nil && digest == v.files[0].digest
	return v, err
}

// isSuspect reports whether this process has found a file damaged, or has written it and not read it back.
func (k *Keeper) isSuspect(f File) bool {
	readBack, own := k.written[f.Name]
	return f.Name == k.damaged || (own && !readBack)
}

// noteFiles updates the status from a poll.
func (k *Keeper) noteFiles(v view) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.status.Newest = File{}
	if i := slices.IndexFunc(v.files, func(f File) bool { return v.owns(f) && !k.isSuspect(f) && !f.SetAside }); i >= 0 {
		k.status.Newest = v.files[i]
	}
	isSaved := v.saved && !k.isSuspect(v.files[0])
	if isSaved || v.empty {
		k.savedAt = v.at
	} else if newest := k.status.Newest.Time; newest.After(k.savedAt) && newest.Before(v.at) {
		k.savedAt = newest
	}
}

// needsBackup reports whether the store lacks something. It trusts only a file that it has read back, because
// the writer may have died before it did so.
func (k *Keeper) needsBackup(ctx context.Context, v view) (bool, error) {
	if v.empty || !v.saved {
		return !v.empty, nil
	}
	newest := v.files[0]
	if newest.Name == k.verified {
		if v.isNew {
			k.prune(ctx, v.files)
		}
		return false, nil
	}
	return false, k.readBack(ctx, newest, k.yield)
}

// readBack verifies a file that is in the store, and remembers the result.
func (k *Keeper) readBack(ctx context.Context, f File, throttle func()) error {
	err := verify(ctx, k.Store, f, throttle)
	if IsDamage(err) {
		k.damaged = f.Name
	} else if err == nil {
		k.verified = f.Name
		if _, own := k.written[f.Name]; own {
			k.written[f.Name] = true
		}
	}
	return err
}

// timeUntilDue returns how long the next backup has to wait. The first one, and the first after a restore or
// another writer, does not wait: it shows other schedulers who owns the store.
func (k *Keeper) timeUntilDue(v view) time.Duration {
	if !k.hasOwnNewestBackup(v) {
		return 0
	}
	age := time.Since(v.files[0].Time)
	if age < -pollIntervalMax { // a clock was set back
		return 0
	}
	return k.Interval - age
}

// report notes how a round has ended. Only the leader logs it, so that a cluster does so once.
func (k *Keeper) report(err error) {
	k.mu.Lock()
	k.status.Err = err
	k.mu.Unlock()
	switch {
	case err == nil:
		k.failing.End(k.Logger, "chronos: backups work again")
		k.displaced.End(k.Logger, "chronos: backups work again")
	case !k.Leads():
	case errors.Is(err, ErrOtherWriter):
		k.displaced.Error(k.Logger, "chronos: the newest backup is of another scheduler; this one writes none, and may not be ready", "error", err,
			"advice", "stop one of the two schedulers; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#two-writers")
	default:
		k.failing.Error(k.Logger, "chronos: backups fail; jobs go on, and Chronos keeps trying", "error", err,
			"advice", "repair the backup store; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backups-fail")
	}
}
