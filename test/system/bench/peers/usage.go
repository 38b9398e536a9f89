package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/chronos-go/chronos/test/system/bench/internal/cputime"
)

var processorTime, familyTime = cputime.Own, cputime.WithChildren

// spent is processor time, and bytes that were written to disk.
type spent struct {
	processor time.Duration
	// Linux counts a whole folio of its cache as written, even if only one page of it goes to the disk. So written
	// varies with the kernel and from run to run. passed, the bytes given to write calls, is steady, but lacks mapped files.
	written, passed int64
}

// spentSoFar returns what this process has spent. The bytes need Linux.
func spentSoFar() spent {
	const io = "/proc/self/io"
	return spent{processorTime(), procField(io, "write_bytes"), procField(io, "wchar")}
}

func (s spent) since() spent {
	now := spentSoFar()
	return spent{now.processor - s.processor, now.written - s.written, now.passed - s.passed}
}

// residentMemory is what this process has in memory, in KiB: all of it, and how much of
// that is not backed by files.
func residentMemory() (all, anonymous int64) {
	const status = "/proc/self/status"
	return procField(status, "VmRSS"), procField(status, "RssAnon")
}

// memoryAtRest collects garbage, and returns the resident memory in KiB: all, and the part not backed
// by files.
func memoryAtRest() (all, anonymous int64) {
	for range 3 {
		runtime.GC()
		time.Sleep(100 * time.Millisecond)
	}
	debug.FreeOSMemory()
	return residentMemory()
}

// watchOthers returns a function that reports how many cores other processes have used on average
// since this call. It needs Linux.
func watchOthers() (cores func() float64) {
	began, all, own := time.Now(), busyTime(), familyTime()
	return func() float64 {
		others := busyTime() - all - (familyTime() - own)
		return max(others.Seconds(), 0) / time.Since(began).Seconds()
	}
}

// busyTime is what all processors have worked since the machine was started.
func busyTime() time.Duration {
	text, _ := os.ReadFile("/proc/stat")
	var name string
	var user, nice, system, idle, wait, irq, softirq, steal int64
	_, _ = fmt.Sscan(string(text), &name, &user, &nice, &system, &idle, &wait, &irq, &softirq, &steal)
	return time.Duration(user+nice+system+irq+softirq+steal) * 10 * time.Millisecond
}

// watch samples how much memory the process has.
type watch struct {
	mu      sync.Mutex
	samples []sample
	stop    chan struct{}
	done    sync.WaitGroup
}

type sample struct {
	at                  time.Time
	resident, anonymous int64 // KiB
}

// watchMemory notes again and again how much memory this process uses, until end is called. The period is short, because
// the buffers of a compaction come and go within a fraction of a second. The samples take up to 3% of a core.
func watchMemory() *watch { return watchMemoryEvery(20 * time.Millisecond) }

func watchMemoryEvery(period time.Duration) *watch {
	w := &watch{stop: make(chan struct{})}
	w.done.Go(func() {
		tick := time.NewTicker(period)
		defer tick.Stop()
		for {
			all, own := residentMemory()
			w.mu.Lock()
			w.samples = append(w.samples, sample{time.Now(), all, own})
			w.mu.Unlock()
			select {
			case <-w.stop:
				return
			case <-tick.C:
			}
		}
	})
	return w
}

func (w *watch) end() []sample {
	close(w.stop)
	w.done.Wait()
	return w.samples
}
