package container

import (
	"runtime/debug"
	"sync"
)

// collecting lets callers that come together share one collection.
var collecting sync.Mutex

// CollectIfFull returns garbage to the system if it is about to fill a container below 1 GiB. Call it between large buffers. It
// changes no setting of Go's collector, and does nothing if that has any.
func CollectIfFull() {
	if memory() >= roomy {
		return
	}
	collecting.Lock()
	defer collecting.Unlock()
	if readUsage().fills(memory()) && !isCollectorTuned() {
		debug.FreeOSMemory() // a collection alone would keep the pages, for which the next buffer may be too large
	}
}

// fills reports whether Go holds over three quarters of the memory, and enough of that is garbage to be worth a collection.
func (u usage) fills(memory int64) bool {
	return u.held > memory/4*3 && u.held-u.overhead > u.live+max(u.live/4, leastGarbage)
}
