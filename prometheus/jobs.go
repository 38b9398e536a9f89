package chronosprom

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/metrics"
)

// These counters come from the scheduler's events. The module otel lacks them, so they are not in package
// metrics.
var (
	jobEndedDesc = prometheus.NewDesc("chronos_job_executions_total", "Executions of the job that have ended, and due times at which it did not run, since this node began, by events: see chronos_events_dropped_total.", []string{"job_id", "status"}, nil)
	droppedDesc  = prometheus.NewDesc("chronos_events_dropped_total", "Events that came too fast to be counted for single jobs.", nil, nil)
)

// jobSeries shows a bounded number of jobs.
type jobSeries struct {
	options Options

	reading sync.Mutex // one look at the jobs at a time
	chooser *metrics.Chooser

	mu      sync.Mutex
	ended   map[string]map[chronos.Status]uint64
	dropped uint64
	choice  metrics.Choice // from the last call of Choose
	shown   map[string]bool
	readAt  time.Time
}

func newJobSeries(o Options) *jobSeries {
	return &jobSeries{options: o, ended: map[string]map[chronos.Status]uint64{}}
}

// follow shows the jobs of a scheduler, and counts its events until there are no more.
func (js *jobSeries) follow(s *chronos.Scheduler) {
	js.reading.Lock()
	js.chooser = metrics.NewChooser(s, js.options.Jobs, js.options.MaxJobs)
	js.reading.Unlock()
	if js.options.MaxJobs < 0 {
		return
	}
	events := s.Events(context.Background())
	go func() {
		for ev := range events {
			js.countEnded(ev)
		}
	}()
}

var failures = []chronos.Status{chronos.StatusFailed, chronos.StatusTimedOut, chronos.StatusLost}

// countEnded counts the executions of each job that have ended, from the scheduler's events.
func (js *jobSeries) countEnded(ev chronos.Event) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.dropped += uint64(ev.Dropped)
	if ev.Kind != chronos.EventExecutionEnded {
		return
	}
	byStatus := js.ended[ev.Job]
	if byStatus == nil {
		// A job that fails may get series at the next look, which must have that failure.
		others := len(js.ended) - js.options.MaxJobs
		hasRoom := others < 0 || (others < js.options.MaxJobs && slices.Contains(failures, ev.Execution.Status))
		if !hasRoom && !js.shown[ev.Job] {
			return
		}
		byStatus = map[chronos.Status]uint64{}
		js.ended[ev.Job] = byStatus
	}
	byStatus[ev.Execution.Status] += uint64(ev.Instants)
}

// sendCounts sends the counters of each job to Prometheus, and returns the jobs that have series.
func (js *jobSeries) sendCounts(ch chan<- prometheus.Metric, now time.Time) metrics.Choice {
	js.readJobs(now)
	js.mu.Lock()
	defer js.mu.Unlock()
	for i := range js.choice.Jobs {
		id := js.choice.Jobs[i].ID
		for status, n := range js.counted(id) {
			ch <- prometheus.MustNewConstMetric(jobEndedDesc, prometheus.CounterValue, float64(n), id, string(status))
		}
	}
	if js.options.MaxJobs > 0 {
		ch <- prometheus.MustNewConstMetric(droppedDesc, prometheus.CounterValue, float64(js.dropped))
	}
	return js.choice
}

// counted is how often a job's executions ended in which way. The common ones are
// there from the beginning, so that the first one is an increase.
func (js *jobSeries) counted(job string) map[chronos.Status]uint64 {
	out := map[chronos.Status]uint64{chronos.StatusSucceeded: 0, chronos.StatusFailed: 0, chronos.StatusTimedOut: 0, chronos.StatusMissed: 0}
	maps.Copy(out, js.ended[job])
	return out
}

// readJobs reads the jobs, unless the last time was less than Options.Refresh ago. If it fails, the
// metrics stay as they were.
func (js *jobSeries) readJobs(now time.Time) {
	js.reading.Lock()
	defer js.reading.Unlock()
	js.mu.Lock()
	fresh := !js.readAt.IsZero() && now.Sub(js.readAt) < js.options.Refresh && now.Sub(js.readAt) >= 0
	js.mu.Unlock()
	if fresh {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	choice, err := js.chooser.Choose(ctx)
	if err != nil {
		return
	}
	shown := map[string]bool{}
	for i := range choice.Jobs {
		shown[choice.Jobs[i].ID] = true
	}
	js.mu.Lock()
	defer js.mu.Unlock()
	js.choice = choice
	js.shown = shown
	js.readAt = now
	for id := range js.ended {
		if !shown[id] {
			delete(js.ended, id)
		}
	}
}

// findings counts the findings of the scheduler.
func (js *jobSeries) findings() metrics.FindingCounts {
	js.reading.Lock()
	defer js.reading.Unlock()
	return js.chooser.Findings(context.Background())
}
