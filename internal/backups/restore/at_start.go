package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// All nodes of a new cluster try to restore. Each proposes an empty first part, which the state machine
// accepts from only one, and only while the state has never been used. From then on it refuses changes of
// jobs. The others wait in New, and try again if that node fails or dies.

// restorePoll is how often a node checks whether another one has completed its restore.
const restorePoll = 100 * time.Millisecond

// Start says which backup a new scheduler loads. Fields without a comment are the public options of that name.
type Start struct {
	Options       Options
	Store         backup.Store
	Required      bool
	ReadOnly      bool
	RestoreBefore time.Time
	LockTimeout   time.Duration
	JoinTimeout   time.Duration

	// Lock is the lock on Store. It is nil with ReadOnly.
	Lock *backups.Lock
	// LateDiscovery is called while another scheduler has the lock. Its error ends the wait.
	LateDiscovery func() error
}

// AtStart restores a backup from the store if the state has never been used. If another node is restoring one, it
// waits for that node. It does nothing if the store has no backup.
func (rs *Restorer) AtStart(ctx context.Context, start Start) error {
	return starter{rs, start}.run(ctx)
}

// A starter is one call of AtStart.
type starter struct {
	*Restorer
	Start
}

func (s starter) run(ctx context.Context) error {
	var wait *backups.Wait // for the lock on the store; nil with ReadOnly
	if s.Lock != nil {
		wait = s.Lock.Wait(s.LockTimeout)
	}
	for announced := false; ; {
		other, isNew, err := s.readRestoreState(ctx)
		if err != nil {
			return err
		}
		if other == nil && !isNew {
			s.warnIfNotGoingBack()
			return nil
		}
		if other == nil {
			if done, err := s.tryRestore(ctx, wait); done || err != nil {
				return err
			}
		} else if !announced {
			announced = true
			s.Logger.Info("chronos: waiting while another node restores a backup", "node", other.Node)
		}
		if err := sleep.For(ctx, restorePoll); err != nil {
			return err
		}
	}
}

// warnIfNotGoingBack warns that RestoreBefore has no effect on a scheduler that has state. It is silent if
// another node has just applied the option.
func (s starter) warnIfNotGoingBack() {
	before := s.RestoreBefore
	if before.IsZero() {
		return
	}
	if r := s.Last(); r == nil || !timeFrom(r.BackupAt).Before(before) || s.Commits.Now().Sub(timeFrom(r.At)) > time.Hour {
		s.Logger.Warn("chronos: Backups.RestoreBefore has no effect, because this scheduler has state; to go back, stop all nodes, "+
			"change it by a second, and start them with empty directories; otherwise remove it", "before", before,
			"advice", "remove the option, or follow https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#roll-back-to-an-earlier-backup")
	}
}

// readRestoreState returns the restore that is under way, and whether the state has never been used.
func (s starter) readRestoreState(ctx context.Context) (restore *store.Loading, isNew bool, err error) {
	read := func(r *store.Reader) error {
		if restore, err = r.Loading(); err != nil || !store.NeverUsed(r.Applied()) {
			isNew = false
			return err
		}
		isNew, err = r.Blank()
		return err
	}
	if err := s.Commits.View(read); err != nil || (restore == nil && !isNew) {
		return nil, false, err // a state that was used never becomes new again
	}
	if restore != nil && s.Commits.Clustered && s.Agent.Alive() { // this node sees the end of the restore in its log
		return restore, isNew, nil
	}
	if err := s.syncAtStart(ctx); err != nil {
		return nil, false, err
	}
	err = s.Commits.View(read)
	return restore, isNew, err
}

// syncAtStart catches up with the log. In a cluster, it waits up to JoinTimeout for a leader.
func (s starter) syncAtStart(ctx context.Context) error {
	for began := time.Now(); ; {
		err := s.Commits.Sync(ctx)
		if !s.Commits.Clustered || !errors.Is(err, errs.ErrNoLeader) || time.Since(began) > s.JoinTimeout {
			return err
		}
	}
}

// tryLock takes the lock on the store, and returns false while another scheduler has it.
func (s starter) tryLock(ctx context.Context, wait *backups.Wait) (bool, error) {
	s.Commits.Node().AwaitIdentity(ctx, commit.LevelPatience) // the nodes of one cluster recognize each other's locks by it
	taken, err := wait.Try(ctx)
	if errors.Is(err, backups.ErrLocked) {
		return false, errs.Also(fmt.Errorf("chronos: %w", err), errs.ErrLocked)
	} else if err != nil {
		return false, errCannotList(err)
	} else if !taken {
		return false, s.LateDiscovery()
	}
	return true, nil
}

// errCannotList is the error of a start that cannot list the store.
func errCannotList(err error) error {
	return fmt.Errorf("chronos: this scheduler is new, and does not start without a look at its backups: %w", err)
}

// A restorePlan says which backups a start tries.
type restorePlan struct {
	*backups.Choice
	files   []backups.File // best first; empty if the scheduler starts without jobs
	before  time.Time      // zero unless the scheduler goes back
	stopped time.Time      // when the writer of the newest backup stopped cleanly; zero if it did not
}

// planRestore chooses the backups that the options ask for.
func (s starter) planRestore(ctx context.Context, wait *backups.Wait) (p restorePlan, err error) {
	b := s.Start
	if wait != nil {
		p.Choice, err = wait.Choose(ctx)
	} else {
		p.Choice, err = backups.Choose(ctx, b.Store)
	}
	if err != nil {
		return p, err
	}
	p.before = b.RestoreBefore
	if !p.before.IsZero() && !b.ReadOnly && p.IsUsedUp(p.before) {
		p.before = time.Time{}
	}
	switch {
	case len(p.All) == 0 && (b.Required || !b.RestoreBefore.IsZero()):
		err = fmt.Errorf("%w; check its directory, bucket and prefix, or for a first start, unset Backups.Required and RestoreBefore", backups.ErrNoBackup)
	case len(p.All) == 0:
	case p.before.IsZero():
		p.files, err = p.Newest()
	default:
		p.files, err = p.Before(ctx, p.before)
	}
	return p, err
}

// tryRestore restores the best backup that is not damaged. It returns false if another scheduler has the store, or
// another node was first.
func (s starter) tryRestore(ctx context.Context, wait *backups.Wait) (done bool, err error) {
	if wait != nil {
		if taken, err := s.tryLock(ctx, wait); !taken {
			return false, err
		}
	}
	var plan restorePlan
	err = backups.Retry(ctx, s.Logger, func() (err error) {
		plan, err = s.planRestore(ctx, wait)
		return err
	})
	switch {
	case errors.Is(err, backups.ErrNoBackup):
		return false, fmt.Errorf("%w: %w", errs.ErrNotFound, err)
	case err != nil:
		return false, errCannotList(err)
	case len(plan.files) == 0 && wait != nil && wait.Crashed():
		s.Logger.Warn("chronos: an earlier scheduler has ended without a backup; starting without its jobs",
			"advice", "if you still have the earlier scheduler's directory, stop this node, and start with that directory")
		return true, nil
	case len(plan.files) == 0:
		s.Logger.Info("chronos: the store has no backup; starting without jobs")
		return true, nil
	}
	if wait != nil {
		plan.stopped = wait.StoppedAfter(plan.All[0])
	}
	sender := s.newLoader()
	sender.part.OnlyIfNew = true
	if err := sender.send(ctx); errors.Is(err, errs.ErrConflict) {
		return false, nil
	} else if err != nil {
		sender.abort(ctx)
		return false, err
	}
	b, err := s.prepareBest(ctx, plan)
	if err != nil {
		sender.abort(ctx)
		return false, err
	}
	if before := s.RestoreBefore; !before.Equal(plan.before) {
		s.Logger.Warn("chronos: Backups.RestoreBefore has been applied already, or ignored by a scheduler with state; the newest backup counts. "+
			"Remove it, or to go back, change it", "before", before,
			"advice", "remove the option, or follow https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#roll-back-to-an-earlier-backup")
	}
	if s.ReadOnly && !s.Options.Hold {
		s.Logger.Warn("chronos: this copy runs the jobs of the original, with its payloads and webhook secrets; set RestoreOptions.Hold",
			"advice", "stop this copy, and restore it into an empty directory with RestoreOptions.Hold")
	}
	return true, sender.load(ctx, b)
}

// prepareBest prepares the first backup of a plan that is not damaged. The restored state counts all newer files as
// its own, or it would mistake them for those of another writer.
func (s starter) prepareBest(ctx context.Context, plan restorePlan) (*preparedBackup, error) {
	for _, f := range plan.files {
		if f != plan.All[0] {
			plan.stopped = time.Time{}
		}
		var b *preparedBackup
		err := backups.Retry(ctx, s.Logger, func() error {
			return backups.Read(ctx, s.Store, f.Name, func(r io.Reader) (err error) {
				b, err = s.prepareBackup(ctx, r, s.treatmentFor(plan), max(s.JoinTimeout, commit.LevelPatience))
				return err
			})
		})
		if backups.IsDamage(err) {
			s.Logger.Error("chronos: a backup is damaged; trying the one before it", "name", f.Name, "error", err,
				"advice", "check the disks of the backup store, and repeat the lost calls; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore")
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("chronos: this scheduler is new, and does not start without its backup: %w", err)
		}
		b.addStoreFacts(f.Time, plan.stopped)
		if err = errs.Translate(b.inherit(plan.All[:slices.Index(plan.All, f)+1], s.Commits.Now())); err == nil {
			err = s.goBack(ctx, plan, f)
		}
		if err != nil {
			return nil, errors.Join(err, s.dropScratch(b.scratch))
		}
		return b, nil
	}
	if !plan.before.IsZero() {
		return nil, fmt.Errorf("%w: each backup from before %s; choose a later Backups.RestoreBefore", errs.ErrCorrupt, plan.before.UTC().Format(time.RFC3339))
	}
	return nil, fmt.Errorf("%w: all %d backups in the store; to start without jobs, move them away", errs.ErrCorrupt, len(plan.files))
}

// treatmentFor makes the restore after a clean stop a restart, unless somebody wants to look at the backup first, or to
// go back. A copy with ReadOnly knows of no stop, because it does not take the lock.
func (s starter) treatmentFor(plan restorePlan) treatment {
	if s.Options.Hold || !plan.before.IsZero() {
		return treatment{Options: s.Options}
	}
	return treatment{Options: s.Options, restartsFrom: plan.stopped}
}

// goBack sets the backups after f aside, if the plan asks for that.
func (s starter) goBack(ctx context.Context, plan restorePlan, f backups.File) error {
	if plan.before.IsZero() || s.ReadOnly {
		return nil
	}
	if err := backups.Retry(ctx, s.Logger, func() error { return plan.GoBack(ctx, f, plan.before) }); err != nil {
		return fmt.Errorf("chronos: cannot set the newer backups aside, so they would win at the next start: %w", err)
	}
	if f == plan.All[0] {
		s.Logger.Warn("chronos: Backups.RestoreBefore is after the newest backup; nothing is undone, so check its time zone", "before", plan.before.UTC(), "name", f.Name,
			"advice", "remove the option, or follow https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#roll-back-to-an-earlier-backup")
		return nil
	}
	s.Logger.Warn("chronos: going back to an older backup; the newer ones are set aside", "name", f.Name, "count", slices.Index(plan.All, f),
		"advice", "remove Backups.RestoreBefore before the next deployment")
	return nil
}

// inherit marks files, given newest first, as backups of the restored state, so that the scheduler may write
// after them.
func (b *preparedBackup) inherit(files []backups.File, now time.Time) error {
	tx := b.scratch.Begin()
	defer tx.Discard()
	for _, file := range slices.Backward(files) {
		if err := tx.ClaimBackup(file.Claim()); err != nil {
			return err
		}
	}
	if err := tx.InheritBackupClaims(now.UnixNano()); err != nil {
		return err
	}
	return tx.Commit()
}
