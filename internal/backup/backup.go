// Package backup writes the state of a scheduler as a backup, and restores one through the log.
package backup

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Config is what a Manager needs from its scheduler.
type Config struct {
	Node      *raftfsm.Node
	Name      string // of the node
	ClusterID string // empty without a cluster
	Dir       string
	InMemory  bool
	Logger    *slog.Logger
	DueTimes  *planner.DueTimes

	Now         func() time.Time
	Incarnation func() uint64
	NewID       func() (uuid.UUID, error)
	Propose     func(context.Context, *raftfsm.Command) (*raftfsm.Result, error)
	// Sync waits until this node has applied every change that was acknowledged before.
	Sync func(context.Context) error
	// RequireLevel enables the feature level that a call needs, or fails.
	RequireLevel func(ctx context.Context, level uint32, call string) error

	// Translate and ResultError return the public error for an internal one, and for a refused command.
	Translate                func(error) error
	ResultError              func(*raftfsm.Result) error
	ErrConflict, ErrNoLeader error
}

// Manager writes and restores the backups of one node.
type Manager struct {
	Config
	restoring sync.Mutex // one Restore at a time
}

// Write writes the current state to w. It refuses while a restore is in progress.
func (m *Manager) Write(ctx context.Context, w io.Writer) error {
	if err := m.Sync(ctx); err != nil {
		return err
	}
	if l, err := m.currentRestore(); err != nil {
		return err
	} else if l != nil {
		return m.errRestoring(l)
	}
	content := m.Node.Store().Snapshot()
	defer content.Release()
	head := &store.Backup{LogId: m.Node.Store().LogID(), Node: m.Name, Cluster: m.ClusterID, At: time.Now().UnixNano()}
	out := bufio.NewWriterSize(contextWriter{ctx, w}, backupBuffer)
	err := content.WriteBackup(out, head)
	if err == nil {
		err = out.Flush()
	}
	if err != nil {
		return m.Translate(fmt.Errorf("backup: %w", err))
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
