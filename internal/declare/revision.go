package declare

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
	// revisionCheck is how often a node looks whether its revision counts again.
	revisionCheck = 5 * time.Second
	// revisionSettle is how long no live node may have declared a higher revision before a
	// lower one counts again: as long as a restart takes.
	revisionSettle = time.Minute
	// unlockTimeout limits the wait for the release of a lock.
	unlockTimeout = time.Second
)

// revisions are the declarations with a revision that this process has made, by owner.
type revisions struct {
	mu   sync.Mutex
	kept map[string]*keptRevision
}

// keptRevision is a declaration that may have to be repeated: it counts again when no node with a
// higher revision is alive.
type keptRevision struct {
	*declaration
	ctx          context.Context
	stopWatch    context.CancelFunc
	announcement *Lock // the lock that shows the revision to other nodes
	unfinished   bool  // the jobs were not all declared
}

// declareInTurn applies a declaration that has a revision. The nodes take turns (by a lock), so
// that the jobs of the highest revision stay. If another live node has declared a higher one,
// declareInTurn changes nothing and returns that revision.
func (d *Declarer) declareInTurn(ctx context.Context, k *keptRevision) (higher uint64, err error) {
	turn, err := d.Lock(ctx, "chronos.declaring/"+digest(k.Owner))
	if err != nil {
		return 0, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
		defer cancel()
		_ = turn.Unlock(ctx) // if this fails, the lock is released later
	}()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(turn.Context, func() { cancel(context.Cause(turn.Context)) })() // stop if the lock is lost
	if err := k.announce(ctx); err != nil {
		return 0, err
	}
	if err := d.Sync(ctx); err != nil {
		return 0, err
	}
	if higher, err = d.higherRevision(k.Owner, k.Revision); err != nil || higher > 0 {
		return higher, err
	}
	if err := d.noteRevision(ctx, k.Owner, k.Revision); err != nil {
		return 0, err
	}
	return 0, k.apply(ctx)
}

// noteRevision records which revision the owner's stored jobs belong to. The record is a lock whose
// Holder is the revision, so a release and an acquire replace it. Call it in this node's turn and
// before changing any job, so that other nodes also notice an incomplete declaration.
func (d *Declarer) noteRevision(ctx context.Context, owner string, revision uint64) error {
	noted, err := d.notedRevision(owner)
	if err != nil || noted.GetHolder() == strconv.FormatUint(revision, 10) {
		return err
	}
	now := d.Now().UnixNano()
	release := &raftfsm.Release{Name: noteName(owner), Token: noted.GetToken()}
	acquire := &raftfsm.Acquire{Name: noteName(owner), Node: d.Node, Incarnation: d.Incarnation(), Holder: strconv.FormatUint(revision, 10)}
	results, err := d.Propose(ctx, []*raftfsm.Command{
		{Now: now, Body: &raftfsm.Command_Release{Release: release}}, {Now: now, Body: &raftfsm.Command_Acquire{Acquire: acquire}},
	})
	if err != nil {
		return err
	}
	return d.ResultError(results[1])
}

func noteName(owner string) string { return "chronos.revision/" + digest(owner) }

func (d *Declarer) notedRevision(owner string) (noted *store.Held, err error) {
	err = d.View(func(r *store.Reader) error {
		noted, err = r.Held(noteName(owner))
		return err
	})
	return noted, err
}

// announce acquires the lock by which other nodes see that this node declares the revision.
func (k *keptRevision) announce(ctx context.Context) error {
	if k.announcement != nil && k.announcement.Context.Err() == nil {
		return nil
	}
	l, err := k.Lock(ctx, fmt.Sprintf("%s%020d/%s", revisionPrefix(k.Owner), k.Revision, digest(k.Node)))
	if err == nil {
		k.announcement = l
	}
	return err
}

func revisionPrefix(owner string) string { return "chronos.declared/" + digest(owner) + "/" }

// digest returns a hash of any text that can be a part of a lock's name.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:12])
}

// higherRevision returns the highest revision that another live node has declared, 0 if none is
// higher than this one.
func (d *Declarer) higherRevision(owner string, than uint64) (higher uint64, err error) {
	err = d.View(func(r *store.Reader) error {
		var all []*store.Held
		var numbers []uint64
		prefix := revisionPrefix(owner)
		err := r.HeldUnder(prefix, func(name string, h *store.Held) {
			// Each node holds a lock named <prefix><revision>/<node>.
			text, _, _ := strings.Cut(strings.TrimPrefix(name, prefix), "/")
			if n, err := strconv.ParseUint(text, 10, 64); err == nil && n > than && h.Node != d.Node {
				all, numbers = append(all, h), append(numbers, n)
			}
		})
		for i, h := range all {
			sess, readErr := r.Session(h.Node)
			if sess != nil && !sess.Expired && sess.Incarnation == h.Incarnation {
				higher = max(higher, numbers[i])
			}
			err = errors.Join(err, readErr)
		}
		return err
	})
	return higher, err
}

// drop forgets an owner's declaration, and stops the goroutine that would repeat it after a
// rollback.
func (r *revisions) drop(owner string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k := r.kept[owner]; k != nil {
		k.stopWatch()
		delete(r.kept, owner)
	}
}

// replace stores a declaration in place of the owner's previous one, which is not repeated any
// more.
func (r *revisions) replace(ctx context.Context, d *declaration) *keptRevision {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := &keptRevision{declaration: d}
	k.ctx, k.stopWatch = context.WithCancel(context.WithoutCancel(ctx)) // with the caller's actor
	if old := r.kept[d.Owner]; old != nil {
		old.stopWatch()
	}
	if r.kept == nil {
		r.kept = map[string]*keptRevision{}
	}
	r.kept[d.Owner] = k
	return k
}

// declareRevision does the work of Declare for a call with a revision. If a live node has a higher
// revision, the jobs of this one are ignored. In any case this node goes on watching, because its
// revision may count later.
func (d *Declarer) declareRevision(ctx context.Context, call *declaration) (Result, error) {
	k := d.revisions.replace(ctx, call)
	var higher uint64
	err := d.Retry(ctx, func() (err error) {
		higher, err = d.declareInTurn(ctx, k)
		return err
	})
	if err != nil {
		k.stopWatch() // the caller decides what follows
		k.endAnnouncement()
		return call.result(err), err
	}
	out := call.result(nil)
	if higher > 0 {
		d.Logger.Warn("chronos: a live node has declared a higher revision; ignoring the jobs of this one",
			"owner", k.Owner, "revision", k.Revision, "higher_revision", higher)
		out = Result{HigherRevision: higher}
	}
	d.Go(k.declareWhenHighest)
	return out, nil
}

// declareWhenHighest repeats the declaration when no live node has had a higher revision for
// revisionSettle, which happens after a rollback. It ends with another Declare of the same owner.
func (k *keptRevision) declareWhenHighest() {
	defer k.endAnnouncement()
	for since := time.Now(); ; {
		select {
		case <-time.After(revisionCheck):
		case <-k.ctx.Done():
			return
		case <-k.Stopped():
			return
		}
		if needed, err := k.needsRedeclaring(); err != nil || !needed {
			since = time.Now()
		} else if time.Since(since) >= revisionSettle {
			k.declareAgain()
		}
	}
}

// needsRedeclaring reports whether this node must declare its jobs again: no live node has a higher
// revision, and the stored jobs are another revision's or incomplete. It first announces the
// revision again, in case that lock was lost.
func (k *keptRevision) needsRedeclaring() (bool, error) {
	if err := k.announce(k.ctx); err != nil {
		return false, err
	}
	higher, err := k.higherRevision(k.Owner, k.Revision)
	if err != nil || higher > 0 {
		return false, err
	}
	noted, err := k.notedRevision(k.Owner)
	return k.unfinished || noted.GetHolder() != strconv.FormatUint(k.Revision, 10), err
}

// declareAgain repeats the declaration, and logs what it has changed.
func (k *keptRevision) declareAgain() {
	again := &keptRevision{declaration: k.newDeclaration(k.List), announcement: k.announcement}
	higher, err := k.declareInTurn(k.ctx, again)
	k.announcement, k.unfinished = again.announcement, err != nil
	switch {
	case higher > 0 || k.ctx.Err() != nil: // superseded or stopped: nothing to log
	case err != nil:
		k.Logger.Warn("chronos: cannot declare the jobs of the highest live revision yet; trying again", "owner", k.Owner, "revision", k.Revision, "error", err)
	default:
		out := again.result(nil)
		k.Logger.Info("chronos: no live node has a higher revision any more; declared the jobs of this one", "owner", k.Owner, "revision", k.Revision,
			"added", len(out.Added), "changed", len(out.Changed), "removed", len(out.Removed), "unchanged", out.Unchanged)
	}
}

// endAnnouncement releases the lock by which other nodes see that this node declares the revision.
func (k *keptRevision) endAnnouncement() {
	if k.announcement == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), unlockTimeout)
	defer cancel()
	_ = k.announcement.Unlock(ctx)
}

// Close ends the watch over revisions.
func (d *Declarer) Close() {
	d.revisions.mu.Lock()
	defer d.revisions.mu.Unlock()
	for _, k := range d.revisions.kept {
		k.stopWatch()
	}
}
