package store

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// loadableBlocks returns the blocks of a state.
func loadableBlocks(t testing.TB, from *Store) (blocks [][]byte) {
	t.Helper()
	err := from.View(func(r *Reader) error {
		return r.LoadableBlocks(func(block []byte) error {
			blocks = append(blocks, block)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return blocks
}

// stageAll stages each block in a commit of its own.
func stageAll(t *testing.T, s *Store, blocks [][]byte) {
	t.Helper()
	for i, block := range blocks {
		change(t, s, func(tx *Tx) error { return tx.Stage(uint64(i), block) })
	}
}

func unpack(tx *Tx) error {
	tx.Unpack()
	return tx.PutLoading(&Loading{Parts: 7})
}

// wantUnpacked checks that s has the jobs of from, and its own records.
func wantUnpacked(t *testing.T, s, from *Store) {
	t.Helper()
	err := s.View(func(r *Reader) error {
		restore, err := r.Loading()
		job, jobErr := r.Job("large")
		if restore.GetParts() != 7 || len(job.GetNote()) < 1000 || r.Applied().Records != from.Applied().Records+1 {
			return fmt.Errorf("%d records, %v", r.Applied().Records, restore)
		}
		return errors.Join(err, jobErr, r.verify(t.Context()))
	})
	if err != nil {
		t.Error(err)
	}
}

// A kill at any step leaves the staged blocks or their records, and the blocks can be unpacked again.
func TestUnpackKilled(t *testing.T) {
	t.Parallel()
	from, dir, images := origin(t), t.TempDir(), map[string]image{}
	o := Options{Dir: dir, Guard: noReserve(t, dir), NoCompaction: true}
	o.failpoint = func(step string) error {
		images[step] = takeImage(t, dir)
		return nil
	}
	s := open(t, o)
	change(t, s, func(tx *Tx) error { return tx.PutJob("large", &Job{Note: "the backup has another"}) })
	stageAll(t, s, loadableBlocks(t, from))
	flush(t, s)
	clear(images)
	before := dump(t, s)
	change(t, s, unpack)
	wantUnpacked(t, s, from)
	if len(images) != 5 {
		t.Fatal("steps have changed", len(images))
	}
	for step, im := range images {
		dir := fastDir(t)
		im.write(t, dir)
		started := open(t, Options{Dir: dir, Guard: noReserve(t, dir)})
		if step != "swap" {
			if dump(t, started) != before {
				t.Errorf("killed at %q: other state", step)
			}
			change(t, started, unpack)
		}
		if gens, err := started.layout.Generations(); err != nil || len(gens) != 1 || dump(t, started) != dump(t, s) {
			t.Errorf("killed at %q: other state, or leftovers %v %v", step, gens, err)
		}
		closeStore(t, started)
	}
}

// On a full disk the commit changes nothing, and works when it is called again.
func TestUnpackOnAFullDisk(t *testing.T) {
	t.Parallel()
	from, dir := origin(t), fastDir(t)
	failing := []string{"close", "meta", "current"}
	o := Options{Dir: dir, Guard: noReserve(t, dir)}
	o.failpoint = func(step string) error {
		if len(failing) == 0 || step != failing[0] {
			return nil
		}
		failing = failing[1:]
		return ErrDiskFull
	}
	s := open(t, o)
	stageAll(t, s, loadableBlocks(t, from))
	index, tx := s.Index(), s.Begin()
	defer tx.Discard()
	tx.Applied().Index++
	_ = unpack(tx)
	for range failing {
		if err := tx.Commit(); !errors.Is(err, ErrDiskFull) || s.Index() != index {
			t.Fatal(err, s.Index())
		}
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	wantUnpacked(t, s, from)
}

// Blocks that were removed are not unpacked with later ones, and their draft is gone from the disk.
func TestUnstage(t *testing.T) {
	t.Parallel()
	from, s := origin(t), open(t, Options{})
	other := open(t, Options{InMemory: true})
	jobs(t, other, 900_000, 10)
	stageAll(t, s, loadableBlocks(t, other))
	change(t, s, func(tx *Tx) error {
		_, err := tx.UnloadWithWork(&Loading{}, 10)
		return err
	})
	if gens, err := s.layout.Generations(); err != nil || len(gens) != 1 {
		t.Errorf("leftovers %v %v", gens, err)
	}
	stageAll(t, s, loadableBlocks(t, from))
	change(t, s, unpack)
	wantUnpacked(t, s, from)
}

// jobBlock returns a block with one job.
func jobBlock(id string) []byte { return s2.Encode(nil, recordsOf(0, prefixJobs+id)) }

func wantJobIDs(t *testing.T, s *Store, when, want string) {
	t.Helper()
	got := ""
	err := s.View(func(r *Reader) error {
		return errors.Join(r.verify(t.Context()), r.Jobs("", func(id string, _ func() (*Job, error)) (bool, error) {
			got += id
			return true, nil
		}))
	})
	if got != want || err != nil {
		t.Errorf("%s: the jobs are %q, want %q: %v", when, got, want, err)
	}
}

// Nodes commit at different entries, and some install a snapshot. All must unpack only the blocks that their
// state has at the end.
func TestUnpackForgetsEarlierBlocks(t *testing.T) {
	t.Parallel()
	s := open(t, Options{InMemory: true})
	stageAll(t, s, [][]byte{jobBlock("x")})
	snapshot := snapshotOf(t, s)
	change(t, s, func(tx *Tx) error {
		_, err := tx.UnloadWithWork(&Loading{}, 10)
		return errors.Join(err, tx.Stage(0, jobBlock("a")), unpack(tx))
	})
	wantJobIDs(t, s, "after an abort in the same commit", "a")
	stageAll(t, s, [][]byte{jobBlock("b")})
	wantJobIDs(t, s, "while the next blocks come", "a")
	if err := s.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}
	change(t, s, unpack)
	wantJobIDs(t, s, "after a snapshot", "x")
}

// Blocks reach the disk as they come, so that the commit which unpacks them is short. If the disk fills up
// meanwhile, that commit waits for free space, and then unpacks them all.
func TestUnpackWhileTheDiskFills(t *testing.T) {
	t.Parallel()
	dir, disk := fastDir(t), newVolume(5<<30)
	s := open(t, Options{Dir: dir, Guard: guardOn(t, dir, disk)})
	stageAll(t, s, [][]byte{jobBlock("a")})
	if gens, err := s.layout.Generations(); err != nil || len(gens) != 2 {
		t.Errorf("after the first block, there are %v: %v", gens, err)
	}
	disk.free.Store(guardFloor / 2)
	tx := s.Begin()
	defer tx.Discard()
	tx.Applied().Index++
	if err := errors.Join(tx.Stage(1, jobBlock("b")), unpack(tx), tx.Commit()); !errors.Is(err, ErrDiskFull) {
		t.Fatalf("on the full disk: %v", err)
	}
	if n := s.unpacker.count; n != 1 {
		t.Errorf("%d records were written to the full disk", n-1)
	}
	disk.free.Store(5 << 30)
	commitSoon(t, tx)
	wantJobIDs(t, s, "afterwards", "ab")
	if err := s.gen.watermark.Compare(s.Index() - 1); err == nil {
		t.Error("a start would not notice if Badger lost that commit")
	}
}

// A block that cannot be read fails the commit that unpacks, also if good ones follow it.
func TestUnpackPassesOverNoBlock(t *testing.T) {
	t.Parallel()
	s := open(t, Options{InMemory: true})
	stageAll(t, s, [][]byte{jobBlock("a"), []byte("no block"), jobBlock("c")})
	tx := s.Begin()
	defer tx.Discard()
	if err := errors.Join(unpack(tx), tx.Commit()); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// FuzzBlock: no block ends the program, and the fast check of a record accepts only what the slow one does.
func FuzzBlock(f *testing.F) {
	s := open(f, Options{InMemory: true})
	jobs(f, s, 0, 2)
	f.Add(loadableBlocks(f, s)[0])
	for _, text := range []string{"fine", "\xff"} {
		record, _ := (&Execution{History: []*Attempt{{Node: text}}}).MarshalVT()
		f.Add(record)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		tx := s.Begin()
		defer tx.Discard()
		_, _ = tx.CheckBlocks([][]byte{data}, nil)
		fast := new(codec.TextChecker).Valid(&Execution{}, data) && new(Execution).UnmarshalVT(data) == nil
		if err := proto.Unmarshal(data, &Execution{}); fast && err != nil {
			t.Errorf("accepted: %v", err)
		}
	})
}
