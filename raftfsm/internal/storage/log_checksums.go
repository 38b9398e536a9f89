package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

const checksumSize = 4

// logChecksum returns the CRC32C of an entry's index, term, type, data and extensions.
func logChecksum(l *raft.Log) uint32 {
	var head [25]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	binary.BigEndian.PutUint64(head[17:], uint64(len(l.Data)))
	sum := crc32.Checksum(head[:], castagnoli)
	sum = crc32.Update(sum, castagnoli, l.Data)
	return crc32.Update(sum, castagnoli, l.Extensions)
}

// withChecksum returns a copy of l with its checksum after the extensions. The caller's entry
// does not change, because it goes to the state machine.
func withChecksum(l *raft.Log) *raft.Log {
	c := *l
	c.Extensions = make([]byte, 0, len(l.Extensions)+checksumSize)
	c.Extensions = append(c.Extensions, l.Extensions...)
	c.Extensions = binary.BigEndian.AppendUint32(c.Extensions, logChecksum(l))
	return &c
}

// verifyAndRemoveChecksum verifies the checksum that an entry has in the file, and removes it, so
// that Raft gets the entry as it was stored.
func verifyAndRemoveChecksum(l *raft.Log) error {
	n := len(l.Extensions) - checksumSize
	if n < 0 {
		return fmt.Errorf("%w: there is none", errChecksum)
	}
	want := binary.BigEndian.Uint32(l.Extensions[n:])
	l.Extensions = l.Extensions[:n:n]
	if n == 0 {
		l.Extensions = nil
	}
	if logChecksum(l) != want {
		return errChecksum
	}
	return nil
}

// stableChecksum returns the CRC32C of a setting in Raft's stable store. It includes the key, so a
// value under the wrong key is noticed.
func stableChecksum(key, val []byte) uint32 {
	return crc32.Update(crc32.Checksum(append(bytes.Clone(key), 0), castagnoli), castagnoli, val)
}

// isIntactSetting reports whether a stored setting begins with the checksum of its key and the rest.
func isIntactSetting(key, checksummed []byte) bool {
	return len(checksummed) >= checksumSize && binary.BigEndian.Uint32(checksummed) == stableChecksum(key, checksummed[checksumSize:])
}
