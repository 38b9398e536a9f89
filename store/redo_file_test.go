package store

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/redo"
	"github.com/chronos-go/chronos/store/internal/statedir"
)

// largeLayer makes pending what takes several transactions of Badger: new records, other
// contents of old ones, and records that are gone.
func largeLayer(t *testing.T, s *Store, round int) {
	t.Helper()
	for n := range MaxBytes / 120_000 {
		change(t, s, func(tx *Tx) error {
			text := bytes.Repeat([]byte{byte(round), byte(n)}, 100_000)
			return errors.Join(
				tx.Put(fmt.Appendf(nil, "bulk/old/%d", n), &Payload{Data: text}),
				tx.Put(fmt.Appendf(nil, "bulk/new%d/%d", round, n), &Payload{Data: text}),
				tx.Delete(fmt.Appendf(nil, "bulk/new%d/%d", round-1, n)),
			)
		})
	}
}

// parts is a store whose steps within a large layer a test sees.
func parts(t *testing.T, dir string, step func(n int) error) *Store {
	t.Helper()
	n := 0
	o := Options{Dir: dir, Guard: noReserve(t, dir), NoCompaction: true}
	o.failpoint = func(name string) error {
		if name != "part" {
			return nil
		}
		n++
		return step(n)
	}
	return open(t, o)
}

// TestRedoKilled: who is killed between two parts of a large layer finds the state that it
// was on its way to, again and again.
func TestRedoKilled(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	var images []image
	seeing := false
	s := parts(t, dir, func(int) error {
		if seeing {
			images = append(images, takeImage(t, dir))
		}
		return nil
	})
	largeLayer(t, s, 1)
	flush(t, s)
	largeLayer(t, s, 2)
	seeing = true
	flush(t, s)
	want := dump(t, s)
	if len(images) < 4 {
		t.Fatalf("only %d parts", len(images))
	}
	images = testlong.Size([]image{images[1], images[len(images)-1]}, images)
	for i, im := range images {
		killed := fastDir(t)
		im.write(t, killed)
		// The next one does not come to the end of it.
		stopped := errors.New("stopped")
		o := Options{Dir: killed, Guard: noReserve(t, killed), NoCompaction: true}
		n := 0
		o.failpoint = func(string) error {
			if n++; n == 3 {
				return stopped
			}
			return nil
		}
		if s, err := Open(o); !errors.Is(err, stopped) {
			t.Fatalf("opened %v: %v", s, err)
		}
		o.failpoint = nil
		k := open(t, o)
		if dump(t, k) != want {
			t.Fatalf("killed before part %d: another state", i+1)
		}
		if err := k.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
		closeStore(t, k)
	}
}

// TestRedoFailed: a flush that fails between two parts ends the store; the next start
// writes the rest.
func TestRedoFailed(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	s := parts(t, dir, func(n int) error {
		if n == 2 {
			return errors.New("the disk is gone")
		}
		return nil
	})
	largeLayer(t, s, 1)
	want := dump(t, s)
	if err := s.Flush(); !errors.Is(err, ErrFailed) {
		t.Fatal(err)
	}
	if dump(t, s) != want {
		t.Error("a part is read")
	}
	closeStore(t, s)
	s = open(t, Options{Dir: dir, Guard: noReserve(t, dir)})
	if dump(t, s) != want {
		t.Error("the next start has another state")
	}
}

// fullAtPart is a store on a disk that is full before the third part of a large layer.
func fullAtPart(t *testing.T, dir string) (*Store, *volume) {
	t.Helper()
	d := newVolume(1 << 30)
	n := 0
	o := Options{Dir: dir, Guard: guardOn(t, dir, d), NoCompaction: true}
	o.failpoint = func(step string) error {
		if step != "part" {
			return nil
		}
		if n++; n == 3 {
			d.free.Store(1 << 20)
		}
		return nil
	}
	return open(t, o), d
}

// TestRedoFullDisk: a disk that is full between two parts holds a flush up. What was
// committed is read, and is written when there is room; a kill meanwhile loses nothing
// of it.
func TestRedoFullDisk(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	s, d := fullAtPart(t, dir)
	largeLayer(t, s, 1)
	for range 2 {
		if err := s.Flush(); !errors.Is(err, ErrDiskFull) {
			t.Fatalf("a flush to a full disk: %v", err)
		}
	}
	want := dump(t, s)
	im := takeImage(t, dir)
	d.free.Store(1 << 30)
	largeLayer(t, s, 2) // above what has been written in part
	more := dump(t, s)
	flush(t, s)
	if dump(t, s) != more || s.gen.redo.InUse() {
		t.Error("another state after the flush")
	}
	closeStore(t, s)
	for name, c := range map[string]struct {
		im   image
		want string
	}{"killed": {im, want}, "closed": {takeImage(t, dir), more}} {
		there := fastDir(t)
		c.im.write(t, there)
		s := open(t, Options{Dir: there, Guard: noReserve(t, there)})
		if dump(t, s) != c.want {
			t.Errorf("%s: another state", name)
		}
		closeStore(t, s)
	}
}

// TestRedoLastFlush: a large layer is written by Close with less room than a flush needs, as
// a small one is; a flush that is refused leaves nothing on the disk.
func TestRedoLastFlush(t *testing.T) {
	dir := fastDir(t)
	d := newVolume(1 << 30)
	o := Options{Dir: dir, Guard: guardOn(t, dir, d), NoCompaction: true}
	s := open(t, o)
	largeLayer(t, s, 1)
	want := dump(t, s)
	d.free.Store(guardFloor - 1<<20)
	before := len(mustRead(t, redoPath(s.gen.dir))) // of an earlier flush in the background, on a slow machine
	if err := s.Flush(); !errors.Is(err, ErrDiskFull) {
		t.Fatalf("a flush below the floor: %v", err)
	}
	if n := len(mustRead(t, redoPath(s.gen.dir))); n > before {
		t.Errorf("a flush that was refused has left %d bytes", n)
	}
	closeStore(t, s)
	d.free.Store(1 << 30)
	if s = open(t, o); dump(t, s) != want || s.Unclean() {
		t.Error("another state after a close below the floor")
	}
}

// TestRedoLogID: the name that a store was given while a flush was held up outlives a kill.
func TestRedoLogID(t *testing.T) {
	dir := fastDir(t)
	s, d := fullAtPart(t, dir)
	largeLayer(t, s, 1)
	if err := s.Flush(); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	d.free.Store(1 << 30)
	if err := s.SetLogID("mine"); err != nil {
		t.Fatal(err)
	}
	killed := fastDir(t)
	takeImage(t, dir).write(t, killed)
	closeStore(t, s)
	for _, dir := range []string{killed, dir} {
		s := open(t, Options{Dir: dir, Guard: noReserve(t, dir)})
		if s.LogID() != "mine" {
			t.Errorf("the log ID is %q", s.LogID())
		}
		closeStore(t, s)
	}
}

// TestRedoDamaged: half of a layer whose file is not what it should be is no state.
func TestRedoDamaged(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	var killed image
	s := parts(t, dir, func(n int) error {
		if n == 3 {
			killed = takeImage(t, dir)
		}
		return nil
	})
	largeLayer(t, s, 1)
	flush(t, s)
	closeStore(t, s)
	var path string
	for name := range killed {
		if strings.HasSuffix(name, redo.FirstName) {
			path = name
		}
	}
	of := func(version uint32) []byte {
		var b bytes.Buffer
		if err := redo.Encode(&b, memory.NewLayer(nil, &Applied{Index: 1}), &Format{Version: version}); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	for name, c := range map[string]struct {
		harm func(b []byte) []byte
		want error
	}{
		"missing":      {func([]byte) []byte { return nil }, ErrCorrupt},
		"empty":        {func([]byte) []byte { return []byte{} }, ErrCorrupt},
		"cut":          {func(b []byte) []byte { return b[:len(b)/2] }, ErrCorrupt},
		"without end":  {func(b []byte) []byte { return b[:len(b)-1] }, ErrCorrupt},
		"one bit":      {func(b []byte) []byte { b[len(b)/3] ^= 4; return b }, ErrCorrupt},
		"longer":       {func(b []byte) []byte { return append(b, 7) }, ErrCorrupt},
		"of another":   {func([]byte) []byte { return of(1) }, ErrCorrupt},
		"a newer one":  {func([]byte) []byte { return of(codec.NewestFormat + 1) }, ErrFormat},
		"as it should": {func(b []byte) []byte { return b }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			there := fastDir(t)
			killed.write(t, there)
			file := filepath.Join(there, path)
			if b := c.harm(mustRead(t, file)); b == nil {
				if err := os.Remove(file); err != nil {
					t.Fatal(err)
				}
			} else if err := os.WriteFile(file, b, 0o600); err != nil {
				t.Fatal(err)
			}
			s, err := Open(Options{Dir: there, Guard: noReserve(t, there), sparseLogs: true})
			if err == nil {
				closeStore(t, s)
			}
			if !errors.Is(err, c.want) {
				t.Errorf("opened: %v", err)
			}
		})
	}
}

func redoPath(dir string) string { return filepath.Join(dir, redo.FirstName) }

func mustRead(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestRedoOfNewerFormat: what a newer build has to mend is refused as it is.
func TestRedoOfNewerFormat(t *testing.T) {
	dir := fastDir(t)
	var killed image
	s := parts(t, dir, func(n int) error {
		if n == 3 {
			killed = takeImage(t, dir)
		}
		return nil
	})
	largeLayer(t, s, 1)
	flush(t, s)
	gen := s.gen.name
	closeStore(t, s)
	there := fastDir(t)
	killed.write(t, there)
	g, err := openGeneration(gen, statedir.In(there).GenerationDir(gen), Options{Dir: there, NoCompaction: true}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := writeMeta(g.db, &Format{Version: codec.NewestFormat + 1}, nil); err != nil {
		t.Fatal(err)
	}
	if err := g.close(); err != nil {
		t.Fatal(err)
	}
	before := mustRead(t, redoPath(g.dir))
	if s, err := Open(Options{Dir: there, Guard: noReserve(t, there)}); !errors.Is(err, ErrFormat) {
		t.Fatalf("opened %v: %v", s, err)
	}
	if !bytes.Equal(mustRead(t, redoPath(g.dir)), before) || len(before) == 0 {
		t.Error("what a newer build needs is gone")
	}
}

// TestRedoGone: a complete flush frees the space of its redo file.
func TestRedoGone(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		during := 0
		h.onStep = func(string) { during = len(mustRead(t, redoPath(h.gen.dir))) }
		large(t, h.Store)
		flush(t, h.Store)
		if after := len(mustRead(t, redoPath(h.gen.dir))); during == 0 || after > 0 {
			t.Errorf("the file has %d bytes during the flush, and %d after it", during, after)
		}
	})
}
