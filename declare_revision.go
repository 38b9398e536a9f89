package chronos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// In a cluster, a revision counts while a node that declared it is alive. So each of these nodes
// has a lock that is named after owner, revision and node. The lock is void when the session of its
// node has ended. Another lock makes the nodes declare one after the other, so that the jobs of the
// highest revision stay.

const (
	// rollbackCheckEvery is how often a node looks whether its revision counts again.
	rollbackCheckEvery = 5 * time.Second
	// rollbackDelay is how long no live node may have declared a higher revision before a
	// lower one counts again: as long as a restart takes.
	rollbackDelay = time.Minute
	// unlockTimeout limits the wait for the release of a lock.
	unlockTimeout = time.Second
)

// revisions are the declarations with a revision that this process has made, by owner.
type revisions struct {
	mu      sync.Mutex
	byOwner map[string]*rememberedDeclaration
}

// rememberedDeclaration is a declaration that may have to be repeated: it counts again when no node with a
// higher revision is alive.
type rememberedDeclaration struct {
	*declaration
	ctx           context.Context
	stopWatcher   context.CancelFunc
	revisionLock  *Lock // the lock that shows the revision to other nodes
	lastTryFailed bool  // the jobs were not all declared
}

// declareUnderLock applies a list of jobs while it has a cluster-wide lock, so that only one node at a time
// declares for the owner. If another live node has a higher revision (a newer release of the program), it
// changes no job and returns that revision.
func (s *Scheduler) declareUnderLock(ctx context.Context, d *rememberedDeclaration) (higher uint64, err error) {
	lock, err := s.Lock(ctx, "chronos.declaring/"+digest(d.owner))
	if err != nil {
		return 0, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
		defer cancel()
		_ = lock.Unlock(ctx) // if this fails, the lock is released later
	}()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopWatchingLock := context.AfterFunc(lock.ctx, func() { cancel(context.Cause(lock.ctx)) }) // abort if it is lost
	defer stopWatchingLock()
	if err := d.announceRevision(ctx); err != nil {
		return 0, err
	}
	if err := s.commits.CatchUp(ctx); err != nil { // catch up with what other nodes have declared
		return 0, err
	}
	if higher, err = s.higherRevision(d.owner, d.options.Revision); err != nil || higher > 0 {
		return higher, err
	}
	if err := s.recordRevision(ctx, d.owner, d.options.Revision); err != nil {
		return 0, err
	}
	return 0, d.apply(ctx)
}

// recordRevision records which revision (release number of the program) the owner's stored jobs belong to. It
// is called before any job changes, so that other nodes also notice a half-applied list.
func (s *Scheduler) recordRevision(ctx context.Context, owner string, revision uint64) error {
	record, err := s.revisionRecord(owner)
	if err != nil || record.GetHolder() == strconv.FormatUint(revision, 10) {
		return err
	}
	return s.replaceLock(ctx, revisionRecordName(owner), record.GetToken(), s.agent.Incarnation(), strconv.FormatUint(revision, 10))
}

// replaceLock gives a lock that serves as a record to this node, with another text as its holder. token is the one
// that it has now.
func (s *Scheduler) replaceLock(ctx context.Context, name string, token, incarnation uint64, text string) error {
	now := s.now().UnixNano()
	release := &raftfsm.Release{Name: name, Token: token}
	acquire := &raftfsm.Acquire{Name: name, Node: s.options.Node, Incarnation: incarnation, Holder: text}
	results, err := s.commits.ProposeAll(ctx, []*raftfsm.Command{
		{Now: now, Body: &raftfsm.Command_Release{Release: release}}, {Now: now, Body: &raftfsm.Command_Acquire{Acquire: acquire}},
	})
	if err != nil {
		return err
	}
	return errs.ResultError(results[1]) // of the acquire
}

func revisionRecordName(owner string) string { return "chronos.revision/" + digest(owner) }

func (s *Scheduler) revisionRecord(owner string) (noted *store.Held, err error) {
	err = s.view(func(r *store.Reader) error {
		noted, err = r.Held(revisionRecordName(owner))
		return err
	})
	return noted, err
}

// announceRevision shows other nodes which revision (release number of the program) this node runs, so that older
// releases do not overwrite its jobs. It does so by keeping a lock named <prefix><revision>/<node>.
func (d *rememberedDeclaration) announceRevision(ctx context.Context) error {
	if d.revisionLock != nil && d.revisionLock.ctx.Err() == nil { // it still has the lock
		return nil
	}
	lock, err := d.s.Lock(ctx, fmt.Sprintf("%s%020d/%s", revisionPrefix(d.owner), d.options.Revision, digest(d.s.options.Node)))
	if err == nil {
		d.revisionLock = lock
	}
	return err
}

func revisionPrefix(owner string) string { return "chronos.declared/" + digest(owner) + "/" }

// digest returns a hash of any text that can be a part of a lock's name.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:12])
}

// higherRevision returns the highest revision (release number of the program) with which another live node
// has declared the owner's jobs. It returns 0 if none is above own.
func (s *Scheduler) higherRevision(owner string, own uint64) (higher uint64, err error) {
	err = s.view(func(r *store.Reader) error {
		var locks []*store.Held
		var lockRevisions []uint64
		prefix := revisionPrefix(owner)
		err := r.HeldUnder(prefix, func(name string, lock *store.Held) {
			// Each node has a lock named <prefix><revision>/<node>.
			text, _, _ := strings.Cut(strings.TrimPrefix(name, prefix), "/")
			if n, err := strconv.ParseUint(text, 10, 64); err == nil && n > own && lock.Node != s.options.Node {
				locks, lockRevisions = append(locks, lock), append(lockRevisions, n)
			}
		})
		for i, lock := range locks {
			sess, readErr := r.Session(lock.Node)
			nodeIsAlive := sess != nil && !sess.Expired && sess.Incarnation == lock.Incarnation
			if nodeIsAlive {
				higher = max(higher, lockRevisions[i])
			}
			err = errors.Join(err, readErr)
		}
		return err
	})
	return higher, err
}

// forgetOwner drops an owner's latest Declare call, and stops the goroutine that would repeat it if a newer
// release of the program were rolled back.
func (r *revisions) forgetOwner(owner string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if entry := r.byOwner[owner]; entry != nil {
		entry.stopWatcher()
		delete(r.byOwner, owner)
	}
}

// remember stores a Declare call as its owner's latest, so that a background watcher can repeat it if a
// newer release of the program is rolled back. It stops the watcher of the owner's previous call, and
// returns the new entry.
func (r *revisions) remember(ctx context.Context, d *declaration) *rememberedDeclaration {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry := &rememberedDeclaration{declaration: d}
	// The watcher outlives the call, but needs the values of ctx, such as who makes the change.
	entry.ctx, entry.stopWatcher = context.WithCancel(context.WithoutCancel(ctx))
	if previous := r.byOwner[d.owner]; previous != nil {
		previous.stopWatcher()
	}
	if r.byOwner == nil {
		r.byOwner = map[string]*rememberedDeclaration{}
	}
	r.byOwner[d.owner] = entry
	return entry
}

// declareRevision declares a list of jobs that has a revision, the release number of the program. If a
// live node runs a higher revision, it changes no job and reports that revision. Unless it fails, it
// leaves a background watcher, which declares the list again if a higher revision is rolled back.
func (s *Scheduler) declareRevision(ctx context.Context, d *declaration) (Declared, error) {
	remembered := s.revisions.remember(ctx, d)
	var higherRevision uint64
	err := commit.RetryWhileLeaderless(ctx, func() (err error) {
		higherRevision, err = s.declareUnderLock(ctx, remembered)
		return err
	})
	if err != nil {
		// A failed call is not repeated in the background, and must not block lower revisions.
		remembered.stopWatcher()
		remembered.releaseRevisionLock()
		return d.report(err), d.Fail(err)
	}
	out := d.report(nil)
	if higherRevision > 0 {
		s.log.Warn("chronos: a live node has declared a higher revision; ignoring the jobs of this one",
			append(d.logAttrs(), "higher_revision", higherRevision)...)
		out = Declared{HigherRevision: higherRevision}
	}
	s.background.Go(remembered.watchForRollback)
	return out, nil
}

// watchForRollback runs in the background, and brings this node's jobs back after a newer release of the
// program is rolled back. It first waits for rollbackDelay, because the newer nodes may only be
// restarting. It ends with the owner's next Declare, or when the node stops.
func (d *rememberedDeclaration) watchForRollback() {
	defer d.releaseRevisionLock()
	for neededSince := time.Now(); ; {
		select {
		case <-time.After(rollbackCheckEvery):
		case <-d.ctx.Done():
			return
		case <-d.s.node.Stopped():
			return
		}
		if needed, err := d.needsRedeclaring(); err != nil || !needed {
			neededSince = time.Now()
		} else if time.Since(neededSince) >= rollbackDelay {
			d.declareAgain()
		}
	}
}

// needsRedeclaring reports whether this node must declare its jobs again, as after the rollback of a newer
// revision (release) of the program. It must if no live node has a higher revision, and the stored jobs
// come from another revision or its own last try failed.
func (d *rememberedDeclaration) needsRedeclaring() (bool, error) {
	if err := d.announceRevision(d.ctx); err != nil { // in case the lock that shows this revision was lost
		return false, err
	}
	higher, err := d.s.higherRevision(d.owner, d.options.Revision)
	if err != nil || higher > 0 {
		return false, err
	}
	record, err := d.s.revisionRecord(d.owner)
	storedRevision := record.GetHolder()
	return d.lastTryFailed || storedRevision != strconv.FormatUint(d.options.Revision, 10), err
}

// declareAgain applies this node's list of jobs once more, after the nodes with a higher revision (a newer
// release of the program) have gone. It logs the outcome.
func (d *rememberedDeclaration) declareAgain() {
	// A fresh declaration counts its results from zero. It takes over the lock that shows the revision.
	again := &rememberedDeclaration{declaration: d.s.newDeclaration(d.Call, d.declaredList), revisionLock: d.revisionLock}
	higher, err := d.s.declareUnderLock(d.ctx, again)
	d.revisionLock, d.lastTryFailed = again.revisionLock, err != nil
	switch {
	case higher > 0 || d.ctx.Err() != nil: // superseded or stopped: nothing to log
	case err != nil:
		d.s.log.Warn("chronos: cannot declare the jobs of the highest live revision yet; trying again", append(d.logAttrs(), "error", err)...)
	default:
		d.s.log.Info("chronos: no live node has a higher revision any more; declared the jobs of this one", append(d.logAttrs(), again.result(nil).logAttrs()...)...)
	}
}

// releaseRevisionLock releases the lock by which other nodes see that this node declares the revision.
func (d *rememberedDeclaration) releaseRevisionLock() {
	if d.revisionLock == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), unlockTimeout)
	defer cancel()
	_ = d.revisionLock.Unlock(ctx)
}

// stopWatchers ends the goroutines that would repeat declarations.
func (r *revisions) stopWatchers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range r.byOwner {
		d.stopWatcher()
	}
}
