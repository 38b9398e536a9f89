package chronosotel

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"strconv"

	"go.opentelemetry.io/otel/trace"
)

// IDs is an IDGenerator for the SDK. It derives the IDs of an attempt's span from its execution.
// So all attempts of an execution are in one trace, on whatever node they run, and each is
// linked to the one before it. Other spans get random IDs.
//
//	sdktrace.NewTracerProvider(sdktrace.WithIDGenerator(chronosotel.NewIDs("production")), ...)
type IDs struct{ seed string }

// NewIDs returns a generator. The seed names the scheduler: use the same one on all nodes of a
// cluster, and a different one for each cluster that reports to the same place.
func NewIDs(seed string) *IDs { return &IDs{seed} }

type attemptKey struct{}

// attemptRef is an attempt whose span is about to be made, and what became of that.
type attemptRef struct {
	execution string
	number    int
	ids       *IDs // who has made its IDs, nil if somebody else has
}

func withAttempt(ctx context.Context, execution string, number int) (context.Context, *attemptRef) {
	ref := &attemptRef{execution: execution, number: number}
	return context.WithValue(ctx, attemptKey{}, ref), ref
}

// NewIDs returns the IDs of a root span. Those of an attempt are derived from its execution and
// number, so that all nodes agree on them. All others are random.
func (g *IDs) NewIDs(ctx context.Context) (trace.TraceID, trace.SpanID) {
	if ref, ok := ctx.Value(attemptKey{}).(*attemptRef); ok {
		ref.ids = g // lets startSpan derive the span of the previous attempt
		return g.trace(ref.execution), g.span(ref.execution, ref.number)
	}
	var id trace.TraceID
	for !id.IsValid() {
		_, _ = rand.Read(id[:]) // never fails
	}
	return id, g.NewSpanID(ctx, id)
}

// NewSpanID returns the ID of a span within a trace.
func (g *IDs) NewSpanID(context.Context, trace.TraceID) (id trace.SpanID) {
	for !id.IsValid() {
		_, _ = rand.Read(id[:])
	}
	return id
}

func (g *IDs) trace(execution string) (id trace.TraceID) {
	sum := sha256.Sum256([]byte("chronos trace\x00" + g.seed + "\x00" + execution))
	copy(id[:], sum[:])
	return id
}

func (g *IDs) span(execution string, number int) (id trace.SpanID) {
	sum := sha256.Sum256([]byte("chronos span\x00" + g.seed + "\x00" + execution + "\x00" + strconv.Itoa(number)))
	copy(id[:], sum[:])
	return id
}

// previousSpan derives the span of the previous attempt, which may have run on another node, from
// this attempt's span sc. It reports false for a first attempt, and if the tracer does not use the
// generator IDs: random IDs cannot be derived.
func (r *attemptRef) previousSpan(sc trace.SpanContext) (trace.SpanContext, bool) {
	if r.ids == nil || r.number < 2 {
		return trace.SpanContext{}, false
	}
	return trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: sc.TraceID(), SpanID: r.ids.span(r.execution, r.number-1), TraceFlags: sc.TraceFlags(), Remote: true,
	}), true
}
