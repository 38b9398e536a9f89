package autobackup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

// lastBackup is the progress of the last backup of a stop.
type lastBackup struct {
	ends time.Time // the deadline of the last backup; zero if none was tried
	err  error     // why the store may lack something
	// isOptional says that other nodes go on with the state, so that no start depends on the last backup.
	isOptional bool
	isFinal    bool // a backup that was not optional has been tried, and no other follows
}

// closeReserve is the time that a last backup leaves to the rest of Close, unless that is more than half.
const closeReserve = 3 * time.Second

// BeginDrain asks for a backup before it is due, because the process may not live to write its last one.
func (l *LifeCycle) BeginDrain() {
	if l.keeper != nil {
		l.keeper.Hurry()
	}
}

// Stop ends the automatic backups. It tries to write a last one, unless other nodes go on. A single replica
// tries even then: its successor has the only copy, and a new release is most likely to crash at first.
func (l *LifeCycle) Stop() {
	if l.keeper == nil {
		return
	}
	l.last.isOptional = l.node.OthersGoOn()
	if l.last.isOptional && !l.options.isSingleReplica() {
		l.keeper.Stop()
		return
	}
	l.writeLastBackup()
}

// CloseAsLastNode writes the last backup of an ephemeral node that has found no successor. It logs an error if
// no backup has the state.
func (l *LifeCycle) CloseAsLastNode() {
	if l.keeper != nil { // the nodes that went on may have gone, too
		l.last.isOptional = false
		l.writeLastBackup()
	}
	if l.keeper != nil && l.keeper.HasAll() {
		l.node.Logger.Info("chronos: ephemeral node closes without a successor; a backup has its state", "name", l.keeper.Status().Newest.Name)
		return
	}
	l.node.Logger.Error("chronos: ephemeral node closes without a successor; its directory may have the last copy of the state",
		"node", l.options.Node, "path", l.options.Dir,
		"advice", "if no other node runs, start a node with this directory, or restore a backup")
}

// writeLastBackup writes a backup within the time of the stop, if something has changed. If that backup was
// optional, a second call writes another, because the successor may have accepted more writes and then died.
func (l *LifeCycle) writeLastBackup() {
	if l.last.isFinal {
		return
	}
	l.last.isFinal = !l.last.isOptional
	l.node.Seal()
	ctx, cancel := l.lastBackupContext()
	defer cancel()
	l.last.ends, _ = ctx.Deadline()
	l.keeper.StopForLast(ctx)
	if err := l.node.Err(); err == nil {
		alone := l.options.Cluster == nil
		l.last.err = l.keeper.WriteLast(ctx, alone)
		l.node.Notes().Done(duties.Backup)
	} else if !errors.Is(err, raftfsm.ErrSaved) && !l.keeper.HasAll() { // a node that has stopped itself may have a wrong state
		l.last.err = errs.Translate(err)
	}
}

// lastBackupContext ends after Backups.CloseTimeout, by default when the rest of the stop needs its time.
func (l *LifeCycle) lastBackupContext() (context.Context, context.CancelFunc) {
	limit := l.options.CloseTimeout
	if left := l.node.TimeToClose(); limit == 0 {
		limit = max(left/2, left-closeReserve)
	}
	cause := fmt.Errorf("%w after %v; raise Backups.CloseTimeout", context.DeadlineExceeded, limit.Round(100*time.Millisecond))
	return context.WithTimeoutCause(context.Background(), limit, cause)
}

// ReleaseLock releases the lock on the store of backups in the background, so that the next scheduler can
// restore while this scheduler closes its files.
func (l *LifeCycle) ReleaseLock() {
	if l.lock == nil {
		return
	}
	limit := min(l.node.TimeToClose()/2, closeReserve)
	end := backups.Left
	switch {
	case l.last.isOptional:
	case l.last.err != nil:
		end = backups.Unsaved
	case !l.last.ends.IsZero():
		limit = max(limit, time.Until(l.last.ends))
		end = backups.Saved
	}
	l.releasing.Go(func() { l.lock.Release(limit, end) })
}

// Wait returns when ReleaseLock has released the lock, or given up.
func (l *LifeCycle) Wait() { l.releasing.Wait() }

// CloseError returns the error of Close if the last backup has failed, and the next start depends on it.
func (l *LifeCycle) CloseError() error {
	err := l.last.err
	if err == nil || l.last.isOptional || !l.options.startNeedsBackup() {
		return nil
	}
	if errors.Is(err, backups.ErrOtherWriter) {
		err = errs.Also(err, errs.ErrConflict)
	}
	lacks := "all changes"
	if newest := l.keeper.Status().Newest; newest.Name != "" {
		lacks = "the changes since " + newest.Time.Format(time.RFC3339)
	}
	return fmt.Errorf("chronos: the last backup has failed, so a start with an empty directory may lack %s: %w", lacks, err)
}
