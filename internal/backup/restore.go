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

// restoreFrom reads a backup into scratch, closes what was unfinished in it, and commits the
// result.
func (m *Manager) restoreFrom(ctx context.Context, scratch *store.Store, r io.Reader) error {
	in := bufio.NewReaderSize(contextReader{ctx, r}, backupBuffer)
	head, err := store.ReadBackup(in)
	if err == nil {
		err = scratch.Restore(in) // also checks the whole backup
	}
	if err != nil {
		return m.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	if err := m.awaitBackupLevel(ctx, scratch.Applied().GetLevel()); err != nil {
		return err
	}
	sequence := scratch.Applied().GetSequence() + tokenGap // above the fencing tokens issued since the backup
	now := m.Now()
	settled, err := raftfsm.Settle(ctx, scratch, now.UnixNano(), m.missedSinceBackup(scratch, now))
	if err != nil {
		return m.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	if err := m.load(ctx, scratch, sequence); err != nil {
		return err
	}
	m.Logger.Info("chronos: a backup was restored", "of", time.Unix(0, head.At).UTC(), "node", head.Node, "jobs", settled.Jobs,
		"lost", settled.Lost, "missed", settled.Missed, "paused", settled.Held)
	return nil
}

// tokenGap is how far fencing tokens jump on a restore. The new ones must be above all that the
// old scheduler issued after the backup.
const tokenGap = 1 << 32

// awaitBackupLevel refuses a backup with features that this program, or a member of this
// cluster, does not know.
func (m *Manager) awaitBackupLevel(ctx context.Context, level uint32) error {
	if knows := m.Node.Knows(); level > knows {
		return fmt.Errorf("%w: the backup is of feature level %d, this program knows %d: upgrade the module "+
			"github.com/chronos-go/chronos", m.ErrConflict, level, knows)
	}
	return m.RequireLevel(ctx, level, "Restore")
}

// requireEmpty refuses a scheduler that is not new. Before that, it removes what a failed restore
// has left.
func (m *Manager) requireEmpty(ctx context.Context) error {
	if err := m.Sync(ctx); err != nil {
		return err
	}
	l, err := m.currentRestore()
	if err != nil {
		return err
	}
	if l != nil && l.Node != m.Name && m.restorerIsAlive(l) {
		return m.errRestoring(l)
	}
	if l != nil {
		if err := m.unload(ctx, l.Id); err != nil {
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

// missedSinceBackup returns the function that records a job's due times between the backup and now.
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

// openScratch opens an empty store for reading a backup.
func (m *Manager) openScratch() (*store.Store, error) {
	o := store.Options{InMemory: m.InMemory, Logger: m.Logger, NoSync: true, SmallCache: true}
	if !o.InMemory {
		o.Dir, o.Guard = m.scratchDir(), m.Node.Store().Guard()
		if err := errors.Join(os.RemoveAll(o.Dir), os.MkdirAll(o.Dir, 0o700)); err != nil {
			return nil, m.Translate(err)
		}
	}
	scratch, err := store.Open(o)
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
	body *raftfsm.Load
	size int
}

// load commits all records of the scratch store. If that fails, it removes those that were
// committed.
func (m *Manager) load(ctx context.Context, scratch *store.Store, sequence uint64) error {
	id, err := m.NewID()
	if err != nil {
		return err
	}
	l := &loader{m: m, body: &raftfsm.Load{Restore: id[:], Node: m.Name, Incarnation: m.Incarnation()}}
	err = scratch.View(func(r *store.Reader) error {
		return r.Loadable(func(key, payload []byte) error { return l.add(ctx, key, payload) })
	})
	if err == nil {
		l.body.Last, l.body.Sequence = true, sequence
		err = l.send(ctx)
	}
	if err == nil {
		return nil
	}
	cleaning, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if unloadErr := m.unload(cleaning, id[:]); unloadErr != nil {
		m.Logger.Warn("chronos: what a failed restore has left could not be taken away yet", "error", unloadErr)
	}
	return fmt.Errorf("restore: %w", err)
}

// add collects one record. It first sends the current part if that is full.
func (l *loader) add(ctx context.Context, key, payload []byte) error {
	if n := len(l.body.Records); n > 0 && (n == partRecords || l.size+len(key)+len(payload) > partBytes) {
		if err := l.send(ctx); err != nil {
			return err
		}
	}
	l.body.Records = append(l.body.Records, &raftfsm.Loaded{Key: bytes.Clone(key), Payload: bytes.Clone(payload)})
	l.size += len(key) + len(payload)
	return nil
}

// send commits the current part. It repeats the command if the leader is lost: parts are
// numbered, so one whose answer was lost is not applied twice.
func (l *loader) send(ctx context.Context) error {
	id, err := l.m.NewID()
	if err != nil {
		return err
	}
	cmd := &raftfsm.Command{Id: id[:], Body: &raftfsm.Command_Load{Load: l.body}}
	for try := 1; ; try++ {
		res, err := l.m.Propose(ctx, cmd)
		if errors.Is(err, l.m.ErrNoLeader) && try < loadTries && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return err
		}
		if err := l.m.ResultError(res); errors.Is(err, l.m.ErrConflict) && l.body.Part == 0 {
			return fmt.Errorf("%w; until Restore returns, no other node may call Declare, Put or Restore: "+
				"start again, with new directories on all nodes", err)
		} else if err != nil {
			return err
		}
		l.body.Part++
		l.body.Records, l.size = nil, 0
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
	l, err := m.currentRestore()
	if err != nil || l == nil || m.restorerIsAlive(l) {
		return err
	}
	m.Logger.Warn("chronos: a restore was given up by its node; what it had brought is taken away", "node", l.Node)
	return m.unload(ctx, l.Id)
}

// unload aborts a restore and removes its data, in several steps.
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
