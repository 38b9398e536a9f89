package store

import (
	"testing"

	"github.com/chronos-go/chronos/internal/disk"
)

// The first log has blocks for all that is written, and few more while that is little.
func TestShortLog(t *testing.T) {
	t.Parallel()
	s := open(t, Options{NoSync: true})
	g := s.live()
	check := func() {
		t.Helper()
		f, used := g.fix.Log()
		blocks := disk.Usage(f.Name())
		if blocks < used || (used < shortLogMax/2 && blocks > 2*used+2*shortLogStep) || (used > shortLogMax && blocks < memAllocate) {
			t.Fatalf("%d bytes are written, and %d have blocks", used, blocks)
		}
		if got := s.Footprint(); got.OnFullDisk < g.logSpace.bytesNeededToClose() || got.OnFullDisk < smallFiles+used/2*5 {
			t.Fatalf("%d bytes are written: %+v", used, got)
		}
	}
	for count := 1; count < 20_000; count *= 4 {
		jobs(t, s, count, count)
		flush(t, s)
		check()
	}
}
