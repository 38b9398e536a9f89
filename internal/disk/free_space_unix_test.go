//go:build unix

package disk

import (
	"math"
	"testing"
)

func TestFreeBytes(t *testing.T) {
	for b, want := range map[blocks]uint64{
		{size: 512, available: 2, total: 100}:           1024,
		{size: 512, available: -2, total: 100}:          0,
		{size: 1, available: -1, total: math.MaxUint64}: math.MaxUint64,
	} {
		if got := b.freeBytes(); got != want {
			t.Errorf("%+v: %d bytes are free, want %d", b, got, want)
		}
	}
}
