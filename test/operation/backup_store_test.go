package operation

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
)

// shelf is a store of backups in memory, which a test can break.
type shelf struct {
	mu      sync.Mutex
	files   map[string][]byte
	lists   int
	puts    int
	opens   int
	deletes int
	faults  shelfFaults
}

type shelfFaults struct {
	down      bool // every call fails
	stalls    bool // Put reads a byte, and waits for its context
	cutsPuts  bool // Put stores half, and reports success
	cutsReads bool // the connection breaks in the middle of a file
	slow      bool // List and Open take a second
}

func (f shelfFaults) delay() {
	if f.slow {
		time.Sleep(time.Second)
	}
}

func newShelf() *shelf { return &shelf{files: map[string][]byte{}} }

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
	faults, err := s.begin(&s.puts)
	if err != nil {
		return err
	}
	if faults.stalls {
		_, _ = r.Read(make([]byte, 1))
		<-ctx.Done()
		return ctx.Err()
	}
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if faults.cutsPuts {
		content = content[:len(content)/2]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[name] = content
	return nil
}

func (s *shelf) Open(_ context.Context, name string) (io.ReadCloser, error) {
	faults, err := s.begin(&s.opens)
	if err != nil {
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

func (s *shelf) List(context.Context) ([]string, error) {
	faults, err := s.begin(&s.lists)
	if err != nil {
		return nil, err
	}
	faults.delay()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.files)), nil
}

func (s *shelf) Delete(_ context.Context, name string) error {
	if _, err := s.begin(&s.deletes); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, name)
	return nil
}

// names lists the files, oldest first.
func (s *shelf) names() []string {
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

// copyState copies the directory of a node, as a snapshot of its disk does.
func copyState(r *rig.Node, to string) {
	r.T.Helper()
	synctest.Wait()
	r.Must(sparse.CopyDir(r.Opts.Dir, to))
}
