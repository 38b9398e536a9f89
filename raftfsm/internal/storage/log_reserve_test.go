package storage

import "testing"

// Where no blocks can be allocated ahead, half of what is free has to do.
func TestLogReserveWithoutAllocation(t *testing.T) {
	r := &logReserve{size: 16 << 20}
	for free, want := range map[uint64]int64{0: 0, 10 << 20: 5 << 20, 1 << 30: 16 << 20} {
		if got := r.bytesLeft(free); got != want {
			t.Errorf("with %d bytes free: %d are left, not %d", free, got, want)
		}
	}
}
