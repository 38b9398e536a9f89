// Package codec encodes records, and streams of them, with checksums.
package codec

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/damage"
)

const (
	// MaxKey is the size of the largest key. Badger accepts a little more, with its time stamp.
	MaxKey = 4096
	// MaxRecord is the size of the largest encoded record.
	MaxRecord = 1<<20 - 64
)

// Every value is an envelope: one byte of version, the CRC32C of key and payload, and the payload.
// The sum includes the key, so a value under another key is noticed, too.
const (
	envelopeVersion = 1
	// EnvelopeSize is where the payload of a value begins.
	EnvelopeSize = 5
)

// Castagnoli is the table of CRC32C, which all checksums on disk use.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Message is a record with generated code for its encoding. That is several times as fast as
// reflection and returns the same bytes, which all nodes must have.
type Message interface {
	proto.Message
	Reset()
	SizeVT() int
	MarshalVT() ([]byte, error)
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// Seal encodes a record for storing under key. In front it puts the envelope: a version, and a checksum
// of key and record.
func Seal(key []byte, m Message) ([]byte, error) {
	value := make([]byte, EnvelopeSize+m.SizeVT())
	if _, err := m.MarshalToSizedBufferVT(value[EnvelopeSize:]); err != nil {
		return nil, err
	}
	fillEnvelope(key, value)
	return value, nil
}

// SealPayload joins the parts of an already encoded record for storing under key. In front it puts the
// envelope: a version, and a checksum of key and record.
func SealPayload(key []byte, payload ...[]byte) []byte {
	size := EnvelopeSize
	for _, part := range payload {
		size += len(part)
	}
	value := make([]byte, EnvelopeSize, size)
	for _, part := range payload {
		value = append(value, part...)
	}
	fillEnvelope(key, value)
	return value
}

// fillEnvelope writes version and checksum in front of the payload.
func fillEnvelope(key, value []byte) {
	value[0] = envelopeVersion
	binary.BigEndian.PutUint32(value[1:], checksum(key, value[EnvelopeSize:]))
}

// ChecksumIn returns the checksum that the envelope of a value states.
func ChecksumIn(value []byte) uint32 { return binary.BigEndian.Uint32(value[1:]) }

// checksum returns the CRC32C of key and payload.
func checksum(key, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, Castagnoli), Castagnoli, payload)
}

// Unseal checks an encoded record, and returns what is in its envelope. It returns an ErrCorrupt if
// the checksum is wrong, or if the value was written for another key.
func Unseal(key, value []byte) ([]byte, error) {
	if len(value) < EnvelopeSize {
		return nil, damage.Errorf("record %q is %d bytes long, too short for its envelope", key, len(value))
	}
	payload := value[EnvelopeSize:]
	if ChecksumIn(value) != checksum(key, payload) {
		return nil, damage.Errorf("record %q does not match its checksum", key)
	}
	if value[0] != envelopeVersion {
		return nil, damage.Errorf("record %q has envelope version %d, this build reads %d", key, value[0], envelopeVersion)
	}
	return payload, nil
}

// Decode decodes a payload that Unseal has returned.
func Decode(key, payload []byte, into Message) error {
	into.Reset()
	return Merge(key, payload, into)
}

// Merge is Decode without clearing the record first, which a new one does not need.
func Merge(key, payload []byte, into Message) error {
	if err := into.UnmarshalVT(payload); err != nil {
		return damage.Errorf("record %q: %w", key, err)
	}
	return nil
}

// Hash returns a record's part of the digest. The digest is the sum over all records, which does
// not depend on the order in which they were written.
func Hash(key, value []byte) uint64 {
	var buffer [512]byte // large enough for most records, which are hashed at once
	all := binary.BigEndian.AppendUint32(buffer[:0], uint32(len(key)))
	if len(all)+len(key)+len(value) <= len(buffer) {
		return xxhash.Sum64(append(append(all, key...), value...))
	}
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(all)
	_, _ = d.Write(key)
	_, _ = d.Write(value)
	return d.Sum64()
}
