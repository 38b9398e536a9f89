package valuefile

import (
	"encoding/binary"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// A Pointer says where a value is. Badger stores it in place of the value.
type Pointer struct {
	File   uint32
	Offset uint32
	Size   uint32
	// Checksum is the one in the value's envelope. Without it, a damaged pointer could lead to an earlier value of
	// the same record, which passes all other checks.
	Checksum uint32
}

// An encoded pointer is a tag, which stands where a value has the version of its envelope, and the four numbers.
const (
	pointerTag  = 'p'
	PointerSize = 1 + 4*4
)

// Encode returns the bytes that Badger stores.
func (p Pointer) Encode() []byte {
	b := append(make([]byte, 0, PointerSize), pointerTag)
	for _, n := range [...]uint32{p.File, p.Offset, p.Size, p.Checksum} {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

// ParsePointer decodes what Badger has stored for a record. ok is false for a value. It is also false for a
// pointer with an impossible size, which then fails the check of a value.
func ParsePointer(stored []byte) (p Pointer, ok bool) {
	if len(stored) != PointerSize || stored[0] != pointerTag {
		return Pointer{}, false
	}
	p = Pointer{
		File:     binary.BigEndian.Uint32(stored[1:]),
		Offset:   binary.BigEndian.Uint32(stored[5:]),
		Size:     binary.BigEndian.Uint32(stored[9:]),
		Checksum: binary.BigEndian.Uint32(stored[13:]),
	}
	return p, p.Size >= codec.EnvelopeSize && p.Size <= codec.MaxRecord
}
