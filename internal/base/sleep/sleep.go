// Package sleep has a sleep that a context can end, and the growing delays between the tries of an operation.
package sleep

import (
	"cmp"
	"context"
	"time"
)

// For waits for d. It returns the error of ctx if that ends first.
func For(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Backoff is a series of delays that begins with First, and doubles up to Max. Both must be positive.
type Backoff struct {
	First, Max time.Duration

	next time.Duration // 0 before the first delay
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	d := cmp.Or(b.next, b.First)
	b.next = min(2*d, b.Max)
	return d
}

// Reset makes the series begin again with First.
func (b *Backoff) Reset() { b.next = 0 }
