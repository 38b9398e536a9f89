package planner

import "time"

// overloadPatience is how long the planner must be behind before that is logged. A crowd that is done
// sooner needs nobody's attention.
const overloadPatience = 10 * time.Second

// Behind returns how long the due work that has waited longest for the planner is overdue, not counting
// outages. It is 0 on a node that does not plan, and up to a second.
func (p *Planner) Behind() time.Duration {
	t := p.attendance.at(p.now())
	since := max(p.agenda.dueSince(), t.outageEnd+int64(p.cfg.LookAhead))
	if since == noneKnown || t.now-since <= misfireAfter {
		return 0
	}
	return time.Duration(t.now - since)
}

// logOverload logs when the planner has been behind for a while, and when it has caught up.
func (p *Planner) logOverload() {
	if behind := p.Behind(); behind > 0 {
		p.overload.Warn(p.cfg.Logger, "chronos: overloaded; more is due than can be started, so jobs start late", "behind", behind.Round(time.Millisecond),
			"advice", "spread the due times with Jitter, or give the leader more processor time")
	} else {
		p.overload.End(p.cfg.Logger, "chronos: caught up with what is due")
	}
}
