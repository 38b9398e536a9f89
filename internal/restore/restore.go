package restore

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

// needs returns the feature level that a restore needs, whatever the backup contains.
func (o Options) needs() commit.Need {
	switch {
	case o.CarryOn:
		return commit.Need{Level: raftfsm.Level5, Field: "RestoreOptions.CarryOn"}
	case o.Hold:
		return commit.Need{Level: raftfsm.Level5, Field: "RestoreOptions.Hold"}
	}
	return commit.Need{Level: raftfsm.Level2, Field: "Restore"}
}

// From is Restore with options.
func (s *Restorer) From(ctx context.Context, r io.Reader, options Options) error {
	if err := s.Commits.Begin(ctx); err != nil {
		return err
	}
	if !s.restoring.TryLock() {
		return fmt.Errorf("%w: Restore runs already", errs.ErrConflict)
	}
	defer s.restoring.Unlock()
	if err := s.Commits.AwaitMembers(ctx, options.needs()); err != nil {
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
func (s *Restorer) prepareBackup(ctx context.Context, r io.Reader, options Options) (*preparedBackup, error) {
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
		return errs.Translate(fmt.Errorf("restore: nothing was changed: %w", cmp.Or(ctx.Err(), err)))
	}
	applied := b.scratch.Applied()
	if applied.GetLevel() > b.needs.Level {
		b.needs = commit.Need{Level: applied.GetLevel(), Field: "Restore"}
	}
	return nil
}

// settle decides what becomes of the unfinished executions in a backup, and of the due times since.
func (s *Restorer) settle(ctx context.Context, b *preparedBackup, options Options) (err error) {
	if err := s.awaitBackupLevel(ctx, b.needs); err != nil {
		return err
	}
	if err := raiseScratchLevel(b.scratch, max(s.Commits.Node().Level(), b.needs.Level)); err != nil {
		return errs.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
	}
	now := s.Commits.Now()
	floor := aboveEarlierFloors(tokenFloor(b.scratch.Applied().GetSequence(), time.Unix(0, b.head.At), now))
	b.settled, err = raftfsm.PrepareRestore(ctx, b.scratch, raftfsm.Preparation{
		Now: now.UnixNano(), DueSinceBackup: s.missedSinceBackup(b.scratch, now),
		CarryOn: options.CarryOn, IsMember: s.isMember, Hold: options.Hold,
		TimeText: func(at int64) string { return timeFrom(at).Format(time.RFC3339) },
	})
	if err != nil {
		return errs.Translate(fmt.Errorf("restore: nothing was changed: %w", err))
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
func (s *Restorer) isMember(node string) bool {
	if !s.Commits.Clustered {
		return node == s.Node
	}
	_, member := s.Commits.Node().HasVoteByMember()[node]
	return member
}

// awaitBackupLevel fails if this program, or another member of the cluster, is too old for the feature
// level that a backup needs.
func (s *Restorer) awaitBackupLevel(ctx context.Context, n commit.Need) error {
	if supported := s.Commits.Node().Knows(); n.Level > supported {
		return fmt.Errorf("%w: the backup is of feature level %d, this program knows %d: upgrade the module "+
			"github.com/chronos-go/chronos", errs.ErrConflict, n.Level, supported)
	}
	return s.Commits.AwaitMembers(ctx, n)
}

// requireEmpty returns an error if the scheduler has jobs or history, or if another live node is restoring
// a backup. It first removes the partial data of a restore that has failed.
func (s *Restorer) requireEmpty(ctx context.Context) error {
	if err := s.Commits.Sync(ctx); err != nil {
		return err
	}
	restore, err := s.currentRestore()
	if err != nil {
		return err
	}
	if restore != nil && restore.Node != s.Node && s.restorerIsAlive(restore) {
		return s.InProgress(restore)
	}
	if restore != nil {
		if err := s.unloadRestore(ctx, restore.Id); err != nil {
			return err
		}
	}
	blank := false
	err = s.Commits.Node().Store().View(func(r *store.Reader) (err error) {
		blank, err = r.Blank()
		return err
	})
	if err != nil {
		return errs.Translate(err)
	}
	if !blank {
		return fmt.Errorf("%w: this scheduler has jobs or a ledger already; call Restore on a new directory (in a cluster: "+
			"new directories on all nodes), before Declare or Put", errs.ErrConflict)
	}
	return nil
}

// missedSinceBackup returns a callback for restoring the backup in scratch. For one job, the callback
// computes the span of due times that have passed between the backup and now, and the next due time.
func (s *Restorer) missedSinceBackup(scratch *store.Store, now time.Time) raftfsm.Passed {
	return func(job string, rec *store.Job, st *store.Schedule) (span *raftfsm.Span, next int64, err error) {
		err = scratch.View(func(r *store.Reader) error {
			span, next, err = s.DueTimes.AfterRestore(r, job, rec, st, now)
			return err
		})
		return span, next, err
	}
}

// scratchDir is the directory that contains a backup while it is read. It is removed afterwards.
func (s *Restorer) scratchDir() string { return filepath.Join(s.Dir, "restore") }

// openScratch opens an empty, temporary store into which a backup is read before it is restored.
func (s *Restorer) openScratch() (*store.Store, error) {
	options := store.Options{InMemory: s.InMemory, Logger: s.Logger, NoSync: true, SmallCache: true, Temporary: true}
	if !options.InMemory {
		options.Dir, options.Guard = s.scratchDir(), s.Commits.Node().Store().Guard() // both stores share the guard against a full disk
		if err := errors.Join(os.RemoveAll(options.Dir), os.MkdirAll(options.Dir, 0o700)); err != nil {
			return nil, errs.Translate(err)
		}
	}
	scratch, err := store.Open(options)
	if err != nil {
		return nil, errors.Join(errs.Translate(err), s.RemoveScratch())
	}
	return scratch, nil
}

func (s *Restorer) dropScratch(scratch *store.Store) error {
	return errors.Join(scratch.Close(), s.RemoveScratch())
}

// RemoveScratch removes the scratch directory, also one that a process left when it died.
func (s *Restorer) RemoveScratch() error {
	if s.InMemory {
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
	s    *Restorer
	part *raftfsm.Load
	size int
}

// newLoader returns the loader of a new restore.
func (s *Restorer) newLoader(options Options) (*loader, error) {
	id, err := commit.CommandID()
	return &loader{s: s, part: &raftfsm.Load{Restore: id[:], Node: s.Node, Incarnation: s.Agent.Incarnation(), CarryOn: options.CarryOn}}, err
}

// load copies a backup to all nodes, by committing its records in parts. After a failure, it removes the
// parts that were committed.
func (l *loader) load(ctx context.Context, b *preparedBackup) error {
	if err := l.s.Commits.RaiseLevel(ctx, b.needs); err != nil { // only now: a backup that is refused changes nothing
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
		l.s.Logger.Warn("chronos: what a failed restore has left could not be taken away yet", "error", err)
	}
}

// addAll adds the records of a backup. From feature level 5 on, most of them go in blocks, which is much faster.
func (l *loader) addAll(ctx context.Context, scratch *store.Store) error {
	addRecord := func(key, payload []byte) error { return l.add(ctx, key, payload) }
	level := l.s.Commits.Node().Level()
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
		res, err := l.s.Commits.Propose(ctx, cmd)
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
		l.part.Records, l.part.Blocks, l.part.Unpack, l.size = nil, nil, false, 0
		return nil
	}
}

// currentRestore returns the restore that is in progress, nil if there is none.
func (s *Restorer) currentRestore() (l *store.Loading, err error) {
	err = s.Commits.Node().Store().View(func(r *store.Reader) error {
		l, err = r.Loading()
		return err
	})
	return l, errs.Translate(err)
}

// restorerIsAlive reports whether the node that runs a restore is still connected with the same session.
func (s *Restorer) restorerIsAlive(l *store.Loading) (lives bool) {
	err := s.Commits.Node().Store().View(func(r *store.Reader) error {
		sess, err := r.Session(l.Node)
		lives = sess != nil && sess.Incarnation == l.Incarnation && !sess.Expired
		return err
	})
	return lives || err != nil // if in doubt, leave its data alone
}

// RemoveAborted removes partly restored data if the process that restored it has ended.
func (s *Restorer) RemoveAborted(ctx context.Context) error {
	restore, err := s.currentRestore()
	if err != nil || restore == nil || s.restorerIsAlive(restore) {
		return err
	}
	s.Logger.Warn("chronos: a restore was given up by its node; what it had brought is taken away", "node", restore.Node)
	return s.unloadRestore(ctx, restore.Id)
}

// unloadRestore aborts the restore with the given ID and removes its data. One command removes only a limited
// number of records, so it repeats the command until the result's Count is 0.
func (s *Restorer) unloadRestore(ctx context.Context, id []byte) error {
	for {
		res, err := s.Commits.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Unload{Unload: &raftfsm.Unload{Restore: id}}})
		if err != nil || res.Count == 0 {
			return err
		}
	}
}

// InProgress returns the error for a call that has to wait for the end of a restore.
func (s *Restorer) InProgress(l *store.Loading) error {
	return fmt.Errorf("%w: node %q restores a backup", errs.ErrConflict, l.Node)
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
