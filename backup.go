package chronos

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/restore"
	"github.com/chronos-go/chronos/store"
)

// Backup writes the complete state to w: jobs with their versions, the ledger, pauses and
// idempotency keys. You may call it on any node, while Run is running or not; it does not delay
// other work. Restore reads the backup, and refuses an incomplete one.
//
// The backup is the state at one moment. It includes everything that any node acknowledged before the call. For
// that, Backup needs a leader: without one, it writes nothing and returns ErrNoLeader. To save the state of a
// cluster that has lost its majority, use the command "chronos backup".
//
// Webhook secrets, payloads and outputs are not encrypted in it. Treat the file as a secret,
// and encrypt it where others can reach it.
//
// If ctx ends or w fails, what was written so far is not a usable backup. An error of w is
// wrapped.
func (s *Scheduler) Backup(ctx context.Context, w io.Writer) error {
	head := &store.Backup{At: time.Now().UnixNano()}
	if err := s.Sync(ctx); err != nil {
		return err
	}
	content := s.node.Store().Snapshot()
	defer content.Release()
	return s.writeBackup(ctx, content, head, w)
}

// backupOwnState writes a backup of all that this node has received, without asking a leader.
func (s *Scheduler) backupOwnState(ctx context.Context, w io.Writer) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if err := s.node.Err(); err != nil { // a node that has stopped itself may have a wrong state
		return errs.Translate(err)
	}
	s.log.Warn("chronos: writing a backup without a leader; it lacks the writes that have not reached this node")
	head := &store.Backup{At: time.Now().UnixNano()}
	content := s.wholeLogState(ctx)
	defer content.Release()
	head.At = min(head.At, content.Applied().GetLogTime()) // the others may have gone on since
	return s.writeBackup(ctx, content, head, w)
}

// wholeLogState returns the state after all entries that this node has. It leaves half of the time of ctx to the caller.
func (s *Scheduler) wholeLogState(ctx context.Context) *store.Snapshot {
	limit := wholeLogLimit
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	return s.node.WholeLogState(ctx, limit)
}

// wholeLogLimit is how long a backup waits for the end of the log, which a full or hanging disk can hold up.
const wholeLogLimit = 10 * time.Second

// writeBackup writes a state as a backup, unless a restore has brought only a part of it. The caller sets At in
// the head, to a time before it has asked for the state.
func (s *Scheduler) writeBackup(ctx context.Context, content *store.Snapshot, head *store.Backup, w io.Writer) error {
	if l, err := content.Loading(); err != nil {
		return errs.Translate(err)
	} else if l != nil {
		return restore.InProgress(l)
	}
	head.LogId, head.Node = s.node.Store().LogID(), s.options.Node
	if c := s.options.Cluster; c != nil {
		head.Cluster = c.ID
		if s.node.Status().LeaderID == "" { // the others may have gone on since this node's newest entry
			head.At = min(head.At, content.Applied().GetLogTime())
		}
	}
	head.KnownLevel = s.node.KnownLevel(time.Unix(0, head.At))
	if err := content.WriteBackup(contextWriter{ctx, w}, head); err != nil {
		return errs.Translate(fmt.Errorf("backup: %w", err))
	}
	return nil
}

// contextWriter is a writer that fails when its context has ended.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (c contextWriter) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(p)
}
