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

// Finding is something that needs a person. It ends by itself when its cause is gone.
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

// FindingCode says what a Finding is about, such as "hung" or "failing". docs/findings.md lists the codes. They are stable,
// and later releases may add some.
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

// Findings returns what needs a person, most urgent first, and nothing if all is well. The dashboard, the command and the
// metrics show the same, and the log says when a finding begins and ends.
//
// Its cost has a bound, however many jobs and executions there are. If many findings have the same code, the last of them
// has no Subject, and counts those that are left out. In a cluster, each node knows the findings about all work, but only
// those about its own disk and backups. See docs/findings.md.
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
			n.Members = append(n.Members, findings.Member{Name: m.Node, Expired: m.Expired, Held: m.Held, Differs: m.Differs, Delay: m.Delay})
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
