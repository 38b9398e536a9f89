package chronos

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/commit/roster"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file decides whose release counts while the nodes of a cluster run different code. Func and Define differ from
// Declare on purpose:
//
//   - With Func and Define, a job exists while a live node has it in its code, with the definition of the newest
//     such node. Each node publishes its jobs as a roster before it changes any. Nodes come and go, and two may
//     declare at once, so Run keeps comparing the stored jobs with the rosters.
//   - With Declare, the whole list of the highest revision counts while a node that has declared it is alive.
//
// These are all waiting times:
//
//	compareEvery              2 s    Define: between two comparisons with the rosters
//	redeclarePause            5 s    Define: before a failed declaration is repeated
//	lateWait                 10 s    Define: a call during Run waits so long for its declaration
//	lateGrace                 1 min  Define: after its start, Run spares jobs that such a call may name
//	roster.restartTakes       1 min  Define: a member that is down keeps its jobs
//	roster.replacementTakes  10 min  Define: a job with state to lose waits for a new node
//	roster.keepEnded          2 min  Define: the roster of an ended session stays
//	rollbackCheckEvery        5 s    Declare: between two looks for a higher revision
//	rollbackDelay             1 min  Declare: a higher revision may be absent, as in a restart
//	unlockTimeout             1 s    Declare: for the release of a lock
//	retiringEvery             1 min  both: between two looks at retired jobs (retire.go)
//	registrationGrace         1 min  both: a node may still register the handler of a retired job (retire.go)
const (
	compareEvery       = 2 * time.Second
	redeclarePause     = 5 * time.Second
	lateWait           = 10 * time.Second
	lateGrace          = time.Minute
	rollbackCheckEvery = 5 * time.Second
	rollbackDelay      = time.Minute
	unlockTimeout      = time.Second
)

// rollout is this node's part in that decision.
type rollout struct {
	s *Scheduler

	declaring chan struct{} // has a value while the defined jobs are declared, so that an older list never comes last
	runSince  uint64        // roster.List.Since; declaring guards it

	loopOnce  sync.Once
	loopEnded chan struct{}
	runs      chan *definingRun // tells loop of the current Run, and with nil of its end
	published chan struct{}     // tells loop that this node has published a roster

	mu      sync.Mutex
	rosters roster.Reader
	byOwner map[string]*rememberedDeclaration // the latest Declare with a revision
}

func newRollout(s *Scheduler) *rollout {
	return &rollout{
		s:         s,
		declaring: make(chan struct{}, 1),
		loopEnded: make(chan struct{}),
		runs:      make(chan *definingRun),
		published: make(chan struct{}, 1),
		rosters:   roster.Reader{Locks: roster.LocksOf(s.options.Owner), Node: s.options.Node, Revision: s.options.Revision},
		byOwner:   map[string]*rememberedDeclaration{},
	}
}

// loop does all background work of Func and Define, until the node stops. Outside Run, it only renews the rosters.
func (ro *rollout) loop() {
	defer close(ro.loopEnded)
	var run *definingRun
	var compare <-chan time.Time // nil until this node has a roster
	var failing logonce.Condition
	for {
		ctx := context.Background()
		var added <-chan struct{}
		var retry, lookAgain <-chan time.Time
		if run != nil {
			ctx = run.ctx
			added = ro.s.defined.added
			retry = timerUntil(run.retryAt)
			lookAgain = timerUntil(run.lookAgain)
		}
		select {
		case run = <-ro.runs:
		case <-added:
			run.noteResult(run.declareLate())
		case <-retry:
			run.noteResult(run.declareLate())
		case <-lookAgain:
			run.noteResult(run.removeSpared())
		case <-ro.published:
			compare = cmp.Or(compare, time.After(compareEvery))
		case <-compare:
			err := ro.renewRosters(ctx)
			if run != nil && run.declared && run.retryAt.IsZero() {
				err = cmp.Or(run.correctJobs(), err, ro.s.agent.AnnounceCalls())
			}
			if ro.s.begin(ctx) == nil { // an error that a stop has caused is not worth a line
				failing.Retried(ro.s.log, raftfsm.RetryLevel(err), err, cannotDeclare)
			}
			compare = time.After(compareEvery)
		case <-ro.s.node.Stopped():
			return
		}
	}
}

// timerUntil returns a channel that receives at t, or never if t is zero.
func timerUntil(t time.Time) <-chan time.Time {
	if t.IsZero() {
		return nil
	}
	return time.After(time.Until(t))
}

func (ro *rollout) startLoop() { ro.loopOnce.Do(func() { ro.s.background.Go(ro.loop) }) }

// serve lets loop work for a Run. It returns when the Run's context has ended, and loop has finished with it.
func (ro *rollout) serve(run *definingRun) {
	ro.startLoop()
	select {
	case ro.runs <- run:
	case <-run.ctx.Done():
		return
	}
	<-run.ctx.Done()
	select {
	case ro.runs <- nil:
	case <-ro.loopEnded:
	}
}

// keepRoster lets loop renew this node's roster from now on, also in a process that never calls Run.
func (ro *rollout) keepRoster() {
	if ro.s.options.Cluster == nil {
		return
	}
	ro.startLoop()
	select {
	case ro.published <- struct{}{}:
	default:
	}
}

// readRosters returns the rosters as this node's state has them.
func (ro *rollout) readRosters() (all roster.All, err error) {
	if ro.s.options.Cluster == nil {
		return all, nil
	}
	members := ro.s.node.HasVoteByMember()
	isMember := func(node string) bool {
		_, ok := members[node]
		return ok
	}
	ro.mu.Lock()
	defer ro.mu.Unlock()
	err = ro.s.view(func(r *store.Reader) (err error) {
		all, err = ro.rosters.Read(r, ro.s.agent.Incarnation(), isMember)
		return err
	})
	return all, err
}

// publishRoster brings this node's roster up to date, and returns all rosters as they are afterwards. beginsRun
// makes this node's definitions the newest. The caller holds ro.declaring.
func (ro *rollout) publishRoster(ctx context.Context, beginsRun bool) (roster.All, error) {
	if ro.s.options.Cluster == nil {
		return roster.All{}, nil
	}
	if err := ro.s.Sync(ctx); err != nil {
		return roster.All{}, err
	}
	incarnation := ro.s.agent.Incarnation()
	if beginsRun {
		ro.runSince = ro.s.node.Store().Applied().GetSequence() + 1
	}
	all, err := ro.readRosters()
	list := roster.List{Since: ro.runSince, Entries: ro.s.defined.entries()}.String()
	published, token := all.Published()
	if err != nil || list == published {
		return all, err
	}
	name := ro.rosters.Locks.Roster(ro.s.options.Revision, incarnation)
	if err := ro.replaceLock(ctx, name, token, incarnation, list); err != nil {
		return all, err
	}
	all, err = ro.readRosters()
	if err != nil || !all.SomeUnlisted() || all.HighestRevision() > ro.s.options.Revision || ro.runSince == 0 {
		return all, err
	}
	// A live node has no roster. The recorded revision tells it to declare its jobs again when this node has gone.
	if err := ro.recordRevision(ctx, ro.s.options.Owner, ro.s.options.Revision); !errors.Is(err, ErrConflict) {
		return all, err
	}
	return all, nil
}

// renewRosters publishes this node's roster again after a lost lease or a restore, and brings back the jobs
// that other nodes have removed meanwhile. Otherwise it removes the rosters that no node needs any more.
func (ro *rollout) renewRosters(ctx context.Context) error {
	all, err := ro.readRosters()
	if err != nil {
		return err
	}
	if _, token := all.Published(); token == 0 {
		_, err := ro.s.declareDefined(ctx, definePass{puts: func(d *definedJob, _ *store.Job, _ roster.All) bool { return ro.s.wasRemoved(d) }})
		return err
	}
	var cmds []*raftfsm.Command
	for _, release := range all.Obsolete() {
		cmds = append(cmds, &raftfsm.Command{Now: ro.s.now().UnixNano(), Body: &raftfsm.Command_Release{Release: release}})
	}
	if len(cmds) == 0 {
		return nil
	}
	_, err = ro.s.commits.ProposeAll(ctx, cmds)
	return err
}

// definingRun keeps the jobs of Func and Define declared during one call of Run. A call of these is early if it
// came before Run, and late otherwise.
type definingRun struct {
	s      *Scheduler
	ctx    context.Context // ends when Run begins to stop
	starts *startRuns
	began  time.Time
	early  []*definedJob

	declared  bool                 // the list has been declared at least once
	looked    bool                 // the search for stored jobs that no call names is done
	retryAt   time.Time            // when to repeat a declaration that has failed; zero if the last one succeeded
	lookAgain time.Time            // when to look again at the jobs that removes has spared; zero if there are none
	logged    map[*definedJob]bool // the late calls whose mistakes are in the log

	// What the last comparison with the rosters has found:
	sawUnlisted bool                 // a node without a roster was live
	abandoned   []string             // the result of roster.All.WithAbandonedJobs
	overruled   map[*definedJob]bool // another node's definition applied
}

// beginRun makes further calls of Func and Define late. Call end on the result when Run stops.
func (ro *rollout) beginRun(ctx context.Context, starts *startRuns) *definingRun {
	l := ro.s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caughtUp = make(chan struct{})
	for _, d := range l.all {
		d.refusal = nil // the state may have changed since the last Run
	}
	return &definingRun{
		s: ro.s, ctx: ctx, starts: starts, began: time.Now(), early: slices.Clone(l.all),
		logged: map[*definedJob]bool{}, overruled: map[*definedJob]bool{},
	}
}

// end releases the late calls that still wait for their declaration.
func (r *definingRun) end() {
	l := r.s.defined
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.caughtUp)
	l.caughtUp = nil
}

// declareFirst declares the jobs from before Run. If one of them has a mistake, it changes nothing. A full disk is
// no error: the stored jobs run meanwhile, and one of them may be there to free it.
func (r *definingRun) declareFirst() error {
	r.s.notes().BeginRun(scheduledIDs(r.early))
	if len(r.early) == 0 {
		return nil
	}
	if err := errors.Join(r.s.checkDefined(r.ctx), r.s.defined.errorOf(r.early...)); err != nil {
		return err
	}
	err := r.declare()
	if errors.Is(err, ErrDiskFull) {
		r.noteResult(err)
		return nil
	}
	return errors.Join(err, r.s.defined.errorOf(r.early...)) // another node may have taken a job meanwhile
}

// declare puts the jobs for which no other node has a newer definition. The first time, it looks for jobs to remove.
func (r *definingRun) declare() error {
	pass := definePass{beginsRun: !r.declared, puts: func(d *definedJob, stored *store.Job, all roster.All) bool {
		return isMissing(stored) || !all.Overrule(d.entry)
	}}
	if !r.looked {
		pass.removes = r.removes
	}
	all, err := r.s.declareDefined(r.ctx, pass)
	if all == nil {
		return err
	}
	if o := &r.s.options; all.HighestRevision() > o.Revision && !r.declared {
		r.s.log.Warn("chronos: a live node has declared a higher revision; its definitions apply to the jobs that both have",
			"owner", o.Owner, "node", o.Node, "revision", o.Revision, "higher_revision", all.HighestRevision(),
			"advice", "in a rollback, go on replacing the newer nodes; otherwise deploy the newer release here, or raise this node's revision")
	}
	r.noteDeclared()
	r.declared = true
	r.looked = true
	r.sawUnlisted = all.SomeUnlisted()
	good, _ := r.s.defined.split()
	for _, d := range good {
		r.overruled[d] = all.Overrule(d.entry)
	}
	return nil
}

// removes reports whether to remove a stored job that no node has in its code. It spares the job while a late
// call may still define it. If the job has state to lose, it also waits for the replacement of the node that had it.
func (r *definingRun) removes(stored Job, all roster.All) bool {
	callsAreLate := len(r.early) == 0 || r.s.defined.count() > len(r.early)
	var wait time.Duration
	if callsAreLate || stored.Labels[lateLabel] != "" || stored.State.Paused {
		wait = lateGrace - time.Since(r.began)
		if wait <= 0 && all.SomePublishedWithin(lateGrace, r.s.now()) { // another node may make the call
			wait = lateGrace / 2
		}
	}
	if hasStateToLose(stored) {
		wait = max(wait, all.MayReturnWithin(roster.NewEntry(stored.ID, nil)))
	}
	if wait <= 0 {
		return true
	}
	if until := time.Now().Add(wait); r.lookAgain.IsZero() || until.Before(r.lookAgain) {
		r.lookAgain = until
	}
	return false
}

// hasStateToLose reports whether a job would do harm if it were removed and defined again: it would run although it is
// paused or has had its runs, be refused because its schedule has ended, or have lost its items or the due times of
// its groups.
func hasStateToLose(j Job) bool {
	if j.State.Retiring { // retiring it again makes this node watch it, in case the other node stops
		return false
	}
	if j.State.Schedules > 0 {
		return true
	}
	if j.Schedule.IsZero() {
		return j.State.Paused || j.State.Unfinished > 0
	}
	return j.State.Paused || j.MaxRuns > 0 || j.State.Exhausted
}

// removeSpared looks once more at the jobs that removes has spared.
func (r *definingRun) removeSpared() error {
	r.lookAgain = time.Time{}
	_, err := r.s.declareDefined(r.ctx, definePass{removes: r.removes})
	if err != nil {
		r.looked = false
	}
	return err
}

const cannotDeclare = "chronos: cannot declare the jobs of Func and Define yet; trying again"

// noteResult schedules the retry of a declaration that has failed, and logs the first failure of a series.
func (r *definingRun) noteResult(err error) {
	if err == nil {
		r.retryAt = time.Time{}
		return
	}
	if r.retryAt.IsZero() && r.ctx.Err() == nil {
		r.s.log.Warn(cannotDeclare, "error", err)
	}
	r.retryAt = time.Now().Add(redeclarePause)
}

// declareLate announces the handlers of the late calls so far, declares their jobs, and triggers those with
// RunAtStart.
func (r *definingRun) declareLate() error {
	l := r.s.defined
	s := r.s
	l.mu.Lock()
	defer close(l.caughtUp)
	l.caughtUp = make(chan struct{})
	l.mu.Unlock()

	if err := s.agent.AnnounceHandlers(); err != nil {
		return err
	}
	if err := r.declare(); err != nil {
		return err
	}
	good, bad := l.split()
	for _, d := range bad {
		if !r.logged[d] {
			r.logged[d] = true
			s.log.Error("chronos: a call of Func or Define has a mistake, so its job is not declared", "error", l.errorOf(d),
				"advice", "correct the call that the error names; the other jobs run")
		}
	}
	var ids []string
	for _, d := range good {
		if d.job.RunAtStart && d.declared.Load() {
			ids = append(ids, d.job.ID)
		}
	}
	return r.starts.run(r.ctx, ids)
}

// correctJobs compares the stored jobs with the rosters, and repairs what other nodes have left behind. It
// keeps a person's edits and deletions. While there is nothing to correct, it only reads.
func (r *definingRun) correctJobs() error {
	s := r.s
	all, err := s.rollout.readRosters()
	if _, token := all.Published(); err != nil || token == 0 { // renewRosters publishes it again
		return err
	}
	if r.sawUnlisted && !all.SomeUnlisted() { // a node without a roster has gone, and may have changed any job
		r.looked = false
		r.noteResult(r.declare())
		return nil
	}
	r.sawUnlisted = all.SomeUnlisted()
	wrong, err := r.findWrongJobs(all)
	if err != nil {
		return err
	}
	abandoned := all.WithAbandonedJobs()
	newlyAbandoned := slices.ContainsFunc(abandoned, func(lock string) bool { return !slices.Contains(r.abandoned, lock) })
	if len(wrong) > 0 || newlyAbandoned {
		pass := definePass{puts: func(d *definedJob, stored *store.Job, all roster.All) bool {
			return wrong[d] && (isMissing(stored) || !all.Overrule(d.entry))
		}}
		if newlyAbandoned {
			pass.removes = r.removes
		}
		if _, err := s.declareDefined(r.ctx, pass); err != nil {
			return err
		}
	}
	r.abandoned = abandoned
	for d := range wrong {
		r.overruled[d] = false
	}
	return nil
}

// findWrongJobs returns the calls whose jobs must be put again: another node has removed the job, or has stored
// a definition that does not apply any more. A person's edit of such a definition is overwritten, too.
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
			} else if entry := roster.NewEntry(d.job.ID, stored.Definition); r.overruled[d] || (entry != d.entry && all.Made(entry)) {
				wrong[d] = true
			}
			if removed {
				wrong[d] = true
			}
		}
		return nil
	})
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
func (ro *rollout) declareUnderLock(ctx context.Context, d *rememberedDeclaration) (higher uint64, err error) {
	lock, err := ro.s.Lock(ctx, roster.LocksOf(d.owner).Declaring())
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
	if err := ro.s.commits.CatchUp(ctx); err != nil { // catch up with what other nodes have declared
		return 0, err
	}
	if higher, err = d.higherRevision(); err != nil || higher > 0 {
		return higher, err
	}
	if err := ro.recordRevision(ctx, d.owner, d.options.Revision); err != nil {
		return 0, err
	}
	return 0, d.apply(ctx)
}

// recordRevision records which revision (release number of the program) the owner's stored jobs belong to. It
// is called before any job changes, so that other nodes also notice a half-applied list.
func (ro *rollout) recordRevision(ctx context.Context, owner string, revision uint64) error {
	record, err := ro.revisionRecord(owner)
	if err != nil || record.GetHolder() == strconv.FormatUint(revision, 10) {
		return err
	}
	return ro.replaceLock(ctx, roster.LocksOf(owner).Record(), record.GetToken(), ro.s.agent.Incarnation(), strconv.FormatUint(revision, 10))
}

// replaceLock stores a text as the holder of a lock, by releasing the lock and taking it for this node. token
// is the lock's current token, 0 if nobody has it.
func (ro *rollout) replaceLock(ctx context.Context, name string, token, incarnation uint64, text string) error {
	now := ro.s.now().UnixNano()
	release := &raftfsm.Release{Name: name, Token: token}
	acquire := &raftfsm.Acquire{Name: name, Node: ro.s.options.Node, Incarnation: incarnation, Holder: text}
	results, err := ro.s.commits.ProposeAll(ctx, []*raftfsm.Command{
		{Now: now, Body: &raftfsm.Command_Release{Release: release}}, {Now: now, Body: &raftfsm.Command_Acquire{Acquire: acquire}},
	})
	if err != nil {
		return err
	}
	return errs.ResultError(results[1]) // of the acquire
}

func (ro *rollout) revisionRecord(owner string) (noted *store.Held, err error) {
	err = ro.s.view(func(r *store.Reader) error {
		noted, err = r.Held(roster.LocksOf(owner).Record())
		return err
	})
	return noted, err
}

// announceRevision takes the lock that shows other nodes the revision of this node, so that nodes with a lower
// revision do not overwrite its jobs.
func (d *rememberedDeclaration) announceRevision(ctx context.Context) error {
	if d.revisionLock != nil && d.revisionLock.ctx.Err() == nil { // it still has the lock
		return nil
	}
	lock, err := d.s.Lock(ctx, roster.LocksOf(d.owner).Announcement(d.options.Revision, d.s.options.Node))
	if err == nil {
		d.revisionLock = lock
	}
	return err
}

// higherRevision returns the highest revision of another live node, 0 if none is above that of d.
func (d *rememberedDeclaration) higherRevision() (higher uint64, err error) {
	err = d.s.view(func(r *store.Reader) error {
		higher, err = roster.LocksOf(d.owner).HigherRevision(r, d.s.options.Node, d.options.Revision)
		return err
	})
	return higher, err
}

// forgetOwner drops an owner's latest Declare call, and stops the goroutine that would repeat it if a newer
// release of the program were rolled back.
func (ro *rollout) forgetOwner(owner string) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	if entry := ro.byOwner[owner]; entry != nil {
		entry.stopWatcher()
		delete(ro.byOwner, owner)
	}
}

// remember stores a Declare call as its owner's latest, so that a background watcher can repeat it if a
// newer release of the program is rolled back. It stops the watcher of the owner's previous call, and
// returns the new entry.
func (ro *rollout) remember(ctx context.Context, d *declaration) *rememberedDeclaration {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	entry := &rememberedDeclaration{declaration: d}
	// The watcher outlives the call, but needs the values of ctx, such as who makes the change.
	entry.ctx, entry.stopWatcher = context.WithCancel(context.WithoutCancel(ctx))
	if previous := ro.byOwner[d.owner]; previous != nil {
		previous.stopWatcher()
	}
	ro.byOwner[d.owner] = entry
	return entry
}

// declareRevision declares a list of jobs that has a revision, the release number of the program. If a
// live node runs a higher revision, it changes no job and reports that revision. Unless it fails, it
// leaves a background watcher, which declares the list again if a higher revision is rolled back.
func (ro *rollout) declareRevision(ctx context.Context, d *declaration) (Declared, error) {
	remembered := ro.remember(ctx, d)
	var higherRevision uint64
	err := commit.RetryWhileLeaderless(ctx, func() (err error) {
		higherRevision, err = ro.declareUnderLock(ctx, remembered)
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
		ro.s.log.Warn("chronos: a live node has declared a higher revision; ignoring the jobs of this one",
			append(d.logAttrs(), "higher_revision", higherRevision,
				"advice", "in a rollback, go on replacing the newer nodes; otherwise deploy the newer release here, or raise this node's revision")...)
		out = Declared{HigherRevision: higherRevision}
	}
	ro.s.background.Go(remembered.watchForRollback)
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
	higher, err := d.higherRevision()
	if err != nil || higher > 0 {
		return false, err
	}
	record, err := d.s.rollout.revisionRecord(d.owner)
	storedRevision := record.GetHolder()
	return d.lastTryFailed || storedRevision != strconv.FormatUint(d.options.Revision, 10), err
}

// declareAgain applies this node's list of jobs once more, after the nodes with a higher revision (a newer
// release of the program) have gone. It logs the outcome.
func (d *rememberedDeclaration) declareAgain() {
	// A fresh declaration counts its results from zero. It takes over the lock that shows the revision.
	again := &rememberedDeclaration{declaration: d.s.newDeclaration(d.Call, d.declaredList), revisionLock: d.revisionLock}
	higher, err := d.s.rollout.declareUnderLock(d.ctx, again)
	d.revisionLock = again.revisionLock
	d.lastTryFailed = err != nil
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
func (ro *rollout) stopWatchers() {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	for _, d := range ro.byOwner {
		d.stopWatcher()
	}
}
