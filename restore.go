package chronos

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Restore loads a backup into a new scheduler, one without jobs and history. Call it once, after
// New and before Declare. When it returns, a majority of the voters has everything on disk.
//
// In a cluster, you may call it on any node that is up, but no other node may call Declare or Put
// before it has returned. Backups.Restore ensures this by itself.
//
// Nothing from the past runs; RestoreWith can change that. Due times between the backup and now are
// recorded as missed, with ReasonRestore. Executions that were unfinished in the backup end as lost, with
// ReasonRestore, whatever the job's Delivery: most of them probably continued after the backup was taken.
//
// Triggers whose time is still to come (TriggerRequest.At) are kept, with payload and key. Those whose
// time has passed are recorded as missed, with ReasonRestore. An execution whose Sleep has not ended yet is
// kept, too, unless it is for one node (Placement.EveryNode).
//
// From now on, every job follows its schedule. A fixed delay (After) and SucceedWithin count from
// now, and paused jobs stay paused. A Trigger with a key from before the backup returns its first
// execution. NodeStatus.Restored has the time of the backup.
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
	return s.RestoreWith(ctx, r, RestoreOptions{})
}

// RestoreOptions say what becomes of the work in a backup. The zero value runs nothing from the past, as
// Restore does.
type RestoreOptions struct {
	// CarryOn treats the time since the backup as an outage. Queued executions and timed triggers run,
	// attempts that were running are repeated as after a crash, and Job.Misfire decides about the due
	// times in between. So work that finished after the backup can run again.
	//
	// Jobs with AtMostOnce are restored as without CarryOn, because all that was unfinished or has become
	// due may have run. Nor do they follow (Job.Follow) an execution that may be a repetition.
	// Executions that only one node may run (Placement.EveryNode) end, unless a member
	// has that node's name.
	CarryOn bool
	// Hold restores every job paused, as PauseOptions.HoldAll does, so that nothing of the backup starts
	// before Resume or ResumeAll. Set it for a copy of production, or to look at a restore before it goes on.
	//
	// The pause has no end, also for a job that was paused until a time. Its note names the restore; a job
	// that was paused in the backup keeps its own, with the former end. Edits and restarts do not end the pause.
	// A job that the backup does not have is not paused when your program creates it.
	//
	// As in any pause, triggers wait, and due times are skipped. With CarryOn, that includes the due times
	// since the backup. Backfill runs them.
	Hold bool
}

// needs returns the feature level that a restore needs, whatever the backup contains.
func (o RestoreOptions) needs() commit.Need {
	switch {
	case o.CarryOn:
		return commit.Need{Level: raftfsm.Level5, Field: "RestoreOptions.CarryOn"}
	case o.Hold:
		return commit.Need{Level: raftfsm.Level5, Field: "RestoreOptions.Hold"}
	}
	return commit.Need{Level: raftfsm.Level2, Field: "Restore"}
}

// RestoreWith is Restore with options.
func (s *Scheduler) RestoreWith(ctx context.Context, r io.Reader, options RestoreOptions) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if !s.restoring.TryLock() {
		return fmt.Errorf("%w: Restore runs already", ErrConflict)
	}
	defer s.restoring.Unlock()
	if err := s.commits.AwaitMembers(ctx, options.needs()); err != nil {
		return err
	}
	if err := s.requireEmpty(ctx); err != nil {
		return err
	}
	sender, err := s.newLoader(options)
	if err != nil {
		return err
	}
	backup, err := s.prepareBackup(ctx, r, options)
	if err != nil {
		return err
	}
	return errors.Join(sender.load(ctx, backup), s.dropScratch(backup.scratch))
}

// preparedBackup is a backup that was checked and brought up to the present. Nothing has changed yet.
type preparedBackup struct {
	scratch *store.Store // has the state, until dropScratch
	head    *store.Backup
	needs   commit.Need
	settled raftfsm.Settled
	restore *store.Restored // what the state will say about its restore
	stopped time.Time       // of the clean stop whose last backup this is; zero if that is not known
}

// prepareBackup reads a backup into a temporary store, and brings it up to the present.
func (s *Scheduler) prepareBackup(ctx context.Context, r io.Reader, options RestoreOptions) (*preparedBackup, error) {
	scratch, err := s.openScratch()
	if err != nil {
		return nil, err
	}
	b := &preparedBackup{scratch: scratch, needs: options.needs()}
	if err = b.read(ctx, r); err == nil {
		err = s.settle(ctx, b, options)
	}
	if err != nil {
		return nil, errors.Join(err, s.dropScratch(scratch))
	}
	return b, nil
}

// read reads and checks the whole backup.
func (b *preparedBackup) read(ctx context.Context, r io.Reader) (err error) {
	in := bufio.NewReaderSize(contextReader{ctx, r}, backupBuffer)
	if b.head, err = store.ReadBackup(in); err == nil {
		err = b.scratch.Restore(in)
	}
	if err != nil {
		// An ended context cuts the backup off, which must not read as damage.
		return translate(fmt.Errorf("restore: nothing was changed: %w", cmp.Or(ctx.Err(), err)))
	}
	applied := b.scratch.Applied()
	if applied.GetLevel() > b.needs.Level {
		b.needs = commit.Need{Level: applied.GetLevel(), Field: "Restore"}
	}
	return nil
}

// settle decides what becomes of the unfinished executions in a backup, and of the due times since.
func (s *Scheduler) settle(ctx context.Context, b *preparedBackup, options RestoreOptions) (err error) {
	if err := s.awaitBackupLevel(ctx, b.needs); err != nil {
		return err
	}
	if err := raiseScratchLevel(b.scratch, max(s.node.Level(), b.needs.Level)); err != nil {
		return translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	now := s.now()
	floor := aboveEarlierFloors(tokenFloor(b.scratch.Applied().GetSequence(), time.Unix(0, b.head.At), now))
	b.settled, err = raftfsm.PrepareRestore(ctx, b.scratch, raftfsm.Preparation{
		Now: now.UnixNano(), DueSinceBackup: s.missedSinceBackup(b.scratch, now),
		CarryOn: options.CarryOn, IsMember: s.isMember, Hold: options.Hold,
		TimeText: func(at int64) string { return timeFrom(at).Format(time.RFC3339) },
	})
	if err != nil {
		return translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	b.restore = &store.Restored{
		At: now.UnixNano(), BackupAt: b.head.At, Held: options.Hold,
		Sequence: max(floor, b.scratch.Applied().GetSequence()+1), // the preparation takes numbers, too
		Missed:   b.settled.Missed, Lost: uint64(b.settled.Lost), KnownLevel: raftfsm.KnownLevelNow(b.head),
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
func (s *Scheduler) isMember(node string) bool {
	if s.options.Cluster == nil {
		return node == s.options.Node
	}
	_, member := s.node.HasVoteByMember()[node]
	return member
}

// awaitBackupLevel fails if this program, or another member of the cluster, is too old for the feature
// level that a backup needs.
func (s *Scheduler) awaitBackupLevel(ctx context.Context, n commit.Need) error {
	if supported := s.node.Knows(); n.Level > supported {
		return fmt.Errorf("%w: the backup is of feature level %d, this program knows %d: upgrade the module "+
			"github.com/chronos-go/chronos", ErrConflict, n.Level, supported)
	}
	return s.commits.AwaitMembers(ctx, n)
}

// requireEmpty returns an error if the scheduler has jobs or history, or if another live node is restoring
// a backup. It first removes the partial data of a restore that has failed.
func (s *Scheduler) requireEmpty(ctx context.Context) error {
	if err := s.Sync(ctx); err != nil {
		return err
	}
	restore, err := s.currentRestore()
	if err != nil {
		return err
	}
	if restore != nil && restore.Node != s.options.Node && s.restorerIsAlive(restore) {
		return s.errRestoring(restore)
	}
	if restore != nil {
		if err := s.unloadRestore(ctx, restore.Id); err != nil {
			return err
		}
	}
	blank := false
	err = s.viewStore(func(r *store.Reader) (err error) {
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

// missedSinceBackup returns a callback for restoring the backup in scratch. For one job, the callback
// computes the span of due times that have passed between the backup and now, and the next due time.
func (s *Scheduler) missedSinceBackup(scratch *store.Store, now time.Time) raftfsm.Passed {
	return func(job string, rec *store.Job, st *store.Schedule) (span *raftfsm.Span, next int64, err error) {
		err = scratch.View(func(r *store.Reader) error {
			span, next, err = s.dueTimes.AfterRestore(r, job, rec, st, now)
			return err
		})
		return span, next, err
	}
}

// scratchDir is the directory that contains a backup while it is read. It is removed afterwards.
func (s *Scheduler) scratchDir() string { return filepath.Join(s.options.Dir, "restore") }

// openScratch opens an empty, temporary store into which a backup is read before it is restored.
func (s *Scheduler) openScratch() (*store.Store, error) {
	options := store.Options{InMemory: s.options.InMemory, Logger: s.log, NoSync: true, SmallCache: true, Temporary: true}
	if !options.InMemory {
		options.Dir, options.Guard = s.scratchDir(), s.node.Store().Guard() // both stores share the guard against a full disk
		if err := errors.Join(os.RemoveAll(options.Dir), os.MkdirAll(options.Dir, 0o700)); err != nil {
			return nil, translate(err)
		}
	}
	scratch, err := store.Open(options)
	if err != nil {
		return nil, errors.Join(translate(err), s.removeScratch())
	}
	return scratch, nil
}

func (s *Scheduler) dropScratch(scratch *store.Store) error {
	return errors.Join(scratch.Close(), s.removeScratch())
}

// removeScratch removes the scratch directory, also one that a process left when it died.
func (s *Scheduler) removeScratch() error {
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
	partBlocks  = 8
	loadTries   = 12 // for each part; each attempt waits as long as any write
)

// loader collects the records of a restored state and commits them in parts.
type loader struct {
	s    *Scheduler
	part *raftfsm.Load
	size int
}

// newLoader returns the loader of a new restore.
func (s *Scheduler) newLoader(options RestoreOptions) (*loader, error) {
	id, err := commit.CommandID()
	return &loader{s: s, part: &raftfsm.Load{Restore: id[:], Node: s.options.Node, Incarnation: s.agent.Incarnation(), CarryOn: options.CarryOn}}, err
}

// load copies a backup to all nodes, by committing its records in parts. After a failure, it removes the
// parts that were committed.
func (l *loader) load(ctx context.Context, b *preparedBackup) error {
	if err := l.s.commits.RaiseLevel(ctx, b.needs); err != nil { // only now: a backup that is refused changes nothing
		return err
	}
	l.part.CarryOn = l.part.CarryOn || b.settled.Sleeping > 0
	err := b.recordRestore()
	if err == nil {
		err = l.addAll(ctx, b.scratch)
	}
	if err == nil {
		l.part.Last, l.part.Sequence = true, b.restore.Sequence
		err = l.send(ctx)
	}
	if err != nil {
		l.abort(ctx)
		return fmt.Errorf("restore: %w", err)
	}
	l.s.logRestore(b)
	return nil
}

// abort removes the parts that were committed, also if ctx has ended.
func (l *loader) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if err := l.s.unloadRestore(ctx, l.part.Restore); err != nil {
		l.s.log.Warn("chronos: what a failed restore has left could not be taken away yet", "error", err)
	}
}

// addAll adds the records of a backup. From feature level 5 on, most of them go in blocks, which is much faster.
func (l *loader) addAll(ctx context.Context, scratch *store.Store) error {
	addRecord := func(key, payload []byte) error { return l.add(ctx, key, payload) }
	level := l.s.node.Level()
	return scratch.View(func(r *store.Reader) error {
		if level < raftfsm.Level5 {
			return r.Loadable(addRecord)
		}
		eachBlock := r.LoadableBlocks
		if level >= raftfsm.Level6 {
			eachBlock = scratch.IndexedBlocks
		}
		if err := l.sendBlocks(ctx, eachBlock); err != nil {
			return err
		}
		return r.LoadableBesideBlocks(addRecord)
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
		return cmp.Or(sendErr, translate(err))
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
	l.part.Blocks, l.size = append(l.part.Blocks, block), l.size+len(block)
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
	id, err := commit.CommandID()
	if err != nil {
		return err
	}
	cmd := &raftfsm.Command{Id: id[:], Body: &raftfsm.Command_Load{Load: l.part}}
	for try := 1; ; try++ {
		res, err := l.s.commits.Propose(ctx, cmd)
		if errors.Is(err, ErrNoLeader) && try < loadTries && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return err
		}
		if err := errs.ResultError(res); errors.Is(err, ErrConflict) && l.part.Part == 0 { // somebody else wrote first
			return fmt.Errorf("%w; until Restore returns, no other node may call Declare, Put or Restore: "+
				"start again, with new directories on all nodes", err)
		} else if err != nil {
			return err
		}
		l.part.Part++
		l.part.Records, l.part.Blocks, l.part.Unpack, l.size = nil, nil, false, 0
		return nil
	}
}

// currentRestore returns the restore that is in progress, nil if there is none.
func (s *Scheduler) currentRestore() (l *store.Loading, err error) {
	err = s.viewStore(func(r *store.Reader) error {
		l, err = r.Loading()
		return err
	})
	return l, translate(err)
}

// restorerIsAlive reports whether the node that runs a restore is still connected with the same session.
func (s *Scheduler) restorerIsAlive(l *store.Loading) (lives bool) {
	err := s.viewStore(func(r *store.Reader) error {
		sess, err := r.Session(l.Node)
		lives = sess != nil && sess.Incarnation == l.Incarnation && !sess.Expired
		return err
	})
	return lives || err != nil // if in doubt, leave its data alone
}

// removeAbortedRestore removes partly restored data if the process that restored it has ended.
func (s *Scheduler) removeAbortedRestore(ctx context.Context) error {
	restore, err := s.currentRestore()
	if err != nil || restore == nil || s.restorerIsAlive(restore) {
		return err
	}
	s.log.Warn("chronos: a restore was given up by its node; what it had brought is taken away", "node", restore.Node)
	return s.unloadRestore(ctx, restore.Id)
}

// unloadRestore aborts the restore with the given ID and removes its data. One command removes only a limited
// number of records, so it repeats the command until the result's Count is 0.
func (s *Scheduler) unloadRestore(ctx context.Context, id []byte) error {
	for {
		res, err := s.commits.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Unload{Unload: &raftfsm.Unload{Restore: id}}})
		if err != nil || res.Count == 0 {
			return err
		}
	}
}

// errRestoring returns the error for a call that has to wait for the end of a restore.
func (s *Scheduler) errRestoring(l *store.Loading) error {
	return fmt.Errorf("%w: node %q restores a backup", ErrConflict, l.Node)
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
