package storage

import (
	"os"
	"path/filepath"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
)

// sinceFile has Seat.Since of this node. Its log does not suffice: while the node catches up, that may end with the
// seat of an earlier member with its name. Directories of formats 1 to 5 lack the file.
const sinceFile = "member-since"

// SaveSince records Seat.Since of this node, or mesh.Joining. A node in memory writes nothing, because it does not
// start again.
func (d *Directory) SaveSince(since uint64) error {
	if d.path == "" {
		return nil
	}
	return diskError(disk.WriteDurably(filepath.Join(d.path, sinceFile), strconv.AppendUint(nil, since, 10)))
}

// readSince returns what SaveSince has recorded, or else what the node's seat says.
func (d *Directory) readSince(conf raft.Configuration) uint64 {
	text, _ := os.ReadFile(filepath.Join(d.path, sinceFile))
	if since, err := strconv.ParseUint(string(text), 10, 64); err == nil {
		return since
	}
	return SinceOf(conf)[d.Node]
}

// SinceOf returns Seat.Since of each member.
func SinceOf(conf raft.Configuration) map[string]uint64 {
	since := map[string]uint64{}
	for _, s := range conf.Servers {
		since[string(s.ID)] = SeatOf(s).Since
	}
	return since
}
