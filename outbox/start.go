package outbox

import (
	"context"
	"time"
)

// stalledAfter is how long the fresh rows may make no progress before the timers go on.
const stalledAfter = 2 * time.Second

// A backlog is the rows of one lane for which the scheduler's timers wait. A nil backlog stands for none.
type backlog struct {
	last     int64 // the ID of its last row
	hasBegun bool
	isOver   bool
	done     chan struct{}
}

// passWaiting is relays.Relay.PassWaiting. It leaves the statements to the lanes, so it returns even if the database hangs.
// Held rows count only while they pass, as those do that a cluster without a majority has refused.
func (r *relay) passWaiting(ctx context.Context) {
	if r.fresh.await(ctx, stalledAfter) {
		r.held.await(ctx, restFor)
	}
}

// await reports whether the lane is through with the rows that wait now, and has not paused for longer than a limit.
func (l *lane) await(ctx context.Context, limit time.Duration) bool {
	waiting := &backlog{done: make(chan struct{})}
	l.waiting.Store(waiting)
	defer l.waiting.CompareAndSwap(waiting, nil)
	signal(l.wake)
	for {
		select {
		case <-l.progress:
		case <-waiting.done:
			return true
		case <-time.After(limit):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (b *backlog) isNew() bool { return b != nil && !b.hasBegun }

func (b *backlog) holdsTimers() bool { return b != nil && !b.isOver }

func (b *backlog) lastID() int64 {
	if b == nil {
		return 0
	}
	return b.last
}

func (b *backlog) endIf(isOver bool) {
	if isOver && b.holdsTimers() {
		b.isOver = true
		close(b.done)
	}
}

func (b *backlog) endStep(failure error) {
	if b != nil {
		b.hasBegun = true
		b.endIf(failure != nil)
	}
}
