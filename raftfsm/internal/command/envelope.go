package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A log entry is a version byte, the CRC32C of the payload, and the payload:
// a Batch in protobuf. Bolt and Badger do not notice flipped bits. This checksum
// travels with the entry from the proposer to the state machine of every node.
const (
	envelopeVersion = 1
	envelopeHeader  = 5
)

var (
	// errUnknownVersion stops the node, as errUnknownCommand does.
	errUnknownVersion = errors.New("log entry of an unknown version: this node runs an older Chronos than the one that wrote it; upgrade it")
	errEnvelope       = errors.New("log entry is damaged")
)

var (
	castagnoli    = crc32.MakeTable(crc32.Castagnoli)
	deterministic = proto.MarshalOptions{Deterministic: true}
	measured      = proto.MarshalOptions{Deterministic: true, UseCachedSize: true} // right after Size
)

// Seal makes a log entry from commands that Append has encoded. It adds a version and a checksum.
func Seal(bodies ...[]byte) []byte {
	size := envelopeHeader
	for _, b := range bodies {
		size += len(b)
	}
	data := make([]byte, envelopeHeader, size)
	for _, b := range bodies {
		data = append(data, b...)
	}
	data[0] = envelopeVersion
	binary.BigEndian.PutUint32(data[1:], crc32.Checksum(data[envelopeHeader:], castagnoli))
	return data
}

// Encode makes a log entry of a batch.
func Encode(b *Batch) ([]byte, error) {
	payload, err := deterministic.Marshal(b)
	if err != nil {
		return nil, err
	}
	return Seal(payload), nil
}

// Decode checks a log entry, and returns its commands.
func Decode(data []byte) (*Batch, error) {
	if len(data) < envelopeHeader {
		return nil, fmt.Errorf("%w: %d bytes are too few", errEnvelope, len(data))
	}
	if data[0] != envelopeVersion {
		return nil, fmt.Errorf("%w (version %d)", errUnknownVersion, data[0])
	}
	payload := data[envelopeHeader:]
	if binary.BigEndian.Uint32(data[1:]) != crc32.Checksum(payload, castagnoli) {
		return nil, fmt.Errorf("%w: checksum mismatch", errEnvelope)
	}
	b := &Batch{}
	if err := b.UnmarshalVT(payload); err != nil {
		return nil, fmt.Errorf("%w: %v", errEnvelope, err)
	}
	return b, nil
}

// Checksum returns the checksum of a log entry that Decode has accepted.
func Checksum(data []byte) uint32 { return binary.BigEndian.Uint32(data[1:]) }

// Payload returns the encoded commands of a log entry that Decode has accepted.
func Payload(data []byte) []byte { return data[envelopeHeader:] }

// AboutJob reports whether a command names a job.
func AboutJob(c *Command) bool {
	m := c.ProtoReflect()
	body := m.WhichOneof(commandBody())
	return body != nil && body.Message().Fields().ByName("job") != nil
}

// DecodeResult reads an answer that EncodeResult has written.
func DecodeResult(raw []byte) (*Result, error) {
	res := &Result{}
	return res, proto.Unmarshal(raw, res)
}

var commandBody = sync.OnceValue(func() protoreflect.OneofDescriptor {
	return (&Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body")
})
