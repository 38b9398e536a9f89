package backup

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Restore loads a backup into a new scheduler. It first reads the backup into a temporary store
// (scratch), so that a damaged one changes nothing.
func (m *Manager) Restore(ctx context.Context, r io.Reader) error {
	if !m.restoring.TryLock() {
		return fmt.Errorf("%w: Restore runs already", m.ErrConflict)
	}
	defer m.restoring.Unlock()
	if err := m.RequireLevel(ctx, raftfsm.Level2, "Restore"); err != nil {
		return err
	}
	if err := m.requireEmpty(ctx); err != nil {
		return err
	}
	scratch, err := m.openScratch()
	if err != nil {
		return err
	}
	err = m.restoreFrom(ctx, scratch, r)
	return errors.Join(err, m.dropScratch(scratch))
}

// restoreFrom reads a backup into the temporary store scratch, brings it up to the present, and commits it
// to all nodes.
func (m *Manager) restoreFrom(ctx context.Context, scratch *store.Store, r io.Reader) error {
	in := bufio.NewReaderSize(contextReader{ctx, r}, backupBuffer)
	header, err := store.ReadBackup(in)
	if err == nil {
		err = scratch.Restore(in) // also checks the whole backup
	}
	if err != nil {
		return m.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	if err := m.awaitBackupLevel(ctx, scratch.Applied().GetLevel()); err != nil {
		return err
	}
	tokenFloor := scratch.Applied().GetSequence() + tokenGap // above the fencing tokens issued since the backup
	now := m.Now()
	// Unfinished executions end as lost, and due times since the backup are recorded as missed.
	settled, err := raftfsm.Settle(ctx, scratch, now.UnixNano(), m.missedSinceBackup(scratch, now))
	if err != nil {
		return m.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	if err := m.load(ctx, scratch, tokenFloor); err != nil {
		return err
	}
	m.Logger.Info("chronos: a backup was restored", "of", time.Unix(0, header.At).UTC(), "node", header.Node, "jobs", settled.Jobs,
		"lost", settled.Lost, "missed", settled.Missed, "paused", settled.Held)
	return nil
}

// tokenGap is how far fencing tokens jump on a restore. The new ones must be above all that the
// old scheduler issued after the backup.
const tokenGap = 1 << 32

// awaitBackupLevel enables the feature level (the version of the stored data and commands) that a backup
// needs. It fails if this program, or another member of the cluster, is too old for that level.
func (m *Manager) awaitBackupLevel(ctx context.Context, level uint32) error {
	if supported := m.Node.Knows(); level > supported {
		return fmt.Errorf("%w: the backup is of feature level %d, this program knows %d: upgrade the module "+
			"github.com/chronos-go/chronos", m.ErrConflict, level, supported)
	}
	return m.RequireLevel(ctx, level, "Restore")
}

// requireEmpty returns an error if the scheduler has jobs or history, or if another live node is restoring
// a backup. It first removes the partial data of a restore that has failed.
func (m *Manager) requireEmpty(ctx context.Context) error {
	if err := m.Sync(ctx); err != nil {
		return err
	}
	restore, err := m.currentRestore()
	if err != nil {
		return err
	}
	if restore != nil && restore.Node != m.Name && m.restorerIsAlive(restore) {
		return m.errRestoring(restore)
	}
	if restore != nil {
		if err := m.unload(ctx, restore.Id); err != nil {
			return err
		}
	}
	blank := false
	err = m.Node.Store().View(func(r *store.Reader) (err error) {
		blank, err = r.Blank()
		return err
	})
	if err != nil {
		return m.Translate(err)
	}
	if !blank {
		return fmt.Errorf("%w: this scheduler has jobs or a ledger already; call Restore on a new directory (in a cluster: "+
			"new directories on all nodes), before Declare or Put", m.ErrConflict)
	}
	return nil
}

// missedSinceBackup returns a callback for restoring the backup in scratch. For one job, the callback
// computes the span of due times that have passed between the backup and now, and the next due time.
func (m *Manager) missedSinceBackup(scratch *store.Store, now time.Time) raftfsm.Passed {
	return func(job string, rec *store.Job, st *store.Schedule) (span *raftfsm.Span, next int64, err error) {
		err = scratch.View(func(r *store.Reader) error {
			span, next, err = m.DueTimes.AfterRestore(r, job, rec, st, now)
			return err
		})
		return span, next, err
	}
}

// scratchDir is the directory that holds a backup while it is read. It is removed afterwards.
func (m *Manager) scratchDir() string { return filepath.Join(m.Dir, "restore") }

// openScratch opens an empty, temporary store into which a backup is read before it is restored.
func (m *Manager) openScratch() (*store.Store, error) {
	options := store.Options{InMemory: m.InMemory, Logger: m.Logger, NoSync: true, SmallCache: true}
	if !options.InMemory {
		options.Dir, options.Guard = m.scratchDir(), m.Node.Store().Guard() // both stores share the guard against a full disk
		if err := errors.Join(os.RemoveAll(options.Dir), os.MkdirAll(options.Dir, 0o700)); err != nil {
			return nil, m.Translate(err)
		}
	}
	scratch, err := store.Open(options)
	if err != nil {
		return nil, errors.Join(m.Translate(err), m.RemoveScratch())
	}
	return scratch, nil
}

func (m *Manager) dropScratch(scratch *store.Store) error {
	return errors.Join(scratch.Close(), m.RemoveScratch())
}

// RemoveScratch removes the scratch directory, also one that a process left when it died.
func (m *Manager) RemoveScratch() error {
	if m.InMemory {
		return nil
	}
	return os.RemoveAll(m.scratchDir())
}

// A backup is restored through the log, in parts, like every other change. So all nodes
// get it, even if the leader changes meanwhile. Raft.Restore would write it only once. But its leader
// takes over the backup before a majority has it, and ends the process if that fails.
const (
	partBytes   = 256 << 10
	partRecords = 1_000
	loadTries   = 12 // for each part; each attempt waits as long as any write
)

// loader collects the records of a restored state and commits them in parts.
type loader struct {
	m    *Manager
	part *raftfsm.Load
	size int
}

// load copies a backup from the temporary store scratch to all nodes, by committing its records in parts.
// The last part makes new fencing tokens begin above tokenFloor. After a failure, it removes the parts
// that were committed.
func (m *Manager) load(ctx context.Context, scratch *store.Store, tokenFloor uint64) error {
	restoreID, err := m.NewID()
	if err != nil {
		return err
	}
	sender := &loader{m: m, part: &raftfsm.Load{Restore: restoreID[:], Node: m.Name, Incarnation: m.Incarnation()}}
	err = scratch.View(func(r *store.Reader) error {
		return r.Loadable(func(key, payload []byte) error { return sender.add(ctx, key, payload) })
	})
	if err == nil {
		sender.part.Last, sender.part.Sequence = true, tokenFloor
		err = sender.send(ctx)
	}
	if err == nil {
		return nil
	}
	cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if unloadErr := m.unload(cleanupCtx, restoreID[:]); unloadErr != nil {
		m.Logger.Warn("chronos: what a failed restore has left could not be taken away yet", "error", unloadErr)
	}
	return fmt.Errorf("restore: %w", err)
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
	id, err := l.m.NewID()
	if err != nil {
		return err
	}
	cmd := &raftfsm.Command{Id: id[:], Body: &raftfsm.Command_Load{Load: l.part}}
	for try := 1; ; try++ {
		res, err := l.m.Propose(ctx, cmd)
		if errors.Is(err, l.m.ErrNoLeader) && try < loadTries && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return err
		}
		if err := l.m.ResultError(res); errors.Is(err, l.m.ErrConflict) && l.part.Part == 0 { // somebody else wrote first
			return fmt.Errorf("%w; until Restore returns, no other node may call Declare, Put or Restore: "+
				"start again, with new directories on all nodes", err)
		} else if err != nil {
			return err
		}
		l.part.Part++
		l.part.Records, l.size = nil, 0
		return nil
	}
}

// currentRestore returns the restore that is in progress, nil if there is none.
func (m *Manager) currentRestore() (l *store.Loading, err error) {
	err = m.Node.Store().View(func(r *store.Reader) error {
		l, err = r.Loading()
		return err
	})
	return l, m.Translate(err)
}

// restorerIsAlive reports whether the node that runs a restore is still connected with the same session.
func (m *Manager) restorerIsAlive(l *store.Loading) (lives bool) {
	err := m.Node.Store().View(func(r *store.Reader) error {
		sess, err := r.Session(l.Node)
		lives = sess != nil && sess.Incarnation == l.Incarnation && !sess.Expired
		return err
	})
	return lives || err != nil // if in doubt, leave its data alone
}

// RemoveAborted removes partly restored data if the process that restored it has ended.
func (m *Manager) RemoveAborted(ctx context.Context) error {
	restore, err := m.currentRestore()
	if err != nil || restore == nil || m.restorerIsAlive(restore) {
		return err
	}
	m.Logger.Warn("chronos: a restore was given up by its node; what it had brought is taken away", "node", restore.Node)
	return m.unload(ctx, restore.Id)
}

// unload aborts the restore with the given ID and removes its data. One command removes only a limited
// number of records, so it repeats the command until the result's Count is 0.
func (m *Manager) unload(ctx context.Context, id []byte) error {
	for {
		res, err := m.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Unload{Unload: &raftfsm.Unload{Restore: id}}})
		if err != nil || res.Count == 0 {
			return err
		}
	}
}

// errRestoring returns the error for a call that has to wait for the end of a restore.
func (m *Manager) errRestoring(l *store.Loading) error {
	return fmt.Errorf("%w: node %q restores a backup", m.ErrConflict, l.Node)
}
