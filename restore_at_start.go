package chronos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// All nodes of a new cluster try to restore. Each proposes an empty first part, which the state machine
// accepts from only one, and only while the state has never been used. From then on it refuses changes of
// jobs. The others wait in New, and try again if that node fails or dies.

// restorePoll is how often a node looks whether another one has completed its restore.
const restorePoll = 100 * time.Millisecond

// restoreAtStart returns when the state is not a new one, or the store has no backup to fill it with.
func (s *Scheduler) restoreAtStart(ctx context.Context, from backup.Store, options RestoreOptions) error {
	for announced := false; ; {
		other, isNew, err := s.awaitsRestore(ctx)
		if err != nil || other == nil && !isNew {
			return err
		}
		if other == nil {
			if done, err := s.tryRestoreNewest(ctx, from, options); done || err != nil {
				return err
			}
		} else if !announced {
			announced = true
			s.log.Info("chronos: waiting while another node restores a backup", "node", other.Node)
		}
		select {
		case <-time.After(restorePoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitsRestore returns the restore that is under way, and whether the state has never been used.
func (s *Scheduler) awaitsRestore(ctx context.Context) (restore *store.Loading, isNew bool, err error) {
	read := func(r *store.Reader) error {
		if restore, err = r.Loading(); err != nil || !store.NeverUsed(r.Applied()) {
			isNew = false
			return err
		}
		isNew, err = r.Blank()
		return err
	}
	if err := s.viewStore(read); err != nil || restore == nil && !isNew {
		return nil, false, translate(err) // a state that was used never becomes new again
	}
	if restore != nil && s.options.Cluster != nil && s.agent.Alive() { // the log tells this node of its end
		return restore, isNew, nil
	}
	if err := s.syncAtStart(ctx); err != nil {
		return nil, false, err
	}
	err = s.viewStore(read)
	return restore, isNew, translate(err)
}

// syncAtStart is Sync with the patience that New has for a leader.
func (s *Scheduler) syncAtStart(ctx context.Context) error {
	for began := time.Now(); ; {
		err := s.Sync(ctx)
		if c := s.options.Cluster; c == nil || !errors.Is(err, ErrNoLeader) || time.Since(began) > c.JoinTimeout {
			return err
		}
	}
}

// tryRestoreNewest restores the newest backup that is not damaged. It returns false if another node was first.
func (s *Scheduler) tryRestoreNewest(ctx context.Context, from backup.Store, options RestoreOptions) (done bool, err error) {
	files, err := backups.List(ctx, from)
	if err != nil {
		return false, fmt.Errorf("chronos: this scheduler is new, and does not start without a look at its backups: %w", err)
	}
	if len(files) == 0 {
		s.log.Info("chronos: the store has no backup; starting without jobs")
		return true, nil
	}
	if err := s.enableAtStart(ctx, need{raftfsm.Level5, "Options.Backups.Restore"}); err != nil {
		return false, err
	}
	sender, err := s.newLoader(options)
	if err != nil {
		return false, err
	}
	sender.part.OnlyIfNew = true
	if err := sender.send(ctx); errors.Is(err, ErrConflict) {
		return false, nil
	} else if err != nil {
		sender.abort(ctx)
		return false, err
	}
	b, err := s.prepareNewest(ctx, from, files, options)
	if err != nil {
		sender.abort(ctx)
		return false, err
	}
	return true, errors.Join(sender.load(ctx, b), s.dropScratch(b.scratch))
}

// enableAtStart raises the feature level. It waits for members that are still starting, as for a leader.
func (s *Scheduler) enableAtStart(ctx context.Context, n need) error {
	for began := time.Now(); ; {
		err := s.awaitMembers(ctx, n)
		if err == nil {
			return s.raiseLevel(ctx, n)
		}
		if c := s.options.Cluster; c == nil || !errors.Is(err, ErrInvalid) || time.Since(began) > c.JoinTimeout {
			return err
		}
	}
}

// prepareNewest prepares the first of files that is not damaged. The restored state counts the damaged ones as
// its own, or it would take them for those of another writer.
func (s *Scheduler) prepareNewest(ctx context.Context, from backup.Store, files []backups.File, options RestoreOptions) (*preparedBackup, error) {
	for i, f := range files {
		var b *preparedBackup
		err := backups.Read(ctx, from, f.Name, func(r io.Reader) (err error) {
			b, err = s.prepareBackup(ctx, r, options)
			return err
		})
		if backups.IsDamage(err) {
			s.log.Error("chronos: a backup is damaged; trying the one before it", "name", f.Name, "error", err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("chronos: this scheduler is new, and does not start without its backup: %w", err)
		}
		if err := b.inherit(files[:i+1], s.now()); err != nil {
			return nil, errors.Join(translate(err), s.dropScratch(b.scratch))
		}
		return b, nil
	}
	return nil, fmt.Errorf("%w: all %d backups in the store; to start without jobs, move them away", ErrCorrupt, len(files))
}

// inherit adds the claims of files, newest first, to the state of a backup.
func (b *preparedBackup) inherit(files []backups.File, now time.Time) error {
	tx := b.scratch.Begin()
	defer tx.Discard()
	for i := len(files) - 1; i >= 0; i-- {
		if err := tx.ClaimBackup(files[i].Claim()); err != nil {
			return err
		}
	}
	if err := tx.InheritBackupClaims(now.UnixNano()); err != nil {
		return err
	}
	return tx.Commit()
}
