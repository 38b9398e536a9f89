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
// moment, and may be torn or missing. The copy starts from the newest state or snapshot that is sound and no stray, and
// the entries that follow that without a gap. A kill at any step leaves a copy that leads to the same state.
type liveCopy struct {
	r *recovery
	*survey

	base        Position  // of the newest sound state or snapshot; zero if there is none
	baseTime    time.Time // of its last change
	baseHasJobs bool
	torn        []string // the snapshots and the state that are of no use
	strayState  []string // the state, if it is a stray
	isMixed     bool     // the state is sound and of another log, which a torn copy does not explain
}

const (
	reasonCopy = "the directory was copied while its program ran"
	remedyCopy = "If the copy was put over other files, put it into an empty directory. Otherwise use another copy, or move the directory away to begin with an empty one"
)

// repairCopy turns a live copy into a directory that a crash could have left.
func (r *recovery) repairCopy() error {
	if !r.survey.isCopy {
		return nil
	}
	c := &liveCopy{r: r, survey: &r.survey}
	for _, step := range []func() error{c.chooseSnapshot, c.chooseState} {
		if err := step(); err != nil || c.isMixed {
			return err
		}
	}
	r.isRepairedCopy = true
	return diskError(c.replaceLog())
}

// isWhole reports whether the base and the entries after it have all that was acknowledged before the copy began.
func (c *liveCopy) isWhole() bool {
	_, last := c.salvage.around(c.base)
	isConfirmed := c.base.Index <= max(c.last, c.state.Flushed) // a base that is later still could be a stray
	return c.hasTree && isConfirmed && last >= max(c.last, c.mustReach, 1)
}

// chooseSnapshot makes the newest sound snapshot the base.
func (c *liveCopy) chooseSnapshot() error {
	snaps, err := openSnapshots(c.r.cfg.Dir, c.r.log, c.r.cfg.RaftLogger)
	if err != nil {
		return err
	}
	snaps.hidden = c.r.straySnapshots
	names, errNames := snaps.allNames()
	described, errList := snaps.listAll()
	if err := errors.Join(errNames, errList); err != nil {
		return err
	}
	for _, m := range slices.Backward(described) {
		err := snaps.verify(m.ID)
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		if err != nil {
			continue
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == m.ID })
		c.base = Position{Term: m.Term, Index: m.Index}
		c.baseTime = takenAt(m)
		c.baseHasJobs = true // a node renews its snapshot by age only if it has a job
	}
	for _, name := range names {
		c.torn = append(c.torn, filepath.Join(snapshotDir, name))
	}
	return nil
}

// chooseState makes the state the base, if it is sound and as new. Nothing shows whether each of Badger's logs belongs
// to it, so a state that may have replayed a stray one is used only if the copy is not whole without it.
func (c *liveCopy) chooseState() (err error) {
	if c.state.Logs > 1 && c.isWhole() {
		c.strayState = []string{disk.StateDir}
		return nil
	}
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
	end := fileEnd{Position: Position{Term: applied.GetTerm(), Index: applied.GetIndex()}}
	c.salvage.each(end.note)
	switch {
	case end.Index > 0 && state.LogID() != c.logID:
		c.isMixed = true
	case c.judgeState(&end) == stray:
		c.strayState = []string{disk.StateDir}
	case end.Index < c.base.Index, end.Index > c.state.Flushed && c.isWhole():
		c.torn = append(c.torn, disk.StateDir)
	default:
		c.base = end.Position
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

// replaceLog makes a new raft.db of the entries that continue the base. Bolt never gets the old file: a tree that has pages
// of different moments can pass all checks, and still make a later write panic.
func (c *liveCopy) replaceLog() error {
	if err := c.r.guard.Check(); err != nil {
		return err
	}
	old, err := os.Open(filepath.Join(c.r.cfg.Dir, logName))
	if err != nil {
		return err
	}
	defer old.Close()
	found := c.salvage
	found.file = old
	first, last := found.around(c.base)
	isWhole := c.isWhole()
	if !isWhole && !c.baseHasJobs && !putsJob(found, first, last) {
		return c.r.explainRefusal(&DamageError{Path: c.r.cfg.Dir, Reason: reasonCopy + ", and no sound part of it has a job", Remedy: remedyCopy})
	}
	draft := &logDraft{
		dir: c.r.cfg.Dir, logID: c.logID, nodeID: c.nodeID, term: max(c.base.Term, found.entries[last].term),
		fill: func(to *LogStore) error { return found.copyTo(to, first, last) },
	}
	if err := draft.write(); err != nil {
		return err
	}
	if err := c.r.crashPointForTests("log salvaged"); err != nil {
		return err
	}
	if err := errors.Join(c.r.setAsideStraySnapshots(), c.r.setAside(c.strayState)); err != nil {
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

// putsJob reports whether one of the entries from first to last stores a job.
func putsJob(log *tornLog, first, last uint64) bool {
	stores := func(c *command.Command) bool { return c.GetPut() != nil || c.GetLoad() != nil }
	var expander command.Expander
	for index := first; index <= last; index++ {
		l, err := log.read(index)
		if err != nil || l.Type != raft.LogCommand {
			continue
		}
		data, _ := expander.Expand(l.Data) // Decode refuses what it cannot expand
		if batch, err := command.Decode(data); err == nil && slices.ContainsFunc(batch.Commands, stores) {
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
