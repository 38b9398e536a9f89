package store

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfix"
)

// Badger creates files of 29 MiB, of which a small state uses a few pages. Where the system allocates blocks in advance,
// the store cuts these files short, and lengthens the log of its first memtable before each write. Badger's mappings
// keep their size, so a write beyond the end of a file would end the process.
//
// Only a tested version of Badger is known to make no such write. Any other keeps its files at their full size.

const (
	shortLogStep = 128 << 10
	// shortLogSlack is for the store's own records, some of which are written without prepareWrite.
	shortLogSlack = 64 << 10
	// A log that grows beyond shortLogMax gets all its blocks at once.
	shortLogMax = 2 << 20
	pageBytes   = 4 << 10
)

// mayShortenFiles reports whether Badger is known to work with short files.
func (o Options) mayShortenFiles() bool { return o.untested == "" }

// prepareDiscard creates Badger's statistics of the value log as a short file, or removes that if Badger has to create
// its own. Nothing depends on the content.
func prepareDiscard(dir string, o Options) {
	path := filepath.Join(dir, "DISCARD")
	if !o.mayShortenFiles() {
		_ = disk.Remove(path)
		return
	}
	if f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600); err == nil {
		_, _ = f.Write(make([]byte, pageBytes)) // Badger gives an empty file its own size
		_ = f.Close()
	}
}

// prepareValueLog leaves a value log only the blocks of its header, because it never gets a value.
func prepareValueLog(path string, o Options) {
	if !o.mayShortenFiles() {
		_ = disk.Allocate(path, 64<<10) // an untested Badger may write more than a header, also on a full disk
		return
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > pageBytes && disk.Extend(f, pageBytes) == nil {
		_ = f.Truncate(pageBytes)
	}
}

// shorten cuts the log of Badger's new memtable short, and reports whether it could.
func (m *logSpace) shorten(fix *badgerfix.Control) bool {
	f, _ := fix.Log()
	if f == nil || disk.Extend(f, shortLogStep) != nil || f.Truncate(shortLogStep) != nil {
		return false
	}
	m.shortLength = shortLogStep
	return true
}

// lengthenLog makes room in a short log for changes of the given size. Nothing else may write to g meanwhile.
func (s *Store) lengthenLog(g *generation, size int) error {
	m := g.logSpace
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.shortLength == 0 {
		return nil
	}
	f, used := g.fix.Log()
	m.memtableBytes = max(m.memtableBytes, used)
	// The log adds at most 21 bytes to a change, of which its size counts 16.
	need := used + int64(size+size/3) + shortLogSlack
	if need <= m.shortLength {
		return nil
	}
	length := (need/shortLogStep + 1) * shortLogStep
	if need > shortLogMax && s.guard.Spare() > memAllocate {
		length = max(length, memAllocate)
	}
	err := disk.Extend(f, length)
	if disk.IsFull(err) {
		return fmt.Errorf("%w: no room for %d bytes of %q", ErrDiskFull, length, f.Name())
	}
	if err == nil {
		m.shortLength = length
	}
	return err
}
