package chronosotel

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/tracing"
)

// startSpan begins the span of an attempt. It puts the span into the context for the handler, and into the
// headers of a webhook. The span links to the spans of the previous attempt and of the Trigger call.
func (t *Telemetry) startSpan(ctx context.Context, c chronos.Call) (context.Context, trace.Span) {
	x := c.Execution
	name := c.Handler
	kind := trace.SpanKindInternal
	if name == "" {
		name = webhook
		kind = trace.SpanKindClient
	}
	options := []trace.SpanStartOption{
		trace.WithNewRoot(), trace.WithSpanKind(kind), trace.WithAttributes(
			attribute.String("chronos.handler", name),
			attribute.String("chronos.job.id", x.Job),
			attribute.Int64("chronos.job.version", int64(x.Version)),
			attribute.String("chronos.execution.id", x.ID),
			attribute.String("chronos.execution.origin", string(x.Origin)),
			attribute.String("chronos.execution.due", x.Due.UTC().Format(time.RFC3339Nano)),
			attribute.Int("chronos.attempt.number", x.Attempt),
			attribute.Int64("chronos.attempt.fencing_token", int64(x.FencingToken)),
			attribute.String("chronos.node", x.Node),
		),
	}
	if c.Handler == "" {
		options = append(options, trace.WithAttributes(requestAttributes(c.Method, c.URL)...))
	}
	if items := tracing.BatchCallOf(ctx).Items; items > 0 {
		options = append(options, trace.WithAttributes(attribute.Int("chronos.call.items", items)))
	}
	before, known := t.newest.of(x.ID)
	if known {
		options = append(options, trace.WithLinks(trace.Link{SpanContext: before}))
	}
	if call := triggerSpan(ctx); call.IsValid() {
		options = append(options, trace.WithLinks(trace.Link{SpanContext: call}))
	}
	inner, ref := withAttempt(ctx, x.ID, x.Attempt) // for the ID generator; the handler's spans must not inherit it
	_, span := t.tracer.Start(inner, "attempt "+name, options...)
	if sc := span.SpanContext(); sc.IsValid() {
		if before, ok := ref.previousSpan(sc); ok && !known {
			span.AddLink(trace.Link{SpanContext: before})
		}
		t.newest.set(x.ID, sc)
	}
	ctx = trace.ContextWithSpan(ctx, span)
	if c.Header != nil {
		t.options.Propagator.Inject(ctx, propagation.HeaderCarrier(c.Header))
	}
	return ctx, span
}

// endSpan ends the span of an attempt, and adds how the attempt has ended.
func (t *Telemetry) endSpan(span trace.Span, id string, a chronos.Attempt) {
	attrs := []attribute.KeyValue{attribute.String("chronos.attempt.status", string(a.Status))}
	if a.Reason != "" {
		attrs = append(attrs, attribute.String("chronos.attempt.reason", string(a.Reason)))
	}
	if a.HTTPStatus != 0 {
		attrs = append(attrs, attribute.Int("http.response.status_code", a.HTTPStatus))
	}
	if kind := errorType(a); kind != "" {
		attrs = append(attrs, attribute.String("error.type", kind))
	}
	span.SetAttributes(attrs...)
	switch a.Status {
	case chronos.StatusSucceeded:
		t.newest.drop(id) // no further attempt will link to it
	case chronos.StatusFailed, chronos.StatusTimedOut:
		span.SetStatus(codes.Error, a.Error)
		if a.Stack != "" {
			span.AddEvent("exception", trace.WithAttributes(
				attribute.String("exception.message", a.Error), attribute.String("exception.stacktrace", a.Stack)))
		}
	}
	span.End()
}

// newest is the newest span of executions that may have a further attempt.
type latestSpans struct {
	max int

	mu    sync.Mutex
	spans map[string]trace.SpanContext
	order []string // as they came, those that were dropped included
}

func newNewest(most int) latestSpans {
	return latestSpans{max: most, spans: map[string]trace.SpanContext{}}
}

func (n *latestSpans) of(id string) (trace.SpanContext, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	sc, ok := n.spans[id]
	return sc, ok
}

// set notes the newest span of an execution, so that the next attempt can link to it. If there are
// too many, the oldest one is forgotten.
func (n *latestSpans) set(id string, sc trace.SpanContext) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, ok := n.spans[id]; !ok {
		n.order = append(n.order, id)
	}
	n.spans[id] = sc
	for len(n.spans) > n.max {
		delete(n.spans, n.order[0])
		n.order = n.order[1:]
	}
	n.compact()
}

func (n *latestSpans) drop(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.spans, id)
	n.compact()
}

// compact removes duplicates and IDs without a span from n.order. To keep set cheap, it waits until
// they make up more than half of the list.
func (n *latestSpans) compact() {
	if len(n.order) < 2*len(n.spans)+64 {
		return
	}
	rest := make([]string, 0, len(n.spans))
	seen := make(map[string]bool, len(n.spans))
	for _, id := range n.order {
		if _, ok := n.spans[id]; ok && !seen[id] {
			seen[id] = true
			rest = append(rest, id)
		}
	}
	n.order = rest
}
