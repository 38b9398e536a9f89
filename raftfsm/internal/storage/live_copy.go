package storage

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// liveCopy is a directory that was copied file by file while a single process wrote to it. Each file is of another
// moment, and may be torn or missing. The copy starts from the newest state or snapshot that is sound, and the entries
// that follow that without a gap. A kill at any step leaves a copy that leads to the same state.
type liveCopy struct {
	r        *recovery
	original disk.Running

	base        Position  // of the newest sound state or snapshot; zero if there is none
	baseTime    time.Time // of its last change
	baseHasJobs bool
	torn        []string   // the snapshots and the state that are of no use
	log         *logExtent // nil unless the tree of raft.db is sound
	mustReach   uint64     // a log that ends earlier may lack what was acknowledged before the copy began
	isMixed     bool       // a sound file is of another log or of a cluster, which no tear explains
}

const (
	reasonCopy = "the directory was copied while its program ran"
	remedyCopy = "Use another copy, or move the directory away to begin with an empty one"
)

// mendCopy turns a live copy into a directory that a crash could have left.
func (r *recovery) mendCopy() error {
	original, isCopy := disk.CopiedFrom(r.cfg.Dir)
	if !isCopy || r.cfg.AcceptLostWrites {
		return nil
	}
	c := &liveCopy{r: r, original: original}
	c.isMixed = hasGrown(r.cfg.Dir) && !original.Grown // an older release leaves the mark when it forms a cluster
	for _, step := range []func() error{c.readLog, c.readSnapshots, c.readState} {
		if err := step(); err != nil || c.isMixed {
			return err
		}
	}
	r.isCopy = true
	return diskError(c.replaceLog())
}

// readLog reads the tree of raft.db. Bolt never gets that file: a tree that has pages of different moments can pass all
// checks, and still make a later write panic.
func (c *liveCopy) readLog() error {
	path := filepath.Join(c.r.cfg.Dir, logName)
	contents, err := readLog(path)
	if errors.Is(err, store.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	c.log = &contents.extent
	w, err := newWatermark(c.r.cfg.Dir, c.original.LogID, c.original.Node)
	if err != nil {
		return err
	}
	defer w.close()
	txID, err := newestTransaction(w.raftDB)
	c.mustReach = w.lastEntryAtMost(txID)
	return err
}

func (c *liveCopy) noteLogID(id string) { c.isMixed = c.isMixed || id != c.original.LogID }

func (c *liveCopy) readSnapshots() error {
	snaps, err := openSnapshots(c.r.cfg.Dir, c.r.log, c.r.cfg.RaftLogger)
	if err != nil {
		return err
	}
	names, errNames := snaps.allNames()
	described, errList := snaps.listAll()
	if err := errors.Join(errNames, errList); err != nil {
		return err
	}
	for _, m := range slices.Backward(described) {
		logID, err := snaps.logIDOf(m)
		if err == nil {
			err = snaps.verify(m.ID)
		}
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		if err != nil {
			continue
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == m.ID })
		c.noteLogID(logID)
		c.base = Position{Term: m.Term, Index: m.Index}
		c.baseTime = takenAt(m)
		c.baseHasJobs = true // a node takes none for its age before it has a job
	}
	for _, name := range names {
		c.torn = append(c.torn, filepath.Join(snapshotDir, name))
	}
	return nil
}

func (c *liveCopy) readState() (err error) {
	state, err := store.Open(store.Options{Dir: c.r.cfg.Dir, Logger: c.r.log, Guard: c.r.guard, Copied: true})
	if errors.Is(err, store.ErrCorrupt) {
		c.torn = append(c.torn, disk.StateDir)
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	applied := state.Applied()
	if applied.GetIndex() > 0 {
		c.noteLogID(state.LogID())
	}
	if applied.GetIndex() < c.base.Index {
		c.torn = append(c.torn, disk.StateDir)
	} else {
		c.base = Position{Term: applied.GetTerm(), Index: applied.GetIndex()}
		c.baseTime = time.Unix(0, applied.GetLogTime())
		c.baseHasJobs = c.baseHasJobs || HasJobs(state)
	}
	return nil
}

// HasJobs reports whether a state has a job.
func HasJobs(state *store.Store) (found bool) {
	_ = state.View(func(r *store.Reader) error { // the store reports a state that cannot be read
		return r.Jobs("", func(string, func() (*store.Job, error)) (bool, error) {
			found = true
			return false, nil
		})
	})
	return found
}

// dropTorn moves the torn files away, if the others have all that was acknowledged before the copy began.
func (c *liveCopy) dropTorn() error { return disk.Discard(c.r.cfg.Dir, c.torn, reasonCopy) }

// replaceLog makes a new raft.db of the entries that continue the base.
func (c *liveCopy) replaceLog() error {
	if err := c.r.guard.Check(); err != nil {
		return err
	}
	old, err := os.OpenFile(filepath.Join(c.r.cfg.Dir, logName), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return err
	}
	defer old.Close()
	info, err := old.Stat()
	if err != nil {
		return err
	}
	found, err := readTornLog(old, info.Size(), checksumsInTree(old.Name()))
	if err != nil {
		return err
	}
	first, last := found.around(c.base)
	isWhole := c.log != nil && last >= max(c.log.last, c.mustReach, 1) && !c.hasLaterSnapshot(found)
	if !isWhole && !c.baseHasJobs && !putsJob(found, first, last) {
		return &DamageError{Path: c.r.cfg.Dir, Reason: reasonCopy + ", and no sound part of it has a job", Remedy: remedyCopy}
	}
	if isWhole { // later entries are only in free pages, and nobody misses them
		last = max(c.log.last, c.mustReach, c.base.Index)
	}
	draft := &logDraft{
		dir: c.r.cfg.Dir, logID: c.original.LogID, nodeID: c.original.Node, term: max(c.base.Term, found.entries[last].term),
		fill: func(to *LogStore) error { return found.copyTo(to, first, last) },
	}
	if err := draft.write(); err != nil {
		return err
	}
	if err := c.r.crashPointForTests("log salvaged"); err != nil {
		return err
	}
	if isWhole {
		err = c.dropTorn()
	} else {
		err = c.keepTorn(old, cmp.Or(found.writtenAt(last), c.baseTime))
	}
	if err := errors.Join(err, old.Close(), c.r.crashPointForTests("torn files moved")); err != nil { // Windows cannot replace an open file
		return err
	}
	return draft.rename()
}

// hasLaterSnapshot reports whether the base is a snapshot from long after the end of a sound log. A copy that is put over
// its original finds such snapshots there.
func (c *liveCopy) hasLaterSnapshot(found *tornLog) bool {
	return c.base.Index > c.log.last && slices.Contains(c.torn, disk.StateDir) && c.baseTime.Sub(found.writtenAt(c.log.last)) > 10*time.Minute
}

// putsJob reports whether one of the entries from first to last stores a job.
func putsJob(log *tornLog, first, last uint64) bool {
	stores := func(c *command.Command) bool { return c.GetPut() != nil || c.GetLoad() != nil }
	for index := first; index <= last; index++ {
		l, err := log.read(index)
		if err != nil || l.Type != raft.LogCommand {
			continue
		}
		if batch, err := command.Decode(l.Data); err == nil && slices.ContainsFunc(batch.Commands, stores) {
			return true
		}
	}
	return false
}

// keepTorn moves the torn files to quarantine, and notes the time up to which the others have all changes. It copies
// raft.db, which a start after a kill needs again.
func (c *liveCopy) keepTorn(log io.Reader, stateOf time.Time) error {
	to, err := disk.Quarantine(c.r.cfg.Dir, c.torn, reasonCopy+", which has torn these files")
	if err != nil {
		return err
	}
	kept, err := os.OpenFile(filepath.Join(to, logName), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(kept, log)
	if err := errors.Join(err, kept.Sync(), kept.Close()); err != nil {
		return err
	}
	c.r.log.Warn("chronos: the copy of a running directory is torn; starting from its newest sound state", "moved_to", to,
		"advice", "repeat the program's calls since "+stateOf.UTC().Format(time.RFC3339))
	return TornCopy{StateOf: stateOf.UTC(), StartedAt: time.Now().UTC(), Path: to}.write()
}
