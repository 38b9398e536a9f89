// Package tracing carries W3C trace contexts between the root module, which does not import OpenTelemetry, and
// the module otel.
package tracing

import (
	"context"
	"strings"
	"sync/atomic"
)

// Context is the values of the headers traceparent and tracestate. The zero value stands for none.
type Context struct{ Parent, State string }

// MaxBytes limits the length of Context.Parent and of Context.State. W3C Trace Context asks that at least this
// much of tracestate is passed on.
const MaxBytes = 512

// reader is the function from SetReader. It is global, like the key under which OpenTelemetry keeps a span in a
// context.
var reader atomic.Pointer[func(context.Context) Context]

// SetReader sets the function that finds the current span in the context of a call.
func SetReader(read func(context.Context) Context) { reader.Store(&read) }

// OfCall returns the trace context of a call. A State that is too long loses its last entries.
func OfCall(ctx context.Context) Context {
	read := reader.Load()
	if read == nil {
		return Context{}
	}
	c := (*read)(ctx)
	if c.Parent == "" || len(c.Parent) > MaxBytes {
		return Context{}
	}
	if len(c.State) > MaxBytes {
		c.State = c.State[:max(strings.LastIndexByte(c.State[:MaxBytes+1], ','), 0)]
	}
	return c
}

type triggerKey struct{}

// WithTrigger returns a context for an attempt that carries c, the trace context of the Trigger call that
// created the execution.
func WithTrigger(ctx context.Context, c Context) context.Context {
	return context.WithValue(ctx, triggerKey{}, c)
}

// OfTrigger returns what WithTrigger has added.
func OfTrigger(ctx context.Context) Context {
	c, _ := ctx.Value(triggerKey{}).(Context)
	return c
}
