package chronos

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/backups/autobackup"
	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/base/fakeclock"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/findings"
	"github.com/chronos-go/chronos/internal/findings/logging"
	"github.com/chronos-go/chronos/internal/findings/overdue"
	"github.com/chronos-go/chronos/internal/lockstep"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// makeParts creates the components that work on the log. It runs before the log is opened,
// because opening it already reports committed changes to them. s.node is still nil, so they reach it
// through closures.
func (s *Scheduler) makeParts() {
	s.commits = &commit.Log{Node: func() *raftfsm.Node { return s.node }, Now: s.now, Clustered: s.options.Cluster != nil, Invalid: invalid}
	if tell := s.options.hooks.WithNode; tell != nil {
		tell(s.commits.Node)
	}
	s.relays = relays.NewSet(s.notes)
	s.fillBridge()
	s.clock.Own = s.options.hooks.Clock.Now
	s.dueTimes = planner.DueTimes{
		View: s.view, Schedules: &s.schedules,
		HadJob:    func(job string) bool { return s.notes().HadJob(job) },
		Downtimes: s.downtimes,
	}
	s.planner = planner.New(s.plannerConfig())
	s.agent = agent.New(s.agentConfig())
	s.dispatcher = s.agent.Dispatcher()
	s.restorer = restore.Restorer{
		Commits: s.commits, Agent: s.agent, DueTimes: s.dueTimes, Logger: s.log,
		Node: s.options.Node, Dir: s.options.Dir, InMemory: s.options.InMemory,
	}
	s.backups = autobackup.New(s.options.forAutobackup(), s.autobackupNode())
	s.eventLog = logging.New(s.eventLogConfig())
	s.overdueJobs = overdue.New(s.overdueConfig())
	s.finder = findings.NewFinder(s.view, s.now, s.nodeFacts)
	say := func(level slog.Level, message string, args ...any) { s.eventLog.Say(true, level, message, args...) }
	s.findingsLog = findings.NewWatcher(s.finder, say, s.options.hooks.Process == nil)
}

// bridgeHolder lets Scheduler embed bridge.Holder without an exported field.
type bridgeHolder = bridge.Holder[moduleCalls] //nolint:unused // see Scheduler

// moduleCalls has the calls that only the project's other modules need. They get it from bridge.CallsOf.
type moduleCalls struct{ s *Scheduler }

// fillBridge gives the project's other modules what they need beyond the public API.
func (s *Scheduler) fillBridge() {
	bridge.CallsOf(s).s = s
	b := bridge.Of(s)
	b.Source = s.source()
	b.Requests = s.commits.Requests()
	b.Relays = s.relays
	b.JobQueues = func(job string) []raftfsm.JobQueue { return s.node.JobQueues(job) }
	b.BackupListingTime = func() time.Duration { return s.backups.ListingTime() }
	b.BackupOwnState = s.backupOwnState
	b.Reschedule = s.reschedule
	b.CountLateRuns = s.countLateRuns
	b.RedriveRisks = s.redriveRisks
	b.CallsOfItem = s.callsOfItem
	b.DescribeSchedule = s.schedules.Describe
	if s.options.Backups != nil {
		b.BackupStore = s.options.Backups.Store
	}
}

// forPlanner returns the limits with 0 in place of "no limit".
func (r Retention) forPlanner() planner.Retention {
	return planner.Retention{Age: max(r.Age, 0), Count: uint64(max(r.Count, 0)), Versions: uint64(max(r.Versions, 0))}
}

// plannerConfig connects the planner, which decides what is due, with the scheduler.
func (s *Scheduler) plannerConfig() planner.Config {
	cfg := planner.Config{
		View: s.viewStore,
		Propose: func(ctx context.Context, c []*raftfsm.Command) ([]*raftfsm.Result, error) {
			return s.node.Propose(ctx, c)
		},
		Schedules: &s.schedules, LookAhead: lookAhead, Logger: s.log,
		ReadRetention:   s.readRetention,
		ChosenRetention: s.options.Retention.forPlanner(),
		Now:             s.now,
		Notes:           s.notes,
		SimulatedClock:  s.options.hooks.Process != nil,
		SharesEntries:   !fakeclock.InUse() || s.options.hooks.ShareOnFakeClock, // tests expect each run at its due time
		DiskFull:        func() bool { return s.node.DiskFull() },
		StateFull:       func() bool { return s.node.StopsSchedules() },
	}
	if order := s.options.hooks.Order; order != nil {
		cfg.BeforePass = order.BeforePlanning
	}
	return cfg
}

// nodeConfig derives the configuration of the Raft node from the options. With FastTakeover it also
// sets s.lingering, which keeps the port open after that node has closed.
func (s *Scheduler) nodeConfig() raftfsm.Config {
	o := &s.options
	cfg := raftfsm.Config{
		ID: o.Node, Dir: o.Dir, InMemory: o.InMemory, Logger: s.log, OnApply: s.applied, ReuseEffects: true,
		TrustView: o.TrustView, LockTimeout: o.LockTimeout, Clock: &s.clock, CanPlan: s.canPlan,
		Busy: s.dispatcher.Rush, // reports that many attempts are about to start, so flushes wait
	}
	cfg.MayRestore = o.Backups != nil && o.Backups.Restore != nil
	if c := o.Cluster; c != nil {
		cfg.Cluster = c.raftCluster()
		cfg.StartTimeout = c.JoinTimeout
		if s.backups.CanSaveOrphan() {
			cfg.SaveOrphan = s.saveOrphan
		}
		if c.FastTakeover {
			// The others take a closed port for a dead process, so keep it open while handlers run.
			s.lingering = agent.Linger(c.Listener)
			cfg.Cluster.Listener = s.lingering
		}
		cfg.LockTimeout = min(cfg.LockTimeout, c.JoinTimeout)
	}
	s.applyTestHooks(&cfg)
	return cfg
}

// agentConfig derives the configuration of the agent, which runs this node's attempts.
func (s *Scheduler) agentConfig() agent.Config {
	o := &s.options
	cfg := agent.Config{
		Name: o.Node, Labels: labelRecords(o.Labels), Concurrency: o.Concurrency, PayloadMemory: o.PayloadMemory,
		DrainTimeout: o.DrainTimeout, Logger: s.log,
		Warn:     func(message string, args ...any) { s.eventLog.Say(true, slog.LevelWarn, message, args...) },
		WarnOnce: func(job, message string, args ...any) { s.eventLog.WarnOnce(job, message, args...) },
		Dispatch: dispatch.Config{
			MaxOutput: o.MaxOutput, Client: o.Client, BlockPrivate: o.BlockPrivate, Logger: s.log, Around: s.dispatchMiddleware(),
			Grace: o.StuckAfter, // how long a canceled handler may take to return
		},
		Now: s.now, ClockAhead: s.clockAhead,
		Propose: s.proposeWithRelease, ResultError: errs.ResultError,
		RemoveAbortedRestore: s.restorer.RemoveAborted,
		OriginName:           func(o store.Origin) string { return string(originNames[o]) }, LabelMap: labelsFrom,
		ParentsPayload: s.parentsPayload, LoadsFailure: isAfterFailure,
	}
	if o.OnFailure != nil {
		cfg.ReportFailure = s.reportUnseenFailure
	}
	if c := o.Cluster; c != nil {
		cfg.Cluster = &agent.Cluster{
			Lease: c.Lease, FixedLease: s.leaseIsSet, RemoveDeadAfter: c.RemoveDeadAfter, FastTakeover: c.FastTakeover,
			Plan: s.plan, Trouble: s.planner.Trouble,
			Lapsed: s.loseLocks,
		}
	}
	if order := o.hooks.Order; order != nil {
		cfg.Jitter = lockstep.Jitter
		cfg.Dispatch.Around = slices.Insert(cfg.Dispatch.Around, 0, order.BeforeAttempt)
		cfg.Dispatch.Around = append(cfg.Dispatch.Around, order.AfterAttempt)
	}
	return cfg
}

// eventLogConfig connects the event log, which writes log lines for operators, with the scheduler.
func (s *Scheduler) eventLogConfig() logging.Config {
	// All nodes apply each entry, but only the one that was the leader then logs its events.
	wasLeaderAtLastEntry := func() bool { return s.node.Led(s.node.Store().Applied().GetTerm()) }
	isLeaderNow := func() bool { return s.node.IsLeader() }
	return logging.Config{
		Logger: s.log, Leads: isLeaderNow, WasLeaderAtLastEntry: wasLeaderAtLastEntry, Alone: s.options.Cluster == nil,
		Missed:  s.planner.Missed,
		Missing: s.missing, // handlers and labels that no node has
	}
}

// overdueConfig connects the monitor that detects overdue jobs with the scheduler.
func (s *Scheduler) overdueConfig() overdue.Config {
	cfg := overdue.Config{
		View: s.viewStore, Leads: func() bool { return s.node.IsLeader() }, Now: s.now,
		Logger: s.log, EventLog: s.eventLog, Dir: s.options.Dir, Listeners: s.hub.overdueListeners(),
	}
	if c := s.options.Cluster; c != nil {
		cfg.Lease = c.Lease // without contact to the leader, a node cannot tell what is overdue
		cfg.Contact = func() overdue.Contact {
			a := s.agent
			return overdue.Contact{Alive: a.Alive(), Behind: a.Behind(), Removed: a.Removed(), Last: a.LastContact()}
		}
	}
	return cfg
}

// applied passes a committed batch to the components of this node. It runs in the state
// machine's goroutine between two batches, so it must not block. None may keep eff, which is reused.
func (s *Scheduler) applied(eff *raftfsm.Effects) {
	s.agent.Observe(eff)
	if eff.Unlocked || eff.Restored { // a named lock may be free now
		s.locks.wakeWaiters()
	}
	s.downtime.observe(eff, s.options.Node)
	s.planner.Observe(eff)
	s.overdueJobs.Observe(eff)
	s.outcomes.observe(eff)
	s.eventLog.Observe(eff)
	s.findingsLog.Observe(eff)
	s.hub.publish(eff)
}

// applyTestHooks lets tests adjust the Raft node. Outside tests it does nothing.
func (s *Scheduler) applyTestHooks(cfg *raftfsm.Config) {
	hooks := s.options.hooks
	if p := hooks.Process; p != nil {
		testhook.ReduceBackgroundWork(cfg) // no compactions, syncs or short timeouts
		p.OnKill(s.dispatcher.Close)
	}
	if hooks.Raft != nil {
		hooks.Raft(cfg)
	}
}

// now returns the wall clock's time, which all due times and stored times refer to. Tests can
// replace the clock. A follower with a wrong one uses the time of its leader.
func (s *Scheduler) now() time.Time { return s.clock.Now() }

// clockAhead returns by how much now differs from time.Now.
func (s *Scheduler) clockAhead() time.Duration {
	if s.clock.Corrected() {
		return time.Until(s.now())
	}
	return s.options.hooks.Clock.Ahead()
}

// canPlan reports whether this node can read the schedule of a job, which needs the data of its time zone.
func (s *Scheduler) canPlan(state *store.Store, id string) bool {
	return state.View(func(r *store.Reader) error {
		job, err := r.Job(id)
		if text := job.GetDefinition().GetSchedule(); text != "" {
			_, err = s.schedules.Get(text, id)
		}
		return err
	}) == nil
}

// proposeWithRelease commits a command of the agent. It adds Options.Release to the first command by which this
// node takes attempts. So recording a deployment costs no extra commit, and a tool that never calls Run records
// none.
func (s *Scheduler) proposeWithRelease(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if c.GetOpen().GetCapacity() == 0 || s.hasAccepted.Load() {
		return s.commits.Propose(ctx, c)
	}
	c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_DEPLOYED, Owner: s.options.Owner, Release: s.options.Release}
	if c.PartOf.Release == "" {
		c.PartOf.Release = agent.BuiltRelease()
	}
	res, err := s.commits.Propose(ctx, c)
	s.hasAccepted.Store(err == nil && res.Code == raftfsm.Code_CODE_OK)
	return res, err
}
