package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// FuzzTornLog: whatever is patched into a log's file, each entry that is found can be read, and is as it was written.
func FuzzTornLog(f *testing.F) {
	whole := writtenLog(f, filepath.Join(f.TempDir(), logName))
	want, err := readTornLog(bytes.NewReader(whole), int64(len(whole)), nil)
	if err != nil || len(want.entries) == 0 {
		f.Fatal(want, err)
	}
	for page := range uint32(8) {
		f.Add(page*4096+boltCountAt, bytes.Repeat([]byte{0xff}, 6))
		f.Add(page*4096+1000, []byte("torn"))
	}
	f.Fuzz(func(t *testing.T, at uint32, patch []byte) {
		content := bytes.Clone(whole)
		copy(content[at%uint32(len(content)):], patch)
		found, err := readTornLog(bytes.NewReader(content), int64(len(content)), nil)
		if err != nil {
			t.Fatal(err)
		}
		for index := range found.entries {
			if l, err := found.read(index); err != nil || logChecksum(l) != want.entries[index].checksum {
				t.Fatalf("entry %d: %v", index, err)
			}
		}
	})
}

func TestEntriesAroundAState(t *testing.T) {
	log := &tornLog{entries: map[uint64]foundEntry{
		1: {term: 1}, 2: {term: 2, beginsTerm: true}, 3: {term: 2},
		5: {term: 2}, 6: {term: 2}, 7: {term: 2, disputed: true}, 8: {term: 2}, 9: {term: 3}, 10: {term: 2},
	}}
	for _, c := range []struct{ term, index, first, last uint64 }{
		{0, 0, 1, 3}, {2, 2, 1, 3}, {2, 4, 5, 6}, {2, 6, 5, 6},
		{2, 8, 8, 8},    // entry 8 may never have been acknowledged, because term 3 lacks its beginning
		{3, 9, 8, 9},    // a term does not go back
		{2, 10, 10, 10}, // nor before the state
		{3, 20, 21, 20},
	} {
		if first, last := log.around(Position{Term: c.term, Index: c.index}); first != c.first || last != c.last {
			t.Errorf("%+v: %d to %d", c, first, last)
		}
	}
}

func TestLastEntryAtMost(t *testing.T) {
	w := &watermark{path: filepath.Join(t.TempDir(), watermarkName)}
	for _, c := range []struct{ ofWatermark, ofLog, want uint64 }{{100, 100, 50}, {100, 105, 50}, {100, 97, 47}, {100, 3, 0}, {unreachableTxID, 97, 50}} {
		if err := os.WriteFile(w.path, w.encode(c.ofWatermark, 50), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := w.lastEntryAtMost(c.ofLog); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestTreeOutranksFreePages(t *testing.T) {
	path := filepath.Join(t.TempDir(), logName)
	writtenLog(t, path)
	b, err := openBolt(path, true)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.StoreLog(withChecksum(&raft.Log{Index: 40, Term: 2, Type: raft.LogNoop})), b.Close()); err != nil {
		t.Fatal(err)
	}
	content, _ := os.ReadFile(path)
	for want, inTree := range map[uint64]map[uint64]uint32{39: nil, 40: checksumsInTree(path)} {
		found, err := readTornLog(bytes.NewReader(content), int64(len(content)), inTree)
		if _, last := found.around(Position{}); err != nil || last != want {
			t.Errorf("up to %d, want %d: %v", last, want, err)
		}
	}
}

// A transaction keeps all its entries in memory.
func TestSalvagedLogIsCopiedInSteps(t *testing.T) {
	found := &tornLog{file: strings.NewReader("x"), decode: func([]byte) (*raft.Log, error) { return &raft.Log{Data: make([]byte, rewriteStepBytes/2)}, nil }}
	to := newLogStore(raft.NewInmemStore(), "memory")
	steps := 0
	to.WatchGrowth(func() { steps++ })
	if err := found.copyTo(to, 1, 5); err != nil || steps != 3 {
		t.Error(steps, err)
	}
}
