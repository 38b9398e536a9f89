package codec

import (
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// ErrFormat means that the data was written by a newer version of the module.
var ErrFormat = errors.New("unknown format")

const (
	// FirstFormat is the format of a new store.
	FirstFormat = 1
	// CompressedFormat is the first format, and so the first feature level, whose tables may be compressed.
	CompressedFormat = 9
	// NewestFormat is the newest format that this build reads.
	NewestFormat = 10
)

// CheckFormat returns ErrFormat if a newer build wrote the data, because its records may have
// another meaning.
func CheckFormat(version uint32, source string) error {
	switch {
	case version == 0:
		return damage.Errorf("%q has no format version", source)
	case version > NewestFormat:
		return fmt.Errorf("%w: %q is of format version %d, this build reads up to %d: "+
			"upgrade the module github.com/chronos-go/chronos", ErrFormat, source, version, NewestFormat)
	}
	return nil
}
