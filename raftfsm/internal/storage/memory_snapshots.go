package storage

import (
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// memorySnapshots keeps the newest snapshot of a node in memory. Raft's own store for that would list
// a snapshot before it is complete.
type memorySnapshots struct {
	onSnapshotTaken func(*raft.SnapshotMeta)

	mu     sync.Mutex
	newest *memorySnapshot // nil if there is none
}

// memorySnapshot is a raft.SnapshotSink until it is closed, and does not change afterwards.
type memorySnapshot struct {
	store *memorySnapshots
	meta  raft.SnapshotMeta
	data  bytes.Buffer
}

// Create implements raft.SnapshotStore.
func (m *memorySnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	ci uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &memorySnapshot{store: m, meta: raft.SnapshotMeta{
		ID: fmt.Sprintf("%d-%d", term, index), Version: v, Index: index, Term: term, Configuration: c, ConfigurationIndex: ci,
	}}, nil
}

// List implements raft.SnapshotStore.
func (m *memorySnapshots) List() ([]*raft.SnapshotMeta, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.newest == nil {
		return nil, nil
	}
	return []*raft.SnapshotMeta{&m.newest.meta}, nil
}

// Open implements raft.SnapshotStore.
func (m *memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.newest
	if s == nil || s.meta.ID != id {
		return nil, nil, fmt.Errorf("snapshot %s is not in memory", id)
	}
	return &s.meta, content{io.NopCloser(bytes.NewReader(s.data.Bytes())), s.meta.Index, func() {}}, nil
}

// replaceConfiguration gives the newest snapshot other members.
func (m *memorySnapshots) replaceConfiguration(conf raft.Configuration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.newest != nil {
		changed := *m.newest // readers may have the old one
		changed.meta.Configuration = conf
		m.newest = &changed
	}
}

func (s *memorySnapshot) ID() string    { return s.meta.ID }
func (s *memorySnapshot) Cancel() error { return nil }

func (s *memorySnapshot) Write(p []byte) (int, error) {
	s.meta.Size += int64(len(p))
	return s.data.Write(p)
}

// Close makes the snapshot the newest one, unless the leader has sent a newer one meanwhile.
func (s *memorySnapshot) Close() error {
	m := s.store
	m.mu.Lock()
	if m.newest == nil || m.newest.meta.Index <= s.meta.Index {
		m.newest = s
	}
	m.onSnapshotTaken(&m.newest.meta)
	m.mu.Unlock()
	return nil
}
