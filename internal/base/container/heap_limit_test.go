package container

import (
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"
)

// fragmentHeap keeps a hundredth of 48 MiB alive, spread over all of its pages.
func fragmentHeap(t *testing.T) {
	type row struct {
		next *row
		_    [56]byte
	}
	var first *row
	for range 48 << 20 / 64 {
		first = &row{next: first}
	}
	for r := first; r != nil; r = r.next {
		for i := 1; i < 100 && r.next != nil; i++ {
			r.next = r.next.next
		}
	}
	t.Cleanup(func() { runtime.KeepAlive(first) })
}

func parkGoroutines(t *testing.T) {
	var parked, ended sync.WaitGroup
	for range 7000 {
		parked.Add(1)
		ended.Go(func() {
			var frame [5000]byte
			parked.Done()
			<-t.Context().Done()
			runtime.KeepAlive(&frame)
		})
	}
	parked.Wait()
	t.Cleanup(ended.Wait)
}

var garbage []byte

func TestCollectorRestsWithLittleLiveHeap(t *testing.T) {
	for name, occupy := range map[string]func(*testing.T){"gaps": fragmentHeap, "stacks": parkGoroutines} {
		t.Run(name, func(t *testing.T) {
			withDefaultCollector(t)
			occupy(t)
			debug.FreeOSMemory()
			l := &heapLimit{usual: 32 << 20, bytes: unlimited, lowest: unlimited}
			l.adjust(readUsage(), time.Now())
			before := readMetric("/gc/cycles/total:gc-cycles")
			for range 2048 {
				garbage = make([]byte, 8<<10)
			}
			if n := readMetric("/gc/cycles/total:gc-cycles") - before; n > 12 {
				t.Errorf("%d collections for 16 MiB of garbage, under a limit of %d MiB", n, currentLimit()>>20)
			}
		})
	}
}
