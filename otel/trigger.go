package chronosotel

import (
	"context"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/chronos-go/chronos/internal/tracing"
)

// traceOfCall returns the span of a call to Trigger. The stored form is always W3C's, whatever Options.Propagator is.
func traceOfCall(ctx context.Context) tracing.Context {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return tracing.Context{}
	}
	headers := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, headers)
	return tracing.Context{Parent: headers["traceparent"], State: headers["tracestate"]}
}

// triggerSpan returns the span in which Trigger was called for an attempt's execution. The result is not valid
// if there was no such span.
func triggerSpan(ctx context.Context) trace.SpanContext {
	stored := tracing.OfTrigger(ctx)
	if stored.Parent == "" {
		return trace.SpanContext{}
	}
	headers := propagation.MapCarrier{"traceparent": stored.Parent, "tracestate": stored.State}
	// Do not extract into ctx: an earlier Around may have put a span there, which Extract keeps if the headers do
	// not parse.
	return trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), headers))
}
