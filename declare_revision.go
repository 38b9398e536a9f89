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
	byOwner map[string]*rememberedCall
}

// rememberedCall is a declaration that may have to be repeated: it counts again when no node with a
// higher revision is alive.
type rememberedCall struct {
	*declaration
	ctx           context.Context
	stopWatcher   context.CancelFunc
	revisionLock  *Lock // the lock that shows the revision to other nodes
	lastTryFailed bool  // the jobs were not all declared
}

// declareUnderLock applies a list of jobs while it holds a cluster-wide lock, so that only one node at a time
// declares for the owner. If another live node has a higher revision (a newer release of the program), it
// changes no job and returns that revision.
func (s *Scheduler) declareUnderLock(ctx context.Context, call *rememberedCall) (higher uint64, err error) {
	lock, err := s.Lock(ctx, "chronos.declaring/"+digest(call.owner))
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
	if err := call.announceRevision(ctx); err != nil {
		return 0, err
	}
	if err := s.syncInCluster(ctx); err != nil { // catch up with what other nodes have declared
		return 0, err
	}
	if higher, err = s.higherRevision(call.owner, call.options.Revision); err != nil || higher > 0 {
		return higher, err
	}
	if err := s.recordRevision(ctx, call.owner, call.options.Revision); err != nil {
		return 0, err
	}
	return 0, call.apply(ctx)
}

// recordRevision records which revision (release number of the program) the owner's stored jobs belong to. A
// named lock serves as the record, with the revision as its Holder, so an update is a release and an
// acquire. It is called before any job changes, so that other nodes also notice a half-applied list.
func (s *Scheduler) recordRevision(ctx context.Context, owner string, revision uint64) error {
	record, err := s.revisionRecord(owner)
	if err != nil || record.GetHolder() == strconv.FormatUint(revision, 10) {
		return err
	}
	now := s.now().UnixNano()
	release := &raftfsm.Release{Name: revisionRecordName(owner), Token: record.GetToken()}
	acquire := &raftfsm.Acquire{Name: revisionRecordName(owner), Node: s.options.Node, Incarnation: s.agent.Incarnation(), Holder: strconv.FormatUint(revision, 10)}
	results, err := s.proposeAll(ctx, []*raftfsm.Command{
		{Now: now, Body: &raftfsm.Command_Release{Release: release}}, {Now: now, Body: &raftfsm.Command_Acquire{Acquire: acquire}},
	})
	if err != nil {
		return err
	}
	return resultError(results[1]) // of the acquire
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
// releases do not overwrite its jobs. It does so by holding a lock named <prefix><revision>/<node>.
func (call *rememberedCall) announceRevision(ctx context.Context) error {
	if call.revisionLock != nil && call.revisionLock.ctx.Err() == nil { // the lock is still held
		return nil
	}
	lock, err := call.s.Lock(ctx, fmt.Sprintf("%s%020d/%s", revisionPrefix(call.owner), call.options.Revision, digest(call.s.options.Node)))
	if err == nil {
		call.revisionLock = lock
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
			// Each node holds a lock named <prefix><revision>/<node>.
			text, _, _ := strings.Cut(strings.TrimPrefix(name, prefix), "/")
			if n, err := strconv.ParseUint(text, 10, 64); err == nil && n > own && lock.Node != s.options.Node {
				locks, lockRevisions = append(locks, lock), append(lockRevisions, n)
			}
		})
		for i, lock := range locks {
			sess, readErr := r.Session(lock.Node)
			holderIsAlive := sess != nil && !sess.Expired && sess.Incarnation == lock.Incarnation
			if holderIsAlive {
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
func (r *revisions) remember(ctx context.Context, call *declaration) *rememberedCall {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry := &rememberedCall{declaration: call}
	// The watcher outlives the call, but needs the values of ctx, such as who makes the change.
	entry.ctx, entry.stopWatcher = context.WithCancel(context.WithoutCancel(ctx))
	if previous := r.byOwner[call.owner]; previous != nil {
		previous.stopWatcher()
	}
	if r.byOwner == nil {
		r.byOwner = map[string]*rememberedCall{}
	}
	r.byOwner[call.owner] = entry
	return entry
}

// declareRevision declares a list of jobs that has a revision, the release number of the program. If a
// live node runs a higher revision, it changes no job and reports that revision. Unless it fails, it
// leaves a background watcher, which declares the list again if a higher revision is rolled back.
func (s *Scheduler) declareRevision(ctx context.Context, call *declaration) (Declared, error) {
	remembered := s.revisions.remember(ctx, call)
	var higherRevision uint64
	err := s.retryWhileLeaderless(ctx, func() (err error) {
		higherRevision, err = s.declareUnderLock(ctx, remembered)
		return err
	})
	if err != nil {
		// A failed call is not repeated in the background, and must not block lower revisions.
		remembered.stopWatcher()
		remembered.releaseRevisionLock()
		return call.result(err), err
	}
	out := call.result(nil)
	if higherRevision > 0 {
		s.log.Warn("chronos: a live node has declared a higher revision; ignoring the jobs of this one",
			"owner", remembered.owner, "revision", remembered.options.Revision, "higher_revision", higherRevision)
		out = Declared{HigherRevision: higherRevision}
	}
	s.background.Go(remembered.watchForRollback)
	return out, nil
}

// watchForRollback runs in the background, and brings this node's jobs back after a newer release of the
// program is rolled back. It first waits for rollbackDelay, because the newer nodes may only be
// restarting. It ends with the owner's next Declare, or when the node stops.
func (call *rememberedCall) watchForRollback() {
	defer call.releaseRevisionLock()
	for neededSince := time.Now(); ; {
		select {
		case <-time.After(rollbackCheckEvery):
		case <-call.ctx.Done():
			return
		case <-call.s.node.Stopped():
			return
		}
		if needed, err := call.needsRedeclaring(); err != nil || !needed {
			neededSince = time.Now()
		} else if time.Since(neededSince) >= rollbackDelay {
			call.declareAgain()
		}
	}
}

// needsRedeclaring reports whether this node must declare its jobs again, as after the rollback of a newer
// revision (release) of the program. It must if no live node has a higher revision, and the stored jobs
// come from another revision or its own last try failed.
func (call *rememberedCall) needsRedeclaring() (bool, error) {
	if err := call.announceRevision(call.ctx); err != nil { // in case the lock that shows this revision was lost
		return false, err
	}
	higher, err := call.s.higherRevision(call.owner, call.options.Revision)
	if err != nil || higher > 0 {
		return false, err
	}
	record, err := call.s.revisionRecord(call.owner)
	storedRevision := record.GetHolder()
	return call.lastTryFailed || storedRevision != strconv.FormatUint(call.options.Revision, 10), err
}

// declareAgain applies this node's list of jobs once more, after the nodes with a higher revision (a newer
// release of the program) have gone. It logs the outcome.
func (call *rememberedCall) declareAgain() {
	// A fresh declaration counts its results from zero. It takes over the lock that shows the revision.
	again := &rememberedCall{declaration: call.s.newDeclaration(call.declaredList), revisionLock: call.revisionLock}
	higher, err := call.s.declareUnderLock(call.ctx, again)
	call.revisionLock, call.lastTryFailed = again.revisionLock, err != nil
	switch {
	case higher > 0 || call.ctx.Err() != nil: // superseded or stopped: nothing to log
	case err != nil:
		call.s.log.Warn("chronos: cannot declare the jobs of the highest live revision yet; trying again", "owner", call.owner, "revision", call.options.Revision, "error", err)
	default:
		out := again.result(nil)
		call.s.log.Info("chronos: no live node has a higher revision any more; declared the jobs of this one", "owner", call.owner, "revision", call.options.Revision,
			"added", len(out.Added), "changed", len(out.Changed), "removed", len(out.Removed), "unchanged", out.Unchanged)
	}
}

// releaseRevisionLock releases the lock by which other nodes see that this node declares the revision.
func (call *rememberedCall) releaseRevisionLock() {
	if call.revisionLock == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), unlockTimeout)
	defer cancel()
	_ = call.revisionLock.Unlock(ctx)
}

// stopWatchers ends the goroutines that would repeat declarations.
func (r *revisions) stopWatchers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, call := range r.byOwner {
		call.stopWatcher()
	}
}
