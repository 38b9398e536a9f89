package chronos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

// lastBackup is how far a stop has come with its last backup.
type lastBackup struct {
	ends time.Time // the deadline of the last backup; zero if none was tried
	err  error     // why the store may lack something; closeMu guards it
	// isOptional says that other nodes go on with the state, so that no start depends on the last backup.
	isOptional bool
	isFinal    bool // a backup that was not optional has been tried, and no other follows
}

// closeReserve is the time that a last backup leaves to the rest of Close, unless that is more than half.
const closeReserve = 3 * time.Second

// stopBackups ends the automatic backups. It tries to write a last one, unless other nodes go on. A single replica
// tries even then: its successor has the only copy, and a new release is most likely to crash at first.
func (s *Scheduler) stopBackups() {
	if s.backups == nil {
		return
	}
	s.lastBackup.isOptional = s.othersGoOn()
	if s.lastBackup.isOptional && !s.isSingleReplica() {
		s.backups.Stop()
		return
	}
	s.writeLastBackup()
}

// othersGoOn reports whether a majority of the voters runs jobs without this node.
func (s *Scheduler) othersGoOn() bool {
	return s.options.Cluster != nil && s.node.Status().LeaderID != "" && s.agent.OthersGoOn()
}

// closeAsLastNode is called when an ephemeral node has found no successor. Unless a backup has its state, that is
// an error in the log.
func (s *Scheduler) closeAsLastNode() {
	if s.backups != nil { // the nodes that went on may have gone, too
		s.lastBackup.isOptional = false
		s.writeLastBackup()
	}
	if s.backups != nil && s.backups.HasAll() {
		s.log.Info("chronos: ephemeral node closes without a successor; a backup has its state", "name", s.backups.Status().Newest.Name)
		return
	}
	s.log.Error("chronos: ephemeral node closes without a successor; its directory may have the last copy of the state",
		"node", s.options.Node, "path", s.options.Dir)
}

// writeLastBackup writes a backup within the time of the stop, if something has changed. After an optional one,
// it can be called again: the successor may have accepted more writes, and then died.
func (s *Scheduler) writeLastBackup() {
	if s.lastBackup.isFinal {
		return
	}
	s.lastBackup.isFinal = !s.lastBackup.isOptional
	s.commits.Seal()
	ctx, cancel := s.lastBackupContext()
	defer cancel()
	s.lastBackup.ends, _ = ctx.Deadline()
	s.backups.StopForLast(ctx)
	if err := s.node.Err(); err == nil {
		alone := s.options.Cluster == nil
		s.lastBackup.err = s.backups.WriteLast(ctx, alone)
	} else if !errors.Is(err, raftfsm.ErrSaved) && !s.backups.HasAll() { // a node that has stopped itself may have a wrong state
		s.lastBackup.err = errs.Translate(err)
	}
}

// lastBackupContext ends after Backups.CloseTimeout, by default when the rest of the stop needs its time.
func (s *Scheduler) lastBackupContext() (context.Context, context.CancelFunc) {
	limit := s.options.Backups.CloseTimeout
	if left := s.stopTimer.CloseTimeout(); limit == 0 {
		limit = max(left/2, left-closeReserve)
	}
	cause := fmt.Errorf("%w after %v; raise Backups.CloseTimeout", context.DeadlineExceeded, limit.Round(100*time.Millisecond))
	return context.WithTimeoutCause(context.Background(), limit, cause)
}

// releaseStore lets the next scheduler restore, while this one closes its files.
func (s *Scheduler) releaseStore() {
	if s.storeLock == nil {
		return
	}
	limit, end := min(s.stopTimer.CloseTimeout()/2, closeReserve), backups.Left
	switch last := &s.lastBackup; {
	case last.isOptional:
	case last.err != nil:
		end = backups.Unsaved
	case !last.ends.IsZero():
		limit, end = max(limit, time.Until(last.ends)), backups.Saved
	}
	s.background.Go(func() { s.storeLock.Release(limit, end) })
}

// livesOnBackups reports whether the next start may have nothing else.
func (s *Scheduler) livesOnBackups() bool {
	c := s.options.Cluster
	return s.options.Backups.Restore != nil || c != nil && c.Ephemeral
}

// lastBackupError is the error of Close if the last backup has failed, and the next start depends on it.
func (s *Scheduler) lastBackupError() error {
	err := s.lastBackup.err
	if err == nil || s.lastBackup.isOptional || !s.livesOnBackups() {
		return nil
	}
	if errors.Is(err, backups.ErrOtherWriter) {
		err = errs.Also(err, ErrConflict)
	}
	lacks := "all changes"
	if newest := s.backups.Status().Newest; newest.Name != "" {
		lacks = "the changes since " + newest.Time.Format(time.RFC3339)
	}
	return fmt.Errorf("chronos: the last backup has failed, so a start with an empty directory may lack %s: %w", lacks, err)
}

// backUpFailedStart writes the last backup of an ephemeral node whose start has found no leader. It may be the only
// survivor of its cluster, and its directory ends with its pod.
func (s *Scheduler) backUpFailedStart() {
	b, c := s.options.Backups, s.options.Cluster
	if b == nil || b.ReadOnly || c == nil || !c.Ephemeral || s.node.Err() != nil {
		return
	}
	ctx, cancel := s.lastBackupContext()
	defer cancel()
	backups.WriteOnlyLast(ctx, s.leaderlessBackupsConfig())
}

// leaderlessBackupsConfig is backupsConfig for a node that knows that it cannot commit a claim.
func (s *Scheduler) leaderlessBackupsConfig() backups.Config {
	cfg := s.backupsConfig()
	cfg.Claim = func(context.Context, uint64, uint64) error { return ErrNoLeader }
	return cfg
}
