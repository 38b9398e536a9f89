package badgerfix

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/dgraph-io/badger/v4"
)

// playedBadger sends a gate what Badger would.
type playedBadger struct {
	*Gate
	file      *os.File
	inMemory  badger.Manifest
	threshold int
	shortened int
	renewErr  error
	warnings  int
	results   []error
}

func play() *playedBadger {
	b := &playedBadger{file: os.Stdout}
	b.Gate = NewGate(b, func(err error) { b.results = append(b.results, err) })
	return b
}

func (b *playedBadger) open() *playedBadger {
	b.warn = func() { b.warnings++ }
	b.attach(&manifest{lock: &sync.Mutex{}, file: &b.file, inMemory: &b.inMemory, threshold: &b.threshold})
	return b
}

func (b *playedBadger) Renew(*os.File) (*os.File, error) {
	if b.shortened++; b.renewErr != nil {
		return nil, b.renewErr
	}
	return os.Stdout, nil
}

func (b *playedBadger) works() bool { return b.manifest != nil }

func (*playedBadger) Read() (badger.Manifest, error) { return badger.Manifest{Creations: 7}, nil }

func (b *playedBadger) fills(compactor int, keys ...uint64) {
	for _, n := range keys {
		b.Hear(filledTable, []any{compactor, n})
	}
}

// enters adds a table to the manifest in memory for each of the levels.
func (b *playedBadger) enters(levels ...uint32) {
	b.inMemory.Levels = slices.Grow(b.inMemory.Levels, 7)[:7]
	for id, level := range levels {
		l := &b.inMemory.Levels[level]
		if l.Tables == nil {
			l.Tables = map[uint64]struct{}{}
		}
		l.Tables[uint64(id)] = struct{}{}
	}
}

// commits ends a compaction that deletes two tables, and reports whether it could write the manifest.
func (b *playedBadger) commits(compactor int, levels ...uint32) bool {
	b.enters(levels...)
	b.Hear(deletesUnknown, nil)
	b.Hear(deletesUnknown, nil)
	if b.file == nil {
		b.Hear(compactionFailed, []any{compactor, os.ErrInvalid})
		return false
	}
	b.Hear(compactionDone, []any{compactor})
	return true
}

func TestGateCountsTables(t *testing.T) {
	b := play().open()
	for _, c := range []struct {
		what   string
		keys   []uint64
		levels []uint32
		passes bool
	}{
		{"all tables", []uint64{5, 5}, []uint32{6, 6}, true},
		{"one lacks", []uint64{5, 5}, []uint32{6}, false},
		{"all lack", []uint64{5}, nil, false},
		{"all keys were deleted", []uint64{0, 0}, nil, true},
		{"a memtable in place of one", []uint64{5, 5}, []uint32{0, 1}, false},
		{"a memtable beside all", []uint64{5, 0}, []uint32{0, 1}, true},
	} {
		b.results, b.shortened = nil, 0
		b.fills(0, c.keys...)
		if passed := b.commits(0, c.levels...); passed != c.passes || errors.Is(b.results[0], ErrLostTable) == c.passes ||
			b.file == nil || (b.shortened == 1) != c.passes {
			t.Errorf("%s: passed %v with %v, and the file is %v", c.what, passed, b.results, b.file)
		}
	}
	if b.threshold < 1<<30 {
		t.Error("Badger may write the emptied manifest to its file")
	}
	if b.Hear(deletesUnknown, nil) || b.Hear("something else", nil) || !b.Hear(failureRepeated, nil) {
		t.Error("the wrong messages reach the log")
	}
}

func TestCompactionsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := play()
		var filled [2]bool
		start := func(compactor int) {
			go func() {
				b.fills(compactor, 5)
				filled[compactor] = true
			}()
			synctest.Wait()
		}
		if start(0); filled[0] {
			t.Error("a compaction has passed before the gate was attached")
		}
		b.open()
		synctest.Wait()
		start(1)
		b.Hear(compactionFailed, []any{173, errors.New("before its first table")})
		if synctest.Wait(); !filled[0] || filled[1] {
			t.Errorf("filled: %v", filled)
		}
		passed := b.commits(0, 6)
		if synctest.Wait(); !passed || !filled[1] || b.commits(1) {
			t.Errorf("filled: %v; results: %v", filled, b.results)
		}
	})
}

func TestFailedOpenEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := play()
		go b.fills(0, 5)
		if synctest.Wait(); b.Hear(openFailed, nil) || b.works() {
			t.Error("the failure is not logged, or the gate claims to work")
		}
	})
}

// With a Badger that refuses to delete an unknown table, the gate would stop all compactions.
func TestGateStandsDown(t *testing.T) {
	b := play().open()
	b.fills(0, 5)
	b.Hear(compactionFailed, []any{0, errors.New("the directory cannot be synced")})
	b.fills(0, 5)
	b.enters(6)
	b.Hear(deletesUnknown, nil)
	if b.Hear(compactionFailed, []any{0, errors.New("the manifest cannot be written")}); !b.works() {
		t.Fatal("other failures end the gate")
	}
	b.fills(0, 5)
	b.enters(6)
	b.Hear(compactionFailed, []any{0, errors.New("no such table")})
	if b.fills(1, 5); b.works() || b.inMemory.Creations != 7 || b.warnings != 1 {
		t.Errorf("the manifest is %+v", b.inMemory)
	}
}

func TestGateWarnsIfCompactionsPassUncounted(t *testing.T) {
	b := play().open()
	b.fills(0, 5)
	if b.Hear(compactionDone, []any{0}); b.works() || b.warnings != 1 {
		t.Errorf("%d warnings", b.warnings)
	}
}

func TestManifestIsOpenedAgain(t *testing.T) {
	b := play().open()
	b.renewErr = os.ErrPermission
	for range 2 {
		b.fills(0, 5)
		b.commits(0, 6)
	}
	b.renewErr = nil
	b.fills(0, 5)
	if b.commits(0, 6); b.file == nil || !errors.Is(b.results[0], os.ErrPermission) || !errors.Is(b.results[1], os.ErrPermission) {
		t.Errorf("the file is %v after %v", b.file, b.results)
	}
}

func TestGateFitsThisBadger(t *testing.T) {
	db := openSmall(t, 0)
	defer db.Close()
	var log strings.Builder
	fix := Of(db, slog.New(slog.NewTextHandler(&log, nil)))
	b := play()
	if b.attachTo(fix, "a fork"); !b.works() || log.Len() > 0 {
		t.Errorf("it does not: %s", &log)
	}
	fix.private = withPrivate(map[string]any{"manifest.fp": os.Stdout})
	if b.attachTo(fix, ""); b.works() || !strings.Contains(log.String(), "records may be lost") {
		t.Errorf("with other fields, the log has: %s", &log)
	}
}

// Without either message, a compaction would never get its turn, or keep it for ever.
func TestTrialNeedsBothMessages(t *testing.T) {
	for _, format := range []string{filledTable, compactionDone} {
		heard := &formats{}
		if heard.Debugf(format); heard.boundTurns() {
			t.Errorf("%q is enough", format)
		}
	}
}

func TestFailedFlushOpensOnlyALostManifest(t *testing.T) {
	b := play().open()
	b.fills(0, 5)
	b.Hear(deletesUnknown, nil)
	if b.Hear(flushFailed, nil); b.file != nil {
		t.Fatal("a refused compaction can write the manifest")
	}
	b.Hear(compactionFailed, []any{0, os.ErrInvalid})
	b.file = nil
	if b.Hear(flushFailed, nil) || b.file == nil {
		t.Error("the failure is not logged, or the manifest stays closed")
	}
}
