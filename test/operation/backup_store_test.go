package operation

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
)

// shelf is a store of backups in memory, which a test can break.
type shelf struct {
	mu        sync.Mutex
	files     map[string][]byte
	used      map[string]bool // all names that it has had
	lists     int
	puts      int // of backups
	otherPuts int
	opens     int
	deletes   int
	faults    shelfFaults
}

type shelfFaults struct {
	down        bool // every call fails
	stalls      bool // Put reads a byte, and waits for its context
	cutsPuts    bool // Put stores half, and reports success
	cutsReads   bool // the connection breaks in the middle of a file
	slow        bool // List and Open take a second
	keepsAll    bool // Delete fails
	refusesPuts bool
	upload      time.Duration // how long Put takes for a backup
	download    time.Duration // how long Open takes
	listing     time.Duration // how long List takes
	latency     time.Duration // of each List, Put and Delete
}

func (f shelfFaults) delay() {
	if f.slow {
		time.Sleep(time.Second)
	}
}

// pass lets time pass, unless ctx ends.
func pass(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func newShelf() *shelf { return &shelf{files: map[string][]byte{}, used: map[string]bool{}} }

func (s *shelf) fail(f shelfFaults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = f
}

// begin counts a call, and returns the faults that apply to it.
func (s *shelf) begin(count *int) (shelfFaults, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.faults.down {
		return s.faults, rig.ErrBoom
	}
	*count++
	return s.faults, nil
}

func (s *shelf) Put(ctx context.Context, name string, r io.Reader) error {
	count := &s.puts
	if !isBackup(name) {
		count = &s.otherPuts
	}
	faults, err := s.begin(count)
	if err != nil {
		return err
	}
	if faults.stalls {
		_, _ = r.Read(make([]byte, 1))
		<-ctx.Done()
		return ctx.Err()
	}
	if faults.refusesPuts {
		return rig.ErrBoom
	}
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if !isBackup(name) {
		faults.upload = 0
	}
	if err := pass(ctx, faults.latency+faults.upload); err != nil {
		return err
	}
	if faults.cutsPuts {
		content = content[:len(content)/2]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used[name] {
		panic(name + " is used twice")
	}
	s.files[name], s.used[name] = content, true
	return nil
}

func (s *shelf) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	faults, err := s.begin(&s.opens)
	if err := cmp.Or(err, pass(ctx, faults.download)); err != nil {
		return nil, err
	}
	faults.delay()
	s.mu.Lock()
	defer s.mu.Unlock()
	content, ok := s.files[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	if faults.cutsReads {
		return io.NopCloser(io.MultiReader(bytes.NewReader(content[:len(content)/2]), iotest.ErrReader(io.ErrUnexpectedEOF))), nil
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (s *shelf) List(ctx context.Context) ([]string, error) {
	faults, err := s.begin(&s.lists)
	if err := cmp.Or(err, pass(ctx, faults.listing+faults.latency)); err != nil {
		return nil, err
	}
	faults.delay()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.files)), nil
}

func (s *shelf) Delete(ctx context.Context, name string) error {
	if faults, err := s.begin(&s.deletes); err != nil || faults.keepsAll || pass(ctx, faults.latency) != nil {
		return rig.ErrBoom
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, name)
	return nil
}

func isBackup(name string) bool { return strings.HasSuffix(name, ".backup") }

// names lists the files except for locks, oldest first.
func (s *shelf) names() []string {
	return slices.DeleteFunc(s.allNames(), func(name string) bool { return strings.HasSuffix(name, ".lock") })
}

func (s *shelf) allNames() []string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.files))
}

// count returns one of the counters of calls.
func (s *shelf) count(n *int) int {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return *n
}

// damage flips a bit in a file.
func (s *shelf) damage(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[name] = bytes.Clone(s.files[name])
	s.files[name][len(s.files[name])/2] ^= 1
}

// cutOffShelf is the way of one machine to a shelf.
type cutOffShelf struct {
	*shelf
	cut atomic.Bool
}

func (c *cutOffShelf) List(ctx context.Context) ([]string, error) {
	if c.cut.Load() {
		return nil, rig.ErrBoom
	}
	return c.shelf.List(ctx)
}

func (c *cutOffShelf) Put(ctx context.Context, name string, r io.Reader) error {
	if c.cut.Load() {
		return rig.ErrBoom
	}
	return c.shelf.Put(ctx, name, r)
}

func (c *cutOffShelf) Delete(ctx context.Context, name string) error {
	if c.cut.Load() {
		return rig.ErrBoom
	}
	return c.shelf.Delete(ctx, name)
}

// copyState copies the directory of a node, as a snapshot of its disk does.
func copyState(r *rig.Node, to string) {
	r.T.Helper()
	synctest.Wait()
	r.Must(sparse.CopyDir(r.Opts.Dir, to))
}
