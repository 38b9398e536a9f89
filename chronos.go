package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/backups/autobackup"
	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/findings"
	"github.com/chronos-go/chronos/internal/findings/logging"
	"github.com/chronos-go/chronos/internal/findings/overdue"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Options configure a Scheduler. Every field except Dir has a documented default, which its
// zero value selects. Options cannot be changed after New.
type Options struct {
	// Dir is the directory that holds all data. New creates it if it is missing. It belongs to
	// one process at a time. Required unless InMemory is set. Chronos leaves other files there alone, but a
	// directory of its own, such as "data/chronos", is easier to move and to restore. If a directory named
	// "chronos" is unused, and its parent has the files of a scheduler, New opens those. If Chronos would
	// overwrite a file of your program, the first New refuses the directory.
	Dir string
	// LockTimeout is how long New waits for another process to release Dir. This happens in a
	// deployment, when the old process drains while the new one starts. Default 1 minute, or
	// the sum of DrainTimeout, StuckAfter and Backups.CloseTimeout if that is longer. If it is
	// negative, New does not wait. In a cluster, it is at most Cluster.JoinTimeout. For a
	// Scheduler in the same process, New waits at most 2 seconds.
	//
	// It is also how long New waits for another scheduler that writes to the store of Backups.Restore, whatever
	// JoinTimeout says.
	LockTimeout time.Duration
	// TrustView starts a new log from the existing state. Set it for a single start, after the
	// log (raft.db) was lost or damaged and a person has decided to trust the state. New still
	// verifies the state, or takes the newest intact snapshot. Without TrustView, New refuses
	// such a directory with ErrCorrupt.
	TrustView bool
	// InMemory keeps everything in memory: all jobs are lost when the scheduler closes. It is for
	// tests, and for programs that declare their jobs at each start and may forget missed runs.
	InMemory bool
	// Node names this process in the history, and identifies it in a cluster. Default "local";
	// required with Cluster.Peers, and by default the host name with Cluster.Discover. If several nodes
	// have equally few attempts, the one whose name sorts first gets the next.
	Node string
	// Cluster makes the scheduler one of several that share their jobs. Default: no cluster.
	Cluster *Cluster
	// Labels describe this node, such as its zone or its GPU, for jobs that select nodes by
	// label (Placement.Labels). At most 32, with keys up to 64 bytes and values up to 256.
	Labels map[string]string
	// Owner is the name under which Run declares the jobs of Func and Define (see Declare). Keep it the
	// same in all releases. Set it if different programs share a cluster. Default "program".
	Owner string
	// Revision is a number that grows with the releases of the program. If live nodes define a job of Func or
	// Define differently, the node with the highest revision wins. Default: the node that has called Run last
	// wins. After a rollback, the older definitions apply again within about a minute after the newer nodes are gone.
	Revision uint64
	// Release names this build of the program, such as "v1.4.2". When a node calls Run with a release other than
	// its previous one, NotableChanges lists a deployment. At most 256 bytes. Default: the version or commit that
	// go build has recorded, or else a checksum of the executable.
	Release string
	// Concurrency is how many attempts run at once on this node. Further due executions wait by priority and age. A
	// higher value does not make a cluster prefer this node; see [Placement]. Default 10,000.
	Concurrency int
	// PayloadMemory is how many bytes running attempts may use on this node for payloads, checkpoints and steps. An
	// attempt counts with twice its data, and not at all with up to 512 bytes. One job gets at most two
	// thirds, and further attempts wait. Default 32 MiB. For sizing, see
	// https://github.com/chronos-go/chronos/blob/main/docs/limits.md#payloads-in-memory.
	//
	// One handler or webhook host gets at most three quarters, and each handler can always run one attempt. Waiting
	// uses up neither Job.Timeout nor an attempt, but Job.StartDeadline applies. If very many jobs wait for memory,
	// their attempts show as running, and a crash counts them as lost, which ends them under AtMostOnce.
	PayloadMemory int
	// DrainTimeout is how long Run lets attempts finish after its context has ended. Then their
	// contexts end too. The default of 7 s lets a program whose handlers respect their contexts
	// end within the 10 s that docker stop waits.
	//
	// A negative value sets no limit, for jobs that must not be interrupted: Run waits until
	// they have finished. A second call of Close ends their contexts anyway. So does a first
	// call that comes more than 10 s after the stop began.
	DrainTimeout time.Duration
	// StuckAfter is how long a handler may ignore its ended context. Then it is reported as
	// stuck and loses its slot. Default 30 s.
	StuckAfter time.Duration
	// Retention limits the history of jobs that do not set their own. Default 30 days and 1,000
	// records for each job, and all versions; negative fields set no limit.
	//
	// A zero field keeps more than the default if the last program that has set it in this directory or cluster has asked for
	// more. So a maintenance command with default options removes nothing that your service keeps. To return to a default,
	// write its value.
	Retention Retention
	// MaxOutput is how many bytes of an attempt's output are kept. Default 64
	// KiB, at most 256 KiB.
	MaxOutput int
	// Client sends webhooks. The default client follows no redirects, uses no proxy, and
	// refuses link-local and cloud metadata addresses. A client that you set must check
	// addresses itself.
	Client *http.Client
	// BlockPrivate makes the default client refuse private and loopback addresses, too. Set it
	// if people who do not operate your program can write jobs.
	BlockPrivate bool
	// Around lists functions that are called, in order, before each attempt on this node begins. Each can return a
	// function that is called when the attempt has ended. Use them for traces, metrics, and values that handlers need
	// in their contexts. See [Around].
	Around []Around
	// OnFailure is called for each execution that fails for good (StageFailed): by an error, a panic or a timeout,
	// because it is lost with its process, or because Retry.MaxElapsed or Job.Expires passes while it waits. One node calls it for
	// each failure, so set it on all. Calls may be concurrent, and should be quick.
	//
	// x has its final Status and Reason, and no Payload. last.Err is never nil. A panic is logged.
	// A crash can repeat or lose a call, so for work that must not be lost, use [TypedJob.AfterFailure]. See
	// https://github.com/chronos-go/chronos/blob/main/docs/handlers.md#report-failures-to-sentry.
	OnFailure func(x Execution, last Attempt)
	// Backups makes the scheduler write backups by itself. With Backups.Restore, it also restores the newest at a start
	// without state. Default: none.
	Backups *Backups
	// Probes, if it is set, answers readiness and liveness probes for this scheduler, from the call of New on.
	Probes *Probes
	// Logger receives the scheduler's log messages. Default slog.Default().
	Logger *slog.Logger

	hooks testhook.Hooks // zero outside tests, which set it through testhook.Of
}

const (
	defaultConcurrency   = 10_000
	defaultPayloadMemory = 32 << 20
	defaultStuck         = 30 * time.Second
	defaultLock          = time.Minute
	defaultMaxOutput     = 64 << 10
	maxOutputLimit       = 256 << 10

	// lookAhead is how long before its due time an execution is committed, so that only a timer
	// remains between the due time and the handler. It is not a whole second, because most due
	// times are on whole seconds: the next ones are planned when those of this second have
	// begun, and most have ended.
	lookAhead = 750 * time.Millisecond
)

// withDefaults checks the options and fills in the defaults.
func (o Options) withDefaults() (Options, error) {
	if o.Dir == "" && !o.InMemory {
		return o, invalid("Options.Dir", "is required; set InMemory to lose all jobs at the end")
	}
	if o.Dir != "" && o.InMemory {
		return o, invalid("Options.InMemory", "and Dir exclude each other; set one")
	}
	if o.Cluster != nil {
		c, err := o.Cluster.withDefaults(&o)
		if err != nil {
			return o, err
		}
		o.Cluster = &c
	}
	if o.Backups != nil {
		b, err := o.Backups.withDefaults()
		if err != nil {
			return o, err
		}
		o.Backups = &b
	}
	if o.Node == "" && o.Cluster == nil { // in a cluster, nameNode chooses
		o.Node = "local"
	}
	if err := checkID("Options.Node", o.Node); err != nil && o.Node != "" {
		return o, err
	}
	if err := checkLabels("Options.Labels", o.Labels); err != nil {
		return o, err
	}
	if err := cmp.Or(
		checkText("Options.Owner", o.Owner, maxLabelValue),
		checkText("Options.Release", o.Release, maxLabelValue),
		checkAmount("Options.Concurrency", o.Concurrency),
		checkNoOverflow("Options.DrainTimeout", o.DrainTimeout), // a negative one means no limit
		checkAmount("Options.StuckAfter", o.StuckAfter),
		checkAmount("Options.PayloadMemory", o.PayloadMemory),
		checkAmount("Options.MaxOutput", o.MaxOutput),
		checkNoOverflow("Options.LockTimeout", o.LockTimeout),
	); err != nil {
		return o, err
	}
	if o.MaxOutput > maxOutputLimit {
		return o, invalid("Options.MaxOutput", "%d is above %d", o.MaxOutput, maxOutputLimit)
	}
	o.Owner = cmp.Or(o.Owner, defaultOwner)
	o.Concurrency = cmp.Or(o.Concurrency, defaultConcurrency)
	o.PayloadMemory = cmp.Or(o.PayloadMemory, defaultPayloadMemory)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, agent.DefaultDrainTimeout)
	o.StuckAfter = cmp.Or(o.StuckAfter, defaultStuck)
	stop := o.DrainTimeout + o.StuckAfter // an old process may hold Dir, or the store of backups, that long
	if o.Backups != nil {
		stop += o.Backups.CloseTimeout
	}
	o.LockTimeout = cmp.Or(o.LockTimeout, max(defaultLock, stop))
	o.MaxOutput = cmp.Or(o.MaxOutput, defaultMaxOutput)
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if found := disk.Locate(o.Dir); found != o.Dir {
		o.Logger.Warn("chronos: using the files in the parent of the directory", "path", found,
			"advice", "back up that parent, or move the files; see https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#files-in-the-data-directory")
		o.Dir = found
	}
	return o, nil
}

// Scheduler stores jobs and runs them. [New] opens it, [Scheduler.Func], [Queue] and [Define] add jobs, [Scheduler.Run] does
// the work, and [Scheduler.Close] ends it. Many programs need nothing else. All methods are safe for concurrent use.
//
// # Everyday tasks
//
//   - Run a job now, or enqueue bytes: [Scheduler.Trigger], [Scheduler.TriggerAll]. For typed payloads, see [TypedJob].
//   - Get a result: [Scheduler.Wait], [Scheduler.Execution]. Wake a workflow: [Scheduler.Signal].
//   - Read a job and its next due time: [Scheduler.Get], [Scheduler.Jobs].
//   - Read the history: [Scheduler.Executions], [Scheduler.CountExecutions].
//   - Pause a job: [Scheduler.Pause], [Scheduler.PauseWith], [Scheduler.Resume]. Leave out one run: [Scheduler.SkipRun].
//   - Cancel work: [Scheduler.Cancel], [Scheduler.CancelGroup], [Scheduler.CancelAll], [Scheduler.Terminate].
//   - Change delayed items: [Scheduler.WaitingTriggers], [Scheduler.MoveTrigger], [Scheduler.CancelTrigger].
//   - Run failed work again: [Scheduler.Redrive], [Scheduler.RedriveAll], [Scheduler.RedriveWith], [Scheduler.RetryNow].
//     Or give it up: [Scheduler.DismissAll].
//   - Check health: [Scheduler.Findings], [Scheduler.Status].
//
// # Customers and other groups
//
//   - Give each its own schedule: [Scheduler.Schedule], [Scheduler.ScheduleAll], [Scheduler.ScheduleOf],
//     [Scheduler.Schedules], [Scheduler.Unschedule].
//   - Pause one: [Scheduler.PauseGroup], [Scheduler.ResumeGroup], [Scheduler.PausedGroups].
//   - End one's work, or remove its data: [Scheduler.EndGroup], [Scheduler.Erase].
//
// # Jobs that are data
//
//   - Create and edit jobs at run time: [Scheduler.Handle], [Scheduler.Put], [Scheduler.PutAll], [Scheduler.Check].
//   - Keep them equal to a list: [Scheduler.Declare], [Scheduler.DeclareWith].
//   - Remove them: [Scheduler.Delete], [Scheduler.DeleteWith].
//   - Search among many: [Scheduler.JobsAfter], [Scheduler.JobsMatching], [Scheduler.JobsWith], [Scheduler.JobsOfKind],
//     [Scheduler.CountJobs].
//   - Pause many: [Scheduler.PauseAll], [Scheduler.PauseAllWith], [Scheduler.ResumeAll].
//   - Undo an edit: [Scheduler.Versions], [Scheduler.Rollback].
//   - Preview a period: [Scheduler.Simulate].
//
// # Operation
//
//   - Look into an execution: [Scheduler.Payload], [Scheduler.Logs], [Scheduler.InterimLogs], [Scheduler.Steps],
//     [Scheduler.Parents], [Scheduler.Followers].
//   - See what fails or waits: [Scheduler.UnrepairedFailures], [Scheduler.ErrorGroups], [Scheduler.Groups].
//   - Read statistics: [Scheduler.Kinds], [Scheduler.Activity]. Learn how far back the history is complete:
//     [Scheduler.PrunedUpTo].
//   - Watch what happens: [Scheduler.Events], [Scheduler.EventsAfter]. See who has changed what:
//     [Scheduler.NotableChanges], [Scheduler.Changes].
//   - Run a job for past due times: [Scheduler.Backfill], [Scheduler.StartBackfill], [Scheduler.Backfills],
//     [Scheduler.BackfillStatus], [Scheduler.CancelBackfill].
//   - Back up and restore by hand: [Scheduler.Backup], [Scheduler.Restore], [Scheduler.RestoreWith].
//   - Take a lock that holds in all replicas: [Scheduler.Lock], [Scheduler.TryLock].
//   - Look after a cluster: [Scheduler.Sync], [Scheduler.RemoveMember], [Scheduler.Recover].
//   - Complete an upgrade early: [Scheduler.RaiseLevel].
type Scheduler struct {
	bridgeHolder //nolint:unused // bridge.Of calls its unexported method

	options    Options
	leaseIsSet bool // Cluster.Lease is the caller's, and not the default
	log        *slog.Logger

	node        *raftfsm.Node
	clock       raftfsm.Clock
	commits     *commit.Log
	agent       *agent.Agent
	dispatcher  *dispatch.Dispatcher // belongs to agent
	planner     *planner.Planner
	dueTimes    planner.DueTimes
	overdueJobs *overdue.Monitor
	eventLog    *logging.Log
	finder      *findings.Finder
	findingsLog *findings.Watcher
	backups     *autobackup.LifeCycle
	relays      *relays.Set
	hub         *hub
	outcomes    outcomeCounts
	schedules   schedule.Cache           // of stored jobs
	lingering   *agent.LingeringListener // nil without Cluster.FastTakeover

	defined    *definitions
	locks      ownLocks
	rollout    *rollout
	retiring   retiring
	downtime   longDowntime
	unrepaired unrepairedCounts
	restorer   restore.Restorer
	background sync.WaitGroup // goroutines that outlive their calls, and end when the node is closed

	mu          sync.Mutex
	cancelRun   context.CancelFunc // not nil while Run is running
	runDone     chan struct{}
	closeCalled atomic.Bool
	accepting   atomic.Bool // Run takes attempts, and has not begun to drain
	hasAccepted atomic.Bool // the log has this node's release (proposeWithRelease)

	stopTimer agent.StopTimer

	closeMu       sync.Mutex
	closeFinished bool
	closeErr      error
}

// New opens the scheduler in Options.Dir, and creates the directory if it is missing. After a crash, every
// acknowledged write is still there. Attempts that the crash interrupted are repeated or recorded as lost, as their
// jobs' Delivery says.
//
// No job starts before Run, because your program must register its handlers first. You may call
// every other method at once.
//
// Snapshots, purges and automatic backups that are due begin in the background. After several [short lives] that have not
// completed them, New of a single process waits for them.
//
// In a container with less than 256 MiB of memory, New sets Go's soft memory limit to two thirds of that, and at
// least 80 MiB, unless the program has its own GOMEMLIMIT or GOGC. The limit rises if the memory in use stays near it,
// and it outlasts Close. From 256 MiB to below 1 GiB, Chronos sets no limit, but runs the collector if garbage is about to
// fill the container while it writes. Shortly before thousands of runs are due together, it also begins a collection that
// they would cause.
//
// [short lives]: https://github.com/chronos-go/chronos/blob/main/docs/limits.md#short-lives
func New(options Options) (*Scheduler, error) { return NewContext(context.Background(), options) }

// NewContext is like [New], but ctx can interrupt the wait for the directory or for other nodes. If ctx ends first,
// it releases everything and returns an error that matches ctx.Err(). Once NewContext has returned, ctx has no
// effect. Before it gives up, an ephemeral node without a leader writes a last backup (Backups).
func NewContext(ctx context.Context, options Options) (*Scheduler, error) {
	options.Probes.watch(nil, nil)
	s, err := open(ctx, options)
	if err != nil && ctx.Err() != nil && !errors.Is(err, ErrInvalid) {
		err = fmt.Errorf("chronos: the start was interrupted: %w (%v)", ctx.Err(), err)
	}
	options.Probes.watch(s, err)
	return s, err
}

// open does the work of NewContext.
func open(ctx context.Context, options Options) (*Scheduler, error) {
	leaseIsSet := options.Cluster != nil && options.Cluster.Lease != 0
	options, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := options.prepareCluster(ctx); err != nil {
		return nil, err
	}
	container.LimitHeap(options.Logger)
	s := &Scheduler{options: options, leaseIsSet: leaseIsSet, log: options.Logger, hub: newHub(), defined: newDefinitions()}
	s.rollout = newRollout(s)
	s.makeParts()
	cfg := s.nodeConfig()
	cfg.KeepHistory = options.Retention.Age != 0 || options.Retention.Count != 0
	cfg.OnNoLeader = func(n *raftfsm.Node) {
		s.node = n
		s.backups.SaveFailedStart()
	}
	s.node, err = raftfsm.OpenNodeContext(ctx, cfg)
	if err != nil {
		s.dispatcher.Close()
		s.releasePort()
		return nil, startError(store.ExplainAccess(options.Dir, err))
	}
	s.notePreviousLife()
	s.noteRetention()
	s.agent.Open(s.node)
	s.eventLog.Start()
	if err := errors.Join(s.restorer.RemoveScratch(), s.join(ctx)); err != nil { // scratch: files of an interrupted restore
		if s.node.Status().LeaderID == "" {
			s.backups.SaveFailedStart()
		}
		return nil, errors.Join(store.ExplainAccess(options.Dir, err), s.Close())
	}
	s.agent.Start()
	if plan, found := s.node.PlanOfPeersFile(); found {
		s.recordRecovery(ctx, plan, "")
	}
	if err := s.backups.Start(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.noteTimeOfBackup()
	s.shareRetention(ctx) // after a restore, which brings the limits of its backup
	s.outcomes.start()
	s.overdueJobs.Start()
	s.findingsLog.Start()
	s.relays.NoteOpen()
	return s, nil
}

// Close ends Run, if it is running, and waits for its drain. Until then, other methods work, so that
// handlers can finish; afterwards they return ErrClosed. Then Close releases this node's locks and closes the
// directory. It returns an error if the last backup has failed, and the next start depends on it
// (Backups.CloseTimeout).
//
// Close may be called more than once. After ErrDiskFull, call it again when there is free
// space, to release the directory. If the disk did not answer in time, another call waits for
// it again.
func (s *Scheduler) Close() error {
	if s.options.DrainTimeout < 0 {
		// Interrupts the drain if this is the second Close, or if the drain began long ago.
		s.stopTimer.NoteClose()
	}
	s.closeMu.Lock()
	defer s.closeMu.Unlock()
	if !s.closeFinished {
		s.closeErr = s.close()
		s.closeFinished = !errors.Is(s.closeErr, ErrDiskFull) && !errors.Is(s.closeErr, raftfsm.ErrNotClosed)
	}
	if err := s.backups.CloseError(); err != nil {
		return errors.Join(err, s.closeErr)
	}
	return s.closeErr
}

// close stops the components in the order in which they depend on each other, then closes the
// log.
func (s *Scheduler) close() error {
	s.mu.Lock()
	s.closeCalled.Store(true)
	cancelRun := s.cancelRun
	runDone := s.runDone
	running := cancelRun != nil
	if running {
		cancelRun()
	}
	s.mu.Unlock()
	if running {
		<-runDone
	}
	s.findingsLog.Stop()
	s.commits.Close()
	s.node.BeginStop(0)
	s.agent.EndAnnouncement() // the drain may still be trying to commit that this node takes no attempts
	s.releaseLocks(s.locks.loseAll(ErrClosed))
	s.rollout.stopWatchers()
	s.overdueJobs.Stop()
	s.backups.Stop()
	s.agent.Stop()
	s.eventLog.Stop()
	if s.options.Cluster != nil && s.node.Depart(s.stopTimer.DepartTimeout()) {
		s.backups.CloseAsLastNode()
	}
	s.backups.ReleaseLock()
	err := s.node.CloseWithin(s.stopTimer.CloseTimeout())
	s.background.Wait()
	s.backups.Wait()
	s.dispatcher.Close()
	s.releasePort()
	s.hub.close()
	if err != nil {
		return errs.Translate(err)
	}
	return nil
}

// closed reports whether calls are refused. They work during the drain, because handlers make them.
func (s *Scheduler) closed() bool { return s.commits.Closed() }

// begin refuses a public call if the scheduler is closed or ctx has ended.
func (s *Scheduler) begin(ctx context.Context) error { return s.commits.Begin(ctx) }

// Run runs jobs until ctx ends, and blocks until then. Call it after Func, Queue and Define: it stores their jobs, and
// returns at once if one has a mistake. While a cluster has no leader, Run waits for one.
//
// When ctx ends, Run drains: it starts no new attempts, and lets the running ones finish for Options.DrainTimeout. After
// that it ends their contexts and requeues the unfinished executions: another node or the next Run repeats them at once,
// and the attempt does not count.
//
// An interrupted execution is not requeued if its job is [AtMostOnce], or if its handler panics or returns a
// [Permanent] error. A handler that uses your program's own context can fail as soon as the signal arrives. So
// during the drain, Run also requeues after context.Canceled, the gRPC status Canceled, a child process that a
// signal has killed, and [ErrStopping].
//
// At its start, Run declares the jobs of [Scheduler.Func] and [Define], if there are any. If those calls have
// mistakes, it returns all of them at once. Run removes a job that is not in the code once the last node that had
// the job has left, has started with other code, or has been down for a minute. In a cluster, it waits ten minutes
// for a replacement of that node if the job has state to lose, such as a pause, a count for MaxRuns, or schedules
// of groups. [Define] says what happens to the due times until such a job returns.
//
// If the program has an [outbox], its waiting rows go first: due times, delayed items, retries and sleeps wait for up to 30 s.
//
// After ctx ends, Run returns nil, even if it had to interrupt handlers. It returns an error for handlers that did not
// return, for mistakes in jobs, and if the scheduler has failed. It may be called again after it has returned, but not
// twice at once.
//
// [outbox]: https://github.com/chronos-go/chronos/blob/main/docs/outbox.md#after-an-outage
func (s *Scheduler) Run(ctx context.Context) error {
	runCtx, err := s.beginRun(ctx)
	if err != nil {
		return err
	}
	defer s.endRun()
	defer s.relays.BeginRun()()
	starts := &startRuns{s: s, done: map[string]bool{}}
	defining := s.rollout.beginRun(runCtx, starts)
	if err := defining.declareFirst(); err != nil {
		defining.end()
		if runCtx.Err() != nil && !errs.IsRefusal(err) {
			return nil // a stop during the start is not an error
		}
		return err
	}
	if declared := s.options.hooks.Declared; declared != nil {
		declared()
	}
	err = s.runJobs(runCtx, starts, defining)
	s.backups.BeginDrain()
	defining.end()
	return errors.Join(err, s.agent.Drain(s.stopTimer.BeginDrain()), s.defined.mistakes())
}

// runJobs takes attempts until runCtx ends or the scheduler stops.
func (s *Scheduler) runJobs(runCtx context.Context, starts *startRuns, defining *definingRun) error {
	// Accept commits that this node takes attempts.
	if err := commit.RetryWhileLeaderless(runCtx, func() error { return s.agent.Accept(runCtx) }); err != nil {
		if runCtx.Err() != nil {
			return nil // a stop during the start is not an error
		}
		return err
	}
	starts.runAll(runCtx)
	var working sync.WaitGroup
	defer working.Wait()
	s.notes().BeginRunning(s.now(), s.othersWereDown())
	working.Go(func() { s.noteRunning(runCtx) })
	working.Go(func() { s.rollout.serve(defining) })
	working.Go(func() { defining.forgetUndefinedJobs(runCtx) })
	shortRuns := s.shortRuns()
	if s.options.Cluster == nil { // in a cluster, the leader plans for all nodes
		working.Go(func() { s.plan(runCtx, true) })
	}
	s.accepting.Store(true)
	defer s.accepting.Store(false)
	s.logFindingsAfterShortRuns(shortRuns)
	select {
	case <-runCtx.Done():
		return nil
	case <-s.node.Stopped():
		s.endRunContext()
		return errs.Translate(s.node.Err())
	}
}

// beginRun registers a new Run, and refuses a second one at the same time.
func (s *Scheduler) beginRun(ctx context.Context) (context.Context, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closeCalled.Load() {
		return nil, ErrClosed
	}
	if s.cancelRun != nil {
		return nil, fmt.Errorf("%w: Run runs already", ErrConflict)
	}
	runCtx, cancel := context.WithCancel(ctx)
	s.cancelRun = cancel
	s.runDone = make(chan struct{})
	s.stopTimer.BeginRun()
	return runCtx, nil
}

func (s *Scheduler) endRunContext() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancelRun()
}

// endRun ends the current Run and lets a waiting Close continue.
func (s *Scheduler) endRun() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancelRun()
	s.stopTimer.EndRun()
	s.planner.EndStart()
	close(s.runDone)
	s.cancelRun = nil
	s.findingsLog.LookSoon()
}

// startLimit is how long New waits, without a cluster, until its own log accepts the node.
const startLimit = time.Minute

// join registers this start of the node in the log. In a cluster, it waits up to JoinTimeout
// for a leader.
func (s *Scheduler) join(starting context.Context) error {
	limit := startLimit
	if c := s.options.Cluster; c != nil {
		limit = c.JoinTimeout
	}
	ctx, cancel := context.WithTimeout(starting, limit)
	defer cancel()
	err := s.agent.Join(ctx)
	if err == nil && s.options.Cluster != nil {
		briefly, cancel := context.WithTimeout(ctx, commit.LevelPatience)
		defer cancel()
		s.node.AwaitFirstLevel(briefly) // so that the first calls follow the same rules as all later ones
	}
	if err != nil && ctx.Err() != nil && starting.Err() == nil {
		return fmt.Errorf("%w after %v: waited for a leader that accepts this node's session; %s (%w)", ErrNoLeader, limit, s.node.Reach(), err)
	}
	return err
}

// beginCall begins a call that writes, with the actor, note and scope of ctx. It refuses the call if the scheduler
// is closed or ctx has ended, or else with the first error among the checks of its arguments.
func (s *Scheduler) beginCall(ctx context.Context, checks ...error) (*commit.Call, error) {
	actor, actorErr := actorOf(ctx)
	note, _ := ctx.Value(noteKey{}).(string)
	if err := cmp.Or(s.begin(ctx), cmp.Or(checks...), actorErr, checkText("note", note, maxNote)); err != nil {
		return nil, err
	}
	c := s.commits.Call(actor)
	c.Note = note
	c.Scope = bridge.ScopeOf(ctx)
	if field := s.options.hooks.NeedsNextLevel; field != nil && field() != "" {
		c.Needs = commit.Need{Level: raftfsm.Level + 1, Field: field()}
	}
	c.Source = raftfsm.FromCaller
	if h, ok := ctx.Value(handlerCallKey{}).(*handlerCall); ok {
		c.Source = h.source()
	}
	if h := s.callingHandler(ctx); h != nil {
		c.Sender = h.sender
	}
	return c, nil
}

// Sync waits until this node has applied every change that any node acknowledged before the
// call. Reads after it are linearizable.
func (s *Scheduler) Sync(ctx context.Context) error {
	if _, err := s.beginCall(ctx); err != nil {
		return err
	}
	return s.commits.Sync(ctx)
}

// WithActor returns a context that names the person or program on whose behalf calls are made.
// Versions, pauses, items, backfills, cancels and redrives store the actor, and a handler sees it in
// Execution.Actor. At most 256 bytes.
func WithActor(ctx context.Context, actor string) context.Context {
	return bridge.WithActor(ctx, actor)
}

// actorOf returns the actor that WithActor has set, "" if there is none, and an error if it is not
// valid.
func actorOf(ctx context.Context) (string, error) {
	actor := bridge.ActorOf(ctx)
	return actor, checkText("actor", actor, maxActor)
}
