package disk

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlockSize(t *testing.T) {
	for _, st := range []unix.Statfs_t{{Bsize: 1 << 20, Frsize: 4096}, {Bsize: 4096}} {
		if got := blockSize(&st); got != 4096 {
			t.Errorf("%d for %+v", got, st)
		}
	}
}
