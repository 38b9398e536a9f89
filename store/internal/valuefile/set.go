// Package valuefile keeps large values in files beside Badger's tables, where no compaction copies them.
//
// A file is a sequence of values, each in its envelope, and is only ever appended to. It has no index: a value is
// alive as long as Badger has a [Pointer] to it. Two rules keep every pointer valid, also through a power cut:
//
//   - A value is synced before Badger gets its pointer.
//   - A file is removed only when Badger's durable state has no pointer into it, and all readers of earlier states
//     have left.
//
// Badger's own value log would save as much memory, but has three drawbacks. Its garbage collection depends on
// compactions, and can free nothing although most values are dead. It writes through memory maps, so a full disk
// ends the process. And its users have reported lost pointers after power cuts.
//
// Values are not compressed here, because the disk must have room for incompressible payloads anyway.
package valuefile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// FileSize is the size from which on a file takes no more values. Space comes back file by file, and each file
// needs a descriptor.
const FileSize = 8 << 20

const suffix = ".values"

// Set is the value files of one directory. One goroutine at a time may call Append, Sync and Seal; all may call
// the other methods. The zero Set has no files, and must not be appended to.
type Set struct {
	dir     string
	durable bool

	last     uint32 // the highest number of a file
	active   *file  // the file with that number while it takes values, else nil
	unsynced bool   // active has values that are not durable
	created  bool   // the name of a file is not durable

	mu      sync.RWMutex
	files   map[uint32]*file
	round   uint64         // counts the calls of Retire
	holders map[uint64]int // by the round in which they came
}

// file stays open, so that reads go on when the process has no descriptors left.
type file struct {
	*os.File
	size      int64
	retiredIn uint64 // holders of earlier rounds may still read the file; 0 if it is not retired
}

// Open opens the value files in dir. New values go to a new file. Unless durable is set, nothing is synced.
func Open(dir string, durable bool) (*Set, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	s := &Set{dir: dir, durable: durable, files: map[uint32]*file{}}
	for _, e := range entries {
		digits, isOurs := strings.CutSuffix(e.Name(), suffix)
		number, err := strconv.ParseUint(digits, 10, 32)
		if !isOurs || err != nil {
			continue
		}
		if err := s.open(uint32(number), os.O_RDONLY); err != nil {
			s.Close()
			return nil, err
		}
	}
	return s, nil
}

// open adds a file to the set.
func (s *Set) open(number uint32, flags int) error {
	f, err := os.OpenFile(filepath.Join(s.dir, fmt.Sprintf("%06d%s", number, suffix)), flags, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[number] = &file{File: f, size: info.Size()}
	s.last = max(s.last, number)
	return nil
}

// Close closes the files. Values that are not synced may be lost.
func (s *Set) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		_ = f.Close()
	}
	clear(s.files)
}

func (s *Set) file(number uint32) *file {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.files[number]
}

// Append writes a value. Call Sync before its pointer is stored. After an error of either method, drop the pointers
// since the last successful Sync.
func (s *Set) Append(value []byte) (Pointer, error) {
	if s.active == nil || s.active.size >= FileSize {
		if err := s.beginFile(); err != nil {
			return Pointer{}, err
		}
	}
	f := s.active
	if _, err := f.WriteAt(value, f.size); err != nil {
		return Pointer{}, err
	}
	p := Pointer{File: s.last, Offset: uint32(f.size), Size: uint32(len(value)), Checksum: codec.ChecksumIn(value)}
	s.unsynced = true
	s.mu.Lock()
	defer s.mu.Unlock()
	f.size += int64(len(value))
	return p, nil
}

// beginFile syncs the active file, and creates the next.
func (s *Set) beginFile() error {
	if err := s.Sync(); err != nil {
		return err
	}
	if err := s.open(s.last+1, os.O_RDWR|os.O_CREATE|os.O_EXCL); err != nil {
		return err
	}
	s.active = s.file(s.last)
	s.created = true
	return nil
}

// Sync makes the appended values durable.
func (s *Set) Sync() error {
	if !s.durable || !s.unsynced {
		return nil
	}
	if err := s.active.Sync(); err != nil {
		return err
	}
	if s.created {
		if err := disk.SyncDir(s.dir); err != nil {
			return err
		}
	}
	s.unsynced = false
	s.created = false
	return nil
}

// Read returns the value at p, in buffer if that is large enough. The caller checks its envelope.
func (s *Set) Read(p Pointer, buffer []byte) ([]byte, error) {
	f := s.file(p.File)
	if f == nil {
		return nil, damage.Errorf("value file %d is missing in %q", p.File, s.dir)
	}
	value := slices.Grow(buffer[:0], int(p.Size))[:p.Size]
	if _, err := f.ReadAt(value, int64(p.Offset)); err != nil {
		return nil, damage.Classify(fmt.Errorf("%q at byte %d: %w", f.Name(), p.Offset, err))
	}
	if codec.ChecksumIn(value) != p.Checksum {
		return nil, damage.Errorf("%q has a wrong value at byte %d", f.Name(), p.Offset)
	}
	return value, nil
}

// Size returns the bytes of the files that are not retired.
func (s *Set) Size() (sum int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, f := range s.files {
		if f.retiredIn == 0 {
			sum += f.size
		}
	}
	return sum
}
