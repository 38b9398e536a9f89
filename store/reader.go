package store

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// Reader reads the state after one commit. It is valid until the function given to View returns.
type Reader struct {
	records
	gen  *generation
	view *memory.View
	log  string // the log ID

	locks lockCache
}

// View calls fn with a reader of the current state. Commits do not wait for it; Close does.
func (s *Store) View(fn func(r *Reader) error) error {
	g, err := s.pin()
	if err != nil {
		return err
	}
	defer g.leave()
	r, err := s.newReader(g)
	if err != nil {
		return err
	}
	defer r.view.Release()
	return s.noteDamage(fn(r))
}

// newReader returns a reader of the newest commit.
func (s *Store) newReader(g *generation) (*Reader, error) {
	v, err := g.pending.View()
	if err != nil {
		return nil, err
	}
	r := &Reader{gen: g, view: v, log: s.LogID()}
	r.src = r // the typed reads, such as Job, go through r
	r.lockCache = &r.locks
	return r, nil
}

// InOrder makes reads of many records fast if the keys of each kind mostly ascend. Goroutines must not
// share the reader afterwards.
func (r *Reader) InOrder() {
	r.view.InOrder()
	r.keyBuffer = make([]byte, 0, 256)
}

// Applied returns the position in the log of this state.
func (r *Reader) Applied() *Applied { return proto.CloneOf(r.view.Applied) }

func (r *Reader) value(key []byte) ([]byte, error) { return r.view.Get(key) }

// Get reads a record. It returns false if there is none.
func (r *Reader) Get(key []byte, into Message) (bool, error) {
	value, err := r.view.Get(key)
	if err != nil || value == nil {
		return false, err
	}
	return true, codec.Decode(key, value[codec.EnvelopeSize:], into)
}

// Scan reads the records with a prefix in ascending order, starting at the key from. Key and decode
// are valid within the callback only.
func (r *Reader) Scan(prefix, from []byte, fn func(key []byte, decode func(Message) error) (bool, error)) error {
	start := prefix
	if bytes.Compare(from, start) > 0 {
		start = from
	}
	return r.scanUntilClose(prefix, start, false, fn)
}

// ScanReverse reads the records with a prefix in descending order, starting at the key from, or at
// the last one if from is nil.
func (r *Reader) ScanReverse(prefix, from []byte, fn func(key []byte, decode func(Message) error) (bool, error)) error {
	end := memory.PrefixEnd(prefix)
	start := from
	if from == nil || (end != nil && bytes.Compare(from, end) > 0) {
		start = end // just after the last key with the prefix
	}
	if from != nil && bytes.Compare(from, prefix) < 0 { // all keys with the prefix are above from
		return nil
	}
	return r.scanUntilClose(prefix, start, true, fn)
}

// scanUntilClose calls fn with each record with a prefix, in either direction. If the store closes
// meanwhile, it returns ErrClosed.
func (r *Reader) scanUntilClose(prefix, start []byte, reverse bool, fn func(key []byte, decode func(Message) error) (bool, error)) error {
	sc, err := r.view.Scan(prefix, start, reverse)
	if err != nil {
		return err
	}
	defer sc.Close()
	return sc.Each(func(key []byte, decode func(Message) error) (bool, error) {
		if r.gen.storeClosing.Load() {
			return false, ErrClosed
		}
		return fn(key, decode)
	})
}
