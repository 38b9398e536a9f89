package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

func raiseToValueFiles(t *testing.T, s *Store) {
	t.Helper()
	change(t, s, func(tx *Tx) error {
		tx.Applied().Level = valueFilesFormat
		return nil
	})
}

func withValueFiles(t *testing.T, test func(t *testing.T, h *deferring)) {
	t.Helper()
	withDeferring(t, func(t *testing.T, h *deferring) {
		raiseToValueFiles(t, h.Store)
		test(t, h)
	})
}

// payloadOf returns a payload that begins with its name.
func payloadOf(name string, size int) []byte { return append([]byte(name), make([]byte, size)...) }

func item(n int) string { return fmt.Sprintf("item-%04d", n) }

// putPayloads commits the payloads of the items from one number up to, but without, another.
func putPayloads(t *testing.T, s *Store, from, to, size int) {
	t.Helper()
	change(t, s, func(tx *Tx) (err error) {
		for n := from; n < to; n++ {
			err = errors.Join(err, tx.PutPayload("j", item(n), payloadOf(item(n), size)))
		}
		return err
	})
}

func deletePayloads(t *testing.T, s *Store, from, to int) {
	t.Helper()
	change(t, s, func(tx *Tx) (err error) {
		for n := from; n < to; n++ {
			err = errors.Join(err, tx.DeletePayload("j", item(n)))
		}
		return err
	})
}

// valueFiles returns the number and the size of the value files, once the store is at rest.
func (h *deferring) valueFiles() (count int, size int64) {
	synctest.Wait()
	for name, n := range fileSizes(h.t, h.opts.Dir) {
		if filepath.Ext(name) == ".values" {
			count++
			size += n
		}
	}
	return count, size
}

// collectNow collects, however little there is to gain.
func (h *deferring) collectNow() error {
	synctest.Wait()
	h.gen.writing.Lock()
	h.gen.garbage.dropped = 1 << 40
	h.gen.writing.Unlock()
	_, err := h.collectValues()
	return err
}

func (h *deferring) verify() {
	h.t.Helper()
	if err := h.Verify(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
}

// Below format 7, the previous release must be able to open the directory.
func TestValueFilesFollowTheFormat(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		ways := map[string]func() error{
			"flush":   func() error { putPayloads(t, h.Store, 0, 10, 1000+int(h.Index())); return h.Flush() },
			"restore": func() error { return h.Restore(bytes.NewReader(snapshotOf(t, h.Store))) },
			"rewrite": func() error {
				return h.Rewrite(t.Context(), func(switchOver func() error) error {
					putPayloads(t, h.Store, 10, 20, 1000)
					return switchOver()
				})
			},
		}
		for _, level := range []uint32{valueFilesFormat - 1, valueFilesFormat} {
			deletePayloads(t, h.Store, 0, 20)
			change(t, h.Store, func(tx *Tx) error { tx.Applied().Level = level; return nil })
			for i, way := range []string{"flush", "restore", "rewrite"} {
				if err := ways[way](); err != nil {
					t.Fatal(way, err)
				}
				want := [...]int64{10, 10, 20}[i]
				if level < valueFilesFormat {
					want = 0
				}
				if _, size := h.valueFiles(); size/1000 != want {
					t.Errorf("level %d, after a %s: %d bytes in value files, want %d payloads", level, way, size, want)
				}
				h.verify()
			}
		}
		h.checkClose()
	})
}

func TestFlushThatCannotWriteValuesStoresNoPointers(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		obstacle := filepath.Join(h.gen.dir, "000001.values")
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := h.Flush(); err != nil {
			t.Fatal(err)
		}
		before := dump(t, h.Store)
		putPayloads(t, h.Store, 0, 10, 1000)
		if err := h.Flush(); !errors.Is(err, fs.ErrExist) {
			t.Fatal(err)
		}
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		h.checkKill("after the failed flush", before)
	})
}

func TestKindsWithLargeValuesExist(t *testing.T) {
	for _, prefix := range []string{
		prefixPayloads, prefixCheckpoints, prefixLogs, prefixStaged, prefixExecutions, prefixEnds, prefixParents, prefixJobs, prefixVersions,
	} {
		if key := []byte(prefix + "x"); !valuefile.IsLarge(key, 5000) || valuefile.IsLarge(key, 200) {
			t.Errorf("%s is not divided by size", prefix)
		}
	}
	if valuefile.IsLarge([]byte(prefixOrder+"x"), 5000) {
		t.Error("pages of the index, which change all the time, go to value files")
	}
}

// A queue's files go without being copied, as soon as no reader needs them.
func TestSpaceOfPayloadsComesBack(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		const size, perFile = 256 << 10, valuefile.FileSize / (256 << 10)
		h.onStep = func(step string) {
			if step == "move" || step == "redo" {
				t.Errorf("payloads are written twice: %s", step)
			}
		}
		putPayloads(t, h.Store, 0, perFile+4, size)
		if count, _ := h.valueFiles(); count != 2 {
			t.Fatalf("%d files without a call of Flush, want 2", count)
		}
		before := h.Snapshot()
		defer before.Release()
		deletePayloads(t, h.Store, 0, perFile)
		time.Sleep(time.Minute)
		if err := before.r.verify(t.Context()); err != nil {
			t.Errorf("an open reader: %v", err)
		}
		before.Release()
		time.Sleep(time.Second)
		if count, bytes := h.valueFiles(); count != 1 || bytes/size != 4 {
			t.Errorf("%d files with %d bytes for 4 payloads", count, bytes)
		}
		if live, _ := h.LiveBytes(); live/size != 4 {
			t.Errorf("%d live bytes for 4 payloads", live)
		}
		h.verify()
	})
}

func TestSurvivorsAreMoved(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		const size = 100_000
		putPayloads(t, h.Store, 0, 60, size)
		flush(t, h.Store)
		synctest.Wait()
		h.onStep = func(step string) {
			if step == "move" { // the scan has seen these two already
				h.onStep = nil
				deletePayloads(t, h.Store, 0, 1)
				putPayloads(t, h.Store, 1, 2, 1)
				flush(t, h.Store)
			}
		}
		deletePayloads(t, h.Store, 15, 60)
		flush(t, h.Store)
		if _, bytes := h.valueFiles(); bytes/size != 13 {
			t.Errorf("%d bytes for 13 payloads", bytes)
		}
		h.verify()
	})
}

func TestCollectionWaitsForFreeSpace(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		const size = 100_000
		putPayloads(t, h.Store, 0, 50, size)
		flush(t, h.Store)
		synctest.Wait()
		h.onStep = func(string) { h.disk.free.Store(0); h.onStep = nil }
		deletePayloads(t, h.Store, 1, 50)
		flush(t, h.Store)
		if _, bytes := h.valueFiles(); bytes/size != 50 {
			t.Errorf("%d bytes on a full disk", bytes)
		}
		h.disk.free.Store(1 << 30)
		time.Sleep(time.Minute)
		if _, bytes := h.valueFiles(); bytes/size != 1 {
			t.Errorf("%d bytes for one payload", bytes)
		}
		h.verify()
	})
}

// Dead files need no free space to go, even if a reader has held them when the disk filled.
func TestDeadFilesGoOnFullDisk(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		const size = 100_000
		for _, first := range []int{0, 5} { // two files
			putPayloads(t, h.Store, first, first+5, size)
			if err := errors.Join(h.Flush(), h.collectNow()); err != nil {
				t.Fatal(err)
			}
		}
		reader := h.Snapshot()
		deletePayloads(t, h.Store, 0, 9)
		flush(t, h.Store)
		if _, bytes := h.valueFiles(); bytes/size != 10 {
			t.Errorf("%d bytes, although so little is not worth a collection", bytes)
		}
		h.disk.free.Store(0)
		jobs(t, h.Store, 0, 1)
		time.Sleep(time.Minute)
		reader.Release()
		time.Sleep(time.Minute)
		if _, bytes := h.valueFiles(); bytes/size != 5 {
			t.Errorf("%d bytes, want only the file with the survivor", bytes)
		}
		h.disk.free.Store(1 << 30)
	})
}

// Badger lacks the pointers of an interrupted flush, so its values look dead.
func TestInterruptedFlushKeepsItsValues(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		h.begin("deferred", 10)
		putPayloads(t, h.Store, 0, 10, 1000)
		h.onStep = func(string) { h.disk.free.Store(0) }
		if err := h.Flush(); !errors.Is(err, ErrDiskFull) {
			t.Fatal(err)
		}
		h.onStep = nil
		if err := h.collectNow(); err != nil {
			t.Fatal(err)
		}
		h.disk.free.Store(1 << 30)
		time.Sleep(time.Minute)
		if _, bytes := h.valueFiles(); bytes/1000 != 10 {
			t.Errorf("%d bytes for 10 payloads", bytes)
		}
		h.checkClose()
	})
}

func TestRestartsDoNotPileUpFiles(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		for n := range 5 {
			putPayloads(t, h.Store, n, n+1, 1000)
			closeStore(t, h.Store)
			h.Store = open(t, h.opts)
			time.Sleep(time.Second) // the check at the start holds the old files
			if count, _ := h.valueFiles(); count > 2 {
				t.Fatalf("%d files for %d small payloads", count, n+1)
			}
		}
		h.verify()
	})
}

func TestRewriteErasesLargeValues(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		putPayloads(t, h.Store, 0, 10, 1000)
		flush(t, h.Store)
		synctest.Wait()
		deletePayloads(t, h.Store, 3, 4)
		if err := h.Rewrite(t.Context(), atOnce); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if im := takeImage(t, h.opts.Dir); im.has(item(3)) || !im.has(item(4)) {
			t.Error("the files have the deleted payload, or lack another")
		}
		h.verify()
	})
}

// TestLargeValuesAgainstModel writes, undoes, flushes and collects at random. It is killed in the middle of each
// collection, while a redo file may be in force.
func TestLargeValuesAgainstModel(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		r := testseed.Rand(t)
		want := map[string][]byte{}
		for round := range testlong.Size(8, 200) {
			h.begin(fmt.Sprint("deferred", round), 600)
			for range 5 {
				want = changeAtRandom(t, r, h.Store, want)
			}
			flush(t, h.Store)
			synctest.Wait()
			flushed := dump(t, h.Store)
			h.onStep = func(step string) { h.checkKill("at the step "+step, flushed) }
			if err := h.collectNow(); err != nil {
				t.Fatal(err)
			}
			h.onStep = nil
			h.checkKill("after a collection", flushed)
			for key, data := range want {
				got := &Payload{}
				err := h.View(func(r *Reader) error { _, err := r.Get([]byte(key), got); return err })
				if err != nil || !bytes.Equal(got.Data, data) {
					t.Fatalf("round %d: %s has %.20q, want %.20q: %v", round, key, got.Data, data, err)
				}
			}
		}
	})
}

// changeAtRandom runs one transaction, and returns the data of the records afterwards.
func changeAtRandom(t *testing.T, r *rand.Rand, s *Store, before map[string][]byte) map[string][]byte {
	t.Helper()
	after := maps.Clone(before)
	tx := s.Begin()
	defer tx.Discard()
	for range 6 {
		key := fmt.Sprint([]string{prefixCheckpoints, prefixLogs}[r.IntN(2)], r.IntN(4))
		got := &Payload{}
		if _, err := tx.Get([]byte(key), got); err != nil || !bytes.Equal(got.Data, after[key]) {
			t.Fatalf("%s has %.20q, want %.20q: %v", key, got.Data, after[key], err)
		}
		mark := tx.Mark()
		var data []byte
		err := tx.Delete([]byte(key))
		if r.IntN(3) > 0 {
			data = payloadOf(fmt.Sprint(r.Uint32()), r.IntN(2000))
			err = errors.Join(err, tx.Put([]byte(key), &Payload{Data: data}))
		}
		if err != nil {
			t.Fatal(err)
		}
		if r.IntN(4) == 0 {
			tx.Undo(mark)
		} else {
			after[key] = data
		}
		tx.Keep()
	}
	if r.IntN(4) == 0 {
		return before
	}
	tx.Applied().Index++
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	return after
}

func TestPayloadsTakeLittleMemory(t *testing.T) {
	withValueFiles(t, func(t *testing.T, h *deferring) {
		const size, items = 200_000, 100
		closeStore(t, h.Store)
		o := h.opts
		o.Busy = func(time.Duration) bool { return true } // holds the background flush back
		h.Store = open(t, o)
		jobs(t, h.Store, 0, 10)
		for n := range items {
			putPayloads(t, h.Store, n, n+1, size)
			if bytes := pendingSize(h.gen); bytes > 2*memory.FlushItemBytes+2*size {
				t.Fatalf("%d bytes wait for a flush", bytes)
			}
		}
		cache := h.gen.txCache
		if bytes, jobs := remembered(cache), cache.segments[prefixJobs].records.count; bytes > 3*cacheRotateSize || jobs != 10 {
			t.Errorf("the cache has %d bytes, and %d of 10 jobs", bytes, jobs)
		}
		change(t, h.Store, func(tx *Tx) (err error) {
			for n := range items {
				err = errors.Join(err, tx.DeletePayload("j", item(n)))
				if kept := len(cache.find(payloadKey("j", item(n))).committed); kept > 100 {
					t.Fatalf("the transaction keeps %d bytes of a deleted payload", kept)
				}
			}
			return err
		})
		h.verify()
	})
}

func TestBuffersOfTablesAreFreed(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	s := open(t, Options{Dir: dir, Guard: noReserve(t, dir), NoSync: true})
	note := strings.Repeat("x", 500_000)
	for n := range memTableSize / len(note) {
		change(t, s, func(tx *Tx) error { return tx.PutJob(item(n), &Job{Note: note}) })
	}
	flush(t, s)
	if hasAllocPool(s.gen.db) {
		t.Error("Badger has filled a memtable, and still has its pool")
	}
}

func TestLargeAttachmentsAreNotStaged(t *testing.T) {
	s := open(t, Options{InMemory: true})
	putPayloads(t, s, 0, 3, 10)
	putPayloads(t, s, 3, 5, 1000)
	var staged, beside int
	var blocks blockReader
	err := s.View(func(r *Reader) error {
		return errors.Join(
			r.LoadableBlocks(func(b []byte) error { return blocks.each(b, func(_, _ []byte) error { staged++; return nil }) }),
			r.LoadableBesideBlocks(func(_, _ []byte) error { beside++; return nil }))
	})
	if err != nil || staged != 3 || beside != 2 {
		t.Errorf("%d payloads in blocks and %d beside them: %v", staged, beside, err)
	}
}
