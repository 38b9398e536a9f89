package storage

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
)

// On a nearly full disk, the newest snapshot may have only its header: see space.EmptyNewest and space.DropLog.

func (s *snapshotStore) headerSize(m *raft.SnapshotMeta) int64 {
	return int64(len(newHeader(s.logID, m).encode()))
}

var errSnapshotNeeded = errors.New("the state has not reached the newest snapshot")

// EmptyNewestSnapshot frees the content of the newest snapshot, after it has verified the state. The header stays,
// because it says where the log begins and who the members are. To a start after a kill, that is a damaged snapshot,
// which it does not need while the state is intact.
func (d *Directory) EmptyNewestSnapshot(ctx context.Context) error {
	s := d.snapshots()
	all, err := s.List()
	if err != nil || len(all) == 0 {
		return err
	}
	newest := all[0]
	if d.Log.hasCommand(d.State.Index()+1, newest.Index) { // the leader has just sent it
		return errSnapshotNeeded
	}
	if err := errors.Join(d.State.Verify(ctx), d.State.Displaced()); err != nil {
		return err
	}
	return os.Truncate(s.contentPath(newest), s.headerSize(newest))
}

var errEmptySnapshot = errors.New("the disk had no room for the content of this snapshot")

// isEmpty reports whether a snapshot lacks its content.
func (s *snapshotStore) isEmpty(m *raft.SnapshotMeta) bool {
	info, err := os.Stat(s.contentPath(m))
	return m.Size == s.headerSize(m) || (err == nil && info.Size() < m.Size)
}

// invalidateIfEmpty makes the checksum of a snapshot fail if it was written without content. Directories of formats 1
// to 9 may have such a snapshot, which would pass as intact otherwise.
func (s *snapshotStore) invalidateIfEmpty(m *raft.SnapshotMeta) error {
	if m.Size != s.headerSize(m) {
		return nil
	}
	return os.Truncate(s.contentPath(m), m.Size+1)
}

// replaceEmptySnapshot gives a starting member a whole snapshot, if there is room. Raft takes none before it has
// committed an entry, which may need a member that waits for this snapshot.
func (r *recovery) replaceEmptySnapshot() error {
	if r.cfg.Cluster == nil || r.logs == nil {
		return nil
	}
	list, err := r.snaps.List()
	if err != nil || len(list) == 0 || !r.snaps.isEmpty(list[0]) {
		return err
	}
	empty := list[0]
	applied := r.state.Applied()
	if r.plan.restore || r.logs.hasCommand(applied.GetIndex()+1, empty.Index) { // the state is being rebuilt
		return nil
	}
	index := max(applied.GetIndex(), empty.Index)
	r.snaps.guard = r.guard
	time.Sleep(2 * time.Millisecond) // so that the snapshot gets another name, which has the time in milliseconds
	err = r.writeSnapshot(index, max(applied.GetTerm(), empty.Term), r.membersAt(index, empty))
	if errors.Is(err, disk.ErrNoRoom) {
		return nil
	}
	return err
}

// membersAt returns the list of members at a log entry, which is not before a snapshot.
func (r *recovery) membersAt(index uint64, snapshot *raft.SnapshotMeta) raft.Configuration {
	conf := snapshot.Configuration
	for _, l := range r.contents.members {
		next := raft.DecodeConfiguration(l.Data)
		if l.Index > snapshot.Index && l.Index <= index && !isEarlierEpoch(EpochOf(next), EpochOf(conf)) {
			conf = next
		}
	}
	return conf
}
