package findings

import (
	"cmp"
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
	calmSince int64         // since when it is less urgent than the log has said; 0 if it is not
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
	isReported := map[identity]bool{} // "and more" comes once for each urgency
	for _, f := range shown {
		isOfFlood := isFlood[f.Code] && f.urgency <= j.entries[identity{code: f.Code}].urgency
		if f.isLoggedBy(&l.node) && !isOfFlood && !isReported[f.cause()] {
			isReported[f.cause()] = true
			j.report(f, l)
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

// report logs a finding that is new or has become more urgent, and one that has been less urgent for a while. Failed items
// keep a finding for weeks, so without that, the log would report only the first incident of those weeks.
func (j *journal) report(f Finding, l *look) {
	e := &entry{Finding: f, patience: endsAfter}
	switch known := j.entries[f.cause()]; {
	case known == nil:
	case known.endedAt != 0:
		if l.age(known.endedAt) <= relapseWithin {
			e.patience = relapseWithin
		}
	case f.urgency == known.urgency:
		known.calmSince = 0
		return
	case f.urgency < known.urgency:
		known.calmSince = cmp.Or(known.calmSince, l.now)
		if !l.hasLasted(known.calmSince, relapseWithin) {
			return
		}
	default:
		e.patience = known.patience
	}
	j.entries[f.cause()] = e
	fields := f.fields("group", f.Subject.Group, "severity", string(f.Severity()), "problem", f.Text, "repair", f.Repair, "error", f.Error)
	if f.urgency == onList {
		j.say(slog.LevelInfo, "chronos: needs attention later; it is on the list", fields...)
	} else {
		j.say(slog.LevelWarn, "chronos: needs attention", fields...)
	}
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
