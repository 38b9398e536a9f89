package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

// Measure returns what the files take of the volume. While files come and go, it errs toward less room.
func (d *Directory) Measure() space.Files {
	f := space.Files{Spare: d.Guard.Spare(), Loan: d.Guard.Loan()}
	f.State, f.Copies, f.Buffers = d.State.FileBytes()
	var known bool
	if f.Live, known = d.State.LiveBytes(); !known {
		f.Live = f.State
	}
	f.Log = max(disk.Usage(d.Log.path)-d.Log.reserve.bytes(), 0)
	f.Copies += disk.Usage((&logDraft{dir: d.path}).path())
	f.Buffers += disk.UsageBelow(filepath.Join(d.path, disk.ScratchDir))
	d.snapshots().measure(&f)
	for _, path := range disk.Dispensable(d.path) {
		f.Older += disk.Usage(path)
	}
	pending := d.State.PendingBytes() // a flush may take their space at any moment
	f.Spare = min(f.Spare, d.Guard.Spare()) - pending
	f.Buffers += pending
	if runtime.GOOS == "windows" {
		f.LogAhead = d.Log.bytesAhead()
		f.Spare -= f.LogAhead
		f.Log += f.LogAhead
	}
	footprint := d.State.Footprint()
	f.Memtable = footprint.Memtable
	f.Unmerged = footprint.Unmerged
	if d.Guard.Reserve() > 0 { // the room does not depend on how far the reserves have grown
		f.Spare -= d.Guard.Reserve() - d.Log.reserve.bytes() + footprint.Unallocated
	}
	return f.Within(space.RoomMax)
}

// bytesAhead returns the part of the log's next growth that counts as taken. Bolt doubles a full file, and Windows
// allocates all of that at once. So the log counts as twice what it uses, which rises steadily to the next length.
func (s *LogStore) bytesAhead() int64 {
	if !s.replacing.TryRLock() { // a shorter file takes its place, which Windows refuses while it is open
		return 0
	}
	defer s.replacing.RUnlock()
	file, err := os.Open(s.path)
	if err != nil {
		return 0
	}
	defer file.Close()
	used, err := usedByBolt(file)
	if err != nil {
		return 0
	}
	const largestStep = 1 << 30
	return max(used+min(used, largestStep)-disk.Usage(s.path), 0)
}

// FitReserves sets as much space aside for a full disk as the state needs: to record the attempts that run, to
// stop, and to start again. With whole, it sets aside as much as for a large state.
func (d *Directory) FitReserves(whole bool) {
	if !d.Guard.Grows() || d.Log.reserve == nil || d.State.Displaced() != nil {
		return
	}
	const logStep = 1 << 20
	forState := d.Guard.Reserve()
	forLog := d.Guard.Reserve()
	if live, known := d.State.LiveBytes(); known && !whole && 4*live < d.Guard.Reserve() {
		forState = d.State.Footprint().OnFullDisk
		forLog = leastLogReserve + 4*live/logStep*logStep
	}
	d.Guard.FitReserve(forState)
	if !d.Guard.Full() && d.Log.reserve.resize(forLog) {
		d.Log.reserve.fill()
	}
}

func (d *Directory) snapshots() *snapshotStore { return d.Snapshots.(*snapshotStore) }

// measure adds the snapshots to f. One whose description is damaged counts as a file of another program.
func (s *snapshotStore) measure(f *space.Files) {
	s.listing.RLock()
	defer s.listing.RUnlock()
	names, _ := s.allNames()
	for _, name := range names {
		if strings.HasSuffix(name, snapshotTemp) {
			f.Copies += disk.Usage(filepath.Join(s.dir, name))
		}
	}
	all, _ := s.listAll()
	if len(all) == 0 {
		return
	}
	f.Newest = disk.Usage(s.contentPath(all[0]))
	f.Emptied = s.isEmpty(all[0])
	for _, m := range all[1:] {
		f.Older += disk.Usage(s.contentPath(m))
	}
}

func (s *snapshotStore) contentPath(m *raft.SnapshotMeta) string {
	return filepath.Join(s.dir, m.ID, snapshotContent)
}

// DropOlderSnapshots removes all snapshots but the newest, and the dispensable quarantines.
func (d *Directory) DropOlderSnapshots() error {
	if err := d.State.Displaced(); err != nil {
		return err
	}
	return d.snapshots().dropOlder()
}

var errNewestUnusable = errors.New("the newest snapshot cannot be used")

// dropOlder removes all snapshots but the newest, unless Raft would use another. The dispensable quarantines go first.
func (s *snapshotStore) dropOlder() error {
	if err := disk.RemoveDispensable(filepath.Dir(s.dir)); err != nil {
		return err
	}
	all, err := s.listAll()
	if err != nil || len(all) < 2 {
		return err
	}
	usable, err := s.List()
	if err != nil {
		return err
	}
	if len(usable) == 0 || usable[0].ID != all[0].ID {
		return errNewestUnusable
	}
	return s.keepNewest(1)
}

// MakeRoom returns an error unless so many bytes can be written. It removes the older snapshots if space is short.
func (d *Directory) MakeRoom(bytes int64) error {
	if err := d.State.Displaced(); err != nil {
		return err
	}
	return d.snapshots().makeRoom(bytes)
}

func (s *snapshotStore) makeRoom(bytes int64) error {
	if s.guard == nil {
		return nil
	}
	margin := 2 * s.guard.Reserve() // for what the log and the state write meanwhile
	if s.guard.Spare() < bytes+margin {
		_ = s.dropOlder() // CheckRoom says whether that matters
	}
	return s.guard.CheckRoom(bytes)
}

// roomStep is how many bytes of a snapshot are written between two checks of the free space.
const roomStep = 1 << 20

// Write adds to a snapshot, which this node takes or its leader sends. It fails before it would fill the disk.
func (s *snapshotSink) Write(p []byte) (int, error) {
	size := int64(len(p))
	if size > s.allowed {
		s.allowed = max(size, roomStep)
		if err := s.store.makeRoom(s.allowed); err != nil {
			s.allowed = 0
			return 0, err
		}
	}
	s.allowed -= size
	return s.SnapshotSink.Write(p)
}

// ResentEntries is how many entries a leader may send a second time. A follower must still have the one before.
const ResentEntries = 32

// freeSpace removes what a start can do without, if the disk has no room for another snapshot: the copies that a
// killed process was writing, the older snapshot, and the log up to the newest. It leaves damage to the later steps.
func (r *recovery) freeSpace() {
	snapshots := disk.OwnUsage(r.cfg.Dir, snapshotDir)
	spare := r.guard.Spare()
	filledByOthers := spare+r.guard.Loan()+disk.OwnUsage(r.cfg.Dir, ".") < 0
	if spare >= snapshots/snapshotsKept || filledByOthers {
		return
	}
	_ = disk.Remove((&logDraft{dir: r.cfg.Dir}).path())
	_ = disk.RemoveScratch(r.cfg.Dir)
	if err := errors.Join(store.RemoveUnusedCopies(r.cfg.Dir), r.keepOnlyNewestSnapshot()); err != nil {
		r.log.Warn("chronos: cannot free disk space; retrying", "path", r.cfg.Dir, "error", err,
			"advice", "enlarge the volume, or free space; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk")
	}
}

// keepOnlyNewestSnapshot removes the older snapshot and its part of the log, if the newest one and the log after it
// are intact.
func (r *recovery) keepOnlyNewestSnapshot() (err error) {
	look := newRecovery(r.cfg) // r inspects the files as they are afterwards
	defer func() { err = errors.Join(err, look.closeLog()) }()
	if _, err := openSnapshots(r.cfg.Dir, r.log, r.cfg.RaftLogger); err != nil { // removes the unfinished ones
		return err
	}
	// This write may need space, too. But no snapshot may go before the log is known to continue the newest.
	if err := look.dropUnfinishedWrite(); err != nil {
		return err
	}
	if err := look.findStrays(); err != nil || look.survey.isCopy || len(look.straySnapshots) > 0 {
		return err
	}
	for _, step := range []func() error{look.openAndIdentifyLog, look.readSnapshots, look.noteLogContents} {
		if err := step(); err != nil {
			return err
		}
	}
	e := &look.evidence
	newest := e.newestSnapshotIndex()
	if e.noUsableLog || newest == 0 || !e.logHasEverythingAfter(newest) {
		return nil
	}
	upTo := max(min(newest, e.log.last), ResentEntries+1) - ResentEntries - 1
	if len(e.snapshots) == 1 && upTo < e.log.first {
		return nil
	}
	if err := e.snapshots[0].verify(); err != nil {
		return err
	}
	if err := look.snaps.dropOlder(); err != nil {
		return err
	}
	// Nothing writes through a memory map yet, so the copy may use all that is free.
	w := &logRewrite{
		log: look.logs, draft: &logDraft{dir: r.cfg.Dir}, copied: max(upTo+1, e.log.intactFrom) - 1,
		mayWrite: func() error { return nil },
		replace:  func(_ string, rename func() error) error { return rename() },
	}
	defer func() { _ = disk.Remove(w.draft.path()) }()
	return w.run(context.Background())
}
