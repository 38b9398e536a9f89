package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/raftfsm"
)

// Backups says where a scheduler keeps backups of itself. In a cluster, give all nodes the same.
//
// The leader writes one after each Interval in which something has changed, whether Run is running or not.
// The last node that stops writes one more, if Close has the time. So does a node that stops without a leader,
// and an ephemeral one whose New ends without a leader, unless the store has a newer one. Each is read back and
// verified before an old one is removed. A store that fails never stops jobs: see NodeStatus.Backup.
//
// A store belongs to one scheduler or cluster. One that finds a newer backup of another writes nothing, and
// logs an error. docs/backups.md#automatic-backups says what can be lost, and what can run twice.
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
	// Restore makes New load the newest backup if the scheduler or cluster has never had a job. That
	// happens once, on one node, and New returns on no node before it is complete. To have queued work
	// run, set CarryOn. Default nil: a new scheduler starts empty.
	//
	// New fails if such a scheduler cannot read the store. It passes over a damaged backup with an error
	// in the log, and fails with ErrCorrupt if all are damaged. Only a store without backups lets it start
	// empty. A scheduler that has state neither restores nor needs the store to start.
	Restore *RestoreOptions
	// ReadOnly never changes the store. Set it, with Restore, for a copy of production.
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
	if err := cmp.Or(checkAmount("Options.Backups.Interval", b.Interval), checkAmount("Options.Backups.Keep", b.Keep)); err != nil {
		return b, err
	}
	if b.Interval != 0 && b.Interval < time.Second {
		return b, invalid("Options.Backups.Interval", "%v is below one second", b.Interval)
	}
	if b.ReadOnly && b.Restore == nil {
		return b, invalid("Options.Backups.ReadOnly", "leaves nothing to do without Restore; set that, too")
	}
	b.Interval, b.Keep = cmp.Or(b.Interval, defaultBackupInterval), cmp.Or(b.Keep, defaultBackupKeep)
	return b, nil
}

// BackupStatus is what a node knows of the automatic backups. Each node lists the store once a minute, or
// once an Interval if that is shorter.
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
		if err := s.restoreAtStart(ctx, b.Store, *b.Restore); err != nil {
			return err
		}
	}
	if !b.ReadOnly {
		s.backups = backups.Start(s.backupsConfig())
	}
	return nil
}

// backupsConfig connects the automatic backups with the scheduler.
func (s *Scheduler) backupsConfig() backups.Config {
	b := s.options.Backups
	return backups.Config{
		Store: b.Store, Interval: b.Interval, Keep: b.Keep, Logger: s.log,
		State: s.node.Store(), Leads: s.node.IsLeader, Claim: s.claimBackup, WholeLog: s.wholeLogState,
		Write: s.writeBackup, Busy: s.dispatcher.Rush,
	}
}

// backUpFailedStart writes the last backup of an ephemeral node whose start has found no leader. It may be the only
// survivor of its cluster, and its directory ends with its pod.
func (s *Scheduler) backUpFailedStart() {
	b, c := s.options.Backups, s.options.Cluster
	if b == nil || b.ReadOnly || c == nil || !c.Ephemeral || s.node.Err() != nil {
		return
	}
	cfg := s.backupsConfig()
	cfg.Claim = func(context.Context, uint64, uint64) error { return ErrNoLeader }
	ctx, cancel := s.lastBackupContext()
	defer cancel()
	backups.WriteOnlyLast(ctx, cfg)
}

// claimBackup commits that the backups with a ticket are of this state. It also works during Close.
func (s *Scheduler) claimBackup(ctx context.Context, number, ticket uint64) error {
	if err := s.raiseLevel(ctx, need{raftfsm.Level5, "Options.Backups"}); err != nil {
		return err
	}
	claim := &raftfsm.ClaimBackup{Number: number, Ticket: ticket}
	res, err := s.propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_ClaimBackup{ClaimBackup: claim}})
	return cmp.Or(err, resultError(res))
}

// closeReserve is the time that a last backup leaves to the rest of Close, unless that is more than half.
const closeReserve = 3 * time.Second

// stopBackups ends the automatic backups. It tries to write a last one, unless other nodes go on.
func (s *Scheduler) stopBackups() (triedLast bool) {
	if s.backups == nil {
		return false
	}
	s.backups.Stop()
	if s.othersGoOn() {
		return false
	}
	s.writeLastBackup()
	return true
}

// closeAsLastNode is called when an ephemeral node has found no successor. Unless a backup has its state, that is
// an error in the log. Close does not fail: it has done all that it can, and the directory stays.
func (s *Scheduler) closeAsLastNode(triedLastBackup bool) {
	if s.backups != nil && !triedLastBackup { // the nodes that went on have gone, too
		s.writeLastBackup()
	}
	if s.backups != nil && s.backups.HasAll() {
		s.log.Info("chronos: ephemeral node closes without a successor; a backup has its state", "name", s.backups.Status().Newest.Name)
		return
	}
	s.log.Error("chronos: ephemeral node closes without a successor; its directory may have the last copy of the state",
		"node", s.options.Node, "path", s.options.Dir)
}

// writeLastBackup writes a backup within the time of the stop, if something has changed.
func (s *Scheduler) writeLastBackup() {
	if s.node.Err() != nil { // a node that has stopped itself may have a wrong state
		return
	}
	ctx, cancel := s.lastBackupContext()
	defer cancel()
	alone := s.options.Cluster == nil
	s.backups.WriteLast(ctx, alone)
}

// lastBackupContext ends when the rest of the stop needs its time.
func (s *Scheduler) lastBackupContext() (context.Context, context.CancelFunc) {
	left := s.stopTimer.CloseTimeout()
	return context.WithTimeout(context.Background(), max(left/2, left-closeReserve))
}

// othersGoOn reports whether a majority of the voters runs jobs without this node.
func (s *Scheduler) othersGoOn() bool {
	return s.options.Cluster != nil && s.node.Status().LeaderID != "" && s.agent.OthersGoOn()
}
