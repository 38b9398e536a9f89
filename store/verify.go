package store

import (
	"bytes"
	"cmp"
	"context"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// maxRecordsVerifiedInOpen is how many records Open verifies at most before it returns.
// That takes about a quarter of a second. More records are verified in the background.
const maxRecordsVerifiedInOpen = 200_000

// Verify reads and checks all records, and compares their digest and count with those of the newest
// commit, and the query index with the records. It returns ErrCorrupt if they differ.
func (s *Store) Verify(ctx context.Context) error {
	g, err := s.pin()
	if err != nil {
		return err
	}
	defer g.leave()
	var r *Reader
	grown := g.size.grownAt(func() { r, err = s.newReader(g) })
	if err != nil {
		return err
	}
	defer r.view.Release()
	size, err := r.verifyAndMeasure(ctx)
	if err == nil {
		g.size.setInitial(size - grown)
	}
	return err
}

// verify reads all records, and compares their digest and number with those that the commit of r
// has noted. Reading also checks the checksum of each record.
func (r *Reader) verify(ctx context.Context) error {
	_, err := r.verifyAndMeasure(ctx)
	return err
}

// verifyAndMeasure is verify, and returns the size of the records.
func (r *Reader) verifyAndMeasure(ctx context.Context) (size int64, err error) {
	var digest, count uint64
	index, err := r.newIndexCheck()
	if err != nil {
		return 0, err
	}
	err = r.eachRecord(func(key, value []byte) error {
		digest += codec.Hash(key, value)
		count++
		size += sizeOfRecord(key, len(value))
		if count%1024 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		return index.add(key, value)
	})
	if err != nil {
		return 0, err
	}
	return size, cmp.Or(r.compareDigest(digest, count), index.result())
}

// compareDigest compares digest and count with those of the newest commit.
func (r *Reader) compareDigest(digest, count uint64) error {
	if digest != r.view.Applied.Digest || count != r.view.Applied.Records {
		return damage.Errorf("at index %d there should be %d records with digest %016x, there are %d with %016x",
			r.view.Applied.Index, r.view.Applied.Records, r.view.Applied.Digest, count, digest)
	}
	return nil
}

// eachRecord calls fn with the key and the encoded value of each record, except the store's own.
func (r *Reader) eachRecord(fn func(key, value []byte) error) error { return r.eachWithPrefix(nil, fn) }

// eachWithPrefix is eachRecord for the records with a prefix.
func (r *Reader) eachWithPrefix(prefix []byte, fn func(key, value []byte) error) error {
	sc, err := r.view.Scan(prefix, prefix, false)
	if err != nil {
		return err
	}
	defer sc.Close()
	for {
		ok, err := sc.Next()
		if err != nil || !ok {
			return err
		}
		if r.gen.storeClosing.Load() {
			return ErrClosed
		}
		if bytes.HasPrefix(sc.Key, []byte(prefixMeta)) {
			continue
		}
		if err := fn(sc.Key, sc.Value); err != nil {
			return err
		}
	}
}

// verifyStart checks all records of a state on disk at each start, even after a clean stop, because CLEAN covers a bit that
// has flipped before the stop. Open waits for that, so that the same start can rebuild the state, unless that is large and
// its watermark vouches for it.
func (s *Store) verifyStart() error {
	if s.opts.InMemory {
		return nil
	}
	const bytesMax = 256 << 20
	files, _, _ := s.FileBytes()
	g := s.live()
	isSmall := s.applied.Load().Records <= s.opts.maxRecordsVerifiedInOpen && (s.unclean || files <= bytesMax)
	if !isSmall && !s.opts.Copied && g.watermark.Vouched() {
		s.wg.Go(s.verifyAndReport)
	} else if err := s.Verify(s.ctx); err != nil {
		return err
	}
	g.vouch()
	return nil
}

// Dump calls fn with everything that must be equal on two nodes at the same index, in key order:
// all records, and meta/applied. Slices are valid within fn only.
func (s *Store) Dump(fn func(key, value []byte) error) error {
	return s.View(func(r *Reader) error {
		if err := r.eachRecord(fn); err != nil {
			return err
		}
		value, err := r.view.Applied.MarshalVT()
		if err != nil {
			return err
		}
		return fn(keyApplied, value)
	})
}
