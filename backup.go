package chronos

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/chronos-go/chronos/store"
)

// Backup writes the complete state to w: jobs with their versions, the ledger, pauses and
// idempotency keys. You may call it on any node, while Run is running or not; it does not delay
// other work. Restore reads the backup, and refuses an incomplete one.
//
// The backup is the state at one moment. It includes everything that any node acknowledged
// before the call. For that, Backup needs a leader, as Sync does.
//
// Webhook secrets, payloads and outputs are not encrypted in it. Treat the file as a secret,
// and encrypt it where others can reach it.
//
// If ctx ends or w fails, what was written so far is not a usable backup. An error of w is
// wrapped.
func (s *Scheduler) Backup(ctx context.Context, w io.Writer) error {
	if err := s.Sync(ctx); err != nil {
		return err
	}
	content := s.node.Store().Snapshot()
	defer content.Release()
	return s.writeBackup(ctx, content, w)
}

// writeBackup writes a state as a backup, unless a restore has brought only a part of it.
func (s *Scheduler) writeBackup(ctx context.Context, content *store.Snapshot, w io.Writer) error {
	if l, err := content.Loading(); err != nil {
		return translate(err)
	} else if l != nil {
		return s.errRestoring(l)
	}
	head := &store.Backup{LogId: s.node.Store().LogID(), Node: s.options.Node, At: time.Now().UnixNano()}
	if c := s.options.Cluster; c != nil {
		head.Cluster = c.ID
	}
	out := bufio.NewWriterSize(contextWriter{ctx, w}, backupBuffer)
	err := content.WriteBackup(out, head)
	if err == nil {
		err = out.Flush()
	}
	if err != nil {
		return translate(fmt.Errorf("backup: %w", err))
	}
	return nil
}

// backupBuffer is the size of the buffers for reading and writing a backup, in bytes.
const backupBuffer = 256 << 10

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
