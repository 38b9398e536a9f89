package planner

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// The run of a group is committed at its own time, and a log entry costs far more than a run. So where the times of many
// groups follow each other closely, each waits for the next tenth of a second, and they share an entry.
const (
	shareEvery = int64(100 * time.Millisecond)
	// manyTimes is how many different times a second and the one before must have for that.
	manyTimes = 10
	// A run does not wait if its schedule or its deadline leaves it less than shareSlack.
	shareSlack = int64(time.Second)
	// Nor does a run of a rare schedule, such as a bill, because an edit or a stop could overtake it. This is the
	// rank.period of an hour.
	sharePeriodMax = 12
)

// density counts the times at which groups start, for each second within the horizon.
type density [2 * horizon / int64(time.Second)]struct {
	second, last int64
	times        int
}

// commitTime counts a start, and returns when to commit it.
func (d *density) commitTime(at int64) int64 {
	second := at / int64(time.Second)
	if second < 1 { // the clock is not set
		return at
	}
	this := &d[second%int64(len(d))]
	if this.second != second {
		this.second = second
		this.times = 0
	}
	if this.last != at {
		this.last = at
		this.times++
	}
	times := this.times
	if before := d[(second-1)%int64(len(d))]; before.second == second-1 {
		times += before.times
	}
	if times < manyTimes {
		return at
	}
	return (at + shareEvery - 1) / shareEvery * shareEvery
}

// lineUpShared lines up a group's due time that waits for others, and reports whether t is one.
func (p *Planner) lineUpShared(t task, def *store.Definition) bool {
	hasSlack := t.rank.period > 0 && leavesSlack(0, def.GetStartDeadline()) && leavesSlack(0, def.GetExpires())
	if !p.cfg.SharesEntries || !isGroupTick(t.DueEntry) || !hasSlack || t.rank.period > sharePeriodMax {
		return false
	}
	from := p.density.commitTime(t.At)
	if from > t.At {
		p.agenda.lineUpFrom(t, from)
	}
	return from > t.At
}

// leavesSlack reports whether a limit, which is 0 if there is none, lets a start wait for others.
func leavesSlack(start, limit int64) bool { return limit == 0 || limit >= start+shareSlack }

// endOfJitter returns when to commit that an execution's wait is over. That of a group's jitter may share an entry.
func (p *Planner) endOfJitter(r *store.Reader, e task, x *store.Execution) int64 {
	hasSlack := leavesSlack(e.At, x.GetDeadlineAt()) && leavesSlack(e.At, x.GetWatchedExpiry())
	if !p.cfg.SharesEntries || x.GetGroup() == "" || x.GetAttempts() > 0 || !hasSlack {
		return e.At
	}
	g, _ := r.GroupSchedule(e.Job, x.Group) // without it, the run does not wait
	if g.GetState().GetNextDue() < e.At+shareSlack {
		return e.At
	}
	return p.density.commitTime(e.At)
}
