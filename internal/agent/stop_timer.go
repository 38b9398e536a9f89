package agent

import (
	"context"
	"sync"
	"time"
)

// A process that is asked to stop has ten seconds before docker kills it. By default 7 s of
// them are for the handlers (Options.DrainTimeout), and one is for committing their results.
// Close takes what is left.
const (
	// stopMax limits a whole stop: the drain and Close.
	stopMax = 9800 * time.Millisecond
	// closeMax limits a Close that is not part of a stop, or whose stop has used up its time.
	// closeMin is how much of stopMax must be left for Close to respect it.
	closeMax = 10 * time.Second
	closeMin = time.Second
	// departMax limits the part of Close in which a node hands over its vote.
	departMax = 6 * time.Second
	// sameStopWithin is how long after the beginning of a stop a call of Close still belongs to it.
	// Many programs run Run in a goroutine and call Close on the same signal, or when their
	// servers are down. Such a call must not interrupt a drain without limit. A later call
	// does.
	sameStopWithin = 10 * time.Second
)

// StopTimer shares the time of a stop between the drain of a Run and Close. The zero StopTimer is
// that of a scheduler that has not run.
type StopTimer struct {
	mu          sync.Mutex
	began       time.Time          // zero until the drain begins
	closeCalled bool               // during the current Run
	forced      context.Context    // ends when handlers get no more time, whatever DrainTimeout says
	force       context.CancelFunc // nil unless Run is running
}

// BeginRun forgets the stop of the previous Run.
func (t *StopTimer) BeginRun() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.began = time.Time{}
	t.closeCalled = false
	t.forced, t.force = context.WithCancel(context.Background())
}

// BeginDrain notes that the stop begins now, and returns the arguments for Agent.Drain.
func (t *StopTimer) BeginDrain() (forced context.Context, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.began = time.Now()
	return t.forced, t.began
}

// EndRun notes that Run returns. The time of its stop still counts for Close.
func (t *StopTimer) EndRun() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.force() // releases the context
	t.force = nil
}

// NoteClose notes a call of Close, and decides whether it interrupts a drain that has no limit. Many
// programs end Run and call Close on the same signal, so an early first call does not. A second call
// does, and so does one that comes long after the drain began.
func (t *StopTimer) NoteClose() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.force == nil { // Run is not running
		return
	}
	late := !t.began.IsZero() && time.Since(t.began) > sameStopWithin
	if t.closeCalled || late {
		t.force()
	}
	t.closeCalled = true
}

// CloseTimeout returns how long Close may take. A whole stop aims to end within stopMax (9.8 s), before
// Docker kills the process, so a drain of 7 s leaves 2.8 s.
func (t *StopTimer) CloseTimeout() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if left := stopMax - time.Since(t.began); left >= closeMin {
		return left
	}
	return closeMax // there was no drain, or it is too late to meet the aim
}

// DepartTimeout returns how long Close may take to hand over the node's part in a cluster, before it closes
// the files.
func (t *StopTimer) DepartTimeout() time.Duration {
	return min(max(t.CloseTimeout()-closeMin, closeMin/2), departMax)
}
