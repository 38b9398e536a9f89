package chronos

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups/autobackup"
	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Backup writes the complete state to w: jobs with their versions, the history, pauses and idempotency keys. You may
// call it on any node, while Run is running or not; it does not delay other work. [Scheduler.Restore] reads the
// backup, and refuses an incomplete one.
//
// The backup is the state at one moment. It includes everything that any node acknowledged before the call. For
// that, Backup needs a leader: without one, it writes nothing and returns ErrNoLeader. To save the state of a
// cluster that has lost its majority, use the command "chronos backup".
//
// Webhook secrets, payloads and outputs are not encrypted in it. Treat the file as a secret,
// and encrypt it where others can reach it.
//
// If ctx ends or w fails, what was written so far is not a usable backup. An error of w is
// wrapped.
func (s *Scheduler) Backup(ctx context.Context, w io.Writer) error {
	head := &store.Backup{At: time.Now().UnixNano()}
	if err := s.Sync(ctx); err != nil {
		return err
	}
	content := s.node.Store().Snapshot()
	defer content.Release()
	return s.writeBackup(ctx, content, head, w)
}

// backupOwnState writes a backup of all that this node has received, without asking a leader.
func (s *Scheduler) backupOwnState(ctx context.Context, w io.Writer) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if err := s.node.Err(); err != nil { // a node that has stopped itself may have a wrong state
		return errs.Translate(err)
	}
	s.log.Warn("chronos: writing a backup without a leader; it lacks the writes that have not reached this node",
		"advice", "do not let this backup replace another one")
	head := &store.Backup{At: time.Now().UnixNano()}
	content := s.wholeLogState(ctx)
	defer content.Release()
	head.At = min(head.At, content.Applied().GetLogTime()) // the others may have gone on since
	return s.writeBackup(ctx, content, head, w)
}

// wholeLogState returns the state after all entries that this node has. It leaves half of the time of ctx to the caller.
func (s *Scheduler) wholeLogState(ctx context.Context) *store.Snapshot {
	limit := wholeLogLimit
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	return s.node.WholeLogState(ctx, limit)
}

// wholeLogLimit is how long a backup waits for the end of the log, which a full or hanging disk can hold up.
const wholeLogLimit = 10 * time.Second

// writeBackup writes a state as a backup, unless a restore has brought only a part of it. The caller sets At in
// the head, to a time before it has asked for the state.
func (s *Scheduler) writeBackup(ctx context.Context, content *store.Snapshot, head *store.Backup, w io.Writer) error {
	if l, err := content.Loading(); err != nil {
		return errs.Translate(err)
	} else if l != nil {
		return restore.InProgress(l)
	}
	head.LogId = s.node.Store().LogID()
	head.Node = s.options.Node
	if c := s.options.Cluster; c != nil {
		head.Cluster = c.ID
		if s.node.Status().LeaderID == "" { // the others may have gone on since this node's newest entry
			head.At = min(head.At, content.Applied().GetLogTime())
		}
	}
	head.KnownLevel = s.node.KnownLevel(time.Unix(0, head.At))
	if err := content.WriteBackup(contextWriter{ctx, w}, head); err != nil {
		return errs.Translate(fmt.Errorf("backup: %w", err))
	}
	return nil
}

// contextWriter is a writer that fails when its context has ended.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (c contextWriter) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(p)
}

// Restore loads a backup into a new scheduler, one without jobs and history. Call it once, after
// New and before Declare. When it returns, a majority of the voters has everything on disk.
//
// In a cluster, you may call it on any node that is up, but no other node may call Declare or Put
// before it has returned. Backups.Restore ensures this by itself.
//
// No work from the past runs, unless you use [Scheduler.RestoreWith] and CarryOn. Due times between the backup and
// now are recorded as missed, with ReasonRestore. Executions that were unfinished in the backup end as lost, with
// ReasonRestore, whatever the job's Delivery: most of them probably continued after the backup was taken.
//
// Items whose time is still to come (TriggerRequest.At) are kept, with payload and key. Those whose
// time has passed are recorded as missed, with ReasonRestore. An execution whose Sleep has not ended yet is
// kept, too, unless it is for one node (Placement.EveryNode). One that waits for a signal or for children ends as lost, because
// those may have woken it.
//
// From now on, every job follows its schedule. A fixed delay (After) and SucceedWithin count from now, and paused
// jobs stay paused. A Trigger with a key from before the backup returns its first execution. NodeStatus.Restored
// has the time of the backup. A job or group is paused if its schedule cannot be read, as with an unknown time zone.
//
// Locks are not restored. Fencing tokens continue at the number of microseconds since 1970, so they exceed all
// earlier tokens unless this node's clock is behind that of an earlier restore. If the clock is even behind the
// backup, they jump at least 2³² above the backup's tokens.
//
// Restore reads and checks the whole backup before it changes anything. If the backup is
// incomplete, damaged or inconsistent, it returns ErrCorrupt. If the scheduler is not new, it
// returns ErrConflict.
//
// After any other error, or if the process dies, the partly restored data is removed and you may repeat Restore.
// The exception is an error that matches [ErrUncertain]: then first check with [Scheduler.Jobs] whether the restore
// has succeeded. During a restore, calls that change jobs return ErrConflict, nothing is due, and lists are
// incomplete.
func (s *Scheduler) Restore(ctx context.Context, r io.Reader) error {
	return s.RestoreWith(ctx, r, RestoreOptions{})
}

// RestoreOptions decide whether the unfinished work in a backup runs after a restore, although it may have run since the
// backup. The zero value runs nothing from the past, as Restore does. After a clean stop, Backups.Restore needs no option to
// keep all work.
type RestoreOptions struct {
	// CarryOn treats the time since the backup as an outage. Queued executions and delayed items run,
	// attempts that were running are repeated as after a crash, and Job.Misfire decides about the due
	// times in between. So work that finished after the backup can run again. The executions in the backup keep
	// their IDs, and start the jobs that follow them. Pauses and limits such as Job.StartDeadline still apply.
	//
	// Except in a restart (see Backups.Restore), jobs with AtMostOnce are restored as without CarryOn, because any of their
	// unfinished or due work may have run already. For the same reason, a repeated execution does not start an
	// AtMostOnce job that follows it (Job.Follow), which is recorded as missed, with ReasonRestore. Executions that only one
	// node may run (Placement.EveryNode) end, unless a member has that node's name.
	CarryOn bool
	// Hold restores every job paused, as PauseOptions.HoldAll does, so that nothing of the backup starts
	// before Resume or ResumeAll. Set it for a copy of production, or to look at a restore before it goes on.
	//
	// The pause has no end, also for a job that was paused until a time. The note of the pause names the restore. A
	// job that was paused in the backup keeps its note, which also gives the former end of the pause. Edits and
	// restarts do not end the pause. A job that the backup does not have is not paused when your program creates it.
	//
	// The items that the restore keeps wait. Unlike other pauses, this one skips all due times, also those of MisfireAll and
	// of At. With CarryOn, that includes the due times since the backup. RedriveAll with Query.NeverRan runs them.
	Hold bool
}

// RestoreWith is [Scheduler.Restore] with options.
//
// The runbook has the steps to [restore from a file], also for nodes that have Backups.Restore.
//
// [restore from a file]: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#restore-from-a-file
func (s *Scheduler) RestoreWith(ctx context.Context, r io.Reader, options RestoreOptions) error {
	if _, err := s.beginCall(ctx); err != nil {
		return err
	}
	err := s.restorer.From(ctx, r, restore.Options(options))
	s.tryToShareRetention(ctx) // a restore replaces the limits in the state, and an aborted one removes them
	return err
}

// Restored describes a scheduler's most recent restore, whether by Backups.Restore or by a call. All nodes report
// the same value, also after restarts.
type Restored struct {
	// Backup is the time of the backup. The backup has every write that was acknowledged before then, by the clock of
	// the node that wrote it.
	Backup time.Time
	// At is the time of the restore.
	At time.Time
	// Complete reports whether no acknowledged call is lost: Backups.Restore has loaded the last backup of a
	// clean stop, and the store had no newer one. It is false with Backups.ReadOnly, and after a call of Restore,
	// because a file does not tell what has happened since. It can be wrong if a process ran while it could neither write
	// to the store nor delete from it. The work of that process then runs again, even under AtMostOnce.
	Complete bool
	// RepeatFrom is the time from which calls may be lost: repeat them, with their idempotency keys. It is zero if
	// Complete is set, and otherwise usually equals Backup.
	//
	// Your program has ten minutes of running time to repeat the calls. If another restore comes sooner, it
	// reports the earlier RepeatFrom again, and Complete is false.
	RepeatFrom time.Time
	// Missed is how many due times and items the restore has recorded as missed, and Lost how many unfinished
	// executions it has ended as lost, both with ReasonRestore. With RestoreOptions.CarryOn, that happens only to
	// jobs with AtMostOnce, and in a restart (see Backups.Restore) to none. Executions of following jobs (Job.Follow) that
	// are missed later do not count.
	Missed, Lost uint64
}

// restored returns NodeStatus.Restored. If the state cannot be read any more, it repeats its last answer.
func (s *Scheduler) restored() *Restored {
	last := s.restorer.Last()
	if last == nil {
		return nil
	}
	return &Restored{
		Backup: timeFrom(last.BackupAt), At: timeFrom(last.At), Complete: last.Complete, RepeatFrom: timeFrom(restore.RepeatFrom(last)),
		Missed: last.Missed, Lost: last.Lost,
	}
}

// changeFromRestore returns the entry of a restore in the list of changes.
func changeFromRestore(r *store.Restored) JobChange {
	note := "the backup of " + timeFrom(r.BackupAt).Format(time.RFC3339)
	switch {
	case r.Complete:
		note += ", the last one of a clean stop"
	case r.EarlierLoss != 0:
		note += "; calls since " + timeFrom(r.EarlierLoss).Format(time.RFC3339) + " may be lost"
	default:
		note += "; later calls may be lost"
	}
	note += fmt.Sprintf("; %d missed, %d lost", r.Missed, r.Lost)
	if r.Held {
		note += "; all jobs were paused"
	}
	return JobChange{At: timeFrom(r.At), Kind: EventRestored, Note: note}
}

// Backups configures automatic backups, and the restore at a start with an empty directory. In a cluster, give all
// nodes the same settings.
//
// The leader writes a backup after each Interval in which something has changed, whether Run is running or not.
// The last node that stops writes one when its drain begins, and a last one in Close. These nodes also write a
// last backup, unless the store has a newer one:
//   - a single replica that hands over to its successor;
//   - a node that stops without a leader;
//   - an ephemeral node whose New ends without a leader.
//
// Chronos reads each backup back and verifies it before it removes an old one. A store that fails never stops
// jobs: see NodeStatus.Backup.
//
// A store belongs to one scheduler or cluster at a time, as a directory does. If a scheduler finds a newer
// backup of another scheduler, it stops writing backups, and logs an error. It is then not ready while the
// other scheduler runs. With Restore or Cluster.Ephemeral, it is not ready until that backup is gone.
// The manual says [what can be lost], and what can run twice.
//
// [what can be lost]: https://github.com/chronos-go/chronos/blob/main/docs/backups.md#after-a-lost-machine-or-cluster
type Backups struct {
	// Store keeps the backups, for example in a [backup.Dir]. Required. They contain webhook secrets, payloads and
	// outputs; the module backup/agestore encrypts them.
	Store backup.Store
	// Interval is the time between two backups, and so about the longest period whose changes a restore loses. Default
	// 5 minutes, at least a second.
	Interval time.Duration
	// Keep is how many of the newest backups are kept. Default 24. For an hour after a start or a new leader there can
	// be more, because the earlier writer may still be alive.
	Keep int
	// KeepDays keeps the last backup of each day (UTC) for this many days, and the last backup of each hour for
	// one day. RestoreBefore can then undo older mistakes. Default 7; if it is negative, only Keep applies. Data that
	// [Scheduler.Erase] has removed stays in these backups for up to a day longer than KeepDays.
	KeepDays int
	// CloseTimeout is how long the last backup may take, including its verification. The default fits the shutdown
	// into ten seconds: 7 s if no handler was running, and 1.4 s after a drain of 7 s. If you set it, give the process
	// that much more time to stop.
	//
	// If the last backup fails, no other node goes on, and Restore or Cluster.Ephemeral is set, Close returns an error.
	CloseTimeout time.Duration
	// Restore makes New load the newest backup if the scheduler or cluster has never had a job. That
	// happens once, on one node, and New returns on no node before it is complete. Default nil: a new scheduler
	// starts empty.
	//
	// If that backup is the last one of a clean stop, the restore is a restart: waiting work runs, also under AtMostOnce,
	// and Job.Misfire decides about the due times in between. After a crash, and with ReadOnly, RestoreBefore or
	// RestoreOptions.Hold, such work runs only with CarryOn.
	//
	// Before that, New waits until the scheduler that writes to the store has closed or is gone. After
	// Options.LockTimeout, New returns ErrLocked. Before you shorten LockTimeout, or give NewContext a deadline, read
	// https://github.com/chronos-go/chronos/blob/main/docs/backups.md#one-writer.
	//
	// New fails if the store keeps failing for 20 seconds, or if one listing takes ten minutes. It passes over a
	// damaged backup with an error in the log, and fails with ErrCorrupt if all are damaged. Only a store without
	// backups lets it start empty. A scheduler that has state neither restores nor needs the store to start.
	Restore *RestoreOptions
	// Required makes New fail with ErrNotFound if it would start empty because the store has no backup, as with a
	// mistyped prefix. Set it, with Restore, once the first backup is there.
	Required bool
	// RestoreBefore makes Restore take the newest backup from before this time; New fails with ErrNotFound if there is
	// none. Newer backups are set aside: later starts ignore them, and they stay for KeepDays, at least one day. Stop
	// all nodes first, and start them with empty directories.
	//
	// Each value rolls back only once: later starts with the same value restore the newest backup, and log a warning.
	// A scheduler that has state ignores the value, which then expires with the next backup or after an hour. With
	// ReadOnly, the value applies at every start, and sets nothing aside.
	RestoreBefore time.Time
	// ReadOnly makes the scheduler restore from the store without writing to it, and without waiting for its writer.
	// Set it, with Restore and RestoreOptions.Hold, for a copy of production.
	ReadOnly bool
}

const (
	defaultBackupInterval = 5 * time.Minute
	defaultBackupKeep     = 24
	defaultBackupKeepDays = 7
)

// withDefaults checks the options and fills in the defaults.
func (b Backups) withDefaults() (Backups, error) {
	if b.Store == nil {
		return b, invalid("Options.Backups.Store", "is required; backup.Dir returns one for a directory")
	}
	if err := cmp.Or(
		checkAmount("Options.Backups.Interval", b.Interval),
		checkAmount("Options.Backups.Keep", b.Keep),
		checkAmount("Options.Backups.CloseTimeout", b.CloseTimeout),
	); err != nil {
		return b, err
	}
	if b.Interval != 0 && b.Interval < time.Second {
		return b, invalid("Options.Backups.Interval", "%v is below one second", b.Interval)
	}
	switch {
	case b.Restore != nil:
	case b.ReadOnly:
		return b, invalid("Options.Backups.ReadOnly", "leaves nothing to do without Restore; set that, too")
	case b.Required:
		return b, invalid("Options.Backups.Required", "has no effect without Restore; set that, too")
	case !b.RestoreBefore.IsZero():
		return b, invalid("Options.Backups.RestoreBefore", "has no effect without Restore; set that, too")
	}
	if b.RestoreBefore.Year() >= 2262 { // Unix nanoseconds overflow in that year
		return b, invalid("Options.Backups.RestoreBefore", "%s is too far ahead", b.RestoreBefore.UTC().Format(time.RFC3339))
	}
	b.Interval = cmp.Or(b.Interval, defaultBackupInterval)
	b.Keep = cmp.Or(b.Keep, defaultBackupKeep)
	b.KeepDays = cmp.Or(b.KeepDays, defaultBackupKeepDays)
	return b, nil
}

// BackupStatus is what a node knows of the automatic backups. Each node compares the store with its state once a
// minute, or once an Interval if that is shorter. It notices a backup of another writer within ten seconds, or
// within five minutes if the scheduler is idle.
type BackupStatus struct {
	// Newest is the time of this scheduler's newest backup, and Name its name in the store. They are zero
	// if none is known. An old backup is up to date if nothing has changed since.
	Newest time.Time
	Name   string
	// Overdue reports whether changes have gone without a backup for more than two intervals and two
	// listings (by default 12 minutes), or the store could not be listed for that long.
	Overdue bool
	// Err is why the last listing or backup of this node failed, nil if it worked. It matches ErrConflict
	// if another scheduler writes to the store.
	Err error
}

// backupStatus returns NodeStatus.Backup.
func (s *Scheduler) backupStatus() *BackupStatus { return (*BackupStatus)(s.backups.Status()) }

// forAutobackup returns the options that concern the automatic backups.
func (o *Options) forAutobackup() autobackup.Options {
	var out autobackup.Options
	if b := o.Backups; b != nil {
		out = autobackup.Options{
			Store: b.Store, Interval: b.Interval, Keep: b.Keep, KeepDays: b.KeepDays, CloseTimeout: b.CloseTimeout,
			Restore: (*restore.Options)(b.Restore), Required: b.Required, RestoreBefore: b.RestoreBefore, ReadOnly: b.ReadOnly,
		}
	}
	out.Node = o.Node
	out.Dir = o.Dir
	out.LockTimeout = o.LockTimeout
	if c := o.Cluster; c != nil {
		out.Cluster = &autobackup.Cluster{ID: c.ID, Ephemeral: c.Ephemeral, Replicas: c.Replicas, JoinTimeout: c.JoinTimeout}
	}
	return out
}

// autobackupNode connects the automatic backups with the scheduler.
func (s *Scheduler) autobackupNode() autobackup.Node {
	return autobackup.Node{
		Logger:      s.log,
		State:       func() *store.Store { return s.node.Store() },
		Notes:       s.notes,
		WholeLog:    s.wholeLogState,
		Write:       s.writeBackup,
		Restore:     s.restoreAtStart,
		CatchUp:     s.commits.CatchUp,
		Claim:       s.claimBackup,
		Seal:        s.commits.Seal,
		Identity:    func() string { return s.node.Identity() },
		IsLeader:    func() bool { return s.node.IsLeader() },
		OthersGoOn:  s.othersGoOn,
		Err:         func() error { return s.node.Err() },
		Warnings:    func() []raftfsm.Warning { return s.node.Warnings() },
		Busy:        s.dispatcher.Rush,
		TimeToClose: s.stopTimer.CloseTimeout,
	}
}

// restoreAtStart restores a backup if the state has never been used. Only then can the node settle its first feature
// level, which depends on what the backup has brought.
func (s *Scheduler) restoreAtStart(ctx context.Context, start restore.Start) error {
	if err := s.restorer.AtStart(ctx, start); err != nil {
		return err
	}
	return errs.Translate(s.node.SettleFirstLevel(ctx))
}

// claimBackup records a backup's number and ticket in the state, by which the scheduler later recognizes the
// file as its own. It also works during Close.
func (s *Scheduler) claimBackup(ctx context.Context, number, ticket uint64) error {
	ctx, cancel := s.node.UntilCutOff(ctx)
	defer cancel()
	claim := &raftfsm.ClaimBackup{Number: number, Ticket: ticket}
	res, err := s.commits.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_ClaimBackup{ClaimBackup: claim}})
	return cmp.Or(err, errs.ResultError(res))
}

// othersGoOn reports whether a majority of the voters runs jobs without this node.
func (s *Scheduler) othersGoOn() bool {
	return s.options.Cluster != nil && s.node.Status().LeaderID != "" && s.agent.OthersGoOn()
}

// saveOrphan backs up a single replica that has lost its predecessor.
func (s *Scheduler) saveOrphan(ctx context.Context, n *raftfsm.Node) error {
	if s.node == nil { // New has not returned, and this is its goroutine
		s.node = n
	}
	return s.backups.SaveOrphan(ctx)
}
