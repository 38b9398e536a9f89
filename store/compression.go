package store

import (
	"errors"

	"github.com/dgraph-io/badger/v4/options"

	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
)

// A large state gets compressed tables and packed snapshots. Tables from before stay as they are until a compaction or a
// Rewrite replaces them.
//
// Badger takes a compressed block that is damaged for the end of its table. Reads notice that (memory.Tables), and so does
// the watch over compactions (compacted_tables.go).

// With Zstandard, the tables are a third smaller, but a busy queue needs a tenth more processor time.
const tableCompression = options.Snappy

// compresses reports whether the snapshots and the log of a state are compressed. That needs buffers for which a tiny
// container has no memory, and which overflow on 32 bits (see Narrow).
func (o Options) compresses(level uint32, records uint64) bool {
	isLarge := level >= codec.CompressedFormat && records >= o.largeRecords
	return isLarge && !o.InMemory && !o.Temporary && !Narrow && !container.IsTiny()
}

// compressesTables reports whether the tables are compressed, too. That doubles the buffers of a compaction.
func (o Options) compressesTables(level uint32, records uint64) bool {
	return o.compresses(level, records) && !o.lean
}

// Compresses reports whether the state is large enough for compression, and this process can afford that.
func (s *Store) Compresses() bool {
	applied := s.applied.Load()
	return s.opts.compresses(applied.GetLevel(), applied.GetRecords())
}

func (s *Store) compressesTables() bool {
	applied := s.applied.Load()
	return s.opts.compressesTables(applied.GetLevel(), applied.GetRecords())
}

// compressFromTheStart spares a large state the uncompressed tables of the compactions before its first write.
func (s *Store) compressFromTheStart() error {
	if !s.compressesTables() || s.opts.Copied {
		return nil
	}
	err := s.checkSpace(s.gen)
	if err == nil {
		err = s.gen.writeToBadger(func() error { return s.prepareWrite(s.gen, ownRecordsOnly) })
	}
	if errors.Is(err, ErrDiskFull) { // a later write does it
		return nil
	}
	return err
}

// compressIfLarge has Badger compress its further tables once the state is large. The caller holds g.writing.
func (s *Store) compressIfLarge(g *generation) error {
	if g.askedToCompress || !s.compressesTables() {
		return nil
	}
	if err := s.noteCompressed(g); err != nil { // such as a full disk; the write itself may succeed
		s.log.Debug("chronos: cannot begin to compress the state; the next write tries again", "path", g.dir, "error", err)
		return nil
	}
	if err := s.pauseLocked(g); err != nil {
		return err
	}
	g.fix.Compress(tableCompression)
	g.askedToCompress = true
	g.resumeLocked()
	return nil
}

// noteCompressed prepares a generation for its first compressed table.
func (s *Store) noteCompressed(g *generation) error {
	s.current.Lock()
	defer s.current.Unlock()
	if s.current.name == g.name {
		if err := s.checkNewFiles(); err != nil {
			return err
		}
		if err := s.layout.SetCompressed(g.name); err != nil {
			return err
		}
	}
	g.compressed.Store(true)
	return nil
}

// setCurrent durably notes which generation the next start opens.
func (s *Store) setCurrent(g *generation) error {
	s.current.Lock()
	defer s.current.Unlock()
	s.current.name = g.name
	write := s.layout.SetCurrent
	if g.compressed.Load() {
		write = s.layout.SetCompressed
	}
	return disk.AwaitDescriptors(s.ctx.Done(), func() error { return write(g.name) })
}
