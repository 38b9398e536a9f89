package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/store/internal/codec"
)

const longNote = 4 << 10

// jobsWithLongNotes commits and flushes n jobs.
func jobsWithLongNotes(t *testing.T, s *Store, from, n int) {
	t.Helper()
	change(t, s, func(tx *Tx) (err error) {
		for i := from; i < from+n && err == nil; i++ {
			err = tx.PutJob(fmt.Sprintf("job-%06d", i), &Job{Version: 1, Note: strings.Repeat("x", longNote)})
		}
		return err
	})
	flush(t, s)
}

func TestLeanStoreHasSmallMemtables(t *testing.T) {
	t.Parallel()
	if Narrow || container.IsSmall() {
		t.Skip("on 32 bits or in a small container, all memtables are small")
	}
	for _, lean := range []bool{false, true} {
		replaced := false
		s := open(t, Options{Dir: fastDir(t), NoCompaction: true, lean: lean, beforeNextMemtable: func() { replaced = true }})
		for n := 0; n*longNote < 7<<20; n += 100 {
			jobsWithLongNotes(t, s, n, 100)
		}
		if size := s.live().db.Opts().MemTableSize; replaced != lean || (size == 8<<20) != lean {
			t.Errorf("lean %v: a memtable has %d bytes; replaced after 7 MiB: %v", lean, size, replaced)
		}
	}
}

// A process that was killed may restart in a smaller container. The log of its memtable fits into no lean one.
func TestLeanStoreOpensAfterCrashOfARoomyOne(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	s := open(t, Options{Dir: dir, Guard: noReserve(t, dir), NoCompaction: true})
	for n := 0; n*longNote < 11<<20; n += 100 {
		jobsWithLongNotes(t, s, n, 100)
	}
	want := dump(t, s)
	killed := takeImage(t, dir)

	dir = fastDir(t)
	killed.write(t, dir)
	s = open(t, Options{Dir: dir, Guard: noReserve(t, dir), lean: true})
	if dump(t, s) != want {
		t.Error("the records have changed")
	}
	if size := s.live().db.Opts().MemTableSize; size != 8<<20 {
		t.Errorf("a memtable has %d bytes", size)
	}
}

func TestLeanStoreCompressesOnlySnapshots(t *testing.T) {
	t.Parallel()
	o := compressing(t)
	o.lean = true
	s := withJobs(t, o, codec.CompressedFormat, manyJobs)
	wantCompressed(t, s, "after a flush", false)
	if err := s.Rewrite(t.Context(), atOnce); err != nil {
		t.Fatal(err)
	}
	wantCompressed(t, s, "after a rewrite", false)

	roomy := withJobs(t, compressing(t), codec.CompressedFormat, manyJobs)
	if got, want := snapshotOf(t, s), snapshotOf(t, roomy); !s.Compresses() || len(got) > len(want)*11/10 {
		t.Errorf("the snapshot has %d bytes, that of a roomy store %d", len(got), len(want))
	}
	if err := s.Restore(bytes.NewReader(snapshotOf(t, roomy))); err != nil {
		t.Fatal(err)
	}
	wantCompressed(t, s, "after a restore", false)
}
