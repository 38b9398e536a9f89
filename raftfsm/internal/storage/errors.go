package storage

import (
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/chronos-go/chronos/store"
)

var (
	// ErrWrongNode means that the directory belongs to a node of another name.
	ErrWrongNode = errors.New("directory belongs to another node")
	// ErrWrongCluster means that the directory belongs to another cluster, or to none.
	ErrWrongCluster = errors.New("directory belongs to another cluster")

	// ErrNeedsCluster means that the directory of a member was opened without a cluster.
	ErrNeedsCluster = errors.New("directory belongs to a cluster")

	errChecksum = errors.New("checksum mismatch")
)

// DamageError reports a file that cannot be trusted and could not be rebuilt.
// It matches store.ErrCorrupt.
type DamageError struct {
	Path   string // the file or directory
	Reason string // what is wrong with it
	Remedy string // what a person can do
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%s: %s. %s", e.Path, e.Reason, e.Remedy)
}

// Unwrap makes the error match store.ErrCorrupt.
func (e *DamageError) Unwrap() error { return store.ErrCorrupt }

// PeersError says why a peers file was refused. Nothing was changed.
type PeersError struct {
	Path   string
	Reason string
}

func (e *PeersError) Error() string { return e.Path + ": " + e.Reason }

// diskError makes an error match store.ErrDiskFull if a full disk caused it.
func diskError(err error) error {
	if err != nil && store.DiskFull(err) {
		return fmt.Errorf("%w: %w", store.ErrDiskFull, err)
	}
	return err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
