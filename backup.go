package chronos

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
	if err := s.begin(ctx); err != nil {
		return err
	}
	if err := s.Sync(ctx); err != nil {
		return err
	}
	if l, err := s.loading(); err != nil || l != nil {
		return restoreUnderWay(l, err)
	}
	content := s.node.Store().Snapshot()
	defer content.Release()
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

// Restore loads a backup into a new scheduler, one without jobs and history. Call it once, after
// New and before Declare. When it returns, a majority of the voters has everything on disk.
//
// In a cluster, you may call it on any node that is up, but no other node may call Declare or Put
// before it has returned. docs/operations.md#restore shows a way that ensures this.
//
// Nothing from the past runs. Due times between the backup and now are recorded as missed, with
// ReasonRestore. Executions that were unfinished in the backup end as lost, with ReasonRestore,
// whatever the job's Delivery: most of them probably continued after the backup was taken.
//
// Triggers whose time is still to come (TriggerRequest.At) are kept, with payload and key. Those whose
// time has passed are recorded as missed, with ReasonRestore.
//
// From now on, every job follows its schedule. A fixed delay (After) and SucceedWithin count from
// now, and paused jobs stay paused. A Trigger with a key from before the backup returns its first
// execution.
//
// Restore reads and checks the whole backup before it changes anything. If the backup is
// incomplete, damaged or inconsistent, it returns ErrCorrupt. If the scheduler is not new, it
// returns ErrConflict.
//
// After any other error, or if the process dies, the partly restored data is removed and you
// may repeat Restore. The exception is an error that matches ErrUncertain: then look with Jobs
// first. During a restore, calls that change jobs return ErrConflict, nothing is due, and lists
// are incomplete.
func (s *Scheduler) Restore(ctx context.Context, r io.Reader) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if !s.restoring.TryLock() {
		return fmt.Errorf("%w: Restore runs already", ErrConflict)
	}
	defer s.restoring.Unlock()
	if err := s.awaitLevel(ctx, raftfsm.Level2, "Restore"); err != nil {
		return err
	}
	if err := s.checkBlank(ctx); err != nil {
		return err
	}
	scratch, err := s.openScratch()
	if err != nil {
		return err
	}
	err = s.restoreFrom(ctx, scratch, r)
	return errors.Join(err, s.dropScratch(scratch))
}

// restoreFrom reads a backup into scratch, closes what was unfinished in it, and commits the
// result.
func (s *Scheduler) restoreFrom(ctx context.Context, scratch *store.Store, r io.Reader) error {
	in := bufio.NewReaderSize(contextReader{ctx, r}, backupBuffer)
	head, err := store.ReadBackup(in)
	if err == nil {
		err = scratch.Restore(in) // also checks the whole backup
	}
	if err != nil {
		return translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	if err := s.awaitBackupLevel(ctx, scratch.Applied().GetLevel()); err != nil {
		return err
	}
	sequence := scratch.Applied().GetSequence() + tokenGap
	now := s.now()
	settled, err := raftfsm.Settle(ctx, scratch, now.UnixNano(), s.passed(scratch, now))
	if err != nil {
		return translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	if err := s.load(ctx, scratch, sequence); err != nil {
		return err
	}
	s.log.Info("chronos: a backup was restored", "of", instant(head.At), "node", head.Node, "jobs", settled.Jobs,
		"lost", settled.Lost, "missed", settled.Missed, "paused", settled.Held)
	return nil
}

// tokenGap is how far fencing tokens jump on a restore. The new ones must be above all that the
// old scheduler issued after the backup.
const tokenGap = 1 << 32

// awaitBackupLevel refuses a backup with features that this program, or a member of this
// cluster, does not know.
func (s *Scheduler) awaitBackupLevel(ctx context.Context, level uint32) error {
	if knows := s.node.Knows(); level > knows {
		return fmt.Errorf("%w: the backup is of feature level %d, this program knows %d: upgrade the module "+
			"github.com/chronos-go/chronos", ErrConflict, level, knows)
	}
	return s.awaitLevel(ctx, level, "Restore")
}

// checkBlank refuses a scheduler that is not new. Before that, it removes what a failed restore
// has left.
func (s *Scheduler) checkBlank(ctx context.Context) error {
	if err := s.Sync(ctx); err != nil {
		return err
	}
	l, err := s.loading()
	if err != nil {
		return err
	}
	if l != nil && l.Node != s.options.Node && s.lives(l) {
		return restoreUnderWay(l, nil)
	}
	if l != nil {
		if err := s.unload(ctx, l.Id); err != nil {
			return err
		}
	}
	blank := false
	err = s.node.Store().View(func(r *store.Reader) (err error) {
		blank, err = r.Blank()
		return err
	})
	if err != nil {
		return translate(err)
	}
	if !blank {
		return fmt.Errorf("%w: this scheduler has jobs or a ledger already; call Restore on a new directory (in a cluster: "+
			"new directories on all nodes), before Declare or Put", ErrConflict)
	}
	return nil
}

// passed returns the function that records a job's due times between the backup and now.
func (s *Scheduler) passed(scratch *store.Store, now time.Time) raftfsm.Passed {
	return func(job string, rec *store.Job, st *store.Schedule) (span *raftfsm.Span, next int64, err error) {
		err = scratch.View(func(r *store.Reader) error {
			span, next, err = s.dueTimes.AfterRestore(r, job, rec, st, now)
			return err
		})
		return span, next, err
	}
}

// scratchDir is the directory that holds a backup while it is read. It is removed afterwards.
func (s *Scheduler) scratchDir() string { return filepath.Join(s.options.Dir, "restore") }

// openScratch opens an empty store for reading a backup.
func (s *Scheduler) openScratch() (*store.Store, error) {
	o := store.Options{InMemory: s.options.InMemory, Logger: s.log, NoSync: true, SmallCache: true}
	if !o.InMemory {
		o.Dir, o.Guard = s.scratchDir(), s.node.Store().Guard()
		if err := errors.Join(os.RemoveAll(o.Dir), os.MkdirAll(o.Dir, 0o700)); err != nil {
			return nil, translate(err)
		}
	}
	scratch, err := store.Open(o)
	if err != nil {
		return nil, errors.Join(translate(err), s.sweepScratch())
	}
	return scratch, nil
}

func (s *Scheduler) dropScratch(scratch *store.Store) error {
	return errors.Join(scratch.Close(), s.sweepScratch())
}

// sweepScratch removes the scratch directory, also one that a process left when it died.
func (s *Scheduler) sweepScratch() error {
	if s.options.InMemory {
		return nil
	}
	return os.RemoveAll(s.scratchDir())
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
	s    *Scheduler
	body *raftfsm.Load
	size int
}

// load commits all records of the scratch store. If that fails, it removes those that were
// committed.
func (s *Scheduler) load(ctx context.Context, scratch *store.Store, sequence uint64) error {
	id, err := commandID()
	if err != nil {
		return err
	}
	l := &loader{s: s, body: &raftfsm.Load{Restore: id[:], Node: s.options.Node, Incarnation: s.agent.Incarnation()}}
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
	if cleaned := s.unload(cleaning, id[:]); cleaned != nil {
		s.log.Warn("chronos: what a failed restore has left could not be taken away yet", "error", cleaned)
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
	id, err := commandID()
	if err != nil {
		return err
	}
	cmd := &raftfsm.Command{Id: id[:], Body: &raftfsm.Command_Load{Load: l.body}}
	for try := 1; ; try++ {
		res, err := l.s.propose(ctx, cmd)
		if errors.Is(err, ErrNoLeader) && try < loadTries && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return err
		}
		if err := verdict(res); errors.Is(err, ErrConflict) && l.body.Part == 0 {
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

// loading returns the restore that is in progress, nil if there is none.
func (s *Scheduler) loading() (l *store.Loading, err error) {
	err = s.node.Store().View(func(r *store.Reader) error {
		l, err = r.Loading()
		return err
	})
	return l, translate(err)
}

func restoreUnderWay(l *store.Loading, err error) error {
	if err != nil {
		return err
	}
	return fmt.Errorf("%w: node %q restores a backup", ErrConflict, l.Node)
}

// lives reports whether the node that runs a restore is still connected with the same session.
func (s *Scheduler) lives(l *store.Loading) (lives bool) {
	err := s.node.Store().View(func(r *store.Reader) error {
		sess, err := r.Session(l.Node)
		lives = sess != nil && sess.Incarnation == l.Incarnation && !sess.Expired
		return err
	})
	return lives || err != nil
}

// sweepRestore removes partly restored data if the process that restored it has ended.
func (s *Scheduler) sweepRestore(ctx context.Context) error {
	l, err := s.loading()
	if err != nil || l == nil || s.lives(l) {
		return err
	}
	s.log.Warn("chronos: a restore was given up by its node; what it had brought is taken away", "node", l.Node)
	return s.unload(ctx, l.Id)
}

// unload aborts a restore and removes its data, in several steps.
func (s *Scheduler) unload(ctx context.Context, id []byte) error {
	for {
		res, err := s.propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Unload{Unload: &raftfsm.Unload{Restore: id}}})
		if err != nil || res.Count == 0 {
			return err
		}
	}
}
