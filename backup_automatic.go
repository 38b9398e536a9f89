package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/restore"
	"github.com/chronos-go/chronos/raftfsm"
)

// Backups says where a scheduler keeps backups of itself. In a cluster, give all nodes the same.
//
// The leader writes one after each Interval in which something has changed, whether Run is running or not.
// The last node that stops writes one when its drain begins, and a last one in Close. So does a single
// replica that hands over, a node that stops without a leader, and an ephemeral one whose New ends without a leader,
// unless the store has a newer one. Each is read back and verified before an old one is removed. A store that fails
// never stops jobs: see NodeStatus.Backup.
//
// A store belongs to one scheduler or cluster at a time, as a directory does. One that finds a newer backup of another
// writes nothing, and logs an error. It is not ready while the other runs, and with Restore or Cluster.Ephemeral, until
// that backup is gone. docs/backups.md says what can be lost, and what can run twice.
type Backups struct {
	// Store keeps the backups, for example backup.Dir. Required. They contain webhook secrets, payloads
	// and outputs; the module backup/agestore encrypts them.
	Store backup.Store
	// Interval is the time between two backups, and so about how much a lost machine costs. Default
	// 5 minutes, at least a second.
	Interval time.Duration
	// Keep is how many backups stay. Default 24. For an hour after a start or a new leader there can be
	// more, because the earlier writer may still be alive.
	Keep int
	// KeepDays also keeps the last backup of each hour of the last day, and of each of that many days (UTC), so
	// that RestoreBefore can undo a mistake that old. Default 0: only those of Keep stay. 7 is a good choice.
	KeepDays int
	// CloseTimeout is how long the last backup may take, with its check. Give the process that long after its drain.
	// Default: what a stop of ten seconds leaves, which is 7 s without a drain, and 1.4 s after one of 7 s.
	//
	// If the last backup fails, no other node goes on, and Restore or Cluster.Ephemeral is set, Close returns an error.
	CloseTimeout time.Duration
	// Restore makes New load the newest backup if the scheduler or cluster has never had a job. That
	// happens once, on one node, and New returns on no node before it is complete. To have queued work
	// run, set CarryOn. Default nil: a new scheduler starts empty.
	//
	// Before that, New waits until the scheduler that writes to the store has closed, or has been silent for 25
	// seconds. After Options.LockTimeout, it returns ErrLocked.
	//
	// New fails if such a scheduler cannot read the store for 20 seconds. It passes over a damaged backup with an
	// error in the log, and fails with ErrCorrupt if all are damaged. Only a store without backups lets it start
	// empty. A scheduler that has state neither restores nor needs the store to start.
	Restore *RestoreOptions
	// Required makes New fail with ErrNotFound if it would start empty because the store has no backup, as with a
	// mistyped prefix. Set it, with Restore, once the first backup is there.
	Required bool
	// RestoreBefore makes Restore take the newest backup from before this time; New fails with ErrNotFound if there is
	// none. The newer ones are set aside: later starts pass them over, and they stay for KeepDays, at least one day.
	// Stop all nodes first, and start them with empty directories.
	//
	// It applies once. While it stays the same, later starts restore the newest backup again, and log a warning. With
	// ReadOnly, it applies each time and sets nothing aside.
	RestoreBefore time.Time
	// ReadOnly never changes the store, and never waits for its writer. Set it, with Restore and
	// RestoreOptions.Hold, for a copy of production.
	ReadOnly bool
}

const (
	defaultBackupInterval = 5 * time.Minute
	defaultBackupKeep     = 24
)

// withDefaults checks the options and fills in the defaults.
func (b Backups) withDefaults() (Backups, error) {
	if b.Store == nil {
		return b, invalid("Options.Backups.Store", "is required; backup.Dir returns one for a directory")
	}
	if err := cmp.Or(
		checkAmount("Options.Backups.Interval", b.Interval),
		checkAmount("Options.Backups.Keep", b.Keep),
		checkAmount("Options.Backups.KeepDays", b.KeepDays),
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
	b.Interval, b.Keep = cmp.Or(b.Interval, defaultBackupInterval), cmp.Or(b.Keep, defaultBackupKeep)
	return b, nil
}

// BackupStatus is what a node knows of the automatic backups. Each node compares the store with its state once a
// minute, or once an Interval if that is shorter. It notices a backup of another writer within ten seconds.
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
func (s *Scheduler) backupStatus() *BackupStatus {
	if s.backups == nil {
		return nil
	}
	st := s.backups.Status()
	if errors.Is(st.Err, backups.ErrOtherWriter) {
		st.Err = fmt.Errorf("%w: %w", ErrConflict, st.Err)
	}
	return &BackupStatus{Newest: st.Newest.Time, Name: st.Newest.Name, Overdue: st.Overdue, Err: st.Err}
}

// startBackups restores the newest backup if the options ask for it, and then begins to write backups.
func (s *Scheduler) startBackups(ctx context.Context) error {
	b := s.options.Backups
	if b == nil {
		return nil
	}
	if b.Restore != nil {
		start := restore.Start{
			Options: restore.Options(*b.Restore), Store: b.Store, Lock: s.storeLock, Required: b.Required, ReadOnly: b.ReadOnly,
			RestoreBefore: b.RestoreBefore, LockTimeout: s.options.LockTimeout, LateDiscovery: s.lateDiscovery,
		}
		if c := s.options.Cluster; c != nil {
			start.JoinTimeout = c.JoinTimeout
		}
		if err := s.restorer.AtStart(ctx, start); err != nil {
			return err
		}
		if err := s.node.SettleFirstLevel(ctx); err != nil {
			return errs.Translate(err)
		}
	}
	if !b.ReadOnly {
		s.storeLock.Hold()
		s.backups = backups.Start(s.backupsConfig())
	}
	return nil
}

// newStoreLock returns the lock on the store of backups, nil if the scheduler writes none.
func (s *Scheduler) newStoreLock() *backups.Lock {
	b := s.options.Backups
	if b == nil || b.ReadOnly {
		return nil
	}
	return backups.NewLock(backups.LockConfig{
		Store: b.Store, Logger: s.log, Node: s.options.Node,
		Scheduler: func() string { return s.node.Identity() }, Leads: func() bool { return s.node.IsLeader() },
	})
}

// isDisplaced reports whether another scheduler has taken the store, and this one should get no more work: the other
// runs beside it, or the next start would lack all that it accepts.
func (s *Scheduler) isDisplaced() bool {
	return s.backups != nil && s.backups.Status().Displaced && (s.livesOnBackups() || s.storeLock.HasRival())
}

// backupsConfig connects the automatic backups with the scheduler.
func (s *Scheduler) backupsConfig() backups.Config {
	b := s.options.Backups
	return backups.Config{
		Store: b.Store, Interval: b.Interval, Keep: b.Keep, KeepDays: b.KeepDays, Logger: s.log,
		Vital: s.livesOnBackups(), Single: s.isSingleReplica(), Lock: s.storeLock,
		State: s.node.Store(), Leads: s.node.IsLeader, CatchUp: s.commits.CatchUp, Claim: s.claimBackup, WholeLog: s.wholeLogState,
		Write: s.writeBackup, Busy: s.dispatcher.Rush,
	}
}

// claimBackup commits that the backups with a ticket are of this state. It also works during Close.
func (s *Scheduler) claimBackup(ctx context.Context, number, ticket uint64) error {
	if err := s.commits.RaiseLevel(ctx, commit.Need{Level: raftfsm.Level5, Field: "Options.Backups"}); err != nil {
		return err
	}
	claim := &raftfsm.ClaimBackup{Number: number, Ticket: ticket}
	res, err := s.commits.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_ClaimBackup{ClaimBackup: claim}})
	return cmp.Or(err, errs.ResultError(res))
}
