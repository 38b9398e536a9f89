package findings

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/raftfsm"
)

// Node has the facts that a scheduler knows without reading its jobs. Most are as in chronos.NodeStatus.
type Node struct {
	Name       string
	Err        error
	Leads      bool
	NoLeader   bool
	OutOfTouch bool // it knows a leader, which does not answer
	// IdleSince is when the last node has left Run, or was opened without it. It is zero while a node runs.
	IdleSince time.Time
	NextDue   time.Time // only with IdleSince
	Members   []Member  // without removed ones
	Warnings  []raftfsm.Warning

	DiskFull            bool // all writes are refused
	DiskFree, DiskTotal uint64
	Room                *raftfsm.RoomUse

	BackupTaken, BackupOverdue, BackupFailing bool
	RestoredAt, RepeatFrom                    time.Time // of a restore that may have lost calls
	TornCopy                                  *raftfsm.TornCopy

	AwaitsLevel bool // the data has the feature level of the last release

	Stuck         int
	Behind        time.Duration
	ShortOfMemory []string
	// RefusedSignals are known only to a node with the relay of an outbox.
	RefusedSignals []relays.Refusals
	// Suspects takes time for each job that it counts.
	Suspects func() Suspects
}

// Member is a node of the cluster, as in chronos.Member.
type Member struct {
	Name                   string
	Expired, Held, Differs bool
	Delay                  time.Duration
	DiskFull               bool
	DiskFree, DiskTotal    uint64
}

// isStale reports whether the node's state may be older than that of its cluster.
func (n *Node) isStale() bool { return n.NoLeader || n.OutOfTouch }

// standsStill reports whether no work moves, as far as the node sees. That explains all that waits or seems to run.
func (n *Node) standsStill() bool { return n.isStale() || n.DiskFull || !n.IdleSince.IsZero() }

func (n *Node) hasWarning(code Code) bool {
	return slices.ContainsFunc(n.Warnings, func(w raftfsm.Warning) bool { return codeOf(w) == code })
}

func codeOf(w raftfsm.Warning) Code { return Code(strings.ReplaceAll(w.Kind, "_", "-")) }

func criticalIf(isUrgent bool) urgency {
	if isUrgent {
		return critical
	}
	return warning
}

func (l *look) addForNode(node string, code Code, u urgency, repair, text string) {
	l.add(&Finding{Code: code, urgency: u, Subject: Subject{Node: node}, Text: text, Repair: repair})
}

// checkNode applies the rules that need no view of the state.
func (l *look) checkNode() {
	n := &l.node
	if n.Err != nil {
		l.addForNode(n.Name, SchedulerError, critical, "fix the cause, and restart the program", sentence("the scheduler has stopped: %v", n.Err))
		return
	}
	l.checkCluster()
	l.checkDisk()
	l.checkBackups()
	l.checkCopy()
	l.checkRefusedSignals()
	if n.AwaitsLevel {
		l.addForNode("", OldRules, onList, oldRulesRepair, oldRulesText)
	}
	if n.Stuck > 0 {
		l.addForNode(n.Name, Stuck, warning, "let the handlers return when their contexts end",
			sentence("node %s has given up %s whose handler has not returned", n.Name, plural(n.Stuck, "attempt")))
	}
	if n.Behind > lagMax {
		l.addForNode(n.Name, Crowd, warning, "spread the due times with jitter", sentence("jobs start %s late, because so many are due at once", span(n.Behind)))
	}
}

const (
	oldRulesText = "Until the feature level rises, the previous release's rules apply: a pause lets retries and some items start, " +
		"skips runs that must not be lost, and can be shortened by another actor; a busy job can skip items, and an item or an " +
		"interrupted run can make a due time skip; a sleeping item holds up others; StartDeadline ends backfills; AfterFailure " +
		"misses items that expire unstarted; and retention can remove a group's last success, and forgets its limits in a cluster."
	oldRulesRepair = "wait until all nodes have run this release for seven days; or, if you will not go back, call RaiseLevel or run: chronos raise-level"
)

func (l *look) checkCluster() {
	n := &l.node
	switch {
	case n.NoLeader:
		repair := "start the missing nodes; if they are gone for good, keep this one running and run: chronos recover"
		if n.hasWarning(Unreachable) {
			repair = "open the cluster port that is blocked"
		}
		l.addForNode(n.Name, NoLeader, critical, repair, sentence("node %s knows no leader, and jobs run only where a majority of the nodes reach each other", n.Name))
	case n.OutOfTouch:
		l.addForNode(n.Name, NotReady, warning, "ask another node", sentence("node %s is out of touch with the cluster, so its answers may be old", n.Name))
	}
	hasDeadMember := slices.ContainsFunc(n.Members, func(m Member) bool { return m.Expired })
	for _, w := range n.Warnings {
		if (codeOf(w) == NoSpareVoter && hasDeadMember) || (codeOf(w) == NoRoom && n.DiskFull) { // NodeDown and DiskFull say it
			continue
		}
		node := ""
		if len(w.Nodes) == 1 {
			node = w.Nodes[0]
		}
		l.addForNode(node, codeOf(w), criticalIf(codeOf(w) != NotPurged), w.Advice, sentence("%s", w.Problem))
	}
	for _, m := range n.Members {
		l.checkMember(m)
	}
}

func (l *look) checkMember(m Member) {
	switch {
	case (m.Expired || m.Held) && l.node.hasWarning(Unreachable): // the node only seems to be down
	case m.Expired && l.node.hasWarning(NoSpareVoter):
		l.addForNode(m.Name, NodeDown, critical, "restart or replace it", sentence("node %s is down, and the cluster cannot lose another voter", m.Name))
	case m.Expired:
		l.addForNode(m.Name, NodeDown, critical, "restart or replace it", sentence("node %s is down", m.Name))
	case m.Differs:
		l.addForNode(m.Name, NodeDiffers, critical, "restart it", sentence("the state of node %s differs from the leader's", m.Name))
	case m.DiskFull && m.Name == l.node.Name: // checkDisk reports it, and it explains the rest
	case m.DiskFull && !l.node.isStale() && !l.node.hasWarning(NoRoom):
		l.addForNode(m.Name, DiskFull, critical, "free space there", sentence("the disk of node %s is full", m.Name))
	case m.Held:
		l.addForNode(m.Name, NodeSilent, warning, "look at its network and load", sentence("node %s does not answer in time, and gets no new work", m.Name))
	case m.Delay > lagMax && !l.node.isStale():
		l.addForNode(m.Name, NodeBehind, warning, "look at its disk", sentence("node %s is %s behind the leader", m.Name, span(m.Delay)))
	case m.Name != l.node.Name && !l.node.isStale():
		l.checkFreeSpace(m.Name, m.DiskFree, m.DiskTotal)
	}
}

func (l *look) checkDisk() {
	n := &l.node
	if n.DiskFull {
		l.addForNode(n.Name, DiskFull, critical, "free space; jobs continue by themselves", sentence("the disk of node %s is full, so it refuses all writes", n.Name))
		return
	}
	l.checkFreeSpace(n.Name, n.DiskFree, n.DiskTotal)
	if n.Room != nil {
		l.checkRoom(n.Room)
	}
}

func (l *look) checkFreeSpace(node string, free, total uint64) {
	if free < total/diskLowShare && !l.node.hasWarning(NoRoom) {
		l.addForNode(node, DiskLow, warning, "free space", sentence("less than %d %% of the disk of node %s is free", 100/diskLowShare, node))
	}
}

// checkRoom reports a state that nears its limit. The finding stays beside NoRoom, which names no job because
// everybody may read it.
func (l *look) checkRoom(use *raftfsm.RoomUse) {
	const mib = 1 << 20
	const shareWorthRepair = 20
	text := fmt.Sprintf("the state has %d %% of the %d MiB at which the disk of node %s takes no new work", 100*use.Bytes/use.Limit, use.Limit/mib, use.Node)
	f := &Finding{Code: RoomLow, urgency: warning, Subject: Subject{Job: use.Job}, Repair: "enlarge the volume, or delete jobs"}
	if use.Job != "" {
		text += fmt.Sprintf("; the largest job is %s, with %.1f MiB, mostly for %s", use.Job, float64(use.JobBytes)/mib, use.What)
	}
	if use.JobBytes > use.Bytes/shareWorthRepair {
		f.Repair = use.Repair
	}
	f.Text = sentence("%s", text)
	l.add(f)
}

// checkBackups leaves the store's errors to the log, because they may have addresses and credentials.
func (l *look) checkBackups() {
	const repair = "repair the store of backups; the program's log has its error"
	n := &l.node
	switch {
	case n.BackupTaken:
		l.addForNode(n.Name, BackupTaken, critical, "stop one of the two; the program's log says how to go on",
			"Another scheduler has taken the store of backups, so this one writes none, and may not be ready.")
	case n.BackupOverdue:
		l.addForNode(n.Name, BackupOverdue, critical, repair, "Changes have had no backup for more than two intervals.")
	case n.BackupFailing:
		l.addForNode(n.Name, BackupFailing, warning, repair, "The last attempt to list or write backups has failed.")
	}
	if at := n.RestoredAt; !at.IsZero() && !l.hasLasted(at.UnixNano(), recentFor) {
		l.add(&Finding{
			Code: Restored, urgency: criticalIf(!l.hasLasted(at.UnixNano(), freshFor)), Since: at,
			Text:   sentence("a backup was restored, so triggers, edits and results after %s may be lost", n.RepeatFrom.Format(time.DateTime+" MST")),
			Repair: "repeat the program's calls since then",
		})
	}
}

func (l *look) checkCopy() {
	c := l.node.TornCopy
	if c == nil || l.hasLasted(c.StartedAt.UnixNano(), recentFor) {
		return
	}
	l.add(&Finding{
		Code: TornCopy, urgency: warning, Subject: Subject{Node: l.node.Name}, Since: c.StartedAt,
		Text:   sentence("the directory was copied while the program ran, and has the state of %s, so later changes may be lost", c.StateOf.Format(time.DateTime+" MST")),
		Repair: "repeat the program's calls since then, and delete the torn files in quarantine/" + filepath.Base(c.Path),
	})
}

// checkRun reports that no node is in Run, although there is work. It needs l.hasBacklog.
func (l *look) checkRun() {
	n := &l.node
	hasWork := l.hasBacklog || !n.NextDue.IsZero()
	if n.IdleSince.IsZero() || n.isStale() || !hasWork || !l.hasLasted(n.IdleSince.UnixNano(), notRunningAfter) {
		return
	}
	f := &Finding{Code: NotRunning, Since: n.IdleSince, Repair: "look for the error that Run returned, and call Run again or restart the program"}
	switch {
	case l.hasBacklog || l.hasLasted(n.NextDue.UnixNano(), 0):
		f.urgency = critical
		f.Text = "Work is due, but the program runs no jobs: it has not called Run, or Run has returned."
	case l.hasLasted(n.IdleSince.UnixNano(), longWait):
		f.urgency = warning
		f.Text = "The program is up, but runs no jobs: it has not called Run, or Run has returned."
	default:
		return
	}
	l.add(f)
}
