package chronosotel

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/metrics"
	"github.com/chronos-go/chronos/internal/tracing"
)

const scope = "github.com/chronos-go/chronos/otel"

// Options configure a Telemetry. The zero value uses the global providers.
type Options struct {
	// TracerProvider creates the spans. Default: the global one.
	TracerProvider trace.TracerProvider
	// MeterProvider receives the metrics. Default: the global one.
	MeterProvider metric.MeterProvider
	// Propagator writes the trace context to the headers of webhooks. Default: W3C Trace Context
	// (traceparent, tracestate), whatever the global one is.
	Propagator propagation.TextMapPropagator
	// MaxLinked is how many executions' newest spans are remembered, so that their next attempts can link to them.
	// Default 10,000.
	MaxLinked int
	// MaxJobs is how many jobs have series of their own. Default 500; -1 stands for none. If there
	// are more jobs, declared, failing and overdue ones come first, and others follow in the order of
	// their IDs.
	MaxJobs int
	// Jobs selects the jobs that may have series of their own. Default: all.
	Jobs chronos.Selector
}

const (
	defaultMaxLinked = 10_000
	defaultMaxJobs   = 500
	webhook          = "webhook" // in place of a handler's name
)

// Telemetry reports the spans and metrics of one scheduler. Create it first and put its Around
// into the scheduler's Options.Around. Then call Observe with the scheduler.
type Telemetry struct {
	options     Options
	tracer      trace.Tracer
	newest      latestSpans
	instruments instruments

	mu           sync.Mutex
	registration metric.Registration
}

// New creates a Telemetry with all metrics. An error comes from the meter provider.
//
// After New, every call of Trigger in this process stores the current span of its context with the execution,
// so that the attempts can link to that span.
func New(o Options) (*Telemetry, error) {
	if o.TracerProvider == nil {
		o.TracerProvider = otel.GetTracerProvider()
	}
	if o.MeterProvider == nil {
		o.MeterProvider = otel.GetMeterProvider()
	}
	if o.Propagator == nil {
		o.Propagator = propagation.TraceContext{}
	}
	if o.MaxLinked <= 0 {
		o.MaxLinked = defaultMaxLinked
	}
	if o.MaxJobs == 0 {
		o.MaxJobs = defaultMaxJobs
	}
	tracing.SetReader(traceOfCall)
	t := &Telemetry{options: o, tracer: o.TracerProvider.Tracer(scope), newest: newNewest(o.MaxLinked)}
	return t, t.instruments.create(o.MeterProvider.Meter(scope))
}

// Around creates a span for each attempt and measures it. Put it into chronos.Options.Around.
func (t *Telemetry) Around(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
	ctx, span := t.startSpan(ctx, c)
	ended := t.instruments.measureAttempt(ctx, c)
	return ctx, func(a chronos.Attempt) {
		ended(a)
		t.endSpan(span, c.Execution.ID, a)
	}
}

// Observe reports the state of a scheduler as metrics, until [Telemetry.Close].
func (t *Telemetry) Observe(s *chronos.Scheduler) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.unregister(); err != nil {
		return err
	}
	since := time.Now()
	chooser := metrics.NewChooser(s, t.options.Jobs, t.options.MaxJobs)
	reg, err := t.options.MeterProvider.Meter(scope).RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		state := metrics.State{NodeStatus: s.Status(), Findings: chooser.Findings(ctx), Since: since, Now: time.Now()}
		if choice, err := chooser.Choose(ctx); err == nil { // otherwise the metrics of jobs are left out
			state.Choice = choice
			state.ShowsJobs = t.options.MaxJobs > 0
		}
		t.instruments.observe(o, &state)
		return nil
	}, t.instruments.readings...)
	t.registration = reg
	return err
}

// Close ends Observe. Call it before or after the scheduler is closed.
func (t *Telemetry) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unregister()
}

func (t *Telemetry) unregister() error {
	if t.registration == nil {
		return nil
	}
	reg := t.registration
	t.registration = nil
	return reg.Unregister()
}
