package dispatch

import (
	"runtime"
	"sync/atomic"
)

// launch starts a large batch of attempts. Each runs in its own goroutine, which starts the
// next one before it calls its handler. So only about one new goroutine for each processor
// waits to run, instead of 10,000 with as many stacks. The goroutine of a handler that returns
// at once can be reused for the next attempt.
type launch struct {
	d     *Dispatcher
	batch []*Attempt
	next  atomic.Int64 // index of the next attempt in batch
}

// launchMin is the batch size from which launch is faster than starting all goroutines at once.
const launchMin = 128

// launch runs due attempts, each in its own goroutine. For a large batch it starts only one
// goroutine per processor, and each of them starts the next. This avoids thousands of goroutines
// that hold a stack while they wait to run.
func (d *Dispatcher) launch(batch []*Attempt) {
	if len(batch) < launchMin {
		for _, a := range batch {
			go d.run(a)
		}
		return
	}
	l := &launch{d: d, batch: batch}
	for range runtime.GOMAXPROCS(0) {
		go l.runNext()
	}
}

// yieldEvery is after how many starts the batch yields the processor to other goroutines.
const yieldEvery = 8_192

// runNext takes the next attempt of the batch. First it starts the goroutine for the one after
// that, because this attempt may take long. Then it runs its own.
func (l *launch) runNext() {
	i := int(l.next.Add(1)) - 1
	if i >= len(l.batch) {
		return
	}
	if i%yieldEvery == yieldEvery-1 {
		runtime.Gosched() // a huge batch must not starve other goroutines
	}
	if i+1 < len(l.batch) {
		go l.runNext()
	}
	a := l.batch[i]
	l.batch[i] = nil // so that a long handler does not keep the other attempts in memory
	growStack()      // cheaper now than deep inside the call of the handler
	l.d.run(a)
}

// growStack makes the stack of a new goroutine as large as the call of a handler needs it. The
// runtime adjusts each frame when it grows a stack, so that is cheapest while there are few.
//
//go:noinline
func growStack() {
	var frame [1536]byte
	runtime.KeepAlive(&frame)
}
