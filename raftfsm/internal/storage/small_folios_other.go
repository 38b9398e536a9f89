//go:build !linux

package storage

import (
	"os"

	"github.com/hashicorp/raft"
)

// smallFolios does nothing, because only Linux has folios.
type smallFolios struct{ file *os.File }

func (*smallFolios) prepare([]*raft.Log, int64) {}
