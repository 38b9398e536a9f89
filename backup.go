package chronos

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Backup writes the complete state to w: jobs with their versions, the ledger, pauses and
// idempotency keys. You may call it on any node, while Run is running or not; it does not delay
// other work. Restore reads the backup, and refuses an incomplete one.
//
// The backup is the state at one moment. It includes everything that any node acknowledged
// before the call. For that, Backup needs a leader, as Sync does; BackupWith can do without.
//
// Webhook secrets, payloads and outputs are not encrypted in it. Treat the file as a secret,
// and encrypt it where others can reach it.
//
// If ctx ends or w fails, what was written so far is not a usable backup. An error of w is
// wrapped.
func (s *Scheduler) Backup(ctx context.Context, w io.Writer) error {
	return s.BackupWith(ctx, w, BackupOptions{})
}

// BackupOptions say which state a backup has. The zero value is that of Backup.
type BackupOptions struct {
	// WithoutLeader writes all that this node has received, and asks no other node. Set it to save the state of a
	// cluster that has lost its majority.
	//
	// Such a backup lacks the writes that have not reached this node: usually the last milliseconds, but much more
	// if the node is cut off while the others go on. So do not let it replace another backup. It can also have
	// writes whose calls have returned ErrUncertain.
	WithoutLeader bool
}

// BackupWith is Backup with options.
func (s *Scheduler) BackupWith(ctx context.Context, w io.Writer, options BackupOptions) error {
	content, err := s.stateForBackup(ctx, options)
	if err != nil {
		return err
	}
	defer content.Release()
	return s.writeBackup(ctx, content, w)
}

// stateForBackup returns the state that the options ask for. Release it after use.
func (s *Scheduler) stateForBackup(ctx context.Context, options BackupOptions) (*store.Snapshot, error) {
	if options.WithoutLeader {
		if err := s.begin(ctx); err != nil {
			return nil, err
		}
		if err := s.node.Err(); errors.Is(err, raftfsm.ErrDiverged) {
			return nil, translate(err)
		}
		return s.wholeLogState(ctx), nil
	}
	err := s.Sync(ctx)
	if errors.Is(err, ErrNoLeader) {
		return nil, fmt.Errorf("%w; to save what this node has, which may lack the newest writes, "+
			"run \"chronos backup --without-leader\", or set BackupOptions.WithoutLeader", err)
	}
	if err != nil {
		return nil, err
	}
	return s.node.Store().Snapshot(), nil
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
