package store

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// A collection frees the space of large values that were deleted or replaced. It reads Badger's pointers, and so
// learns how much of each value file is alive. It removes the files without live values, which in a queue are nearly
// all. From sparse files it first moves the live values to a new file. It stores nothing about its progress, so
// after a crash the next collection does the same again.

// garbage decides when the next collection pays. generation.writing guards it.
type garbage struct {
	dropped int64 // bytes of large values that flushes have deleted or replaced since the last collection began
	scanned int64 // records that the last collection has read
	known   bool  // false before the first collection, and after one that has failed
}

// isDue reports whether a collection of value files with this size would free enough for its cost. On a full disk,
// anything is enough.
func (g *garbage) isDue(size int64, diskFull bool) bool {
	const least, bytesPerRecord = valuefile.FileSize / 2, 16
	enough := max(least, size/8, g.scanned*bytesPerRecord)
	if diskFull {
		enough = 1
	}
	return !g.known || g.dropped >= enough
}

// noteFlushed counts the large values that changes have deleted or replaced.
func (g *garbage) noteFlushed(changes []memory.Change) {
	for _, c := range changes {
		if valuefile.IsLarge(c.Key, int(c.SizeBefore)) {
			g.dropped += int64(c.SizeBefore)
		}
	}
}

// isSparse reports whether a file's live values are worth moving, because that frees half as much as it writes.
func isSparse(live, size int64) bool { return live < size*2/3 }

// tinyFile is the size below which a file is not worth its descriptor. Each start and each collection ends a file.
const tinyFile = valuefile.FileSize / 32

// wakeCollector has the collector look whether a collection is due.
func (s *Store) wakeCollector() {
	select {
	case s.flushed <- struct{}{}:
	default:
	}
}

// runCollector collects after a start and after flushes, if that is due, until the store closes.
func (s *Store) runCollector() {
	const afterFailure = 30 * time.Second
	for {
		var retry <-chan time.Time
		flushed := s.flushed
		held, err := s.collectValues()
		switch {
		case s.ctx.Err() != nil || s.failure() != nil:
			return
		case errors.Is(err, errReplaced):
			continue
		case err != nil:
			s.reportFailedCollection(err)
			retry = time.After(afterFailure)
			flushed = nil
		case held:
			retry = time.After(time.Second)
		}
		select {
		case <-s.ctx.Done():
			return
		case <-flushed:
		case <-retry:
		}
	}
}

func (s *Store) reportFailedCollection(err error) {
	switch {
	case errors.Is(err, ErrCorrupt):
		s.verifyAndReport()
	case !errors.Is(err, ErrDiskFull): // the guard reports that
		s.log.Warn("chronos: cannot free the space of deleted payloads; retrying", "path", s.layout.Path, "error", err)
	}
}

// collectValues runs a collection if one is due. It reports whether readers still hold files that are to be removed.
func (s *Store) collectValues() (held bool, err error) {
	g, err := s.pin()
	if err != nil {
		return false, err
	}
	defer g.leave()
	if c := s.beginCollection(g); c != nil {
		err = c.run()
		g.writing.Lock()
		g.garbage.known = err == nil
		g.garbage.scanned = c.scanned
		g.writing.Unlock()
	}
	held, removeErr := s.removeRetiredValues(g)
	return held, cmp.Or(err, removeErr)
}

func (s *Store) removeRetiredValues(g *generation) (held bool, err error) {
	if err := s.Displaced(); err != nil {
		return false, err
	}
	return g.values.RemoveRetired()
}

// collection is one collection in progress.
type collection struct {
	store   *Store
	gen     *generation
	sizes   map[uint32]int64 // of the files that it may remove; Badger gets no further pointers into them
	kinds   []string         // of the records that may have such pointers
	scanned int64            // records that countLive has read
}

// beginCollection returns nil if no collection is due.
func (s *Store) beginCollection(g *generation) *collection {
	if g.values.Size() == 0 {
		return nil
	}
	diskFull := s.guard.Check() != nil
	g.writing.Lock() // not lockWriting, which would hurry a flush
	defer g.writing.Unlock()
	if !g.garbage.isDue(g.values.Size(), diskFull) {
		return nil
	}
	g.garbage.dropped = 0
	c := &collection{store: s, gen: g, sizes: g.values.Seal(), kinds: slices.Sorted(valuefile.Kinds())}
	if g.plan != nil { // an interrupted flush has pointers that Badger lacks
		for _, change := range g.plan.toBadger {
			if p, ok := valuefile.ParsePointer(change.Value); ok {
				delete(c.sizes, p.File)
			}
		}
	}
	return c
}

// moveBytes is how many bytes of live values a collection moves before it removes their old files. It needs that
// much free space, and reads the pointers again for each such step.
const moveBytes = 2 * valuefile.FileSize

func (c *collection) run() error {
	live, err := c.countLive()
	if err != nil {
		return err
	}
	var dead, sparse []uint32
	for i, file := range slices.Sorted(maps.Keys(c.sizes)) {
		isNewest := i == len(c.sizes)-1
		if live[file] == 0 {
			dead = append(dead, file)
		} else if isSparse(live[file], c.sizes[file]) || (live[file] < tinyFile && !isNewest) {
			sparse = append(sparse, file)
		}
	}
	if err := c.retire(dead); err != nil {
		return err
	}
	const stepsMax = 16 // so that the time does not grow with the square of the size
	step := max(moveBytes, c.gen.values.Size()/stepsMax)
	for len(sparse) > 0 {
		n := 0
		for size := int64(0); n < len(sparse) && size < step; n++ {
			size += live[sparse[n]]
		}
		if err := c.vacate(sparse[:n]); err != nil {
			return err
		}
		sparse = sparse[n:]
	}
	return nil
}

// countLive returns the bytes of live values in each file.
func (c *collection) countLive() (map[uint32]int64, error) {
	live := map[uint32]int64{}
	found := map[string]bool{}
	scanned, err := c.eachPointer(func(kind string, _ []byte, p valuefile.Pointer) error {
		live[p.File] += int64(p.Size)
		found[kind] = true
		return nil
	})
	c.kinds = slices.Sorted(maps.Keys(found))
	c.scanned = scanned
	return live, err
}

// eachPointer calls fn with each pointer in Badger's newest state. It returns how many records it has read.
func (c *collection) eachPointer(fn func(kind string, key []byte, p valuefile.Pointer) error) (scanned int64, _ error) {
	tables := c.gen.openTables()
	defer tables.Close()
	for _, kind := range c.kinds {
		err := tables.EachStored([]byte(kind), func(key, stored []byte) error {
			scanned++
			if c.gen.storeClosing.Load() {
				return ErrClosed
			}
			if p, ok := valuefile.ParsePointer(stored); ok {
				return fn(kind, key, p)
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return scanned, nil
}

// vacate moves the live values out of files, whose numbers ascend, and retires the files.
func (c *collection) vacate(files []uint32) error {
	const batchSize = 1 << 20 // flushes wait for each batch
	var keys [][]byte
	size := uint32(0)
	_, err := c.eachPointer(func(_ string, key []byte, p valuefile.Pointer) error {
		if _, moves := slices.BinarySearch(files, p.File); !moves {
			return nil
		}
		keys = append(keys, bytes.Clone(key))
		size += p.Size + uint32(len(key))
		if size < batchSize {
			return nil
		}
		err := c.move(keys)
		keys = nil
		size = 0
		return err
	})
	if err != nil {
		return err
	}
	if err := c.move(keys); err != nil {
		return err
	}
	return c.retire(files)
}

// move writes the values of records again, which puts them in the newest file. It reads them under the lock,
// because a flush may have changed them since the scan.
func (c *collection) move(keys [][]byte) error {
	s := c.store
	g := c.gen
	if err := cmp.Or(s.failpoint("move"), s.checkSpace(g)); err != nil {
		return err
	}
	return g.writeToBadger(func() error {
		if !s.isLive(g) {
			return errReplaced
		}
		changes, err := g.readLargeValues(keys)
		if err != nil {
			return err
		}
		if err = s.writeOutsideFlush(g, changes); err != nil && !errors.Is(err, ErrDiskFull) {
			return s.fail(err)
		}
		return err
	})
}

// readLargeValues reads records from Badger's newest state, and returns those with large values.
func (g *generation) readLargeValues(keys [][]byte) (records []memory.Change, err error) {
	tables := g.openTables()
	defer tables.Close()
	for _, key := range keys {
		value, err := tables.Read(key)
		if err != nil {
			return nil, err
		}
		if valuefile.IsLarge(key, len(value)) {
			records = append(records, memory.Change{Key: key, Value: value})
		}
	}
	return records, nil
}

// retire gives up files into which Badger has no pointers, and removes them unless a reader holds them.
func (c *collection) retire(files []uint32) error {
	if len(files) == 0 {
		return nil
	}
	g := c.gen
	g.values.Retire(files)
	g.writing.Lock() // or a flush that ends now could install tables from before
	g.pending.ReopenTables()
	g.writing.Unlock()
	_, err := c.store.removeRetiredValues(g)
	return err
}
