package storage

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/hashicorp/raft"
)

// writtenByThread returns the bytes that this thread has passed to write calls, and those that it was charged with. The
// latter stay 0 on a file system in memory, and both without the kernel's accounting.
func writtenByThread() (passed, charged int64) {
	text, _ := os.ReadFile("/proc/thread-self/io")
	for line := range bytes.Lines(text) {
		_, _ = fmt.Sscanf(string(line), "wchar: %d", &passed)
		_, _ = fmt.Sscanf(string(line), "write_bytes: %d", &charged)
	}
	return passed, charged
}

func TestSmallEntriesAreNotChargedWithLargeOnes(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	l := newOneSyncLog(t, 0)
	must(t, l.Close())
	l.cfg.wrapLogFile = nil // a page is charged again only after a real sync
	l.start()
	next := uint64(1)
	appendMany := func(count, size int) {
		for range count {
			must(t, l.StoreLog(&raft.Log{Index: next, Data: make([]byte, size)}))
			next++
		}
	}
	appendMany(10, 200_000)
	appendMany(10, 500) // until the last leaf has no large entry
	passedBefore, chargedBefore := writtenByThread()
	appendMany(40, 500)
	passed, charged := writtenByThread()
	if passed, charged = passed-passedBefore, charged-chargedBefore; charged > 8*passed {
		t.Errorf("%d bytes were written, and %d charged", passed, charged)
	}
}
