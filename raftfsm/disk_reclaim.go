package raftfsm

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// The state's files, the snapshots and raft.db keep their size when the state shrinks. A node writes them anew at
// once if its disk is tight, and otherwise when they have been far too large at two checks in a row.
// disk_renew.go has what differs for a single node.
const (
	bloatCheckEvery = time.Minute
	// After a failure the pause doubles, because each try may write a copy of the state.
	reclaimRetryMin = time.Second
	reclaimRetryMax = 5 * time.Minute
	// barrierPatience is how long shortenLog waits for a leader.
	barrierPatience = time.Second
)

var errNothingFreed = errors.New("the files are no smaller after they were written anew")

// reclaimSpace frees disk space whenever that is due, until ctx ends.
func (n *Node) reclaimSpace(ctx context.Context) {
	check := time.NewTicker(bloatCheckEvery)
	defer check.Stop()
	failing := lasting.Condition{Patience: reclaimRetryMin} // in a burst, the first try often fails
	var bloat bloatCheck
	var rounds shrinkRounds
	for pause := reclaimRetryMin; ; {
		work := n.relieveTightDisk
		select {
		case <-n.space.reclaim:
		case <-check.C:
			isDue := bloat.isDue(n.dir)
			switch {
			case n.mayBeCopied() && bloat.bloated:
				bloat = bloatCheck{} // the next check measures again
				if !rounds.mayBegin(n.logs.Appended()) {
					continue
				}
				work = n.shrinkInRounds
			case isDue:
				work = n.shrinkFiles
			case n.hasOldSnapshot():
				work = n.renewFiles
			default:
				continue
			}
		case <-ctx.Done():
			return
		}
		n.space.stuck.Store(false)
		err := n.copyAlone(func() error { return work(ctx) })
		if ctx.Err() != nil || n.Err() != nil {
			return
		}
		n.space.stuck.Store(err != nil && pause > reclaimRetryMin) // one failure may be a race with Raft
		signal(n.space.measure)
		failing.Retried(n.log, slog.LevelWarn, err, "chronos: cannot free disk space; retrying", "path", n.cfg.Dir,
			"advice", "enlarge the volume, or free space; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk")
		if err == nil {
			pause = reclaimRetryMin
			continue
		}
		n.pauseReclaiming(ctx, pause)
		pause = min(2*pause, reclaimRetryMax)
	}
}

// pauseReclaiming waits after a failure. If writes go on meanwhile, it keeps their log from filling the disk.
func (n *Node) pauseReclaiming(ctx context.Context, pause time.Duration) {
	for ; pause > 0 && sleep(ctx, reclaimRetryMin); pause -= reclaimRetryMin {
		if !n.space.stuck.Load() || !n.isOpen.Load() || !n.dir.Measure().LogFillsDisk() {
			continue
		}
		if err := n.copyAlone(func() error { return n.shortenOrDropLog(ctx) }); err != nil {
			n.log.Debug("chronos: freeing disk space", "error", err)
			sleep(ctx, pause)
			return
		}
	}
}

// shortenOrDropLog frees the space of the log, with a whole snapshot if that fits.
func (n *Node) shortenOrDropLog(ctx context.Context) error {
	if err := n.shortenLog(ctx); !errors.Is(err, disk.ErrNoRoom) {
		return err
	}
	return n.takeStep(ctx, space.DropLog)
}

// bloatCheck remembers the last check for files that are far too large.
type bloatCheck struct {
	index   uint64 // of the state
	bloated bool
}

// isDue reports whether the files were bloated at the last check, and still are. An idle node measures nothing.
func (c *bloatCheck) isDue(dir *storage.Directory) bool {
	last := *c
	if _, known := dir.State.LiveBytes(); !known || (last.index == dir.State.Index() && !last.bloated) {
		return false
	}
	files := dir.Measure()
	bloated := files.IsBloated() || files.Emptied
	*c = bloatCheck{index: dir.State.Index(), bloated: bloated && !last.bloated}
	return bloated && last.bloated
}

// copyAlone runs work while no other goroutine copies the state or the log. The disk may have room for one copy only.
func (n *Node) copyAlone(work func() error) error {
	select {
	case n.space.copying <- struct{}{}:
		defer func() { <-n.space.copying }()
		return work()
	case <-n.closing:
		return ErrClosed
	}
}

// relieveTightDisk frees space in steps, until the disk is no longer tight or no step helps.
func (n *Node) relieveTightDisk(ctx context.Context) error {
	var last space.Step
	var appended, live int64 // before the last step
	for {
		files := n.dir.Measure()
		step := files.Next()
		if step == space.Rest {
			return nil
		}
		// A starting node may have more of the log to apply, after which the next snapshot would not fit after all.
		if (step == space.EmptyNewest || step == space.DropLog) && !n.isOpen.Load() && !n.DiskFull() {
			sleep(ctx, reclaimRetryMin)
			return nil
		}
		// If a step is due again although little was written or deleted, it would be repeated without end.
		changed := n.logs.Appended() - appended + max(live-files.Live, 0)
		if step == last && changed < measureAfterBytes {
			return errNothingFreed
		}
		last = step
		appended = n.logs.Appended()
		live = files.Live
		n.log.Debug("chronos: freeing disk space", "step", step, "files", files)
		if err := n.takeStep(ctx, step); err != nil {
			return err
		}
	}
}

func (n *Node) takeStep(ctx context.Context, step space.Step) error {
	switch step {
	case space.DropOlder:
		return n.dir.DropOlderSnapshots()
	case space.RewriteState:
		return n.rewriteState(ctx)
	case space.EmptyNewest:
		n.warnOfOnlyCopy()
		return n.dir.EmptyNewestSnapshot(ctx)
	case space.DropLog:
		n.warnOfOnlyCopy()
		n.fsm.omitsContent.Store(true)
		defer n.fsm.omitsContent.Store(false)
	}
	return n.shortenLog(ctx)
}

// warnOfOnlyCopy logs at most once a minute that the last snapshot goes. The caller is within copyAlone.
func (n *Node) warnOfOnlyCopy() {
	if time.Since(n.space.warnedAt) < time.Minute {
		return
	}
	n.space.warnedAt = time.Now()
	n.log.Warn("chronos: no room for a second snapshot; the state is the only copy until the next is written", "path", n.cfg.Dir,
		"advice", "enlarge the volume, or free space; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk")
}

// shrinkFiles writes bloated files anew. There is room, so it leaves two snapshots.
func (n *Node) shrinkFiles(ctx context.Context) error {
	if n.dir.Measure().IsMostlyGarbage() {
		if err := n.rewriteState(ctx); err != nil {
			return err
		}
	}
	if err := n.shortenLog(ctx); err != nil {
		return err
	}
	return n.snapshotAgain(ctx)
}

// shortenLog takes a snapshot in place of all others, and moves the end of the log to a new file.
func (n *Node) shortenLog(ctx context.Context) error {
	keepFrom := n.st.Index()
	patience, cancel := context.WithTimeout(ctx, barrierPatience)
	defer cancel()
	// The new log needs an entry that the leader knows this node to have (see purge). catchUp commits one. If that
	// fails, keep all entries that a leader may send again.
	if n.catchUp(patience) != nil {
		keepFrom -= min(keepFrom, storage.ResentEntries)
	}
	if err := n.snapshotAgain(ctx); err != nil {
		return err
	}
	if err := n.dir.DropOlderSnapshots(); err != nil {
		return err
	}
	return n.dir.RewriteLog(ctx, max(keepFrom, 1)-1)
}

// snapshotAgain takes a snapshot, even if the last is of the same entry. The name of a snapshot has its
// millisecond, and must be new.
func (n *Node) snapshotAgain(ctx context.Context) error {
	if !sleep(ctx, 2*time.Millisecond) {
		return ctx.Err()
	}
	return n.Snapshot()
}

// makeRoomForCopy returns an error if a copy of the state does not fit on the disk.
func (n *Node) makeRoomForCopy() error {
	if n.fsm.omitsContent.Load() {
		return nil
	}
	live, _ := n.st.LiveBytes()
	return n.dir.MakeRoom(live)
}
