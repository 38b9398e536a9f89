package store

import "encoding/binary"

// fenceKey returns the key fences/{number}.
func fenceKey(number uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte(prefixFences), number)
}

// Fence reads fences/{number}, nil if that fence was never raised.
func (r records) Fence(number uint32) (*Fence, error) { return read[Fence](r.src, fenceKey(number)) }

// PutFence writes fences/{number}.
func (t *Tx) PutFence(number uint32, f *Fence) error { return t.Put(fenceKey(number), f) }
