package findings

import (
	"log/slog"
	"slices"
	"time"
)

const (
	// A finding must be gone for endsAfter before the log says so. If it has come back within relapseWithin of its end, it
	// must be gone that long.
	endsAfter     = time.Minute
	relapseWithin = 30 * time.Minute
)

// loggedElsewhere has the findings whose beginning and end the part that notices them logs at once.
var loggedElsewhere = []Code{
	SchedulerError, NoLeader, NotReady, OtherCluster, Unreachable, NoSpareVoter, NotPurged, NoRoom, DiskFull,
	NodeSilent, BackupTaken, BackupFailing, Restored, TornCopy, Crowd, Nobody, Overdue,
}

// A journal writes the lines about findings.
type journal struct {
	say     func(level slog.Level, message string, args ...any)
	entries map[identity]*entry
}

// An entry is a finding that the log has reported.
type entry struct {
	Finding
	patience  time.Duration // how long it must be gone
	goneSince int64         // 0 while it lasts
	endedAt   int64         // when its end was logged; 0 before
}

func (j *journal) hasOpen() bool { return j.has(func(*entry) bool { return true }) }

// hasOpenAboutNode reports whether a finding may end without a change of the state.
func (j *journal) hasOpenAboutNode() bool {
	return j.has(func(e *entry) bool { return e.Subject.Node != "" && e.Subject.Job == "" })
}

func (j *journal) has(matches func(*entry) bool) bool {
	for _, e := range j.entries {
		if e.endedAt == 0 && matches(e) {
			return true
		}
	}
	return false
}

// isLoggedBy reports whether a node writes the lines about a finding. The leader writes all but those about other nodes' insides.
func (f *Finding) isLoggedBy(n *Node) bool {
	if f.Code == DiskLow || f.Code == Stuck {
		return f.Subject.Node == n.Name
	}
	return n.Leads && !slices.Contains(loggedElsewhere, f.Code)
}

// update logs what has begun and ended since the last look.
func (j *journal) update(l *look) {
	lasts := map[identity]bool{}
	for _, f := range l.found { // a finding that the verdict leaves out has not ended
		lasts[f.cause()] = true
		lasts[f.causeInKind()] = true
	}
	shown := verdict(l.found, l.isCut)
	isFlood := map[Code]bool{} // the log has said "and more", and each look may see other findings
	for _, f := range shown {
		lasts[f.cause()] = true
		if more := j.entries[f.cause()]; f.Subject == (Subject{}) && more != nil && more.endedAt == 0 {
			isFlood[f.Code] = l.hasOverflowed
		}
	}
	for _, f := range shown {
		if f.isLoggedBy(&l.node) && !isFlood[f.Code] {
			j.begin(f, l)
		}
	}
	for id, e := range j.entries {
		isUnchecked := e.Subject.Job != "" && (l.node.standsStill() || l.node.Err != nil || isFlood[e.Code])
		switch {
		case !e.isLoggedBy(&l.node), e.endedAt != 0 && l.age(e.endedAt) > relapseWithin:
			delete(j.entries, id)
		case lasts[id] || isUnchecked || (e.isWidespread && lasts[e.identity()]): // the error of an outage may change
			e.goneSince = 0
		case e.endedAt == 0:
			j.end(e, l)
		}
	}
}

// begin logs a finding, unless the log has it already with the same urgency.
func (j *journal) begin(f Finding, l *look) {
	patience := endsAfter
	switch known := j.entries[f.cause()]; {
	case known == nil:
	case known.endedAt == 0 && (known.Severity == Critical || f.Severity == Warning):
		return
	case known.endedAt == 0:
		patience = known.patience
	case l.age(known.endedAt) <= relapseWithin:
		patience = relapseWithin
	}
	j.entries[f.cause()] = &entry{Finding: f, patience: patience}
	fields := f.fields("group", f.Subject.Group, "severity", string(f.Severity), "problem", f.Text, "repair", f.Repair, "error", f.Error)
	j.say(slog.LevelWarn, "chronos: needs attention", fields...)
}

// end logs the end of a finding, once it has been gone long enough. The line does not name the group, because its erasure
// may be what has ended the finding.
func (j *journal) end(e *entry, l *look) {
	if e.goneSince == 0 {
		e.goneSince = l.now
	}
	if l.hasLasted(e.goneSince, e.patience) {
		e.endedAt = l.now
		lasted := timeOf(e.goneSince).Sub(e.Since).Round(time.Second)
		j.say(slog.LevelInfo, "chronos: needs no more attention", append(e.fields(), "duration", lasted)...)
	}
}

// fields returns the code of a finding, its subject apart from the group, and further pairs of key and value. It leaves
// out empty values.
func (f *Finding) fields(more ...string) (args []any) {
	s := f.Subject
	pairs := append([]string{"code", string(f.Code), "node", s.Node, "kind", s.Kind, "job", s.Job, "execution", s.Execution}, more...)
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			args = append(args, pair[0], pair[1])
		}
	}
	return args
}
