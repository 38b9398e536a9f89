// Package lockstep removes chance from schedulers that run in a bubble of testing/synctest. It numbers IDs, derives
// jitter from them, and lets simultaneous work take turns.
package lockstep

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
)

// Order is shared by all schedulers of one test. The zero value is ready.
type Order struct {
	ids atomic.Uint64

	mu      sync.Mutex
	waiting []turn // in the order in which they go
}

// NextID returns the unique part of an ID. It has the length of a real one.
func (o *Order) NextID() string { return fmt.Sprintf("%032x", o.ids.Add(1)) }

// Jitter returns a number in [0, 1) that depends only on the attempt.
func Jitter(execution string, attempt int32) float64 {
	seed := sha256.Sum256(fmt.Append(nil, execution, " ", attempt))
	return rand.New(rand.NewChaCha8(seed)).Float64()
}

// A phase is a kind of work. At one instant, the earlier phases go first.
type phase int

const (
	ending phase = iota
	planning
	starting
)

// A turn is a goroutine that waits until it may work alone.
type turn struct {
	phase    phase
	priority int
	token    uint64
	granted  chan struct{}
}

func (t turn) compare(other turn) int {
	return cmp.Or(cmp.Compare(t.phase, other.phase), cmp.Compare(other.priority, t.priority), cmp.Compare(t.token, other.token))
}

// BeforeAttempt waits for the turn of an attempt to start. It is the first function of dispatch.Config.Around.
func (o *Order) BeforeAttempt(ctx context.Context, a *dispatch.Attempt, _ http.Header) (context.Context, func(dispatch.Result)) {
	o.await(turn{phase: starting, priority: a.Priority, token: a.Token})
	return ctx, nil
}

// AfterAttempt lets an attempt wait for its turn to end. It is the last function of dispatch.Config.Around.
func (o *Order) AfterAttempt(ctx context.Context, a *dispatch.Attempt, _ http.Header) (context.Context, func(dispatch.Result)) {
	return ctx, func(dispatch.Result) { o.await(turn{phase: ending, priority: a.Priority, token: a.Token}) }
}

// BeforePlanning waits for the turn of a planner.
func (o *Order) BeforePlanning() { o.await(turn{phase: planning}) }

// await returns when all other goroutines of the bubble are blocked, and no earlier turn waits. No time passes.
func (o *Order) await(t turn) {
	t.granted = make(chan struct{})
	o.mu.Lock()
	if len(o.waiting) == 0 {
		whenAllAreBlocked(o.grantNext)
	}
	at, _ := slices.BinarySearchFunc(o.waiting, t, turn.compare)
	o.waiting = slices.Insert(o.waiting, at, t)
	o.mu.Unlock()
	<-t.granted
}

func (o *Order) grantNext() {
	o.mu.Lock()
	defer o.mu.Unlock()
	close(o.waiting[0].granted)
	o.waiting = o.waiting[1:]
	if len(o.waiting) > 0 {
		whenAllAreBlocked(o.grantNext)
	}
}

// whenAllAreBlocked calls fn in a new goroutine once the bubble is idle, before synctest.Wait returns and before the
// clock moves. It cannot use synctest.Wait, which panics if the test calls it, too. A new timer of 0 s fires at once,
// but the runtime looks at a pending timer only when the bubble is idle.
func whenAllAreBlocked(fn func()) { time.AfterFunc(time.Hour, fn).Reset(0) }
