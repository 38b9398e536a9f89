package raftfsm

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// Snapshot returns the current state for a snapshot. Raft calls it. Nothing is copied yet, but the
// state is flushed to disk, because Raft may shorten the log when the snapshot is complete.
//
// A stopped state machine returns an error. Raft believes that every entry was applied, so the
// snapshot would claim entries that the state does not have.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.stopped(); err != nil {
		return nil, stoppedBy(err)
	}
	if f.emptySnapshots {
		return emptySnapshot{}, nil
	}
	f.watch.Begin() // entries wait for the flush
	defer f.watch.End()
	if g := f.st.Guard(); g != nil {
		if err := g.Check(); err != nil {
			return nil, err
		}
	}
	if err := f.st.Flush(); err != nil {
		return nil, err
	}
	omitsContent := f.omitsContent != nil && f.omitsContent()
	return &snapshotter{content: f.st.Snapshot(), stop: f.stopCh, fail: f.stop, omitsContent: omitsContent}, nil
}

// errStale means that a snapshot is older than the state. A leader can send several over different
// connections, when it removes a node and adds it again. Raft would use the one that arrives last,
// and then panic, because its log begins after the newer one. An older state would also start
// executions a second time.
var errStale = errors.New("a snapshot came too late")

// Restore replaces the state by that of a snapshot, which the leader has sent or the directory has.
// Raft calls it. The store replaces its state when the new one is complete and verified. If the
// process ends before that, the old state remains.
func (f *fsm) Restore(r io.ReadCloser) error {
	if err := f.stopped(); err != nil {
		return stoppedBy(err)
	}
	// Snapshots can arrive out of order. Going back to an older state would start executions twice.
	if index, ok := storage.SnapshotIndex(r); ok && index < f.st.Index() {
		return fmt.Errorf("%w: the snapshot is of entry %d, the state of %d", errStale, index, f.st.Index())
	}
	f.watch.Begin()
	defer f.watch.End()
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	if err := f.st.Restore(r); err != nil {
		return err
	}
	if err := f.machine.CheckLevel(); err != nil { // the snapshot may need a newer release
		f.stop(err)
		return err
	}
	if err := f.machine.Reload(); err != nil {
		return err
	}
	if f.checksums != nil {
		f.checksums.restart(f.st.Applied())
	}
	f.onApply(&Effects{Restored: true})
	f.applied.advance(f.st.Index())
	return nil
}

// snapshotter writes a pinned state to Raft's sink while Apply goes on.
type snapshotter struct {
	content *store.Snapshot
	stop    <-chan struct{}
	fail    func(error)

	omitsContent bool
}

// Persist implements raft.FSMSnapshot. It fails when the node closes.
func (s *snapshotter) Persist(sink raft.SnapshotSink) error {
	var w io.Writer = sink
	if s.omitsContent {
		w = io.Discard // the state is still read, which verifies it
	}
	_, err := s.content.WriteTo(abortable{w: w, stop: s.stop})
	if err != nil {
		_ = sink.Cancel()
		if errors.Is(err, store.ErrCorrupt) {
			s.fail(err) // to write the snapshot, the store reads and verifies the whole state
		}
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *snapshotter) Release() { s.content.Release() }

// emptySnapshot is a raft.FSMSnapshot without content.
type emptySnapshot struct{}

func (emptySnapshot) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (emptySnapshot) Release()                             {}

// abortable is a writer that fails as soon as stop is closed.
type abortable struct {
	w    io.Writer
	stop <-chan struct{}
}

// Write fails when the node closes, so that Close does not wait for the rest of a large snapshot.
func (a abortable) Write(p []byte) (int, error) {
	select {
	case <-a.stop:
		return 0, ErrClosed
	default:
		return a.w.Write(p)
	}
}

// restorer remembers why a restore failed. Raft would turn the error into text, and try the next
// snapshot.
type restorer struct {
	*fsm
	err error
}

// Restore implements raft.FSM. It keeps the error for OpenNode, because Raft would turn it into text.
func (r *restorer) Restore(in io.ReadCloser) error {
	err := r.fsm.Restore(in)
	r.err = errors.Join(r.err, err)
	return err
}
