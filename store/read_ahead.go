package store

import (
	"context"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// readAhead runs produce in another goroutine, and calls consume with each part that produce emits. It buffers
// up to limit parts. The goroutine has ended when readAhead returns, even if consume panics. A panic in produce
// becomes ErrCorrupt, because the caller could not recover from it.
func readAhead(limit int, produce func(emit func(part []byte) error) error, consume func(part []byte) error) error {
	parts := make(chan []byte, limit)
	ctx, stop := context.WithCancel(context.Background())
	var produceErr error
	go func() {
		defer close(parts)
		defer damage.Recover(&produceErr)
		produceErr = produce(func(part []byte) error {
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
		if err := consume(part); err != nil {
			return err
		}
	}
	return produceErr
}
