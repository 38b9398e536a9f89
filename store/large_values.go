package store

import (
	"fmt"
	"slices"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// Badger's compactions copy each value many times, and build their tables in memory. So large values go to value
// files, and Badger gets pointers to them. Only Badger has pointers: commits in memory, redo files, snapshots and
// the digest have the values. So each node decides by itself where a value is.

// valueFilesFormat is the first format with value files. Formats 1 to 6 keep each value in its record.
const valueFilesFormat = 7

// usesValueFiles reports whether a state at this position in the log puts its large values in value files.
func (s *Store) usesValueFiles(applied *Applied) bool {
	return !s.opts.InMemory && formatOf(applied) >= valueFilesFormat
}

// writeLargeValues writes the large values of changes to g's value files, durably. It returns the changes with
// pointers in their place, and leaves its argument as it is. The caller holds g.writing.
func (s *Store) writeLargeValues(g *generation, changes []memory.Change) ([]memory.Change, error) {
	if !slices.ContainsFunc(changes, func(c memory.Change) bool { return c.IsLarge() }) {
		return changes, nil
	}
	if err := s.Displaced(); err != nil {
		return nil, err
	}
	sizeBefore := g.values.Size()
	changes = slices.Clone(changes)
	if err := g.replaceLargeValues(changes); err != nil {
		g.garbage.dropped += g.values.Size() - sizeBefore
		if disk.IsFull(err) {
			err = fmt.Errorf("%w: %w", ErrDiskFull, err)
		}
		return nil, s.guard.Explain(err)
	}
	return changes, s.failpoint("values")
}

// replaceLargeValues appends the large values of changes to the value files, and replaces them by pointers.
func (g *generation) replaceLargeValues(changes []memory.Change) (err error) {
	for i, c := range changes {
		if !c.IsLarge() {
			continue
		}
		if changes[i].Value, err = appendValue(g.values, c.Value); err != nil {
			return err
		}
	}
	return g.values.Sync()
}

// appendValue appends a value to value files, and returns what Badger stores in its place.
func appendValue(to *valuefile.Set, value []byte) ([]byte, error) {
	pointer, err := to.Append(value)
	return pointer.Encode(), err
}
