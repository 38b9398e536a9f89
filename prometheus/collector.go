package chronosprom

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronos-go/chronos"
)

// Options configure a Collector. The zero value suits most programs.
type Options struct {
	// MaxJobs is how many jobs have series of their own. Default 500; -1 stands for none. If there
	// are more jobs, chronos_job_series_truncated is 1. Declared, failing and overdue jobs then come
	// first, and others follow in the order of their IDs.
	MaxJobs int
	// Jobs selects the jobs that may have series of their own. Default: all.
	Jobs chronos.Selector
	// Refresh is the maximum age of the values for single jobs. Default 15 s.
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

var (
	latenessBuckets = []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300}
	durationBuckets = []float64{.01, .05, .1, .5, 1, 5, 15, 60, 300, 900, 3600, 6 * 3600}
)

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
		o.LatenessBuckets = latenessBuckets
	}
	if o.DurationBuckets == nil {
		o.DurationBuckets = durationBuckets
	}
	return &Collector{
		options: o,
		attempts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "chronos_attempts_total", Help: "Attempts on this node that are over.",
		}, []string{"handler", "status", "reason"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "chronos_attempt_duration_seconds", Help: "How long attempts on this node took.", Buckets: o.DurationBuckets,
		}, []string{"handler"}),
		lateness: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "chronos_attempt_lateness_seconds", Buckets: o.LatenessBuckets,
			Help: "From the time at which an execution was due, jitter included, to its first attempt, on this node.",
		}, []string{"handler"}),
		jobs: newJobSeries(o),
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
		c.lateness.WithLabelValues(handler).Observe(max(time.Since(x.ReadyAt), 0).Seconds())
	}
	for _, status := range []chronos.Status{chronos.StatusSucceeded, chronos.StatusFailed, chronos.StatusTimedOut} {
		c.attempts.WithLabelValues(handler, string(status), "") // creates the series at 0, so that its first increase shows
	}
	return ctx, func(a chronos.Attempt) {
		c.attempts.WithLabelValues(handler, string(a.Status), string(a.Reason)).Inc()
		c.duration.WithLabelValues(handler).Observe(a.Ended.Sub(a.Started).Seconds())
	}
}

// Observe sets the scheduler whose state is reported, until that is closed.
func (c *Collector) Observe(s *chronos.Scheduler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.s, c.since = s, time.Now()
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
	for _, m := range statusMetrics {
		ch <- m.desc
	}
	for _, m := range jobMetrics {
		ch <- m.desc
	}
	for _, d := range otherDescs {
		ch <- d
	}
}

// Collect sends the current values of all metrics to Prometheus (prometheus.Collector).
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	c.attempts.Collect(ch)
	c.duration.Collect(ch)
	c.lateness.Collect(ch)
	s, since := c.observed()
	if s == nil {
		return
	}
	now := time.Now()
	ch <- prometheus.MustNewConstMetric(startDesc, prometheus.GaugeValue, seconds(since))
	sendStatus(ch, s.Status(), now)
	c.jobs.sendMetrics(ch, now)
}
