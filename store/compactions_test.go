package store

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/chronos-go/chronos/store/internal/statedir"
)

// messages is a log whose lines a test can wait for.
type messages struct {
	mu   sync.Mutex
	text strings.Builder
}

func (m *messages) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.text.Write(p)
}

func (m *messages) count(words string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Count(m.text.String(), words)
}

// withLevelZero returns the options of a closed store that has some tables in level 0, and its records.
func withLevelZero(t *testing.T, tables int) (o Options, dir, records string) {
	if Narrow {
		t.Skip("on 32 bits, Badger does not compact")
	}
	o = Options{Dir: fastDir(t), NoCompaction: true, NoSync: true}
	for n := range tables {
		s := open(t, o)
		jobs(t, s, 15_000*n, 15_000)
		dir, records = s.live().dir, dump(t, s)
		closeStore(t, s)
	}
	return o, dir, records
}

// takeTableNames keeps Badger from creating the tables with some of its next numbers.
func takeTableNames(t *testing.T, dir string, db *badger.DB, distances ...uint64) {
	var last uint64
	for _, info := range db.Tables() {
		last = max(last, info.ID)
	}
	for _, d := range distances {
		if err := os.WriteFile(table.NewFilename(last+d, dir), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// No read misses a record while a compaction lacks some of its tables, or all. It succeeds later.
func TestCompactionWithoutATable(t *testing.T) {
	t.Parallel()
	for _, lacking := range [][]uint64{{1}, {3}, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10}} {
		o, dir, records := withLevelZero(t, 2)
		var log messages
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s := open(t, o)
		g := s.live()
		takeTableNames(t, dir, g.db, lacking...)
		s.opts.NoCompaction = false
		g.lacksCompactors.Store(true)
		if err := s.startCompactors(g); err != nil {
			t.Fatal(err)
		}
		for done := false; !done; time.Sleep(50 * time.Millisecond) {
			done = g.db.Levels()[0].NumTables == 0
			if err := s.Verify(t.Context()); err != nil {
				t.Fatalf("without the tables %v: %v", lacking, err)
			}
		}
		closeStore(t, s)
		if log.count("level=WARN") != 1 || log.count("a compaction has failed") != 1 || log.count("compactions work again") != 1 {
			t.Errorf("without the tables %v, the log has\n%s", lacking, &log.text)
		}
		if dump(t, open(t, o)) != records {
			t.Errorf("without the tables %v, the next start has other records", lacking)
		}
	}
}

// A compaction that fails again and again is no progress, so a state machine that waits for it counts as stuck.
func TestFailingCompactionsTakeNoSteps(t *testing.T) {
	t.Parallel()
	s := open(t, Options{InMemory: true, NoCompaction: true})
	before := s.Steps()
	jobs(t, s, 0, 1)
	flush(t, s)
	if s.Steps() == before {
		t.Error("a flush takes no step")
	}
	log := &badgerLog{pacer: newPacer(), compactions: logOf(s.live().db).compactions}
	log.compactions.ended(errors.New("broken"))
	log.Debugf("filled a table")
	log.compactions.ended(nil)
	log.Debugf("filled a table")
	if got := log.steps.Load(); got != 1 {
		t.Errorf("%d steps", got)
	}
}

// A large state that may have lost records is found out by Open, so that the same start can rebuild it.
func TestOpenVerifiesWhatNobodyVouchesFor(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		watermark func(earlier, last []byte) []byte
		inOpen    bool
	}{
		"vouched":                {func(_, last []byte) []byte { return last }, false},
		"never vouched":          {func(_, last []byte) []byte { return last[:12] }, true},
		"flushed without a gate": {func(earlier, last []byte) []byte { return append(last[:12], earlier[12:]...) }, true},
	} {
		heard := make(chan error, 1)
		o := Options{Dir: fastDir(t), maxRecordsVerifiedInOpen: 1, OnCorrupt: func(err error) { heard <- err }}
		s := open(t, o)
		path := filepath.Join(s.live().dir, statedir.WatermarkName)
		var marks [2][]byte
		for i := range marks {
			jobs(t, s, 10*i, 10)
			flush(t, s)
			marks[i], _ = os.ReadFile(path)
		}
		err := s.live().writeToBadger(func() error {
			return s.live().db.Update(func(w *badger.Txn) error { return w.Delete(jobKey(fmt.Sprintf("job-%06d", 7))) })
		})
		if err := errors.Join(err, os.WriteFile(path, c.watermark(marks[0], marks[1]), 0o600), s.Close()); err != nil {
			t.Fatal(err)
		}
		if s, err = Open(o); err == nil {
			<-heard
			closeStore(t, s)
		}
		if errors.Is(err, ErrCorrupt) != c.inOpen {
			t.Errorf("%s: Open returns %v", name, err)
		}
	}
}

// The next start need not wait for a check of what a restore has checked.
func TestRestoredStateIsVouchedFor(t *testing.T) {
	t.Parallel()
	s := open(t, Options{Dir: fastDir(t)})
	jobs(t, s, 0, 10)
	if err := s.Rewrite(t.Context(), func(switchOver func() error) error { return switchOver() }); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	if !open(t, s.opts).live().watermark.Vouched() {
		t.Error("nobody vouches for it")
	}
}

func TestFailureOfACompactionIsLoggedBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log messages
		c := &compactions{log: slog.New(slog.NewTextHandler(&log, nil))}
		var rests []time.Duration
		for range 5 {
			began := time.Now()
			c.ended(fmt.Errorf("while running compactions for: {all keys}: %v", syscall.EMFILE))
			rests = append(rests, time.Since(began))
		}
		if log.count(syscall.EMFILE.Error()) != 1 || log.count("all keys") > 0 || fmt.Sprint(rests) != "[250ms 500ms 1s 2s 2s]" {
			t.Errorf("it rests for %v, and logs\n%s", rests, &log.text)
		}
	})
}
