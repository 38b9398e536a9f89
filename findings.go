package chronos

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/findings"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Finding is a problem that needs a person. It ends by itself when its cause is gone.
type Finding struct {
	Code     FindingCode
	Severity Severity
	// OnList reports whether the finding is a warning that can wait until somebody looks, such as a few failed items.
	OnList  bool
	Subject Subject
	// Since is when the trouble began. Where Chronos does not record that, it is when this node first noticed it.
	Since time.Time
	// Text says in one sentence what is wrong, and Repair what to do. Both are for people, and their wording may change.
	Text, Repair string
	// Error is the first KiB of the handler's error, if there is one.
	Error string
	// Selection selects the executions that Repair redrives or dismisses in bulk, so that you can list them or pass it to
	// RedriveAll or DismissAll. If its Expired is true, the work is too late to run, and Repair dismisses it. Selection is
	// nil if Repair does neither, or names a single execution.
	Selection *Query
}

// FindingCode says what a Finding is about, such as "hung" or "failing". The codes are stable, and later releases may add
// some. The manual has a [table of the codes].
//
// [table of the codes]: https://github.com/chronos-go/chronos/blob/main/docs/findings.md#codes
type FindingCode string

// Severity says how urgent a Finding is.
type Severity string

// The severities.
const (
	SeverityCritical Severity = "critical" // an alarm: work has stopped, much of it is lost, it falls behind, or it is at risk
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

// AlarmLabel is the label by which you say that a job's failures raise no alarm, for example because its database is off
// each night:
//
//	Labels: map[string]string{chronos.AlarmLabel: "off"}
//
// The job's findings then stay [on the list], with their repairs, even if it stops, loses much of its work or falls behind.
// What you have declared still raises one, so set Job.SucceedWithin to learn of a real outage. The findings that are
// always critical stay so, such as a handler that no node has. Any value but "off" changes nothing, and logs a warning.
//
// [on the list]: https://github.com/chronos-go/chronos/blob/main/docs/findings.md#the-list
const AlarmLabel = "chronos.alarm"

// warnOfAlarmLabel says that a value such as "false" or "OFF" has no effect. To refuse it would break a program that has it.
func (s *Scheduler) warnOfAlarmLabel(j *Job) {
	if value, isSet := j.Labels[AlarmLabel]; isSet && value != findings.AlarmOff {
		s.eventLog.WarnOnce(j.ID, "chronos: the label chronos.alarm has an unknown value; the job still pages", "value", value,
			"advice", `set it to "off", or remove it`)
	}
}

// Findings returns the problems that need a person, most urgent first, and nothing if all is well. The dashboard, the
// command and the metrics show the same findings. The log reports the beginning and end of each within a few minutes.
// If a finding returns within 30 minutes, its next end is logged only after 30 minutes without it.
//
// A healthy service has findings too, such as a few failed items. Those warnings are [on the list] (Finding.OnList),
// and come last. To wake somebody, look for [SeverityCritical].
//
// One cause gives one finding, so a job that hangs is not also overdue. More than five jobs or groups of one kind with
// the same code and error share one. For each code, the result has ten alarms, ten entries of the list and ten other
// warnings, and the first of each further kind. One more finding, without a Subject, counts the rest.
//
// The cost of a call is bounded. It reads some thousand entries of a long index, such as the paused jobs, and the next
// call continues from there; Chronos then makes a call each minute by itself. So 100,000 harmless pauses can delay a
// finding by an hour, but cannot hide it.
//
// In a cluster, each node reports only its own backups and stuck handlers. Only the leader reports "crowd" and
// the jobs that cannot be scheduled.
//
// [on the list]: https://github.com/chronos-go/chronos/blob/main/docs/findings.md#the-list
func (s *Scheduler) Findings(ctx context.Context) ([]Finding, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	found, err := s.finder.Find(bridge.ScopeOf(ctx).Jobs)
	var out []Finding
	for _, f := range found {
		out = append(out, Finding{
			Code: FindingCode(f.Code), Severity: Severity(f.Severity()), OnList: f.OnList(), Subject: Subject(f.Subject), Since: f.Since,
			Text: f.Text, Repair: f.Repair, Error: f.Error, Selection: queryOfSelection(f.Selection),
		})
	}
	return out, err
}

func queryOfSelection(s *findings.Selection) *Query {
	if s == nil {
		return nil
	}
	q := &Query{
		Job: s.Job, Kind: s.Kind, NeverRan: s.NeverRan, Owed: s.Owed, Origin: Origin(s.Origin), EndedFrom: s.EndedFrom,
		ErrorGroup: s.ErrorGroup, Expired: s.Expired, KeptSteps: s.KeptSteps,
		Dismissed: new(false), Replaced: new(false), // neither needs a repair
	}
	for _, status := range s.Status {
		q.Status = append(q.Status, Status(status))
	}
	if len(s.Status) == 0 && !s.NeverRan { // otherwise it would also select successes and cancellations
		q.Stage = StageFailed
	}
	return q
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
	n.AwaitsLevel = s.node.Level() < min(s.node.Knows(), raftfsm.Level)
	n.Warnings = s.node.Warnings()
	n.Stuck = s.dispatcher.Stuck()
	n.Behind = s.planner.Behind()
	n.ShortOfMemory = s.agent.ShortJobs()
	n.Suspects = s.suspects
	n.RefusedSignals = s.relays.Refusals()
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
