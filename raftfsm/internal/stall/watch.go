// Package stall notices a state machine that waits for something that will not happen, as after a deadlock in Badger's
// compaction. Such a node looks healthy: it sends heartbeats, so no other takes the lead.
//
// A restart only harms a node that is slow, so time alone proves nothing. A second counts only if the process ran on time,
// and no goroutine was computing for the state machine, or waiting for the disk.
//
// It must not know Raft, the store or the members.
package stall

import (
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/aligned"
)

const (
	// Limit is how long the state machine may stand still.
	Limit = 30 * time.Second

	lookEvery = time.Second
	// grace is the part of Limit that counts without a look at the goroutines, which takes long in a large program.
	grace = 5 * time.Second
)

// Node is all that a Watch may ask of its node.
type Node struct {
	// Steps returns a number that changes while the store gets on with its writes.
	Steps func() uint64
	// LacksRoom reports whether the disk is full, or no file can be created. The state machine waits until that ends.
	LacksRoom func() bool
	// Stalled is called once, when the state machine has stood still for Limit.
	Stalled func()
}

// A Watch times the calls of one state machine. It has no goroutine, and does not wake an idle process.
type Watch struct {
	node     Node
	isAtWork func() bool
	now      func() time.Time

	mu      sync.Mutex
	calls   uint64 // counts Begin and End, so it is odd during a call
	timer   *time.Timer
	due     time.Time // of the next look; zero if none is planned
	stopped bool

	seen  progress      // by the last look
	still time.Duration // since then
}

type progress struct{ calls, steps uint64 }

// New returns a Watch. Call Stop after use.
func New(node Node) *Watch { return &Watch{node: node, isAtWork: isAtWork, now: time.Now} }

// Begin is called when the state machine has got work, and End when it is done with that.
func (w *Watch) Begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls++
	if w.due.IsZero() {
		w.plan()
	}
}

// End ends what Begin has begun.
func (w *Watch) End() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls++
}

// Excuse is called during a call that waits for a good reason. Its time begins anew.
func (w *Watch) Excuse() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls += 2
}

// Stop ends the looks.
func (w *Watch) Stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	if w.timer != nil {
		w.timer.Stop()
	}
}

// plan plans the next look. The caller holds w.mu.
func (w *Watch) plan() {
	if w.stopped {
		return
	}
	wait := aligned.Until(lookEvery)
	w.due = w.now().Add(wait)
	w.timer = time.AfterFunc(wait, w.look)
}

// look runs once a second while a call lasts. One look ends before the next is planned.
func (w *Watch) look() {
	w.mu.Lock()
	calls, isLate := w.calls, w.now().Sub(w.due) > lookEvery/2
	isIdle := calls%2 == 0
	if isIdle {
		w.due = time.Time{}
	}
	w.mu.Unlock()
	if isIdle {
		return
	}
	switch now := (progress{calls, w.node.Steps()}); {
	case now != w.seen:
		w.seen, w.still = now, 0
	case isLate: // the process is starved, or was suspended
	case w.node.LacksRoom():
	case w.still < grace || !w.isAtWork():
		w.still += lookEvery
	}
	if w.still >= Limit {
		w.node.Stalled()
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.plan()
}
