package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/redo"
)

// deferring is a store whose flushes defer records. Use it in virtual time, so that it flushes
// only when the test says so.
type deferring struct {
	*Store
	t      *testing.T
	disk   *volume
	onStep func(step string) // called after the redo file is written, and before each part
}

func withDeferring(t *testing.T, test func(t *testing.T, h *deferring)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		dir := fastDir(t)
		h := &deferring{t: t, disk: newVolume(1 << 30)}
		o := Options{Dir: dir, Guard: guardOn(t, dir, h.disk), NoCompaction: true, HoldBackAlways: true}
		o.failpoint = func(step string) error {
			if h.onStep != nil {
				h.onStep(step)
			}
			return nil
		}
		h.Store = open(t, o)
		test(t, h)
	})
}

// begin commits an unfinished execution with a payload of the given size.
func (h *deferring) begin(exec string, size int) {
	h.t.Helper()
	change(h.t, h.Store, func(tx *Tx) error {
		return errors.Join(
			tx.PutExecution("j", exec, &Execution{Status: Status_STATUS_PENDING}),
			tx.PutActive("j", exec, &Active{}),
			tx.PutPayload("j", exec, bytes.Repeat([]byte("p"), size)))
	})
}

// end commits the end of an execution with an output of the given size.
func (h *deferring) end(exec string, size int) {
	h.t.Helper()
	change(h.t, h.Store, func(tx *Tx) error {
		return errors.Join(
			tx.PutExecution("j", exec, &Execution{Status: Status_STATUS_SUCCEEDED, Output: bytes.Repeat([]byte("o"), size)}),
			tx.DeleteActive("j", exec),
			tx.DeletePayload("j", exec))
	})
}

// round begins three executions. It ends one of the round before, which is deferred, and one of the
// round before that, which Badger has. Their outputs fill two parts of a flush.
func (h *deferring) round(n int) {
	h.t.Helper()
	for _, kind := range []string{"short", "long", "endless"} {
		h.begin(fmt.Sprint(kind, n), 10)
	}
	h.end(fmt.Sprint("short", n-1), MaxBytes/7)
	h.end(fmt.Sprint("long", n-2), MaxBytes/7)
}

func (h *deferring) inBadger(key []byte) bool {
	h.t.Helper()
	tables := h.gen.openTables()
	defer tables.Close()
	value, err := tables.Read(key)
	if err != nil {
		h.t.Fatal(err)
	}
	return value != nil
}

// checkKill checks the state that a start finds after a kill at this moment.
func (h *deferring) checkKill(when, want string) {
	h.t.Helper()
	dir := fastDir(h.t)
	takeImage(h.t, h.opts.Dir).write(h.t, dir)
	s, err := Open(Options{Dir: dir, Guard: noReserve(h.t, dir), NoCompaction: true, sparseLogs: true})
	if err != nil {
		h.t.Errorf("killed %s: %v", when, err)
		return
	}
	defer closeStore(h.t, s)
	if dump(h.t, s) != want || s.gen.redo.InUse() {
		h.t.Errorf("killed %s: wrong state at index %d; marker: %v", when, s.Index(), s.gen.redo.InUse())
	}
}

// checkClose closes the store, and checks that Badger alone has the whole state.
func (h *deferring) checkClose() {
	h.t.Helper()
	h.onStep = nil
	want, dir := dump(h.t, h.Store), h.gen.dir
	closeStore(h.t, h.Store)
	for _, name := range []string{redo.FirstName, redo.SecondName} {
		if n := len(mustRead(h.t, filepath.Join(dir, name))); n > 0 {
			h.t.Errorf("%s has %d bytes after Close", name, n)
		}
	}
	if s := open(h.t, h.opts); dump(h.t, s) != want || s.Unclean() {
		h.t.Errorf("wrong state after Close; unclean: %v", s.Unclean())
	}
}

// An attempt with a lock mode has no record in active/. One that waits for its time is not about to end.
func TestAttemptWithLockIsDeferred(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		change(t, h.Store, func(tx *Tx) error {
			return errors.Join(
				tx.PutExecution("j", "runs", &Execution{Status: Status_STATUS_PENDING, Wait: Wait_WAIT_ASSIGNED, LockMode: LockMode_LOCK_MODE_SHARED}),
				tx.PutExecution("j", "waits", &Execution{Status: Status_STATUS_PENDING, Wait: Wait_WAIT_TRIGGER}),
				tx.PutPayload("j", "runs", []byte("p")), tx.PutPayload("j", "waits", []byte("p")))
		})
		flush(t, h.Store)
		for _, key := range [][]byte{executionKey("j", "runs"), payloadKey("j", "runs"), setLocks.lastPageKey()} {
			if h.inBadger(key) {
				t.Errorf("%q is not deferred", key)
			}
		}
		if !h.inBadger(executionKey("j", "waits")) || !h.inBadger(payloadKey("j", "waits")) {
			t.Error("a trigger that waits for its time is deferred")
		}
	})
}

// The items in a line stay in memory for one flush, unless memory is scarce.
func TestLineIsDeferred(t *testing.T) {
	for _, keepsQueues := range []bool{true, false} {
		withDeferring(t, func(t *testing.T, h *deferring) {
			h.gen.pending.KeepsQueues = keepsQueues
			inLine := Member{Group: GroupID{Job: "j"}, List: LineList, Position: 1, Exec: "x"}
			timed := Member{Group: GroupID{Job: "j"}, List: TimedList, Position: 2, Exec: "y"}
			change(t, h.Store, func(tx *Tx) error {
				return errors.Join(
					tx.PutExecution("j", "x", &Execution{Status: Status_STATUS_PENDING, Wait: Wait_WAIT_TURN}), tx.PutPayload("j", "x", []byte("p")),
					tx.InsertMember(inLine), tx.InsertMember(timed))
			})
			flush(t, h.Store)
			for _, key := range [][]byte{executionKey("j", "x"), payloadKey("j", "x"), appendMemberKey(nil, inLine)} {
				if h.inBadger(key) == keepsQueues {
					t.Errorf("%q is in Badger: %v, with KeepsQueues %v", key, h.inBadger(key), keepsQueues)
				}
			}
			if !h.inBadger(appendMemberKey(nil, timed)) {
				t.Error("a member that waits for its time is deferred")
			}
			h.checkClose()
		})
	}
}

func TestAnswersAreDeferred(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		change(t, h.Store, func(tx *Tx) error { return tx.PutResults(7, &Answers{Answers: []*Answer{{Command: []byte("id")}}}) })
		flush(t, h.Store)
		if h.inBadger(resultKey(7)) {
			t.Error("they are in Badger")
		}
		h.checkClose()
	})
}

func TestOnlyRoomyStoreKeepsQueues(t *testing.T) {
	for smallCache, want := range map[bool]bool{true: false, false: container.IsRoomy() && !Narrow} {
		if got := open(t, Options{InMemory: true, NoCompaction: true, SmallCache: smallCache}).gen.pending.KeepsQueues; got != want {
			t.Errorf("SmallCache %v: KeepsQueues is %v", smallCache, got)
		}
	}
}

func payloadKey(job, exec string) []byte { return records{}.tempKey(prefixPayloads, job, exec) }

func TestDeferForOneFlush(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		h.round(1)
		flush(t, h.Store)
		for _, key := range [][]byte{activeKey("j", "long1"), executionKey("j", "long1"), payloadKey("j", "long1")} {
			if h.inBadger(key) {
				t.Errorf("%q is not deferred", key)
			}
		}
		if !h.inBadger(executionKey("j", "short0")) {
			t.Error("an execution that has ended is deferred")
		}
		h.round(2)
		h.begin("long1", 20)
		flush(t, h.Store)
		if !h.inBadger(payloadKey("j", "long1")) || !h.inBadger(activeKey("j", "endless1")) {
			t.Error("a record is deferred twice")
		}
		h.checkClose()
	})
}

func TestOnlyLargeFlushesDefer(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		h.opts.HoldBackAlways = false
		h.begin("first", 10)
		large(t, h.Store)
		flush(t, h.Store)
		if h.inBadger(activeKey("j", "first")) || !h.inBadger([]byte(redo.MarkerKey)) {
			t.Error("a large flush defers nothing")
		}
		h.begin("second", 10)
		flush(t, h.Store)
		if pendingSize(h.gen) > 0 || h.inBadger([]byte(redo.MarkerKey)) {
			t.Error("Badger is not complete after a small flush")
		}
	})
}

func TestDeferLimit(t *testing.T) {
	value := make([]byte, 1<<20)
	var changes []memory.Change
	for n := range 20 {
		changes = append(changes, memory.Change{Key: activeKey("j", fmt.Sprintf("%02d", n)), Value: value})
	}
	p := &flushPlan{merged: memory.NewLayer(changes, &Applied{})}
	p.deferShortLived(nil, shortLivedIn(p.merged, false))
	if len(p.deferred.Changes) != 15 || len(p.toBadger) != 5 {
		t.Errorf("of 20 records above 1 MiB, %d are deferred and %d written", len(p.deferred.Changes), len(p.toBadger))
	}

	changes = nil
	for n := range maxDeferredChanges + 2 {
		changes = append(changes, memory.Change{Key: activeKey("j", fmt.Sprintf("%07d", n)), Value: value[:1], Existed: n == 0})
	}
	layer := memory.NewLayer(changes, &Applied{})
	isDeferred, count := chooseDeferred(layer, nil, shortLivedIn(layer, false))
	if count != maxDeferredChanges || isDeferred[0] {
		t.Errorf("of %d small records, %d are deferred; one that Badger has: %v", len(changes), count, isDeferred[0])
	}
}

func TestDeferredWrittenWhenIdle(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		time.Sleep(time.Second)
		h.begin("a", 10)
		time.Sleep(flushDelay - time.Millisecond)
		if !h.inBadger([]byte(redo.MarkerKey)) {
			t.Fatal("the flush in the background defers nothing")
		}
		time.Sleep(2 * time.Millisecond)
		if !h.inBadger(activeKey("j", "a")) || h.inBadger([]byte(redo.MarkerKey)) {
			t.Error("Badger is not complete three seconds after the last commit")
		}
	})
}

// A kill before the marker moves leaves the state of the flush before, and any later kill that of
// this flush. Three flushes use both redo files, and the first one again.
func TestDeferredKilledAtEveryStep(t *testing.T) {
	t.Parallel()
	withDeferring(t, func(t *testing.T, h *deferring) {
		for n := range 3 {
			before := dump(t, h.Store)
			h.round(n)
			after, steps := dump(t, h.Store), 0
			h.onStep = func(step string) {
				steps++
				when := fmt.Sprintf("in flush %d at step %d", n, steps)
				h.checkKill(when, map[string]string{"redo": before, "part": after}[step])
			}
			flush(t, h.Store)
			if steps != 3 {
				t.Errorf("flush %d has %d steps, want the redo file and two parts", n, steps)
			}
			spare, err := os.OpenFile(filepath.Join(h.gen.dir, h.gen.redo.Spare().Name), os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			_, err = spare.WriteAt([]byte("half written"), 30)
			if err := errors.Join(err, spare.Close()); err != nil {
				t.Fatal(err)
			}
			h.checkKill(fmt.Sprintf("while the redo file of flush %d is written", n+1), after)
		}
		h.checkClose()
	})
}

// flushUntilFull runs a flush during which the disk fills at a step.
func (h *deferring) flushUntilFull(step int) {
	h.t.Helper()
	h.onStep = func(string) {
		if step--; step == 0 {
			h.disk.free.Store(1 << 20)
		}
	}
	if err := h.Flush(); !errors.Is(err, ErrDiskFull) {
		h.t.Fatalf("flush to a full disk: %v", err)
	}
}

func TestDeferredFullDisk(t *testing.T) {
	t.Parallel()
	for step := 1; step <= 3; step++ {
		withDeferring(t, func(t *testing.T, h *deferring) {
			h.round(1)
			flush(t, h.Store)
			want := dump(t, h.Store)
			h.round(2)
			h.flushUntilFull(step)
			if step > 1 {
				want = dump(t, h.Store)
			}
			h.checkKill(fmt.Sprint("on a full disk at step ", step), want)
			h.disk.free.Store(1 << 30)
			if step == 2 { // otherwise Close continues the flush
				h.round(3)
				flush(t, h.Store)
			}
			h.checkClose()
		})
	}
}

func TestRedoFileDoesNotFit(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		h.round(1)
		flush(t, h.Store)
		want := dump(t, h.Store)
		h.round(2)
		h.opts.failpoint = func(string) error { return ErrDiskFull }
		err := h.Flush()
		h.opts.failpoint = nil
		if n := len(mustRead(t, filepath.Join(h.gen.dir, redo.SecondName))); n > 0 || !errors.Is(err, ErrDiskFull) {
			t.Errorf("the file keeps %d bytes: %v", n, err)
		}
		h.checkKill("after the file did not fit", want)
		h.round(3)
		flush(t, h.Store)
		h.checkClose()
	})
}

func TestKilledWhileDeferredIsWritten(t *testing.T) {
	t.Parallel()
	withDeferring(t, func(t *testing.T, h *deferring) {
		for n := range 3 {
			h.begin(fmt.Sprint(n), MaxBytes/3)
		}
		flush(t, h.Store)
		want, steps := dump(t, h.Store), 0
		h.onStep = func(step string) { steps++; h.checkKill("at "+step, want) }
		flush(t, h.Store)
		if steps < 3 || h.inBadger([]byte(redo.MarkerKey)) {
			t.Errorf("the flush has only %d steps, or leaves the marker", steps)
		}
	})
}

func TestDeferredCountsAsPending(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		h.begin("a", 1_000)
		flush(t, h.Store)
		synctest.Wait() // the flusher does not see the next layer
		grow := func(size int) {
			h.gen.pending.Add(&memory.Layer{Changes: []memory.Change{{Key: jobKey("none")}}, Size: size, Applied: h.Applied()})
		}
		if grow(memory.FlushBytes); h.gen.pending.IsDue() {
			t.Error("the next flush does not wait longer for deferred records")
		}
		if grow(2*memory.FlushBytes - 1_000); !h.gen.pending.CommitMustWait() || h.gen.pending.AtHardLimit() {
			t.Error("the limit for pending commits ignores deferred records, or leaves nothing for a full disk")
		}
	})
}

// An interrupted flush that deferred nothing must not defer later what it has already written.
func TestInterruptedFlushKeepsItsPlan(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		h.begin("a", 10)
		large(t, h.Store)
		h.lastCommit.Add(-int64(flushDelay)) // idle, so nothing is deferred
		h.flushUntilFull(3)
		if !h.inBadger(activeKey("j", "a")) {
			t.Fatal("the first part was not written")
		}
		h.disk.free.Store(1 << 30)
		h.end("a", 10)
		flush(t, h.Store)
		if h.inBadger(activeKey("j", "a")) {
			t.Error("an execution that has ended is active again")
		}
	})
}

// A commit during an interrupted flush of nothing but deferred records is not taken for written.
func TestCommitDuringFlushOfDeferred(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		for n := range 3 {
			h.begin(fmt.Sprint(n), MaxBytes/3)
		}
		flush(t, h.Store)
		h.flushUntilFull(3)
		h.disk.free.Store(1 << 30)
		jobs(t, h.Store, 0, 1)
		flush(t, h.Store)
		if !job(t, h.Store, "job-000000") {
			t.Error("the commit is lost")
		}
	})
}

func TestCloseNeedsSpaceForDeferred(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		h.begin("a", 500_000)
		flush(t, h.Store)
		h.disk.free.Store(h.gen.logSpace.bytesNeededToClose() + 250_000)
		defer h.disk.free.Store(1 << 30)
		if err := h.Close(); !errors.Is(err, ErrDiskFull) || h.inBadger(activeKey("j", "a")) {
			t.Errorf("Close writes without the space for it: %v", err)
		}
	})
}

func TestRestoreDropsDeferred(t *testing.T) {
	withDeferring(t, func(t *testing.T, h *deferring) {
		h.round(1)
		flush(t, h.Store)
		want, snapshot := dump(t, h.Store), h.Snapshot()
		var saved bytes.Buffer
		_, err := snapshot.WriteTo(&saved)
		snapshot.Release()
		h.round(2)
		if err := errors.Join(err, h.Flush(), h.Restore(&saved)); err != nil {
			t.Fatal(err)
		}
		if dump(t, h.Store) != want || h.gen.redo.InUse() || pendingSize(h.gen) > 0 {
			t.Error("the restored state is not that of the snapshot alone")
		}
		h.checkClose()
	})
}

// The same random commits lead to the same state with and without deferring, and a reader finds
// the right digest during each flush.
func TestDeferredReplay(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		withDeferring(t, func(t *testing.T, h *deferring) {
			plain := &deferring{t: t, Store: open(t, Options{InMemory: true, NoCompaction: true})}
			rng := rand.New(rand.NewPCG(seed, 22))
			for n := range 300 {
				commit := []func(*deferring, string, int){(*deferring).begin, (*deferring).end}[rng.IntN(2)]
				exec := fmt.Sprint(n/10 + rng.IntN(6))
				commit(h, exec, n)
				commit(plain, exec, n)
				if rng.IntN(4) > 0 {
					continue
				}
				var reader sync.WaitGroup
				var read error
				reader.Go(func() { read = errors.Join(h.Verify(t.Context()), h.Verify(t.Context())) })
				flush(t, h.Store)
				if reader.Wait(); read != nil || dump(t, h.Store) != dump(t, plain.Store) {
					t.Fatalf("seed %d: the states differ after commit %d: %v", seed, n, read)
				}
			}
			h.checkClose()
		})
	}
}
