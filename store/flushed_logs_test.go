package store

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/statedir"
)

// A long read, such as a snapshot, keeps the log of a memtable on disk after later ones are gone.
func TestKillDuringALongReadBringsNoDeletedRecordBack(t *testing.T) {
	t.Parallel()
	if Narrow {
		t.Skip("on 32 bits, Badger does not compact")
	}
	o := Options{Dir: fastDir(t), NoCompaction: true, NoSync: true, lean: true}
	s := open(t, o)
	g := s.live()
	written := 0
	fillUntilLog := func(n int) {
		for ; g.logSpace.nextLogNumber <= n; written += 10 {
			jobsWithLongNotes(t, s, 1_000+written, 10)
		}
	}
	read := g.db.NewTransaction(false)
	it := badgerfix.NewIterator(read, badger.IteratorOptions{})
	jobs(t, s, 0, 10)
	fillUntilLog(2)
	change(t, s, func(tx *Tx) error { return tx.DeleteJob("job-000007") })
	fillUntilLog(3)
	jobs(t, s, 10, 1) // only the newest log has it
	flush(t, s)
	for len(lengthsOf(g.dir, ".mem")) > 2 { // Badger writes the second memtable in the background
		time.Sleep(time.Millisecond)
	}
	want, killed := dump(t, s), takeImage(t, o.Dir)
	it.Close()
	read.Discard()
	closeStore(t, s)

	for _, compacted := range []bool{false, true} {
		o.Dir = fastDir(t)
		killed.write(t, o.Dir)
		if compacted {
			compactWithoutLogs(t, statedir.In(o.Dir).GenerationDir(g.name), o)
		}
		if s = open(t, o); dump(t, s) != want {
			t.Errorf("the records have changed; compacted: %v", compacted)
		}
		closeStore(t, s)
	}
}

// compactWithoutLogs drops the deletions from the tables in dir. Compactions may do so before they reach the content of a
// log that Badger has read at its start.
func compactWithoutLogs(t *testing.T, dir string, o Options) {
	t.Helper()
	aside := fastDir(t)
	move := func(from, to string) {
		for _, name := range []string{"00001.mem", "00003.mem"} {
			if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	move(dir, aside)
	if err := emptyLevelZero(badgerOptions(dir, o, o.withDefaults().Logger)); err != nil {
		t.Fatal(err)
	}
	move(aside, dir)
}
