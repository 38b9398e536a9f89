package autobackup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

var errBoom = errors.New("boom")

// The kinds of cluster.
var (
	durable       = &Cluster{ID: "shop"}
	ephemeral     = &Cluster{ID: "shop", Ephemeral: true, Replicas: 3}
	singleReplica = &Cluster{ID: "shop", Ephemeral: true, Replicas: 1}
)

// memoryStore is a store of backups. It takes lock files even while it refuses backups.
type memoryStore struct {
	mu        sync.Mutex
	files     map[string][]byte
	backupErr error
	putTakes  time.Duration
}

func newMemoryStore() *memoryStore { return &memoryStore{files: map[string][]byte{}} }

func (m *memoryStore) Put(ctx context.Context, name string, r io.Reader) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	m.mu.Lock()
	takes := m.putTakes
	m.mu.Unlock()
	select {
	case <-time.After(takes):
	case <-ctx.Done():
		return ctx.Err()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.backupErr != nil && !strings.HasSuffix(name, ".lock") {
		return m.backupErr
	}
	m.files[name] = content
	return nil
}

func (m *memoryStore) Open(_ context.Context, name string) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return io.NopCloser(bytes.NewReader(m.files[name])), nil
}

func (m *memoryStore) List(context.Context) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.files)), nil
}

func (m *memoryStore) Delete(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.files, name)
	return nil
}

func (m *memoryStore) refuseBackups() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.backupErr = errBoom
}

func (m *memoryStore) slowDown(putTakes time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.putTakes = putTakes
}

// fakeNode plays a leader for a LifeCycle. Its state has one change, and its backups are an hour apart.
type fakeNode struct {
	*LifeCycle
	t     *testing.T
	files *memoryStore
	state *store.Store
	log   bytes.Buffer

	// A test sets these.
	othersGoOn  bool
	err         error
	warnings    []raftfsm.Warning
	timeToClose time.Duration
	restore     func(restore.Start) error

	seals int
}

// inBubble runs a subtest on a fake clock.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func newFakeNode(t *testing.T, name string, files *memoryStore, o Options) *fakeNode {
	state, err := store.Open(store.Options{InMemory: true, NoCompaction: true, Temporary: true, SmallCache: true})
	if err != nil {
		t.Fatal(err)
	}
	n := &fakeNode{t: t, files: files, state: state, timeToClose: 10 * time.Second, restore: func(restore.Start) error { return nil }}
	if files != nil {
		o.Store = files
	}
	o.Node = name
	o.Interval = time.Hour
	o.Keep = 9
	n.LifeCycle = New(o, Node{
		Logger:   slog.New(slog.NewTextHandler(&n.log, nil)),
		State:    func() *store.Store { return state },
		WholeLog: func(context.Context) *store.Snapshot { return state.Snapshot() },
		Write: func(_ context.Context, content *store.Snapshot, head *store.Backup, w io.Writer) error {
			if o.Cluster != nil {
				head.Cluster = o.Cluster.ID
			}
			return content.WriteBackup(w, head)
		},
		Restore: func(_ context.Context, start restore.Start) error { return n.restore(start) },
		CatchUp: func(context.Context) error { return nil },
		Claim: func(_ context.Context, number, ticket uint64) error {
			return n.commit(func(tx *store.Tx) error { return tx.ClaimBackup(number, ticket) })
		},
		Seal:        func() { n.seals++ },
		Identity:    func() string { return name },
		IsLeader:    func() bool { return true },
		OthersGoOn:  func() bool { return n.othersGoOn },
		Err:         func() error { return n.err },
		Warnings:    func() []raftfsm.Warning { return n.warnings },
		Notes:       func() *duties.Notebook { return &duties.Notebook{} },
		Busy:        func(time.Duration) bool { return false },
		TimeToClose: func() time.Duration { return n.timeToClose },
	})
	t.Cleanup(func() {
		if n.keeper != nil {
			n.keeper.Stop()
		}
		n.release()
		state.Close()
	})
	n.change()
	return n
}

// runningNode returns a node that has written one backup to a new store, and has changed since.
func runningNode(t *testing.T, o Options) *fakeNode {
	n := newFakeNode(t, "a", newMemoryStore(), o)
	n.start()
	n.wantBackups(1)
	n.change()
	return n
}

// start returns after the first poll of the store.
func (n *fakeNode) start() {
	if err := n.Start(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
	pass(time.Second)
}

func (n *fakeNode) release() {
	n.ReleaseLock()
	n.Wait()
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (n *fakeNode) commit(write func(*store.Tx) error) error {
	tx := n.state.Begin()
	defer tx.Discard()
	tx.Applied().Index++
	return errors.Join(write(tx), tx.Commit())
}

// change gives the state something that no backup has.
func (n *fakeNode) change() {
	err := n.commit(func(tx *store.Tx) error {
		tx.Applied().Sequence++
		return tx.PutJob("job", &store.Job{Version: tx.Applied().Sequence})
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *fakeNode) wantBackups(want int) {
	n.t.Helper()
	if files, err := backups.List(n.t.Context(), n.files); err != nil || len(files) != want {
		n.t.Errorf("the store has %d backups, want %d; %v", len(files), want, err)
	}
}

// wantLock checks the last word in the name of the lock file, which tells the next scheduler what this one does. It is
// "" without a lock file.
func (n *fakeNode) wantLock(want string) {
	n.t.Helper()
	names, _ := n.files.List(n.t.Context())
	got := ""
	for _, name := range names {
		if words, isLock := strings.CutSuffix(name, ".lock"); isLock {
			got = words[strings.LastIndex(words, "-")+1:]
		}
	}
	if got != want {
		n.t.Errorf("the lock is %q, want %q", got, want)
	}
}

func (n *fakeNode) wantLogged(text string, want int) {
	n.t.Helper()
	if got := strings.Count(n.log.String(), text); got != want {
		n.t.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, &n.log)
	}
}

func TestSchedulerThatWritesNoBackups(t *testing.T) {
	for name, c := range map[string]struct {
		files   *memoryStore
		options Options
	}{
		"without a store": {nil, Options{Cluster: ephemeral}},
		"read-only":       {newMemoryStore(), Options{Cluster: ephemeral, Restore: &restore.Options{}, ReadOnly: true}},
	} {
		inBubble(t, name, func(t *testing.T) {
			n := newFakeNode(t, "a", c.files, c.options)
			n.SaveFailedStart()
			n.start()
			n.ContinueAfterRecovery(t.Context())
			n.BeginDrain()
			n.Stop()
			n.CloseAsLastNode()
			n.release()
			if n.Status() != nil || n.IsDisplaced() || n.ListingTime() != 0 || n.CanSaveOrphan() || n.CloseError() != nil || n.seals != 0 {
				t.Errorf("it acts like a writer: %+v", n.LifeCycle)
			}
			if c.files != nil && len(c.files.files) > 0 {
				t.Errorf("the store has %d files", len(c.files.files))
			}
			n.wantLogged("its directory may have the last copy", 1)
		})
	}
}
