package chronos

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/findings"
	"github.com/chronos-go/chronos/store"
)

// Finding is a problem that needs a person. It ends by itself when its cause is gone.
type Finding struct {
	Code     FindingCode
	Severity Severity
	Subject  Subject
	// Since is when the trouble began. Where Chronos does not record that, it is when this node first noticed it.
	Since time.Time
	// Text says in one sentence what is wrong, and Repair what to do. Both are for people, and their wording may change.
	Text, Repair string
	// Error is the first KiB of the handler's error, if there is one.
	Error string
}

// FindingCode says what a Finding is about, such as "hung" or "failing". The codes are stable, and later releases may add
// some. docs/monitoring.md#findings has the rules that all findings follow.
//
// # Jobs and their work
//
// The thresholds depend on a job's usual duration, which is that of the longest successful attempt among its last 20
// executions. The last week of its [Kind] counts too, for items, for new jobs without a timeout, and for a job that has
// its kind to itself. A long wait is five minutes, or twice the usual duration if that is longer.
//
// Failures are critical from a share of 40 %: of a schedule's runs in a day (at most the last 12), of a job's schedules of
// groups, or of its newest items.
//
//   - hung: an attempt has run for ten minutes and for three times the usual duration, or has blocked its job's
//     schedule for a long wait. [Progress], a checkpoint or a step restarts that time. Without a usual duration, the
//     limit after progress is an hour. No attempt is hung before Job.Timeout plus ten minutes.
//   - schedule-blocked: a sleeping execution has kept its job's schedule from running for a long wait. With [After], it
//     must also have lasted twice as long as the job's second longest recent run, and as its group's last. Only
//     successful runs count. Without any, it is a warning.
//   - parallel-full: items wait, because the same attempts have kept all slots of Job.Parallel busy for a long wait. An
//     attempt within its timeout, or with progress and no usual duration, counts only if it is hung or is a retry.
//   - attempts-failing: retries remain, but ten attempts of at least three executions have failed in a row, or most of the
//     recent attempts, or the attempts of most jobs of a kind (at least ten). A single execution counts after five minutes
//     if it has failed five times, has failed three times while nothing else succeeded, or blocks the schedule.
//   - failing: an item or a run of owed work (docs/policies.md#owed-work) has failed, or the last run of a schedule,
//     however long ago. A single failure of a schedule that is due at least every 15 minutes waits for the next run.
//     Failures that have come back count until four runs in a row have succeeded.
//   - dropped: owed work did not run, work exceeded a buffer, a deadline or a catch-up limit, or items with payloads were
//     skipped although neither Job.TriggerOverlap nor the trigger chose that. A redrive, backfill or dismissal ends the
//     finding. For a due time that is not owed, so does a later run. It also reports a new schedule that Job.MaxRuns
//     leaves without any run.
//   - overloaded: on at least three occasions, a job has left out a fifth of its recent due times in all, by overlaps or
//     Job.StartDeadline. Overlaps of runs that start on time and have a timeout do not count.
//   - stalled: an execution has been postponed or interrupted three times in a row, and its job has had no success for
//     six hours, and for twice as long as its executions usually last. A Sleep does not count.
//   - capacity, concurrency-key, memory, group-behind, behind: work has had a long wait, and will not be done within
//     five minutes. Waiting for Concurrency.Rate counts only if the backlog still grows after six hours. Waiting for
//     RatePerGroup never counts. A backlog is critical if it stands still, or has not shrunk in two hours. The code
//     names what the backlog waits for, if that is known.
//   - slower: in the last five minutes or five attempts, a kind took twice its earlier median, at least 100 ms more,
//     and longer than its spread explains. The earlier median is that of the older half of its last week.
//   - crowd: jobs start 10 seconds late, because so many are due at once.
//   - overdue: a job has not succeeded within Job.SucceedWithin.
//   - blocked: a failure has paused a group, or executions have waited five minutes behind a failing execution.
//     It also reports a call of [Scheduler.EndGroup] that has not finished within five minutes.
//   - paused-by-failure: a job has paused itself.
//   - paused, groups-paused: a pause with no end time is 24 hours old, or has held due work for five minutes. Your
//     program's own pauses of groups do not count.
//   - trouble: a job cannot be scheduled, or a removed job cannot finish.
//   - nobody: work has waited a minute for a handler or label that no running node has.
//   - stuck: a handler has not returned after its context ended.
//   - incomplete: findings may be missing, because you have access to only some jobs, and there are too many problems to
//     check them all.
//
// # Nodes, disks and backups
//
//   - not-running: no node has been in Run for 30 seconds while work is due, or for five minutes while work is planned.
//   - scheduler-error: an error has stopped the scheduler.
//   - no-leader, not-ready: this node knows no leader, or gets no answer from the leader.
//   - node-silent, node-down: a member misses lease renewals, or its lease has expired.
//   - node-behind, node-differs: a member lags by 10 seconds, or its state has diverged.
//   - other-cluster, unreachable, no-spare-voter, not-purged: the cluster has the [WarningKind] of that name.
//   - disk-low: under 5 % of a node's disk is free.
//   - room-low: data that cannot be dropped has reached 70 % of its limit (docs/limits.md#disk-space).
//   - no-room: new work is refused for lack of disk space.
//   - disk-full: a node refuses writes for lack of disk space.
//   - backup-failing, backup-overdue: writing or listing backups has failed, or changes have waited too long for a backup.
//   - backup-taken: another scheduler has taken over the backup store.
//   - torn-copy: in the last 24 hours, the node has started from a copy of its directory that may lack the last changes
//     (docs/backups.md#a-copy-of-the-directory). Deleting the torn files ends the finding.
//   - restored, restore-left-out: a restore in the last 24 hours may have lost calls, or recorded work as missed or lost.
//     Owed work counts at any age.
//   - restore-held: RestoreOptions.Hold has paused jobs.
type FindingCode string

// Severity says how urgent a Finding is.
type Severity string

// The severities.
const (
	SeverityCritical Severity = "critical" // work has stopped, fails or is at risk
	SeverityWarning  Severity = "warning"  // somebody should look
)

// Subject is what a Finding is about. Each field is set if it applies. If several executions or jobs have the same
// trouble, it names one of them.
type Subject struct {
	Node      string
	Kind      string // a Kind.Name
	Job       string
	Group     string
	Execution string // an Execution.ID
}

// Findings returns the problems that need a person, most urgent first, and nothing if all is well. The dashboard, the
// command and the metrics show the same findings. The log reports the beginning and end of each within a few minutes.
// If a finding returns within 30 minutes, its next end is logged only after 30 minutes without it.
//
// One cause gives one finding, so a job that hangs is not also overdue. More than five jobs or groups of one kind with
// the same code and error share one. The list has ten findings for each code and severity, and the first of each further
// kind. One more finding, without a Subject, counts the rest.
//
// The cost of a call is bounded. It reads some thousand entries of a long list, such as the paused jobs, and the next
// call continues from there; Chronos then makes a call each minute by itself. So 100,000 harmless pauses can delay a
// finding by an hour, but cannot hide it.
//
// In a cluster, each node reports only its own backups and stuck handlers. Only the leader reports "crowd" and
// the jobs that cannot be scheduled.
func (s *Scheduler) Findings(ctx context.Context) ([]Finding, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	found, err := s.finder.Find(bridge.ScopeOf(ctx).Jobs)
	var out []Finding
	for _, f := range found {
		out = append(out, Finding{
			Code: FindingCode(f.Code), Severity: Severity(f.Severity), Subject: Subject(f.Subject), Since: f.Since,
			Text: f.Text, Repair: f.Repair, Error: f.Error,
		})
	}
	return out, err
}

// nodeFacts returns the parts of Status that the findings need. Status itself reads each queue.
func (s *Scheduler) nodeFacts() findings.Node {
	raft := s.node.Status()
	n := findings.Node{Name: s.options.Node, Leads: raft.Leader}
	if err := s.node.Err(); err != nil {
		n.Err = errs.Translate(err)
		return n
	}
	n.DiskFull = raft.DiskFull
	n.DiskFree = raft.DiskFree
	n.DiskTotal = raft.DiskTotal
	n.Room = s.node.RoomUse()
	n.TornCopy = s.node.TornCopy()
	n.Warnings = s.node.Warnings()
	n.Stuck = s.dispatcher.Stuck()
	n.Behind = s.planner.Behind()
	n.ShortOfMemory = s.agent.ShortJobs()
	n.Suspects = s.suspects
	sessions := s.agent.Sessions()
	if since := idleSince(sessions); !since.IsZero() && !s.isInRun() { // a drain may take long
		n.IdleSince = since
		n.NextDue, _ = s.planner.NextDue()
	}
	if b := s.backupStatus(); b != nil {
		n.BackupTaken = errors.Is(b.Err, ErrConflict)
		n.BackupOverdue = b.Overdue
		n.BackupFailing = b.Err != nil
	}
	if r := s.restored(); r != nil && !r.Complete {
		n.RestoredAt = r.At
		n.RepeatFrom = r.RepeatFrom
	}
	if s.options.Cluster == nil {
		return n
	}
	members := s.node.Members()
	n.NoLeader = raft.LeaderID == ""
	n.OutOfTouch = !s.ready(raft, members) && !raft.DiskFull && !n.BackupTaken && !s.closeCalled.Load()
	for _, m := range s.members(sessions, members) {
		if !m.Removed {
			heard := members[m.Node]
			n.Members = append(n.Members, findings.Member{
				Name: m.Node, Expired: m.Expired, Held: m.Held, Differs: m.Differs, Delay: m.Delay,
				DiskFull: heard.DiskFull, DiskFree: heard.DiskFree, DiskTotal: heard.DiskTotal,
			})
		}
	}
	return n
}

func (s *Scheduler) suspects() findings.Suspects {
	count, ids := s.overdueJobs.Overdue()
	return findings.Suspects{Trouble: s.trouble(), Overdue: count, OverdueJobs: ids}
}

// idleSince returns since when no node takes attempts, and the zero time while one does.
func idleSince(sessions map[string]*store.Session) time.Time {
	var since int64
	for _, sess := range sessions {
		if sess.Capacity > 0 && !sess.Expired {
			return time.Time{}
		}
		since = max(since, sess.At)
	}
	return timeFrom(since)
}
