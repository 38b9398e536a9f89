package cpulag

import (
	"sync"
	"time"
)

// A Pulse notices that the process has been frozen, by a gap between two calls of Thawed. Call that at shorter
// intervals than Gap. Each call looks for itself, so it does not matter which goroutine wakes first.
type Pulse struct {
	Gap time.Duration
	// Lag, if not nil, lengthens Gap, so that the waits of a starved process do not count as freezes.
	Lag *Meter

	mu           sync.Mutex
	last, thawed time.Time
}

// Thawed returns when the last freeze has ended, the zero time if there was none.
func (p *Pulse) Thawed() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	gap := p.Gap
	if p.Lag != nil {
		gap = p.Lag.Stretch(gap)
	}
	now := time.Now()
	if !p.last.IsZero() && (now.Sub(p.last) >= gap || SleptSince(p.last)) {
		p.thawed = now
	}
	p.last = now
	return p.thawed
}

// SleptSince reports whether the machine may have slept since a time. The monotonic clock can stand still during a
// sleep, so a difference of a second between it and the wall clock counts as one.
func SleptSince(t time.Time) bool {
	now := time.Now()
	byWallClock := now.Round(0).Sub(t.Round(0))
	return (byWallClock - now.Sub(t)).Abs() >= time.Second
}
