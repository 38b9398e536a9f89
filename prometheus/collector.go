package chronosprom

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/metrics"
)

// Options configure a Collector. The zero value suits most programs.
type Options struct {
	// MaxJobs is how many jobs have series of their own. Default 500; -1 stands for none. If there
	// are more jobs, chronos_job_series_truncated is 1. Declared, failing and overdue jobs then come
	// first, and others follow in the order of their IDs.
	MaxJobs int
	// Jobs selects the jobs that may have series of their own. Default: all.
	Jobs chronos.Selector
	// Refresh is the maximum age of the values for single jobs and for kinds of work. Default 15 s.
	//
	// A scrape waits at most 250 ms for a search, such as that for tens of thousands of failing jobs. A longer search
	// continues in the background, and is repeated after 20 times its duration, so its values can be older.
	Refresh time.Duration
	// LatenessBuckets and DurationBuckets are the bounds of the histograms, in seconds. Default:
	// from 5 ms to 5 min, and from 10 ms to 6 h.
	LatenessBuckets, DurationBuckets []float64
}

const (
	defaultMaxJobs = 500
	defaultRefresh = 15 * time.Second
	webhook        = "webhook" // in place of a handler's name
)

// readingDescs has a description for each of metrics.Readings.
var readingDescs = func() (all []*prometheus.Desc) {
	for _, r := range metrics.Readings {
		all = append(all, prometheus.NewDesc(r.PrometheusName(r.Kind), r.Help, r.Labels, nil))
	}
	return all
}()

var readyDesc = readingDescs[slices.IndexFunc(metrics.Readings, func(r metrics.Reading) bool { return r.Name == "chronos.ready" })]

// Collector reports the metrics of one scheduler. Create it first and put its Around into the
// scheduler's Options.Around. Then call Observe with the scheduler.
type Collector struct {
	options  Options
	attempts *prometheus.CounterVec
	duration *prometheus.HistogramVec
	lateness *prometheus.HistogramVec
	jobs     *jobSeries

	mu    sync.Mutex
	s     *chronos.Scheduler
	since time.Time // when Observe was called
}

// New returns a collector, to be registered with Prometheus. Call Observe to connect it to a
// scheduler.
func New(o Options) *Collector {
	if o.MaxJobs == 0 {
		o.MaxJobs = defaultMaxJobs
	}
	if o.Refresh <= 0 {
		o.Refresh = defaultRefresh
	}
	if o.LatenessBuckets == nil {
		o.LatenessBuckets = metrics.LatenessBuckets
	}
	if o.DurationBuckets == nil {
		o.DurationBuckets = metrics.DurationBuckets
	}
	histogram := func(m metrics.Metric, buckets []float64) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: m.PrometheusName(metrics.Histogram), Help: m.Help, Buckets: buckets}, m.Labels)
	}
	attempts := metrics.Attempts
	return &Collector{
		options:  o,
		attempts: prometheus.NewCounterVec(prometheus.CounterOpts{Name: attempts.PrometheusName(metrics.Counter), Help: attempts.Help}, attempts.Labels),
		duration: histogram(metrics.Duration, o.DurationBuckets),
		lateness: histogram(metrics.Lateness, o.LatenessBuckets),
		jobs:     newJobSeries(o),
	}
}

// Around measures how late attempts start, how long they take and how they end. Put it into
// chronos.Options.Around.
func (c *Collector) Around(ctx context.Context, call chronos.Call) (context.Context, func(chronos.Attempt)) {
	handler := call.Handler
	if handler == "" {
		handler = webhook
	}
	if x := call.Execution; x.Attempt == 1 {
		c.lateness.WithLabelValues(handler).Observe(metrics.LatenessOf(ctx, x).Seconds())
	}
	for _, status := range []chronos.Status{chronos.StatusSucceeded, chronos.StatusFailed, chronos.StatusTimedOut} {
		c.attempts.WithLabelValues(handler, string(status), "") // creates the series at 0, so that its first increase shows
	}
	return ctx, func(a chronos.Attempt) {
		c.attempts.WithLabelValues(handler, string(a.Status), string(a.Reason)).Inc()
		c.duration.WithLabelValues(handler).Observe(a.Ended.Sub(a.Started).Seconds())
	}
}

// Observe makes the collector report the state of a scheduler, until the scheduler is closed. Before Observe,
// chronos_ready is 0, so a process that serves its metrics while chronos.New waits raises an alert.
func (c *Collector) Observe(s *chronos.Scheduler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.s = s
	c.since = time.Now()
	c.jobs.follow(s)
}

func (c *Collector) observed() (s *chronos.Scheduler, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.s, c.since
}

// Describe lists all metrics for Prometheus (prometheus.Collector).
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	c.attempts.Describe(ch)
	c.duration.Describe(ch)
	c.lateness.Describe(ch)
	ch <- jobEndedDesc
	ch <- droppedDesc
	for _, d := range readingDescs {
		ch <- d
	}
}

// Collect sends the current values of all metrics to Prometheus (prometheus.Collector).
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	c.attempts.Collect(ch)
	c.duration.Collect(ch)
	c.lateness.Collect(ch)
	s, since := c.observed()
	if s == nil { // chronos.New may wait for a cluster or a backup, endlessly if the process keeps restarting
		ch <- prometheus.MustNewConstMetric(readyDesc, prometheus.GaugeValue, 0)
		return
	}
	state := metrics.State{NodeStatus: s.Status(), ShowsJobs: c.options.MaxJobs > 0, Since: since, Now: time.Now()}
	state.Choice = c.jobs.sendCounts(ch, state.Now)
	state.Findings = c.jobs.findings()
	for i, r := range metrics.Readings {
		kind := prometheus.GaugeValue
		if r.Kind == metrics.Counter {
			kind = prometheus.CounterValue
		}
		r.Read(&state, func(value float64, labels ...string) {
			ch <- prometheus.MustNewConstMetric(readingDescs[i], kind, value, labels...)
		})
	}
}
