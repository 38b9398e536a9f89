package tracing

import (
	"context"
	"time"
)

// BatchCall describes a call of a BatchQueue to the modules that measure it. The zero value stands for any other attempt.
type BatchCall struct {
	Items int
	Wait  time.Duration // Batch.Wait
}

type batchCallKey struct{}

// WithBatchCall returns a context for Options.Around that carries c.
func WithBatchCall(ctx context.Context, c BatchCall) context.Context {
	return context.WithValue(ctx, batchCallKey{}, c)
}

// BatchCallOf returns what WithBatchCall has added.
func BatchCallOf(ctx context.Context) BatchCall {
	c, _ := ctx.Value(batchCallKey{}).(BatchCall)
	return c
}
