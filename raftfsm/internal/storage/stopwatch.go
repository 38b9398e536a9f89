package storage

import (
	"sync"
	"time"
)

// stopwatch measures the operations that are running.
type stopwatch struct {
	mu      sync.Mutex
	next    int
	running map[int]time.Time
}

// begin notes that an operation has started. The caller calls end when it has ended. So another
// goroutine can see how long the longest one has been running.
func (w *stopwatch) begin() (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == nil {
		w.running = map[int]time.Time{}
	}
	id := w.next
	w.next++
	w.running[id] = time.Now()
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.running, id)
	}
}

// longest returns how long the oldest running operation has taken so far.
func (w *stopwatch) longest() (d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, began := range w.running {
		d = max(d, time.Since(began))
	}
	return d
}
