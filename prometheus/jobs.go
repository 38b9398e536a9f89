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

// jobMetric is a number of one job; ok tells if it has one.
type jobMetric struct {
	desc  *prometheus.Desc
	value func(j *metrics.Job) (v float64, ok bool)
}

func ofJob(name, help string, value func(st *chronos.JobState) float64) jobMetric {
	return jobMetric{gauge(name, help, "job_id"), func(j *metrics.Job) (float64, bool) { return value(&j.State), true }}
}

func instantOf(name, help string, value func(st *chronos.JobState) time.Time) jobMetric {
	return jobMetric{gauge(name, help, "job_id"), func(j *metrics.Job) (float64, bool) {
		at := value(&j.State)
		return seconds(at), !at.IsZero()
	}}
}

var jobMetrics = []jobMetric{
	instantOf("chronos_job_next_due_timestamp_seconds", "When the job is due next.", func(st *chronos.JobState) time.Time { return st.NextDue }),
	instantOf("chronos_job_last_success_timestamp_seconds", "When the job has succeeded last.", func(st *chronos.JobState) time.Time { return st.LastSuccess }),
	instantOf("chronos_job_succeed_by_timestamp_seconds", "When the job has to have succeeded again.", func(st *chronos.JobState) time.Time { return st.SucceedBy }),
	ofJob("chronos_job_failures_in_a_row", "Executions of the job in a row that have failed for good.", func(st *chronos.JobState) float64 { return float64(st.Failures) }),
	ofJob("chronos_job_overdue", "1 if the job has not succeeded in time.", func(st *chronos.JobState) float64 { return truth(st.Overdue) }),
	ofJob("chronos_job_paused", "1 while the job is paused.", func(st *chronos.JobState) float64 { return truth(st.Paused) }),
	ofJob("chronos_job_unfinished", "Executions of the job that are not final.", func(st *chronos.JobState) float64 { return float64(st.Unfinished) }),
	ofJob("chronos_job_buffered", "Executions of the job that wait for another one of it.", func(st *chronos.JobState) float64 { return float64(st.Buffered) }),
}

var (
	jobEndedDesc      = gauge("chronos_job_executions_total", "Executions of the job that have ended, and due times at which it did not run, since this node began, by events: see chronos_events_dropped_total.", "job_id", "status")
	truncatedDesc     = gauge("chronos_job_series_truncated", "1 if more jobs than Options.MaxJobs could have series.")
	leftOutDesc       = gauge("chronos_jobs_without_series", "Declared, failing or overdue jobs that have no series, because of Options.MaxJobs.")
	unrepairedDesc    = gauge("chronos_unrepaired_failures", "Executions that have failed in the last 24 hours, and that nobody has redriven.")
	jobUnrepairedDesc = gauge("chronos_job_unrepaired_failures", "Executions of the job that have failed in the last 24 hours, and that nobody has redriven.", "job_id")
	droppedDesc       = gauge("chronos_events_dropped_total", "Events that came too fast to be counted for single jobs.")
)

// jobSeries shows a bounded number of jobs.
type jobSeries struct {
	options Options

	reading sync.Mutex // one look at the jobs at a time
	chooser *metrics.Chooser

	mu      sync.Mutex
	ended   map[string]map[chronos.Status]uint64
	dropped uint64
	choice  metrics.Choice // of the newest look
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
		hasRoom := others < 0 || others < js.options.MaxJobs && slices.Contains(failures, ev.Execution.Status)
		if !hasRoom && !js.shown[ev.Job] {
			return
		}
		byStatus = map[chronos.Status]uint64{}
		js.ended[ev.Job] = byStatus
	}
	byStatus[ev.Execution.Status] += uint64(ev.Instants)
}

// sendMetrics sends the metrics of each job to Prometheus.
func (js *jobSeries) sendMetrics(ch chan<- prometheus.Metric, now time.Time) {
	js.readJobs(now)
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.choice.Counted {
		ch <- prometheus.MustNewConstMetric(unrepairedDesc, prometheus.GaugeValue, float64(js.choice.Unrepaired))
	}
	if js.options.MaxJobs < 0 {
		return
	}
	for i := range js.choice.Jobs {
		j := &js.choice.Jobs[i]
		if js.choice.Counted {
			ch <- prometheus.MustNewConstMetric(jobUnrepairedDesc, prometheus.GaugeValue, float64(j.Unrepaired), j.ID)
		}
		for _, m := range jobMetrics {
			if v, ok := m.value(j); ok {
				ch <- prometheus.MustNewConstMetric(m.desc, prometheus.GaugeValue, v, j.ID)
			}
		}
		for status, n := range js.counted(j.ID) {
			ch <- prometheus.MustNewConstMetric(jobEndedDesc, prometheus.CounterValue, float64(n), j.ID, string(status))
		}
	}
	ch <- prometheus.MustNewConstMetric(truncatedDesc, prometheus.GaugeValue, truth(js.choice.Truncated))
	ch <- prometheus.MustNewConstMetric(leftOutDesc, prometheus.GaugeValue, float64(js.choice.LeftOut))
	ch <- prometheus.MustNewConstMetric(droppedDesc, prometheus.CounterValue, float64(js.dropped))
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
	js.choice, js.shown, js.readAt = choice, shown, now
	for id := range js.ended {
		if !shown[id] {
			delete(js.ended, id)
		}
	}
}
