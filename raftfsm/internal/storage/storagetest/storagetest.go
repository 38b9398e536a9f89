// Package storagetest gives tests the files of a node, and writes them as a node would, without a running Raft.
package storagetest

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// Name is the name of the node.
const Name = "node"

const floor = 64 << 20

// Files is an open directory on a simulated volume, on which only the log and the snapshots take space.
type Files struct {
	*storage.Directory
	// Writing has an element while Commit changes the state, like the lock of the state machine.
	Writing chan struct{}

	volume   atomic.Int64
	snapshot sync.Mutex
}

// Open returns new files on a volume of 1 TiB. They are closed when the test ends.
func Open(t *testing.T) *Files {
	t.Helper()
	f := &Files{Writing: make(chan struct{}, 1)}
	f.volume.Store(1 << 40)
	path := t.TempDir()
	free := func(string) (uint64, uint64, error) {
		return uint64(f.volume.Load() - used(path)), uint64(f.volume.Load()), nil
	}
	var err error
	f.Directory, err = storage.Open(storage.Config{
		Dir: path, Node: Name, Level: command.Level, Logger: slog.New(slog.DiscardHandler), NoSync: true, NoCompaction: true,
		Guard: store.GuardOptions{Reserve: -1, Floor: floor, Free: free}, RaftLogger: hclog.NewNullLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		f.Leave(1 << 40)
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

func used(path string) int64 {
	return disk.Usage(filepath.Join(path, "raft.db")) + disk.Usage(filepath.Join(path, "snapshots"))
}

// Leave resizes the volume, so that so many bytes are free above the guard's floor.
func (f *Files) Leave(spare int64) { f.volume.Store(used(f.Path()) + floor + spare) }

// Commit appends an entry with data to the log, and lets change do to the state what that entry stands for.
// Both may be nil.
func (f *Files) Commit(data []byte, change func(*store.Tx) error) error {
	f.Writing <- struct{}{}
	defer func() { <-f.Writing }()
	last, err := f.Log.LastIndex()
	if err != nil {
		return err
	}
	if err := f.Log.StoreLog(&raft.Log{Index: last + 1, Term: 1, Type: raft.LogNoop, Data: data}); err != nil {
		return err
	}
	tx := f.State.Begin()
	defer tx.Discard()
	applied := tx.Applied()
	applied.Index = last + 1
	applied.Term = 1
	applied.Level = command.Level
	if change != nil {
		if err := change(tx); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// Grow commits one entry that adds about so many bytes to the state, which do not compress. It flushes the state.
func (f *Files) Grow(bytes int) error {
	const each = 100_000
	err := f.Commit(nil, func(tx *store.Tx) (err error) {
		for ; bytes > 0 && err == nil; bytes -= each {
			payload := make([]byte, each)
			_, _ = rand.Read(payload)
			err = tx.PutPayload("job", rand.Text(), payload)
		}
		return err
	})
	return errors.Join(err, f.State.Flush())
}

// TakeSnapshot writes the state to a new snapshot.
func (f *Files) TakeSnapshot() error {
	f.snapshot.Lock()
	defer f.snapshot.Unlock()
	if err := f.State.Flush(); err != nil {
		return err
	}
	content := f.State.Snapshot()
	defer content.Release()
	members := raft.Configuration{Servers: []raft.Server{{ID: Name, Address: Name}}}
	_, encoder := raft.NewInmemTransport("")
	sink, err := f.Snapshots.Create(1, f.State.Index(), 1, members, 1, encoder)
	if err != nil {
		return err
	}
	if _, err := content.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// SnapshotIndexes returns the last entry of each snapshot, the newest first.
func (f *Files) SnapshotIndexes(t *testing.T) (indexes []uint64) {
	t.Helper()
	list, err := f.Snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		indexes = append(indexes, m.Index)
	}
	return indexes
}
