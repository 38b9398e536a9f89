package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/store/internal/codec"
)

// manyJobs is how many records are a large state in these tests.
const manyJobs = 1_000

// compressing returns the options of a store in a new directory, which manyJobs make large.
func compressing(t *testing.T) Options {
	t.Helper()
	if Narrow || container.IsSmall() {
		t.Skip("on 32 bits or in a small container, no table is compressed")
	}
	dir := fastDir(t)
	return Options{Dir: dir, Guard: noReserve(t, dir), largeRecords: manyJobs}
}

// withJobs opens a store at a feature level, whose jobs are all in tables.
func withJobs(t *testing.T, o Options, level uint32, count int) *Store {
	t.Helper()
	s := open(t, o)
	change(t, s, func(tx *Tx) error {
		tx.Applied().Level = level
		return nil
	})
	jobs(t, s, 0, count)
	closeStore(t, s)
	return open(t, o)
}

// compressedTables returns the paths of the compressed tables, as Badger's manifest has them.
func compressedTables(t *testing.T, s *Store) (paths []string) {
	t.Helper()
	f, err := os.Open(filepath.Join(s.live().dir, badger.ManifestFilename))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	m, _, err := badger.ReplayManifestFile(f, 0, badger.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range slices.Sorted(maps.Keys(m.Tables)) {
		if m.Tables[id].Compression != options.None {
			paths = append(paths, table.NewFilename(id, s.live().dir))
		}
	}
	return paths
}

// wantCompressed checks the tables, and that an older release refuses them before it looks at one.
func wantCompressed(t *testing.T, s *Store, when string, want bool) {
	t.Helper()
	current := string(mustRead(t, s.layout.CurrentFile()))
	if tables := compressedTables(t, s); (len(tables) > 0) != want || strings.HasPrefix(current, "chronos state 9 ") != want {
		t.Errorf("%s: the compressed tables are %v, and CURRENT is %q", when, tables, current)
	}
}

func TestLargeStateIsCompressed(t *testing.T) {
	t.Parallel()
	const level = codec.CompressedFormat
	var plainSnapshot int
	for _, c := range []struct {
		level uint32
		jobs  int
		want  bool
	}{{level, manyJobs - 1, false}, {level - 1, manyJobs, false}, {level, manyJobs, true}} {
		s := withJobs(t, compressing(t), c.level, c.jobs)
		want := dump(t, s)
		wantCompressed(t, s, fmt.Sprint(c, " after a flush"), c.want)
		if err := s.Rewrite(t.Context(), atOnce); err != nil {
			t.Fatal(err)
		}
		wantCompressed(t, s, fmt.Sprint(c, " after a rewrite"), c.want)

		snapshot := snapshotOf(t, s)
		if plainSnapshot == 0 {
			plainSnapshot = len(snapshot)
		}
		if isPacked := len(snapshot) < plainSnapshot/2; isPacked != c.want || s.Compresses() != c.want {
			t.Errorf("%v: the snapshot has %d bytes, that of a small state %d", c, len(snapshot), plainSnapshot)
		}
		joined := open(t, compressing(t))
		if err := joined.Restore(bytes.NewReader(snapshot)); err != nil {
			t.Fatal(err)
		}
		wantCompressed(t, joined, fmt.Sprint(c, " after a restore"), c.want)
		if dump(t, s) != want || dump(t, joined) != want {
			t.Errorf("%v: the records have changed", c)
		}
	}
}

// Unlike a backup, the snapshot of a large state has the indexes.
func TestPackedSnapshotOmitsNothing(t *testing.T) {
	t.Parallel()
	s := addOmitted(t, withJobs(t, compressing(t), codec.CompressedFormat, manyJobs), 100)
	if applied, err := VerifySnapshot(bytes.NewReader(snapshotOf(t, s))); err != nil || applied.Records != s.Applied().Records {
		t.Errorf("the snapshot has %d of %d records (%v)", applied.GetRecords(), s.Applied().Records, err)
	}
}

// The size of a backup shows only while it is loaded.
func TestLargeBackupIsCompressed(t *testing.T) {
	t.Parallel()
	from := withJobs(t, compressing(t), codec.CompressedFormat, 2*manyJobs)
	s := withJobs(t, compressing(t), codec.CompressedFormat, 0)
	stageAll(t, s, loadableBlocks(t, from))
	change(t, s, unpack)
	wantCompressed(t, s, "after the restore", true)
	if err := s.Verify(t.Context()); err != nil || !job(t, s, "job-000000") || !job(t, s, "job-001999") {
		t.Errorf("jobs are missing (%v)", err)
	}
}

func TestReadsOfCompressedTablesSeeTheNewestRecord(t *testing.T) {
	t.Parallel()
	o := compressing(t)
	s := withJobs(t, o, codec.CompressedFormat, 2*manyJobs)
	change(t, s, func(tx *Tx) error {
		return errors.Join(tx.DeleteJob("job-000007"), tx.PutJob("job-000008", &Job{Version: 80}))
	})
	closeStore(t, s)
	err := open(t, o).View(func(r *Reader) error {
		for id, want := range map[string]uint64{"job-000007": 0, "job-000008": 80, "job-000009": 9, "job-00001": 0, "none": 0} {
			if got, err := r.Job(id); err != nil || got.GetVersion() != want || (got == nil) != (want == 0) {
				t.Errorf("%s is %v (%v), want version %d", id, got, err, want)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestStartFindsDamageInCompressedTables(t *testing.T) {
	t.Parallel()
	o := compressing(t)
	s := withJobs(t, o, codec.CompressedFormat, manyJobs)
	want := dump(t, s)
	name, err := filepath.Rel(o.Dir, compressedTables(t, s)[0])
	if err != nil {
		t.Fatal(err)
	}
	killed := takeImage(t, o.Dir)
	tryDamage(t, damageCase{"no damage", killed}, want, true)
	random := rand.New(rand.NewPCG(1, 1))
	for range 10 * *damages {
		tryDamage(t, flip(random, killed, name), want, false)
	}
}

// spoilBlocks overwrites some blocks in the first half of an open table, so that they cannot be decompressed.
func spoilBlocks(t *testing.T, path string) {
	t.Helper()
	size := len(mustRead(t, path))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(bytes.Repeat([]byte{0xff}, size/8), int64(size/4))
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// Badger alone would answer that the jobs in and after such a block do not exist.
func TestReadsNoticeADamagedBlock(t *testing.T) {
	t.Parallel()
	const count = 3 * manyJobs
	each := func(r *Reader) (noticed error) {
		for i := range count {
			j, err := r.Job(fmt.Sprintf("job-%06d", i))
			if j == nil && err == nil {
				return fmt.Errorf("job %d is silently missing", i)
			}
			noticed = cmp.Or(noticed, err)
		}
		return noticed
	}
	// scans reads up to length jobs from each stride-th one.
	scans := func(reverse bool, stride, length int) func(*Reader) error {
		return func(r *Reader) (noticed error) {
			for first := 0; first < count; first += stride {
				want, step := first, 1
				if reverse {
					want, step = count-1-first, -1
				}
				sc, err := r.view.Scan([]byte(prefixJobs), jobKey(fmt.Sprintf("job-%06d", want)), reverse)
				if err != nil {
					noticed = err
					continue
				}
				for n := 0; n < min(length, count-first) && err == nil; n, want = n+1, want+step {
					var more bool
					if more, err = sc.Next(); err == nil && (!more || !bytes.HasSuffix(sc.Key, fmt.Appendf(nil, "%06d", want))) {
						sc.Close()
						return fmt.Errorf("job %d is silently skipped", want)
					}
				}
				sc.Close()
				noticed = cmp.Or(noticed, err)
			}
			return noticed
		}
	}
	reads := map[string]func(*Reader) error{
		"lookups": each, "a scan": scans(false, count, count), "a reverse scan": scans(true, count, count),
		"short scans": scans(false, 1, 3), "short reverse scans": scans(true, 1, 100),
		"lookups in order": func(r *Reader) error {
			r.InOrder()
			return each(r)
		},
	}
	for _, level := range []string{"first", "last"} {
		o := compressing(t)
		s := withJobs(t, o, codec.CompressedFormat, count)
		if level == "last" {
			if err := s.Rewrite(t.Context(), atOnce); err != nil {
				t.Fatal(err)
			}
		}
		spoilBlocks(t, compressedTables(t, s)[0])
		for name, read := range reads {
			if err := s.View(read); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%s on the %s level: %v", name, level, err)
			}
		}
	}
}

// beforeCompaction opens a store with two compressed tables, which Badger merges within a second. It returns the path of the first.
func beforeCompaction(t *testing.T, o Options) (*Store, string) {
	t.Helper()
	s := withJobs(t, o, codec.CompressedFormat, manyJobs)
	jobs(t, s, 0, 1)
	closeStore(t, s)
	s = open(t, o)
	synctest.Wait()
	return s, compressedTables(t, s)[0]
}

func TestCompactionOfADamagedTable(t *testing.T) {
	t.Parallel()
	for _, isDamaged := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			o := compressing(t)
			heard := make(chan error, 2)
			o.OnCorrupt = func(err error) { heard <- err }
			s, first := beforeCompaction(t, o)
			if isDamaged {
				spoilBlocks(t, first)
			}
			time.Sleep(3 * time.Second)
			if _, err := os.Stat(first); !errors.Is(err, os.ErrNotExist) {
				t.Fatalf("the table is still there: %v", err)
			}
			if (len(heard) > 0) != isDamaged {
				t.Errorf("damaged: %v; %d reports", isDamaged, len(heard))
			}
			wantCompressed(t, s, "after a compaction before the first write", true)
		})
	}
}

func TestHeldTableStaysInADirectoryThatWasPutBack(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("an open directory cannot be moved")
	}
	synctest.Test(t, func(t *testing.T) {
		o := compressing(t)
		s, first := beforeCompaction(t, o)
		earlier := takeImage(t, o.Dir)
		s.live().checkWaits.Store(true) // so that no check comes between the compaction and the move
		time.Sleep(3 * time.Second)
		if slices.Contains(compressedTables(t, s), first) {
			t.Fatal("there was no compaction")
		}
		if err := os.Rename(s.layout.Path, s.layout.Path+".moved"); err != nil {
			t.Fatal(err)
		}
		earlier.write(t, o.Dir)
		g := s.live()
		checked := s.checkCompacted(g)
		if err := s.Close(); checked != nil || !errors.Is(err, ErrDisplaced) || s.checkCompacted(g) != nil {
			t.Errorf("the check returns %v, and Close %v", checked, err)
		}
		if _, err := os.Stat(first); err != nil {
			t.Errorf("the copy has lost its table: %v", err)
		}
	})
}

func TestOnlyALastingStateIsCompressed(t *testing.T) {
	for _, o := range []Options{{InMemory: true}, {Temporary: true}} {
		if o.compresses(codec.CompressedFormat, largeRecords) {
			t.Errorf("InMemory %v, Temporary %v: it is compressed", o.InMemory, o.Temporary)
		}
	}
}
