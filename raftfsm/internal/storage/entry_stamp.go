package storage

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// entryStamp tells a log entry from another with the same index and term, which a node writes after it was restored
// from an older copy.
type entryStamp struct {
	appendedAt int64 // in nanoseconds
	checksum   uint32
}

// stampName is the file in a snapshot's folder that has the stamp of its last entry. Snapshots of formats 1 to 8 lack
// it, and a power cut may lose it.
const stampName = "entry"

const stampSize = 16 // time, the entry's checksum, and the checksum of both

func stamped(l *raft.Log) stampedEntry {
	e := stampedEntry{Position: Position{Term: l.Term, Index: l.Index}, stamp: entryStamp{checksum: logChecksum(l)}}
	if !l.AppendedAt.IsZero() {
		e.stamp.appendedAt = l.AppendedAt.UnixNano()
	}
	return e
}

func (s entryStamp) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(s.appendedAt))
	b = binary.BigEndian.AppendUint32(b, s.checksum)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// parseStamp returns zero for a damaged stamp.
func parseStamp(b []byte) entryStamp {
	if len(b) != stampSize || binary.BigEndian.Uint32(b[12:]) != crc32.Checksum(b[:12], castagnoli) {
		return entryStamp{}
	}
	return entryStamp{appendedAt: int64(binary.BigEndian.Uint64(b)), checksum: binary.BigEndian.Uint32(b[8:])}
}

// readStamp returns zero for a snapshot without a stamp.
func readStamp(snapshot string) entryStamp {
	b, _ := os.ReadFile(filepath.Join(snapshot, stampName))
	return parseStamp(b)
}

// writeStamp stamps the folder of a snapshot, if the log has its last entry. It lacks that if a leader sends the snapshot.
func (s *LogStore) writeStamp(snapshot string, last Position) error {
	if l, err := s.readEntry(last.Index); err == nil && l.Term == last.Term {
		return os.WriteFile(filepath.Join(snapshot, stampName), stamped(l).stamp.encode(), 0o600)
	}
	return nil
}
