package chronos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/internal/roster"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// In a cluster, a node publishes the jobs of its calls of Func and Define as a roster, before it changes any. So a
// node that declares later knows of them. Two that declare at the same moment may cross; each Run then finds the
// result wrong, and corrects it (definingRun.settle).

// rosterLock returns the name of the lock that has this node's roster. It changes when the node loses its lease.
func (s *Scheduler) rosterLock(incarnation uint64) string {
	return roster.LockName(revisionPrefix(s.options.Owner), s.options.Revision, incarnation)
}

// readRosters returns the rosters as this node's state has them.
func (s *Scheduler) readRosters() (all roster.All, err error) {
	if s.options.Cluster == nil {
		return all, nil
	}
	l, members := s.defined, s.node.HasVoteByMember()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rosters == nil {
		l.rosters = &roster.Reader{Prefix: revisionPrefix(s.options.Owner), Node: s.options.Node, Revision: s.options.Revision}
	}
	err = s.view(func(r *store.Reader) (err error) {
		all, err = l.rosters.Read(r, s.rosterLock(s.agent.Incarnation()), func(node string) bool {
			_, isMember := members[node]
			return isMember
		})
		return err
	})
	return all, err
}

// publishRoster brings this node's roster up to date, and returns all rosters from then. beginsRun makes its
// definitions the newest. The caller holds definitions.declaring.
func (s *Scheduler) publishRoster(ctx context.Context, beginsRun bool) (roster.All, error) {
	if s.options.Cluster == nil {
		return roster.All{}, nil
	}
	if err := s.Sync(ctx); err != nil {
		return roster.All{}, err
	}
	l, incarnation := s.defined, s.agent.Incarnation()
	if beginsRun {
		l.runSince = s.node.Store().Applied().GetSequence() + 1
	}
	all, err := s.readRosters()
	list := roster.List{Since: l.runSince, Entries: l.entries()}.String()
	published, token := all.Published()
	if err != nil || list == published {
		return all, err
	}
	if err := s.replaceLock(ctx, s.rosterLock(incarnation), token, incarnation, list); err != nil {
		return all, err
	}
	if all, err = s.readRosters(); err != nil || !all.SomeUnlisted() || all.HighestRevision() > s.options.Revision || l.runSince == 0 {
		return all, err
	}
	// By this record, a node without a roster notices that it has to declare again when this one has gone.
	if err := s.recordRevision(ctx, s.options.Owner, s.options.Revision); !errors.Is(err, ErrConflict) {
		return all, err
	}
	return all, nil
}

// entries returns the roster of the calls so far.
func (l *definitions) entries() (entries []roster.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, d := range l.byID {
		if d.mistake != nil || d.refusal != nil {
			entries = append(entries, roster.NewEntry(id, nil))
		} else {
			entries = append(entries, d.entry)
		}
	}
	return entries
}

// keepRoster looks after the rosters until the node stops, also in a process that never calls Run.
func (s *Scheduler) keepRoster() {
	var failing lasting.Condition
	for {
		select {
		case <-time.After(settleEvery):
		case <-s.node.Stopped():
			return
		}
		if err := s.renewRosters(context.Background()); !s.closed() {
			failing.Retried(s.log, raftfsm.RetryLevel(err), err, cannotDeclare)
		}
	}
}

// renewRosters publishes this node's roster again after a lost lease or a restore, with the jobs that the others have
// removed meanwhile. It also removes the rosters that nobody needs any more. Another node may be faster.
func (s *Scheduler) renewRosters(ctx context.Context) error {
	all, err := s.readRosters()
	if err != nil {
		return err
	}
	if _, token := all.Published(); token == 0 {
		_, err := s.declareDefined(ctx, definePass{puts: func(d *definedJob, _ *store.Job, _ roster.All) bool { return s.wasRemoved(d) }})
		return err
	}
	var cmds []*raftfsm.Command
	for _, release := range all.Obsolete() {
		cmds = append(cmds, &raftfsm.Command{Now: s.now().UnixNano(), Body: &raftfsm.Command_Release{Release: release}})
	}
	if len(cmds) == 0 {
		return nil
	}
	_, err = s.commits.ProposeAll(ctx, cmds)
	return err
}

// definingRun keeps the jobs of Func and Define declared during one call of Run.
type definingRun struct {
	s      *Scheduler
	starts *startRuns
	began  time.Time
	early  []*definedJob // the calls before Run

	declared  bool                 // the list at least once
	failed    bool                 // the last try must be repeated
	looked    bool                 // it has looked for stored jobs that no call names
	lookAgain time.Time            // it has spared one of them until then; zero if it has spared none
	logged    map[*definedJob]bool // late calls with a mistake

	// For settle:
	sawUnlisted bool                 // a node without a roster was live at the last look
	orphaning   []string             // it has looked for the jobs that these rosters have left behind
	overruled   map[*definedJob]bool // at the last look, another node's definition applied
	unsettled   lasting.Condition
}

// beginDefining makes further calls of Func and Define late ones. Call end after it.
func (s *Scheduler) beginDefining(starts *startRuns) *definingRun {
	l := s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caughtUp = make(chan struct{})
	for _, d := range l.all {
		d.refusal = nil // the state may have changed since the last Run
	}
	return &definingRun{s: s, starts: starts, began: time.Now(), early: slices.Clone(l.all), logged: map[*definedJob]bool{}, overruled: map[*definedJob]bool{}}
}

// end lets late calls return that still wait.
func (r *definingRun) end() {
	l := r.s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.caughtUp)
	l.caughtUp = nil
}

// declareFirst declares the jobs from before Run. If one of them has a mistake, it changes nothing. A full disk is
// no error: the stored jobs run meanwhile, and one of them may be there to free it.
func (r *definingRun) declareFirst(ctx context.Context) error {
	if len(r.early) == 0 {
		return nil
	}
	if err := errors.Join(r.s.checkDefined(ctx), r.s.defined.errorOf(r.early...)); err != nil {
		return err
	}
	err := r.declare(ctx)
	if errors.Is(err, ErrDiskFull) {
		r.noteResult(ctx, err)
		return nil
	}
	return errors.Join(err, r.s.defined.errorOf(r.early...)) // another node may have taken a job meanwhile
}

// declare puts the jobs for which no other node has a newer definition. The first time, it looks for jobs to remove.
func (r *definingRun) declare(ctx context.Context) error {
	pass := definePass{beginsRun: !r.declared, puts: func(d *definedJob, stored *store.Job, all roster.All) bool {
		return isMissing(stored) || !all.Overrule(d.entry)
	}}
	if !r.looked {
		pass.removes = r.removes
	}
	all, err := r.s.declareDefined(ctx, pass)
	if all == nil {
		return err
	}
	if o := &r.s.options; all.HighestRevision() > o.Revision && !r.declared {
		r.s.log.Warn("chronos: a live node has declared a higher revision; its definitions apply to the jobs that both have",
			"owner", o.Owner, "node", o.Node, "revision", o.Revision, "higher_revision", all.HighestRevision())
	}
	r.declared, r.looked, r.sawUnlisted = true, true, all.SomeUnlisted()
	good, _ := r.s.defined.split()
	for _, d := range good {
		r.overruled[d] = all.Overrule(d.entry)
	}
	return nil
}

// removes decides about a stored job that no node has named so far. If a program may be about to, the job stays until
// lateGrace after the start of that program. One with something to lose also waits for the replacement of its node.
func (r *definingRun) removes(stored Job, all roster.All) bool {
	callsAreLate := len(r.early) == 0 || r.s.defined.count() > len(r.early)
	var wait time.Duration
	if callsAreLate || stored.Labels[lateLabel] != "" || stored.State.Paused {
		if wait = lateGrace - time.Since(r.began); wait <= 0 && all.SomePublishedWithin(lateGrace, r.s.now()) {
			wait = lateGrace / 2
		}
	}
	if hasStateToLose(stored) {
		wait = max(wait, all.MayReturnWithin(roster.NewEntry(stored.ID, nil)))
	}
	if until := time.Now().Add(wait); wait > 0 && (r.lookAgain.IsZero() || until.Before(r.lookAgain)) {
		r.lookAgain = until
	}
	return wait <= 0
}

// hasStateToLose reports whether a job would do harm if it were removed and defined again: it would run although it is
// paused or has had its runs, be refused because its schedule has ended, or have lost its items.
func hasStateToLose(j Job) bool {
	if j.State.Retiring { // this node has to watch it, too: the one that has retired it may go
		return false
	}
	if j.Schedule.IsZero() {
		return j.State.Paused || j.State.Unfinished > 0
	}
	return j.State.Paused || j.MaxRuns > 0 || j.State.Exhausted
}

// removeSpared looks once more at the jobs that removes has spared.
func (r *definingRun) removeSpared(ctx context.Context) error {
	r.lookAgain = time.Time{}
	_, err := r.s.declareDefined(ctx, definePass{removes: r.removes})
	if err != nil {
		r.looked = false
	}
	return err
}

// follow declares the jobs of late calls, and follows the other nodes, until ctx ends.
func (r *definingRun) follow(ctx context.Context) {
	for {
		var again, graceIsOver, settle <-chan time.Time
		if r.failed {
			again = time.After(redeclarePause)
		} else if r.declared && r.s.options.Cluster != nil {
			settle = time.After(settleEvery)
		}
		if !r.lookAgain.IsZero() {
			graceIsOver = time.After(time.Until(r.lookAgain))
		}
		select {
		case <-r.s.defined.added:
			r.noteResult(ctx, r.catchUp(ctx))
		case <-again:
			r.noteResult(ctx, r.catchUp(ctx))
		case <-graceIsOver:
			r.noteResult(ctx, r.removeSpared(ctx))
		case <-settle:
			if err := r.settle(ctx); ctx.Err() == nil {
				r.unsettled.Retried(r.s.log, raftfsm.RetryLevel(err), err, cannotDeclare)
			}
		case <-ctx.Done():
			return
		}
	}
}

const cannotDeclare = "chronos: cannot declare the jobs of Func and Define yet; trying again"

// noteResult notes whether a try has failed, and logs the first of a series that does.
func (r *definingRun) noteResult(ctx context.Context, err error) {
	if err != nil && !r.failed && ctx.Err() == nil {
		r.s.log.Warn(cannotDeclare, "error", err)
	}
	r.failed = err != nil
}

// catchUp does for the late calls so far what the start of Run does for the others.
func (r *definingRun) catchUp(ctx context.Context) error {
	s, l := r.s, r.s.defined
	l.mu.Lock()
	defer close(l.caughtUp)
	l.caughtUp = make(chan struct{})
	l.mu.Unlock()

	if err := s.agent.AnnounceHandlers(); err != nil {
		return err
	}
	if err := r.declare(ctx); err != nil {
		return err
	}
	good, bad := l.split()
	for _, d := range bad {
		if !r.logged[d] {
			r.logged[d] = true
			s.log.Error("chronos: a call of Func or Define has a mistake, so its job is not declared", "error", l.errorOf(d))
		}
	}
	var ids []string
	for _, d := range good {
		if d.job.RunAtStart && d.declared.Load() {
			ids = append(ids, d.job.ID)
		}
	}
	return r.starts.run(ctx, ids)
}

// A job exists as long as a live node has it in its code, with the definition of the newest such node. Nodes come and go
// without a call of this one, so Run keeps comparing the stored jobs with the rosters. It leaves what a person has
// edited or deleted as it is.

// settleEvery is how often it does so.
const settleEvery = 2 * time.Second

// settle corrects what other nodes have left behind. While there is nothing to correct, it only reads.
func (r *definingRun) settle(ctx context.Context) error {
	s := r.s
	all, err := s.readRosters()
	if _, token := all.Published(); err != nil || token == 0 { // keepRoster publishes it again
		return err
	}
	if r.sawUnlisted && !all.SomeUnlisted() { // nothing says what such a node has changed
		r.looked = false
		r.noteResult(ctx, r.declare(ctx))
		return nil
	}
	r.sawUnlisted = all.SomeUnlisted()
	wrong, err := r.findWrongJobs(all)
	if err != nil {
		return err
	}
	orphaning := all.Orphaning()
	hasNewOrphans := slices.ContainsFunc(orphaning, func(lock string) bool { return !slices.Contains(r.orphaning, lock) })
	if len(wrong) > 0 || hasNewOrphans {
		pass := definePass{puts: func(d *definedJob, stored *store.Job, all roster.All) bool {
			return wrong[d] && (isMissing(stored) || !all.Overrule(d.entry))
		}}
		if hasNewOrphans {
			pass.removes = r.removes
		}
		if _, err := s.declareDefined(ctx, pass); err != nil {
			return err
		}
	}
	r.orphaning = orphaning
	for d := range wrong {
		r.overruled[d] = false
	}
	return nil
}

// findWrongJobs returns the calls whose jobs another node has removed, or has left with its own definition. A person's
// edit of that definition goes with it.
func (r *definingRun) findWrongJobs(all roster.All) (map[*definedJob]bool, error) {
	good, _ := r.s.defined.split()
	wrong := map[*definedJob]bool{}
	return wrong, r.s.view(func(state *store.Reader) error {
		for _, d := range good {
			stored, removed, err := d.read(state)
			if err != nil {
				return err
			}
			if overruled := all.Overrule(d.entry); overruled || stored == nil {
				r.overruled[d] = overruled
			} else if entry := roster.NewEntry(d.job.ID, stored.Definition); r.overruled[d] || entry != d.entry && all.Made(entry) {
				wrong[d] = true
			}
			if removed {
				wrong[d] = true
			}
		}
		return nil
	})
}

// read returns the stored job of a call, nil if there is none. removed reports whether a declaration has removed or
// retired it. A node does that if it does not know of this one: it has no roster, or this one was cut off.
func (d *definedJob) read(r *store.Reader) (stored *store.Job, removed bool, err error) {
	if stored, err = r.Job(d.job.ID); err != nil || !stored.GetDeleted() {
		return stored, raftfsm.Retired(stored.GetDefinition()), err
	}
	last, err := r.Version(d.job.ID, stored.Version-1) // the deletion is a version, too
	return nil, raftfsm.Retired(last.GetDefinition()), err
}

// wasRemoved reports whether a declaration has removed or retired the job of a call.
func (s *Scheduler) wasRemoved(d *definedJob) (removed bool) {
	err := s.view(func(r *store.Reader) (err error) {
		_, removed, err = d.read(r)
		return err
	})
	return removed && err == nil
}

// isMissing reports whether there is no job, or one that only waits for its removal.
func isMissing(stored *store.Job) bool { return stored == nil || raftfsm.Retired(stored.Definition) }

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
