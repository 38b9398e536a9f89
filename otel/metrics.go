package chronosotel

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/metrics"
)

// instruments are what numbers are given to.
type instruments struct {
	attempts           metric.Int64Counter
	duration, lateness metric.Float64Histogram
	readings           []metric.Observable // one for each of metrics.Readings
}

// create creates all metrics at the meter.
func (i *instruments) create(m metric.Meter) error {
	histogram := func(h metrics.Metric, buckets []float64) (metric.Float64Histogram, error) {
		return m.Float64Histogram(h.Name, metric.WithUnit(h.Unit), metric.WithDescription(h.Help), metric.WithExplicitBucketBoundaries(buckets...))
	}
	errs := make([]error, 3)
	i.attempts, errs[0] = m.Int64Counter(metrics.Attempts.Name, metric.WithDescription(metrics.Attempts.Help))
	i.duration, errs[1] = histogram(metrics.Duration, metrics.DurationBuckets)
	i.lateness, errs[2] = histogram(metrics.Lateness, metrics.LatenessBuckets)
	for _, r := range metrics.Readings {
		o, err := observable(m, r)
		i.readings = append(i.readings, o)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func observable(m metric.Meter, r metrics.Reading) (metric.Observable, error) {
	unit := metric.WithUnit(r.Unit)
	help := metric.WithDescription(r.Help)
	switch r.Kind {
	case metrics.Counter:
		return m.Int64ObservableCounter(r.Name, unit, help)
	case metrics.IntGauge:
		return m.Int64ObservableGauge(r.Name, unit, help)
	}
	return m.Float64ObservableGauge(r.Name, unit, help)
}

// measureAttempt measures how late an attempt starts. The result is called when the attempt has
// ended, and measures how long it took.
func (i *instruments) measureAttempt(ctx context.Context, c chronos.Call) func(chronos.Attempt) {
	handler := c.Handler
	if handler == "" {
		handler = webhook
	}
	of := attribute.String("handler", handler)
	ctx = context.WithoutCancel(ctx)
	if x := c.Execution; x.Attempt == 1 {
		i.lateness.Record(ctx, metrics.LatenessOf(ctx, x).Seconds(), metric.WithAttributes(of))
	}
	return func(a chronos.Attempt) {
		i.attempts.Add(ctx, 1, metric.WithAttributes(of, attribute.String("status", string(a.Status)), attribute.String("reason", string(a.Reason))))
		i.duration.Record(ctx, a.Ended.Sub(a.Started).Seconds(), metric.WithAttributes(of))
	}
}

// observe reports the metrics that come from the state of the scheduler.
func (i *instruments) observe(o metric.Observer, s *metrics.State) {
	for n, r := range metrics.Readings {
		r.Read(s, func(value float64, labels ...string) {
			attrs := make([]attribute.KeyValue, len(labels))
			for k, label := range labels {
				attrs[k] = attribute.String(r.Labels[k], label)
			}
			switch instrument := i.readings[n].(type) {
			case metric.Float64Observable:
				o.ObserveFloat64(instrument, value, metric.WithAttributes(attrs...))
			case metric.Int64Observable:
				o.ObserveInt64(instrument, int64(value), metric.WithAttributes(attrs...))
			}
		})
	}
}
