package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/store"
)

// watchedSyncs counts the syncs of a log, and lets them fail.
type watchedSyncs struct {
	count int
	err   error
}

func (w *watchedSyncs) wrap(f syncedFile) syncedFile { return watchedFile{f, w} }

type watchedFile struct {
	syncedFile
	syncs *watchedSyncs
}

func (f watchedFile) Sync() error {
	f.syncs.count++
	return f.syncs.err
}

// oneSyncLog is a log with one sync for each append.
type oneSyncLog struct {
	*LogStore
	t     testing.TB
	cfg   *Config
	syncs watchedSyncs
}

// newOneSyncLog returns an open log with so many entries of 500 bytes.
func newOneSyncLog(t testing.TB, entries int) *oneSyncLog {
	t.Helper()
	l := &oneSyncLog{t: t, cfg: newLogIn(t, t.TempDir())}
	l.cfg.wrapLogFile = l.syncs.wrap
	l.start()
	t.Cleanup(func() { _ = l.Close() })
	must(t, l.UseOneSync())
	for range entries {
		must(t, l.appendOne())
	}
	return l
}

func (l *oneSyncLog) start() (found logModel) {
	l.t.Helper()
	var err error
	l.LogStore, found, err = startLog(l.cfg)
	must(l.t, err)
	return found
}

func (l *oneSyncLog) appendOne() error {
	last, _ := l.LastIndex()
	return l.StoreLog(&raft.Log{Index: last + 1, Term: 1, Data: payloadOf(last + 1)})
}

func payloadOf(index uint64) []byte { return bytes.Repeat([]byte{'#', byte(index)}, 250) }

func (l *oneSyncLog) read(name string) []byte {
	l.t.Helper()
	content, err := os.ReadFile(filepath.Join(l.cfg.Dir, name))
	must(l.t, err)
	return content
}

func (l *oneSyncLog) write(name string, content []byte) {
	l.t.Helper()
	must(l.t, os.WriteFile(filepath.Join(l.cfg.Dir, name), content, 0o600))
}

func TestAnAppendTakesOneSync(t *testing.T) {
	l := newOneSyncLog(t, 3)
	for _, when := range []string{"at first", "after a restart"} {
		l.syncs.count = 0
		for range 10 {
			must(t, l.appendOne())
		}
		if l.syncs.count != 10 || l.CanSaveSync() {
			t.Errorf("%s, ten appends take %d syncs", when, l.syncs.count)
		}
		must(t, l.Close())
		l.start()
	}
}

func TestAFailedSyncEndsAllWriting(t *testing.T) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		l := newOneSyncLog(t, 3)
		l.syncs.err = cause
		if err := l.appendOne(); !errors.Is(err, cause) || errors.Is(err, store.ErrDiskFull) {
			t.Errorf("%v came out as %v", cause, err)
		}
		l.syncs.err = nil
		before := l.read(logName)
		for _, err := range []error{l.appendOne(), l.DeleteRange(1, 1), l.SetUint64([]byte(keyTerm), 2)} {
			if !errors.Is(err, cause) {
				t.Errorf("a write after %v: %v", cause, err)
			}
		}
		if !bytes.Equal(l.read(logName), before) {
			t.Errorf("the file has changed after %v", cause)
		}
		must(t, l.Close())
		if found := l.start(); len(found.entries) != 3 {
			t.Errorf("after %v, the next process builds on pages that may not be on disk: %v", cause, found)
		}
	}
}

// replayedWrites applies to a copy of the file what Chronos itself writes before its first sync.
type replayedWrites struct {
	syncedFile
	disk   []byte
	synced *bool
}

func (f replayedWrites) WriteAt(p []byte, at int64) (int, error) {
	if !*f.synced {
		copy(f.disk[at:], p)
	}
	return f.syncedFile.WriteAt(p, at)
}

func (f replayedWrites) Sync() error {
	*f.synced = true
	return nil
}

// After a failed sync, Linux keeps the pages in its cache as if they were on disk. The process that saw the failure may have been killed.
func TestStartWritesAnUnconfirmedAppendAgain(t *testing.T) {
	for _, isConfirmed := range []bool{false, true} {
		l := newOneSyncLog(t, 30)
		onDisk, watermark := l.read(logName), l.read(watermarkName)
		before := bytes.Clone(onDisk)
		must(t, errors.Join(l.appendOne(), l.Close()))
		want := l.read(logName)
		if isConfirmed {
			want = before
		} else {
			l.write(watermarkName, watermark)
		}
		synced := false
		l.cfg.wrapLogFile = func(f syncedFile) syncedFile { return replayedWrites{f, onDisk, &synced} }
		if found := l.start(); len(found.entries) != 31 || !bytes.Equal(onDisk, want) {
			t.Errorf("confirmed %v: %d entries; the start has written nothing: %v", isConfirmed, len(found.entries), bytes.Equal(onDisk, before))
		}
	}
}

// A start's sync fails, and its process is killed. The next start overwrites the meta page of the last append, and the
// power fails before the sum is written. The disk then needs the meta page of the first start.
func TestStartWritesAnEmptyTransactionAgain(t *testing.T) {
	l := newOneSyncLog(t, 3)
	onDisk := l.read(logName)
	must(t, l.Close())
	l.start()
	must(t, l.Close())

	synced := false
	l.cfg.wrapLogFile = func(f syncedFile) syncedFile { return replayedWrites{f, onDisk, &synced} }
	l.start()
	h, err := newestMetaIn(l.path)
	must(t, errors.Join(err, l.Close(), removeWatermark(l.cfg.Dir)))
	clear(h.page[metaSumAt:])
	copy(onDisk[h.offset():], h.page[:])
	l.write(logName, onDisk)

	if found := l.start(); len(found.entries) != 3 {
		t.Errorf("of three acknowledged entries, the log has %v", found)
	}
}

// Bolt reports a full disk before it writes the meta page.
func TestAFullDiskDoesNotEndWriting(t *testing.T) {
	l := newOneSyncLog(t, 3)
	if err := l.backend.(*oneSyncBolt).commit(func() error { return syscall.ENOSPC }); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
	must(t, l.appendOne())
}

func TestSumFollowsTheTree(t *testing.T) {
	l := newOneSyncLog(t, 0)
	b := l.backend.(*oneSyncBolt)
	check := func(err error) {
		t.Helper()
		must(t, err)
		content := l.read(logName)
		file := &boltFile{f: bytes.NewReader(content), size: int64(len(content))}
		h, err := file.newestMeta()
		must(t, errors.Join(err, file.checkPages()))
		fresh, err := sumOfTree(file.f, file.size, h)
		must(t, err)
		if !h.hasSum || h.sum != fresh.sum || len(b.tree.children) != len(fresh.children) {
			t.Fatalf("the sum is %d instead of %d, with %d parents instead of %d", h.sum, fresh.sum, len(b.tree.children), len(fresh.children))
		}
	}
	const step = 150
	for i := range uint64(4) { // until branches have branches
		batch := make([]*raft.Log, step)
		for j := range batch {
			batch[j] = &raft.Log{Index: i*step + uint64(j) + 1, Data: make([]byte, os.Getpagesize()/2*(1+j%3))}
		}
		check(l.StoreLogs(batch))
	}
	check(l.Set([]byte("large"), make([]byte, 3*os.Getpagesize())))
	for i := range uint64(4) {
		check(l.DeleteRange(1, (i+1)*step))
	}
}
