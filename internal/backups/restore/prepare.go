package restore

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// preparedBackup is a backup that was checked and brought up to the present. Nothing has changed yet.
type preparedBackup struct {
	scratch *store.Store // has the state, until dropScratch
	head    *store.Backup
	needs   commit.Need
	counts  raftfsm.Settled
	restore *store.Restored // what the state will say about its restore
	stopped time.Time       // when its writer stopped cleanly, with this as its last backup; zero if unknown

	carriesOn bool // the state keeps its unfinished executions
}

// A treatment says what becomes of the work in a backup.
type treatment struct {
	Options
	// restartsFrom is the time of a clean stop since which nothing has run, if all work goes on as after a restart.
	restartsFrom time.Time
}

func (t treatment) isRestart() bool { return !t.restartsFrom.IsZero() }

// prepareBackup reads a backup into a temporary store, and brings it up to the present. patience is for members that
// have yet to say which feature level they know.
func (rs *Restorer) prepareBackup(ctx context.Context, r io.Reader, how treatment, patience time.Duration) (*preparedBackup, error) {
	scratch, err := rs.openScratch()
	if err != nil {
		return nil, err
	}
	b := &preparedBackup{scratch: scratch}
	if err = b.read(ctx, r); err == nil {
		err = rs.awaitBackupLevel(ctx, b.needs, patience)
	}
	if err == nil {
		err = rs.bringToPresent(ctx, b, how)
	}
	if err != nil {
		return nil, errors.Join(err, rs.dropScratch(scratch))
	}
	return b, nil
}

// backupBuffer is the size of the buffer for reading a backup, in bytes.
const backupBuffer = 256 << 10

// read reads and checks the whole backup.
func (b *preparedBackup) read(ctx context.Context, r io.Reader) (err error) {
	in := bufio.NewReaderSize(contextReader{ctx, r}, backupBuffer)
	if b.head, err = store.ReadBackup(in); err == nil {
		err = b.scratch.Restore(in)
	}
	if err != nil {
		// An ended context cuts the backup off, which must not read as damage.
		return errs.Translate(fmt.Errorf("restore: nothing was changed: %w", cmp.Or(ctx.Err(), err)))
	}
	b.needs = commit.Need{Level: b.scratch.Applied().GetLevel(), Field: "Restore"}
	return nil
}

// bringToPresent decides what becomes of the unfinished executions in a backup, and of the due times since.
func (rs *Restorer) bringToPresent(ctx context.Context, b *preparedBackup, how treatment) (err error) {
	if err := raiseScratchLevel(b.scratch, max(rs.Commits.Node().Level(), b.needs.Level)); err != nil {
		return errs.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	now := rs.Commits.Now()
	floor := aboveEarlierFloors(tokenFloor(b.scratch.Applied().GetSequence(), time.Unix(0, b.head.At), now))
	b.carriesOn = how.CarryOn || how.isRestart()
	b.counts, err = raftfsm.PrepareRestore(ctx, b.scratch, raftfsm.Preparation{
		Now: now.UnixNano(), DueSinceBackup: rs.missedSinceBackup(b.scratch, now),
		CarryOn: b.carriesOn, Restart: how.isRestart(), IsMember: rs.isMember, Hold: how.Hold,
		TimeText: func(at int64) string { return timeFrom(at).Format(time.RFC3339) },
	})
	if err != nil {
		return errs.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	b.restore = &store.Restored{
		At: now.UnixNano(), BackupAt: b.head.At, Held: how.Hold,
		Sequence: max(floor, b.scratch.Applied().GetSequence()+1), // the preparation takes numbers, too
		Missed:   b.counts.Missed, Lost: uint64(b.counts.Lost), KnownLevel: raftfsm.KnownLevelNow(b.head),
	}
	if how.isRestart() {
		b.restore.StoppedAt = how.restartsFrom.UnixNano()
	}
	return nil
}

// raiseScratchLevel brings an older backup to the feature level in use. The triggers that the restore ends
// then keep their payloads, as any that end here.
func raiseScratchLevel(scratch *store.Store, level uint32) error {
	tx := scratch.Begin()
	defer tx.Discard()
	tx.Applied().Level = max(tx.Applied().Level, level)
	return tx.Commit()
}

// isMember reports whether a node is this one, or another member of its cluster.
func (rs *Restorer) isMember(node string) bool {
	if !rs.Commits.Clustered {
		return node == rs.Node
	}
	_, member := rs.Commits.Node().HasVoteByMember()[node]
	return member
}

// awaitBackupLevel fails if this program, or another member of the cluster, is too old for the feature
// level that a backup needs.
func (rs *Restorer) awaitBackupLevel(ctx context.Context, n commit.Need, patience time.Duration) error {
	if supported := rs.Commits.Node().Knows(); n.Level > supported {
		return fmt.Errorf("%w: the backup is of feature level %d, this program knows %d: upgrade the module "+
			"github.com/chronos-go/chronos", errs.ErrConflict, n.Level, supported)
	}
	return rs.Commits.AwaitMembers(ctx, n, patience)
}

// missedSinceBackup returns a callback for restoring the backup in scratch. For one job, the callback
// computes the span of due times that have passed between the backup and now, and the next due time.
func (rs *Restorer) missedSinceBackup(scratch *store.Store, now time.Time) raftfsm.Passed {
	return func(job string, rec *store.Job, st *store.Schedule) (span *raftfsm.Span, next int64, err error) {
		err = scratch.View(func(r *store.Reader) error {
			span, next, err = rs.DueTimes.AfterRestore(r, job, rec, st, now)
			return err
		})
		return span, next, err
	}
}

// contextReader is a reader that fails when its context has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
