package restore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A backup is restored through the log, in parts, like every other change. So all nodes
// get it, even if the leader changes meanwhile. Raft.Restore would write it only once. But its leader
// takes over the backup before a majority has it, and ends the process if that fails.
const (
	partBytes   = 256 << 10
	partRecords = 1_000
	partBlocks  = 8
	loadTries   = 12 // for each part; each attempt waits as long as any write
)

// loader collects the records of a restored state and commits them in parts.
type loader struct {
	restorer *Restorer
	part     *raftfsm.Load
	size     int
}

// newLoader returns the loader of a new restore.
func (rs *Restorer) newLoader() *loader {
	id := commit.CommandID()
	return &loader{restorer: rs, part: &raftfsm.Load{Restore: id[:], Node: rs.Node, Incarnation: rs.Agent.Incarnation()}}
}

// load copies a backup to all nodes, and drops its scratch store. After a failure, it removes the parts that were
// committed.
func (l *loader) load(ctx context.Context, b *preparedBackup) error {
	if err := l.restorer.Commits.RaiseLevel(ctx, b.needs); err != nil { // only now: a backup that is refused changes nothing
		return errors.Join(err, l.restorer.dropScratch(b.scratch))
	}
	err := l.sendAll(ctx, b)
	dropErr := l.restorer.dropScratch(b.scratch) // before the abort, which may need its disk space
	if err != nil {
		l.abort(ctx)
	}
	return errors.Join(err, dropErr)
}

// sendAll commits the records of a backup in parts.
func (l *loader) sendAll(ctx context.Context, b *preparedBackup) error {
	l.part.CarryOn = b.carriesOn || b.counts.Sleeping > 0
	err := b.recordRestore()
	if err == nil {
		err = l.addAll(ctx, b.scratch)
	}
	if err == nil {
		l.part.Last = true
		l.part.Sequence = b.restore.Sequence
		err = l.send(ctx)
	}
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	l.restorer.logRestore(b)
	return nil
}

// abort removes the parts that were committed, also if ctx has ended.
func (l *loader) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if err := l.restorer.unloadRestore(ctx, l.part.Restore); err != nil {
		l.restorer.Logger.Warn("chronos: what a failed restore has left could not be taken away yet", "error", err,
			"advice", "restore the backup again")
	}
}

// addAll adds the records of a backup. Most of them go in blocks, which is much faster.
func (l *loader) addAll(ctx context.Context, scratch *store.Store) error {
	return scratch.View(func(r *store.Reader) error {
		if err := l.sendBlocks(ctx, scratch.IndexedBlocks); err != nil {
			return err
		}
		return r.LoadableBesideBlocks(func(key, payload []byte) error { return l.add(ctx, key, payload) })
	})
}

// sendBlocks commits all blocks, and then has them unpacked.
func (l *loader) sendBlocks(ctx context.Context, eachBlock func(func(block []byte) error) error) error {
	var sendErr error
	err := eachBlock(func(block []byte) error {
		sendErr = l.addBlock(ctx, block)
		return sendErr
	})
	if err != nil || len(l.part.Blocks) == 0 {
		return cmp.Or(sendErr, errs.Translate(err))
	}
	if err := l.send(ctx); err != nil {
		return err
	}
	l.part.Unpack = true
	return l.send(ctx)
}

// addBlock collects one block of records. It first sends the current part if that is full.
func (l *loader) addBlock(ctx context.Context, block []byte) error {
	if n := len(l.part.Blocks); n > 0 && (n == partBlocks || l.size+len(block) > partBytes) {
		if err := l.send(ctx); err != nil {
			return err
		}
	}
	l.part.Blocks = append(l.part.Blocks, block)
	l.size += len(block)
	return nil
}

// add collects one record. It first sends the current part if that is full.
func (l *loader) add(ctx context.Context, key, payload []byte) error {
	if n := len(l.part.Records); n > 0 && (n == partRecords || l.size+len(key)+len(payload) > partBytes) {
		if err := l.send(ctx); err != nil {
			return err
		}
	}
	l.part.Records = append(l.part.Records, &raftfsm.Loaded{Key: bytes.Clone(key), Payload: bytes.Clone(payload)})
	l.size += len(key) + len(payload)
	return nil
}

// send commits the backup records collected so far as one part of a restore, and begins the next part. It
// retries while there is no leader. Parts are numbered, so one whose answer was lost is not applied twice.
func (l *loader) send(ctx context.Context) error {
	id := commit.CommandID()
	cmd := &raftfsm.Command{Id: id[:], Body: &raftfsm.Command_Load{Load: l.part}}
	for try := 1; ; try++ {
		res, err := l.restorer.Commits.Propose(ctx, cmd)
		if errors.Is(err, errs.ErrNoLeader) && try < loadTries && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return err
		}
		if err := errs.ResultError(res); errors.Is(err, errs.ErrConflict) && l.part.Part == 0 { // somebody else wrote first
			return fmt.Errorf("%w; until Restore returns, no other node may call Declare, Put or Restore: "+
				"start again, with new directories on all nodes", err)
		} else if err != nil {
			return err
		}
		l.part.Part++
		l.part.Records = nil
		l.part.Blocks = nil
		l.part.Unpack = false
		l.size = 0
		return nil
	}
}
