package store

import (
	"bytes"
	"io"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// Snapshot is the state after one commit, until Release. Commits do not wait for it.
type Snapshot struct {
	s   *Store
	r   *Reader
	err error
}

// Snapshot returns the current state, for WriteTo or WriteBackup. It copies nothing, so it costs no
// more than a read. Call Release after use.
func (s *Store) Snapshot() *Snapshot {
	g, err := s.pin()
	if err != nil {
		return &Snapshot{err: err}
	}
	r, err := s.newReader(g)
	if err != nil {
		g.leave()
		return &Snapshot{err: err}
	}
	return &Snapshot{s: s, r: r}
}

// Applied returns the position in the log of the snapshot.
func (sn *Snapshot) Applied() *Applied {
	if sn.r == nil {
		return &Applied{}
	}
	return sn.r.Applied()
}

// Release ends the use of the snapshot. It may be called twice.
func (sn *Snapshot) Release() {
	if sn.r == nil {
		return
	}
	sn.r.view.Release()
	sn.r.gen.leave()
	sn.r = nil
	sn.err = ErrClosed
}

// WriteTo writes the snapshot, with one frame in memory at a time. If the state does not match its
// digest, WriteTo returns ErrCorrupt and writes no end frame, so that nobody can use the snapshot.
func (sn *Snapshot) WriteTo(w io.Writer) (int64, error) {
	if sn.err != nil {
		return 0, sn.err
	}
	f := codec.NewFrameWriter(w)
	writeRecords := func(content []byte) error { return f.WriteFrame(codec.FrameData, content) }
	if at := sn.r.view.Applied; sn.s.opts.compresses(at.Level, at.Records) {
		packer, err := codec.NewPacker()
		if err != nil {
			return 0, err
		}
		writeRecords = func(content []byte) error { return writePacked(f, packer, content, omitsNothing) }
	}
	err := sn.write(f, writeRecords)
	return f.Size(), err
}

// write writes all records of the state in frames, with a head and an end. If their digest is wrong
// it writes no end, so that nobody can use the snapshot. writeRecords gets the content of each data frame.
func (sn *Snapshot) write(f *codec.FrameWriter, writeRecords func(content []byte) error) error {
	if err := f.WriteMagic(); err != nil {
		return err
	}
	if err := f.WriteHead(&Format{Version: formatOf(sn.r.view.Applied), LogId: sn.r.log}, sn.r.view.Applied); err != nil {
		return err
	}
	var all tally
	var content []byte
	err := sn.r.eachRecord(func(key, value []byte) error {
		all.add(key, value)
		if len(content) > 0 && len(content)+len(key)+len(value) > codec.FrameSize {
			if err := writeRecords(content); err != nil {
				return err
			}
			content = content[:0]
		}
		content = codec.AppendBytes(codec.AppendBytes(content, key), value)
		return nil
	})
	if err != nil {
		return sn.s.noteDamage(err)
	}
	if len(content) > 0 {
		if err := writeRecords(content); err != nil {
			return err
		}
	}
	if err := sn.r.compareDigest(all.digest, all.count); err != nil {
		return sn.s.noteDamage(err)
	}
	return f.WriteFrame(codec.FrameEnd, all.encode())
}

// cutRecord reads the first record in the content of a data frame. ok is false if it is incomplete.
func cutRecord(content []byte) (key, value, rest []byte, ok bool) {
	key, rest, ok = codec.CutBytes(content)
	if ok {
		value, rest, ok = codec.CutBytes(rest)
	}
	return key, value, rest, ok
}

// snapshotReader reads the records of a snapshot one by one. It checks their order, envelopes,
// count and digest.
type snapshotReader struct {
	frames  *codec.FrameReader
	format  *Format
	applied *Applied

	content []byte // rest of the data frame
	last    []byte // previous key
	read    tally
	omitted tally // by a packed backup
}

// openSnapshot reads the head of a snapshot, and refuses the snapshot if this program cannot read
// its format.
func openSnapshot(r io.Reader) (*snapshotReader, error) {
	s := &snapshotReader{frames: codec.NewFrameReader(r), format: &Format{}, applied: &Applied{}}
	if err := s.frames.ReadMagic(); err != nil {
		return nil, err
	}
	kind, head, err := s.frames.Next()
	if err != nil {
		return nil, err
	}
	if kind != codec.FrameHead {
		return nil, damage.Errorf("the snapshot begins with a frame of kind %q", kind)
	}
	rest, ok := codec.CutHead(head, s.format, s.applied)
	if !ok {
		return nil, damage.Errorf("the snapshot's header is unreadable")
	}
	if len(rest) > 0 {
		return nil, damage.Errorf("the snapshot's header is longer than it should be")
	}
	return s, codec.CheckFormat(s.format.Version, "the snapshot")
}

// next returns the next record, a nil key after the last one. The slices are valid until the next
// call.
func (s *snapshotReader) next() (key, value []byte, err error) {
	for len(s.content) == 0 {
		kind, content, err := s.frames.Next()
		switch {
		case err != nil:
			return nil, nil, err
		case kind == codec.FrameEnd:
			return nil, nil, s.finish(content)
		case kind == codec.FrameOmitted:
			more, err := decodeTally(content)
			if err != nil {
				return nil, nil, err
			}
			s.omitted = s.omitted.plus(more)
			continue
		case kind != codec.FrameData || len(content) == 0:
			return nil, nil, damage.Errorf("the snapshot has a frame of kind %q where records should be", kind)
		}
		s.content = content
	}
	key, value, rest, ok := cutRecord(s.content)
	if !ok {
		return nil, nil, damage.Errorf("a snapshot frame ends within a record")
	}
	s.content = rest
	return key, value, s.check(key, value)
}

// check returns ErrCorrupt if a record is not valid, or not in order. Otherwise it adds the record to
// the count and the digest, which finish compares.
func (s *snapshotReader) check(key, value []byte) error {
	if err := writableKey(key); err != nil {
		return damage.Errorf("the snapshot holds a record it may not hold: %w", err)
	}
	if bytes.Compare(key, s.last) <= 0 {
		return damage.Errorf("the snapshot's records are not in order: %q after %q", key, s.last)
	}
	if len(value) > MaxRecord {
		return damage.Errorf("the snapshot's record %q has %d bytes", key, len(value))
	}
	if _, err := codec.Unseal(key, value); err != nil {
		return err
	}
	s.last = append(s.last[:0], key...)
	s.read.add(key, value)
	return nil
}

// finish compares the count and digest of the records with those in the end frame and the header. From then on,
// s.applied describes the records that were read, without the omitted ones.
func (s *snapshotReader) finish(content []byte) error {
	end, err := decodeTally(content)
	if err != nil {
		return err
	}
	all := s.read.plus(s.omitted)
	header := tally{s.applied.Records, s.applied.Digest}
	if all != end || all != header {
		return damage.Errorf("the snapshot holds %d records with digest %016x; its header says %d with %016x, its end frame %d with %016x",
			all.count, all.digest, s.applied.Records, s.applied.Digest, end.count, end.digest)
	}
	s.applied.Records = s.read.count
	s.applied.Digest = s.read.digest
	if s.omitted.count > 0 {
		s.applied.EventRecords = 0
	}
	return s.frames.ExpectEnd()
}

// VerifySnapshot checks a snapshot as Restore does, without writing anything. It returns its
// position in the log.
func VerifySnapshot(r io.Reader) (*Applied, error) {
	s, err := openSnapshot(r)
	if err != nil {
		return nil, err
	}
	for {
		key, _, err := s.next()
		if err != nil {
			return nil, err
		}
		if key == nil {
			return s.applied, nil
		}
	}
}
