package main

import (
	"context"
	"math"
	"runtime"
	"strings"
	"sync"
	"time"
)

// profileRate is the mean of the bytes between two allocations that the heap profile records.
const profileRate = 4 << 10

// measureRelayMemory tells the relay's memory from the scheduler's by the heap profile. That needs one collection after
// the other, so it measures no time.
func measureRelayMemory(c *child, o txQueueOptions) error {
	runtime.MemProfileRate = profileRate
	return c.drainTxBacklog(o, func(int) (end func()) {
		ctx, stop := context.WithCancel(c.ctx)
		var most float64
		var sampling sync.WaitGroup
		sampling.Go(func() {
			for pause(ctx, 5*time.Millisecond) {
				most = max(most, heapOfRelay())
			}
		})
		return func() {
			stop()
			sampling.Wait()
			c.addFigure("relay", most/(1<<10), "KiB")
		}
	})
}

// heapOfRelay estimates the live bytes that the package outbox has allocated, itself or through the database's driver.
func heapOfRelay() (bytes float64) {
	runtime.GC()
	var records []runtime.MemProfileRecord
	count, fits := runtime.MemProfile(nil, false)
	for !fits {
		records = make([]runtime.MemProfileRecord, count+100)
		count, fits = runtime.MemProfile(records, false)
	}
	for _, r := range records[:count] {
		if r.InUseObjects() > 0 && isOfRelay(r.Stack()) {
			size := float64(r.InUseBytes()) / float64(r.InUseObjects())
			bytes += float64(r.InUseBytes()) / (1 - math.Exp(-size/profileRate)) // the chance that one of that size is recorded
		}
	}
	return bytes
}

// isOfRelay reports whether the innermost function of Chronos in a stack is one of the outbox.
func isOfRelay(stack []uintptr) bool {
	const module = "github.com/chronos-go/chronos"
	frames := runtime.CallersFrames(stack)
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.HasPrefix(frame.Function, module) {
			return strings.HasPrefix(frame.Function, module+"/outbox.")
		}
	}
	return false
}
