package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// compressors returns how many goroutines of Badger's table builders are in a state, or in any if that is empty. Each
// keeps the buffer of its builder.
func compressors(state string) (n int) {
	stacks := make([]byte, 4<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	for stack := range strings.SplitSeq(string(stacks), "\n\n") {
		if strings.Contains(stack, "table.NewTableBuilder") && strings.Contains(stack, state) {
			n++
		}
	}
	return n
}

// interruption is a context and a reader that fail as soon as a table is being compressed.
type interruption struct {
	context.Context
	from io.Reader
	fail func() error
}

func (i interruption) Err() error {
	if compressors("") == 0 {
		return nil
	}
	return i.fail()
}

func (i interruption) Read(p []byte) (int, error) {
	if err := i.Err(); err != nil {
		return 0, err
	}
	return i.from.Read(p)
}

// The test is not parallel, because it counts the goroutines of the process.
func TestInterruptedCopyLeavesNothing(t *testing.T) {
	large := func(t *testing.T) *Store {
		s := withJobs(t, compressing(t), codec.CompressedFormat, 2*manyJobs)
		for _, id := range []string{"large-1", "large-2", "large-3"} { // a copy looks for an interruption once in a block
			change(t, s, func(tx *Tx) error { return tx.PutJob(id, &Job{Note: strings.Repeat("x", blockSize)}) })
		}
		flush(t, s)
		return s
	}
	canceled := func() error { return context.Canceled }
	for name, c := range map[string]struct {
		copy func(*testing.T, *Store) error
		want error
	}{
		"canceled rewrite": {func(t *testing.T, s *Store) error {
			return s.Rewrite(interruption{Context: t.Context(), fail: canceled}, atOnce)
		}, context.Canceled},
		"rewrite that panics on damage": {func(t *testing.T, s *Store) error {
			return s.Rewrite(interruption{Context: t.Context(), fail: func() error { panic("damaged table") }}, atOnce)
		}, ErrCorrupt},
		"snapshot that breaks off": {func(t *testing.T, s *Store) error {
			return s.Restore(interruption{from: bytes.NewReader(snapshotOf(t, s)), fail: canceled})
		}, context.Canceled},
		"backup that is staged at Close": {func(t *testing.T, s *Store) error {
			stageAll(t, s, loadableBlocks(t, s))
			if compressors("") == 0 {
				t.Error("no table is being compressed")
			}
			return nil
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := large(t)
			dir := s.live().dir
			files := func() int {
				entries, err := os.ReadDir(filepath.Dir(dir))
				if err != nil {
					t.Fatal(err)
				}
				return len(entries)
			}
			before := files()
			if err := c.copy(t, s); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
			if c.want != nil && files() != before {
				t.Error("the copy's directory is left")
			}
			closeStore(t, s)
			if n := compressors("[chan receive"); n > 0 { // the others are about to end
				t.Errorf("%d goroutines are left", n)
			}
		})
	}
}
