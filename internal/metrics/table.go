package metrics

import (
	"context"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/tracing"
)

// Metric describes a metric, with its name and unit in OpenTelemetry's form.
type Metric struct {
	Name, Unit, Help string
	Labels           []string
}

// PrometheusName returns Prometheus' translation of the name, so that one dashboard and one set of rules fit both modules.
func (m Metric) PrometheusName(kind Kind) string {
	name := strings.ReplaceAll(m.Name, ".", "_") + map[string]string{"s": "_seconds", "By": "_bytes"}[m.Unit]
	if kind == Counter {
		name += "_total"
	}
	return name
}

// Kind is the type of a metric.
type Kind int

// The kinds. OpenTelemetry gets the values of an IntGauge and a Counter as integers.
const (
	Gauge Kind = iota
	IntGauge
	Counter
	Histogram
)

// These metrics are measured around each attempt.
var (
	Attempts = Metric{"chronos.attempts", "", "Attempts on this node that are over. A call of a BatchQueue counts as one.", []string{"handler", "status", "reason"}}
	Duration = Metric{"chronos.attempt.duration", "s", "How long attempts on this node took.", []string{"handler"}}
	Lateness = Metric{"chronos.attempt.lateness", "s", "From the time at which an execution was due, jitter included, to its first attempt, on this node.", []string{"handler"}}

	DurationBuckets = []float64{.01, .05, .1, .5, 1, 5, 15, 60, 300, 900, 3600, 6 * 3600}
	LatenessBuckets = []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300}
)

// LatenessOf returns how late an attempt begins, from the context that Options.Around gets. A call of a BatchQueue is late
// only beyond its Batch.Wait.
func LatenessOf(ctx context.Context, x chronos.Execution) time.Duration {
	return max(time.Since(x.ReadyAt)-tracing.BatchCallOf(ctx).Wait, 0)
}

// Reading is a metric whose values are read from the state of a scheduler.
type Reading struct {
	Metric
	Kind Kind
	Read func(s *State, report Report)
}

// Report receives the value of one series, with a value for each of Metric.Labels.
type Report func(value float64, labels ...string)

// The labels of Readings.
var (
	jobID          = []string{"job_id"}
	waiting        = []string{"waiting"}
	kindName       = []string{"kind"}
	kindAndWaiting = []string{"kind", "waiting"}
)

// Readings lists all metrics that are read from the state of a scheduler.
var Readings = []Reading{
	{Metric{"chronos.start_timestamp", "s", "When the counters of this node began at zero.", nil}, Gauge, func(s *State, report Report) { reportTime(report, s.Since) }},
	{Metric{"chronos.ready", "", "1 if the node accepts writes.", nil}, Gauge, always(func(s *State) float64 { return truth(s.Ready) })},
	{Metric{"chronos.running", "", "1 while Run runs: the node takes attempts.", nil}, Gauge, always(func(s *State) float64 { return truth(s.Running) })},
	{Metric{"chronos.stopped", "", "1 if the node has met something that it cannot go on from.", nil}, Gauge, always(func(s *State) float64 { return truth(s.Err != nil) })},
	{Metric{"chronos.attempts.running", "{attempt}", "Attempts that run on this node.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Attempts) })},
	{Metric{"chronos.attempts.assigned", "{attempt}", "Attempts that this node holds and has not started.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Assigned) })},
	{Metric{"chronos.attempts.stuck", "{attempt}", "Attempts on this node that were given up and whose handlers have not returned.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Stuck) })},
	{Metric{"chronos.payload_memory", "By", "Bytes of Options.PayloadMemory that running attempts use.", nil}, Gauge, always(func(s *State) float64 { return float64(s.PayloadMemory) })},
	{Metric{"chronos.jobs.short_of_memory", "{job}", "Jobs that have used up their share of Options.PayloadMemory on this node; at most 100.", nil}, Gauge, always(func(s *State) float64 { return float64(len(s.ShortOfMemory)) })},
	{Metric{"chronos.commands.queued", "{command}", "Commands of this node that wait to be committed.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Queue) })},
	{Metric{"chronos.term", "", "Raft's term.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Term) })},
	{Metric{"chronos.commit_index", "", "Log entry up to which this node knows the log to be committed.", nil}, Gauge, always(func(s *State) float64 { return float64(s.CommitIndex) })},
	{Metric{"chronos.applied_index", "", "Log entry up to which this node has applied the log.", nil}, Gauge, always(func(s *State) float64 { return float64(s.AppliedIndex) })},
	{Metric{"chronos.log", "By", "Bytes of the log since the newest snapshot.", nil}, Gauge, always(func(s *State) float64 { return float64(s.LogBytes) })},
	{Metric{"chronos.records", "", "Records in the state.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Records) })},
	{Metric{"chronos.feature_level", "", "Feature level in use.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Level) })},
	{Metric{"chronos.disk.full", "", "1 while new work, or all writes, are refused for want of room.", nil}, Gauge, always(func(s *State) float64 { return truth(s.DiskFull) })},
	{Metric{"chronos.disk.free", "By", "Bytes that may still be written to the volume of the directory.", nil}, Gauge, onDisk(func(s *State) uint64 { return s.DiskFree })},
	{Metric{"chronos.disk.size", "By", "Size of the volume of the directory.", nil}, Gauge, onDisk(func(s *State) uint64 { return s.DiskTotal })},
	{Metric{"chronos.backup.age", "s", "Age of the newest automatic backup.", nil}, Gauge, func(s *State, report Report) {
		if s.Backup != nil && !s.Backup.Newest.IsZero() {
			report(s.age(s.Backup.Newest))
		}
	}},
	{Metric{"chronos.backup.overdue", "", "1 if changes have had no automatic backup for more than two intervals.", nil}, Gauge, func(s *State, report Report) {
		if s.Backup != nil {
			report(truth(s.Backup.Overdue))
		}
	}},
	{Metric{"chronos.restore.timestamp", "s", "When the state was last restored from a backup.", nil}, Gauge, ofRestore(func(r *chronos.Restored, report Report) { reportTime(report, r.At) })},
	{Metric{"chronos.restore.backup_timestamp", "s", "Time of the backup that was restored.", nil}, Gauge, ofRestore(func(r *chronos.Restored, report Report) { reportTime(report, r.Backup) })},
	{Metric{"chronos.restore.complete", "", "1 if that backup was the last one of a clean stop, so that no acknowledged call is lost.", nil}, Gauge, ofRestore(func(r *chronos.Restored, report Report) { report(truth(r.Complete)) })},
	{Metric{"chronos.restore.executions", "", "Executions and due times that the restore has recorded as missed or lost.", []string{"status"}}, IntGauge, ofRestore(func(r *chronos.Restored, report Report) {
		report(float64(r.Missed), string(chronos.StatusMissed))
		report(float64(r.Lost), string(chronos.StatusLost))
	})},

	{Metric{"chronos.leading", "", "1 if this node leads.", nil}, Gauge, inCluster(func(s *State) float64 { return truth(s.Leading) })},
	{Metric{"chronos.leader_known", "", "1 if this node knows of a leader.", nil}, Gauge, inCluster(func(s *State) float64 { return truth(s.Leader != "") })},
	{Metric{"chronos.leader_contact_age", "s", "Since when this node has had no word of a leader.", nil}, Gauge, inCluster(func(s *State) float64 { return s.age(s.LastContact) })},
	{Metric{"chronos.applied_lag_entries", "", "Entries that the leader has applied and this node, by its newest beat, has not.", nil}, Gauge, inCluster(func(s *State) float64 { return float64(s.ownMember().Behind) })},
	{Metric{"chronos.applied_lag", "s", "How long ago the leader has applied the first of them.", nil}, Gauge, inCluster(func(s *State) float64 { return s.ownMember().Delay.Seconds() })},
	{Metric{"chronos.members", "", "Members of the cluster.", nil}, Gauge, members(func(chronos.Member) bool { return true })},
	{Metric{"chronos.members.down", "", "Members that were not heard of for their lease.", nil}, Gauge, members(func(m chronos.Member) bool { return m.Expired })},
	{Metric{"chronos.members.differing", "", "Members whose state is not the leader's.", nil}, Gauge, members(func(m chronos.Member) bool { return m.Differs })},
	{Metric{"chronos.cluster.warning", "", "1 while the cluster has a fault of this kind; Status().Warnings says what to do.", []string{"kind"}}, IntGauge, reportWarnings},

	{Metric{"chronos.findings", "", "What needs a person, as this node sees it; chronos status says what to do.", []string{"code", "severity"}}, IntGauge, reportFindings},
	{Metric{"chronos.kind.findings", "", "Findings by kind of work, as this node sees them. A series ends 10 minutes after its last finding.", []string{"kind", "code", "severity"}}, IntGauge, reportFindingsByKind},
	{Metric{"chronos.kind.findings_on_list", "", "The warnings among the findings of a kind that can wait until somebody looks.", []string{"kind", "code"}}, IntGauge, reportFindingsOnList},
	{Metric{"chronos.next_due_timestamp", "s", "Earliest time at which something is due.", nil}, Gauge, func(s *State, report Report) { reportTime(report, s.NextDue) }},
	{Metric{"chronos.behind", "s", "How late jobs start because more is due than Chronos can record at once. Only the leader knows it.", nil}, Gauge, always(func(s *State) float64 { return s.Behind.Seconds() })},
	{Metric{"chronos.jobs.overdue", "", "Jobs that have not succeeded within Job.SucceedWithin, as far as this node knows.", nil}, Gauge, always(func(s *State) float64 { return float64(s.Overdue) })},
	{Metric{"chronos.jobs.in_trouble", "", "Jobs that cannot be scheduled; the leader knows.", nil}, Gauge, always(func(s *State) float64 { return float64(len(s.Trouble)) })},
	{Metric{"chronos.executions", "", "Executions that have ended in the cluster, and due times at which nothing ran, since this node began.", []string{"status", "reason"}}, Counter, reportEnded},
	{Metric{"chronos.queue.length", "", "Executions that are due and have not started, by what they wait for.", waiting}, IntGauge, ofQueues(length)},
	{Metric{"chronos.queue.age", "s", "How long the one that is first in line has waited, of the queue where that is longest.", waiting}, Gauge, ofQueues(age)},

	{Metric{"chronos.kind.backlog", "", "Executions of the kind of work that are due and have not started, by what they wait for.", kindAndWaiting}, IntGauge, ofBacklog(length)},
	{Metric{"chronos.kind.backlog_age", "s", "For how long the oldest of them has been due.", kindAndWaiting}, Gauge, ofBacklog(age)},
	{Metric{"chronos.kind.running", "", "Executions of the kind that a node has.", kindName}, IntGauge, ofCounts(func(k *kindOfWork) float64 { return float64(k.Running) })},
	{Metric{"chronos.kind.retrying", "", "Executions of the kind that wait for the time of a retry.", kindName}, IntGauge, ofCounts(func(k *kindOfWork) float64 { return float64(k.Retrying) })},
	{Metric{"chronos.kind.sleeping", "", "Executions of the kind that wait for the end of Sleep.", kindName}, IntGauge, ofCounts(func(k *kindOfWork) float64 { return float64(k.Sleeping) })},
	{Metric{"chronos.kind.booked", "", "Executions of the kind whose first attempt is for a later time, or waits for a batch to fill.", kindName}, IntGauge, ofCounts(func(k *kindOfWork) float64 { return float64(k.Booked) })},
	{Metric{"chronos.kind.lateness_p99", "s", "99th percentile of how late the attempts of the kind had started that have ended in the last 15 minutes.", kindName}, Gauge, ofCounts(func(k *kindOfWork) float64 { return k.LatenessP99.Seconds() })},
	{Metric{"chronos.kind.recent_attempts", "", "Attempts of the kind that have ended in the last 15 minutes. Each item of a call has one.", kindName}, IntGauge, ofCounts(func(k *kindOfWork) float64 { return float64(k.Attempts) })},
	{Metric{"chronos.kind.recent_calls", "", "Calls of a BatchQueue that have ended in the last 15 minutes.", kindName}, IntGauge, ofCounts(func(k *kindOfWork) float64 { return float64(k.Calls) })},
	{Metric{"chronos.kind.jobs", "", "Jobs of the kind.", kindName}, IntGauge, ofCounts(func(k *kindOfWork) float64 { return float64(k.Jobs) })},
	{Metric{"chronos.kind.failing_jobs", "", "Jobs of the kind that have unrepaired failures, or no success since their last failure.", kindName}, IntGauge, ofFailing(func(n jobsOfKind) int { return n.jobs })},
	{Metric{"chronos.kind.failures_in_a_row", "", "The most executions in a row that have failed for good in one job of the kind.", kindName}, IntGauge, ofFailing(func(n jobsOfKind) int { return n.failuresInARow })},
	{Metric{"chronos.kind.unrepaired_failures", "", "Executions of the kind that have failed in the last 24 hours, and that nobody has redriven or dismissed.", kindName}, IntGauge, ifCounted(ofFailing(func(n jobsOfKind) int { return n.unrepaired }))},
	{Metric{"chronos.kind.overdue_jobs", "", "Jobs of the kind that have not succeeded within Job.SucceedWithin.", kindName}, IntGauge, reportOverdueJobs},

	{Metric{"chronos.unrepaired_failures", "", "Executions that have failed in the last 24 hours, and that nobody has redriven or dismissed.", nil}, Gauge, ifCounted(always(func(s *State) float64 { return float64(s.Unrepaired) }))},
	{Metric{"chronos.job_series_truncated", "", "1 if more jobs than Options.MaxJobs could have series.", nil}, IntGauge, withJobs(func(s *State) float64 { return truth(s.Truncated) })},
	{Metric{"chronos.jobs.without_series", "", "Declared, failing or overdue jobs that have no series, because of Options.MaxJobs.", nil}, Gauge, withJobs(func(s *State) float64 { return float64(s.LeftOut) })},
	{Metric{"chronos.job.unrepaired_failures", "", "Executions of the job that have failed in the last 24 hours, and that nobody has redriven or dismissed.", jobID}, Gauge, ifCounted(ofJob(func(j *Job) float64 { return float64(j.Unrepaired) }))},
	{Metric{"chronos.job.next_due_timestamp", "s", "When the job is due next.", jobID}, Gauge, timeOfJob(func(j *Job) time.Time { return j.State.NextDue })},
	{Metric{"chronos.job.last_success_timestamp", "s", "When the job has succeeded last.", jobID}, Gauge, timeOfJob(func(j *Job) time.Time { return j.State.LastSuccess })},
	{Metric{"chronos.job.succeed_by_timestamp", "s", "When the job has to have succeeded again.", jobID}, Gauge, timeOfJob(func(j *Job) time.Time { return j.State.SucceedBy })},
	{Metric{"chronos.job.failures_in_a_row", "", "Executions of the job in a row that have failed for good.", jobID}, Gauge, ofJob(func(j *Job) float64 { return float64(j.State.Failures) })},
	{Metric{"chronos.job.overdue", "", "1 if the job has not succeeded in time.", jobID}, Gauge, ofJob(func(j *Job) float64 { return truth(j.State.Overdue) })},
	{Metric{"chronos.job.paused", "", "1 while the job is paused.", jobID}, Gauge, ofJob(func(j *Job) float64 { return truth(j.State.Paused) })},
	{Metric{"chronos.job.paused_groups", "", "Groups of the job that are paused, by a person or by a failure.", jobID}, Gauge, ofJob(func(j *Job) float64 { return float64(j.State.PausedGroups) })},
	{Metric{"chronos.job.unfinished", "", "Unfinished executions of the job, without the buffered ones and delayed items.", jobID}, Gauge, ofJob(func(j *Job) float64 { return float64(j.State.Unfinished) })},
	{Metric{"chronos.job.buffered", "", "Executions of the job that wait for another one of it.", jobID}, Gauge, ofJob(func(j *Job) float64 { return float64(j.State.Buffered) })},
}
