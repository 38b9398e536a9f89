package store

import (
	"errors"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// Errors that callers distinguish with errors.Is. Their text names the directory and says what to
// do.
var (
	// ErrLocked means that another process, or another Store of this one, has locked the directory.
	ErrLocked = disk.ErrLocked
	// ErrCorrupt means that the data on disk is not what was written, or that a check could not
	// prove that it is. Move the state to quarantine and rebuild it from the Raft log.
	ErrCorrupt = damage.ErrCorrupt
	// ErrFormat means that the state was written by a newer version of the module.
	ErrFormat = codec.ErrFormat
	// ErrDiskFull means that there is too little free space to write. Nothing was changed, and the
	// same call works once there is more.
	ErrDiskFull = disk.ErrFull
	// ErrClosed means that the store is closed, or that the transaction has ended.
	ErrClosed = errors.New("closed")
	// ErrTooBig means that a record or its key is larger than the store accepts.
	ErrTooBig = errors.New("too big")
	// ErrFailed means that an earlier write failed halfway. The store writes nothing until it is
	// opened again.
	ErrFailed = errors.New("stopped after a failed commit")
)
