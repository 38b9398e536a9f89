package container

import (
	"runtime"
	"sync"
)

// collecting lets callers that come together share one collection.
var collecting sync.Mutex

// CollectIfFull runs Go's collector if the heap is about to outgrow a small container. Call it between large buffers. It
// changes no setting of the collector, and does nothing if that has any.
func CollectIfFull() {
	if !IsSmall() {
		return
	}
	collecting.Lock()
	defer collecting.Unlock()
	if isFull(memory(), readMetric("/memory/classes/heap/objects:bytes"), readMetric("/gc/heap/live:bytes")) && !isCollectorTuned() {
		runtime.GC()
	}
}

// isFull reports whether a heap takes over five eighths of the memory, and has grown enough to be worth a collection. Go
// waits until the live heap has doubled, so a program that lives in less than five sixteenths never gets there.
func isFull(memory, heap, live int64) bool { return heap > memory/8*5 && heap > live+live/4 }
