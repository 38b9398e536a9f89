package store

import (
	"context"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// readAhead is each(fn), but runs each in another goroutine, up to most parts ahead of fn. That goroutine has ended
// when readAhead does, also if fn panics. A panic in each, which the caller could not recover from, is ErrCorrupt.
func readAhead(most int, each func(func(part []byte) error) error, fn func(part []byte) error) error {
	parts := make(chan []byte, most)
	ctx, stop := context.WithCancel(context.Background())
	var eachErr error
	go func() {
		defer close(parts)
		defer damage.Recover(&eachErr)
		eachErr = each(func(part []byte) error {
			parts <- part
			return ctx.Err()
		})
	}()
	defer func() {
		stop()
		for range parts { // until the goroutine ends
		}
	}()
	for part := range parts {
		if err := fn(part); err != nil {
			return err
		}
	}
	return eachErr
}
