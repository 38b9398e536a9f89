// Package restore loads a backup into a new scheduler.
//
// It reads the backup into a temporary store, checks it there, and brings it up to the present. Only then does it
// commit the records, in parts. If that fails, or the process dies, the committed parts are removed again.
package restore

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/store"
)

// Restorer restores backups for one scheduler.
type Restorer struct {
	Commits  *commit.Log
	Agent    *agent.Agent
	DueTimes planner.DueTimes
	Logger   *slog.Logger
	Node     string // the name of this node
	Dir      string // the scheduler's directory, unless InMemory is set
	InMemory bool

	restoring   sync.Mutex                     // one call of From at a time
	lastRestore atomic.Pointer[store.Restored] // as Last has last read it
}

// Options are those of chronos.RestoreOptions.
type Options struct{ CarryOn, Hold bool }

// From checks the backup in r, and loads it into a scheduler that has neither jobs nor history.
func (rs *Restorer) From(ctx context.Context, r io.Reader, options Options) error {
	if !rs.restoring.TryLock() {
		return fmt.Errorf("%w: Restore runs already", errs.ErrConflict)
	}
	defer rs.restoring.Unlock()
	if err := rs.requireEmpty(ctx); err != nil {
		return err
	}
	sender := rs.newLoader()
	backup, err := rs.prepareBackup(ctx, r, treatment{Options: options}, commit.LevelPatience)
	if err != nil {
		return err
	}
	return sender.load(ctx, backup)
}

// requireEmpty returns an error if the scheduler has jobs or history, or if another live node is restoring
// a backup. It first removes the partial data of a restore that has failed.
func (rs *Restorer) requireEmpty(ctx context.Context) error {
	if err := rs.Commits.Sync(ctx); err != nil {
		return err
	}
	restore, err := rs.currentRestore()
	if err != nil {
		return err
	}
	if restore != nil && restore.Node != rs.Node && rs.restorerIsAlive(restore) {
		return InProgress(restore)
	}
	if restore != nil {
		if err := rs.unloadRestore(ctx, restore.Id); err != nil {
			return err
		}
	}
	blank := false
	err = rs.Commits.View(func(r *store.Reader) (err error) {
		blank, err = r.Blank()
		return err
	})
	if err != nil {
		return err
	}
	if !blank {
		return fmt.Errorf("%w: this scheduler has jobs or a ledger already; call Restore on a new directory (in a cluster: "+
			"new directories on all nodes), before Declare or Put", errs.ErrConflict)
	}
	return nil
}

// InProgress returns the error for a call that has to wait for the end of a restore.
func InProgress(l *store.Loading) error {
	return fmt.Errorf("%w: node %q restores a backup", errs.ErrConflict, l.Node)
}

// Last returns the newest restore, nil if there was none. If the state cannot be read any more, it repeats its
// previous answer.
func (rs *Restorer) Last() *store.Restored {
	_ = rs.Commits.View(func(r *store.Reader) error {
		all, err := r.Restores()
		if len(all) > 0 {
			rs.lastRestore.Store(all[len(all)-1])
		}
		return err
	})
	return rs.lastRestore.Load()
}
