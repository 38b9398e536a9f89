package store

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// Snapshot is the state after one commit, until Release. Commits do not wait for it.
type Snapshot struct {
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
	return &Snapshot{r: r}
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
	sn.r, sn.err = nil, ErrClosed
}

// WriteTo writes the snapshot, with one frame in memory at a time. If the state does not match its
// digest, WriteTo returns ErrCorrupt and writes no end frame, so that nobody can use the snapshot.
func (sn *Snapshot) WriteTo(w io.Writer) (int64, error) {
	if sn.err != nil {
		return 0, sn.err
	}
	f := codec.NewFrameWriter(w)
	err := sn.write(f)
	return f.Size(), err
}

// write writes all records of the state in frames, with a head and an end. If their digest is wrong
// it writes no end, so that nobody can use the snapshot.
func (sn *Snapshot) write(f *codec.FrameWriter) error {
	if err := f.WriteMagic(); err != nil {
		return err
	}
	if err := f.WriteHead(&Format{Version: formatOf(sn.r.view.Applied), LogId: sn.r.log}, sn.r.view.Applied); err != nil {
		return err
	}
	var digest, count uint64
	var content []byte
	err := sn.r.eachRecord(func(key, value []byte) error {
		digest += codec.Hash(key, value)
		count++
		if len(content) > 0 && len(content)+len(key)+len(value) > codec.FrameSize {
			if err := f.WriteFrame(codec.FrameData, content); err != nil {
				return err
			}
			content = content[:0]
		}
		content = codec.AppendBytes(codec.AppendBytes(content, key), value)
		return nil
	})
	if err != nil {
		return err
	}
	if len(content) > 0 {
		if err := f.WriteFrame(codec.FrameData, content); err != nil {
			return err
		}
	}
	if err := sn.r.compareDigest(digest, count); err != nil {
		return err
	}
	end := binary.BigEndian.AppendUint64(nil, count)
	return f.WriteFrame(codec.FrameEnd, binary.BigEndian.AppendUint64(end, digest))
}

// snapshotReader reads the records of a snapshot one by one. It checks their order, envelopes,
// count and digest.
type snapshotReader struct {
	frames  *codec.FrameReader
	format  *Format
	applied *Applied

	content []byte // rest of the data frame
	last    []byte // previous key
	count   uint64
	digest  uint64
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
		case kind != codec.FrameData || len(content) == 0:
			return nil, nil, damage.Errorf("the snapshot has a frame of kind %q where records should be", kind)
		}
		s.content = content
	}
	key, rest, ok := codec.CutBytes(s.content)
	if ok {
		value, rest, ok = codec.CutBytes(rest)
	}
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
	s.digest += codec.Hash(key, value)
	s.count++
	return nil
}

// finish compares the count and digest of the records with those in the end frame and the header.
func (s *snapshotReader) finish(end []byte) error {
	if len(end) != 16 {
		return damage.Errorf("the snapshot's end is %d bytes long", len(end))
	}
	count, digest := binary.BigEndian.Uint64(end), binary.BigEndian.Uint64(end[8:])
	if count != s.count || digest != s.digest || s.applied.Records != s.count || s.applied.Digest != s.digest {
		return damage.Errorf("the snapshot holds %d records with digest %016x; its header says %d with %016x, its end frame %d with %016x",
			s.count, s.digest, s.applied.Records, s.applied.Digest, count, digest)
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
