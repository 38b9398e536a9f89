package simulate

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

// Trigger is an execution that waits for its first attempt. It is never skipped for overlap: one with a time is
// queued, and any other has passed the overlap policy already.
type Trigger struct {
	Job         int // position in the list of jobs
	ID, Group   string
	At          time.Time // when its time comes or came
	IsDue       bool      // its time has come, and it waits for something else
	Held        bool      // a pause of its job holds it
	GroupPaused bool
	IsWork      bool // it stands in for no due time
}

// group runs the executions of one group in order. As in the state machine, only the first that waits asks for its
// job's rate, so groups take turns.
type group struct {
	job       *job
	rate      int // how many start within the job's Per; 0 = any number
	waiting   []member
	ends      []time.Time // of those that have a start, in order
	workEnds  []time.Time // likewise, only of work
	workWaits int         // how many of waiting are work
	lastStart time.Time
	stoppedAt time.Time // the newest due time that stops a run
}

// member is a trigger, or the run of a schedule, that waits in a group.
type member struct {
	listedAt  int // its position in Result.Fires; -1 if it is not listed
	limit     int // how many of the group may run at once with it; 0 = any number
	earliest  time.Time
	isWork    bool
	series    *job      // nil for a trigger
	stoppedAt time.Time // when the next run stops it; zero if none does
}

// turn is the time from which the first waiting trigger of a group may start.
type turn struct {
	at     time.Time
	number int // orders turns with the same time
	group  *group
}

func (a turn) before(b turn) bool {
	return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.number, b.number)) < 0
}

// setTriggers selects the triggers that are due in the simulated period, or still wait at its beginning.
func (s *simulation) setTriggers(all []Trigger) {
	for _, t := range all {
		j := s.jobs[t.Job]
		stillWaits := t.IsDue || (t.Held && j.isPausedAt(s.from))
		if (stillWaits || !t.At.Before(s.from)) && !t.At.After(s.to) {
			s.triggers = append(s.triggers, t)
		}
	}
	slices.SortStableFunc(s.triggers, func(a, b Trigger) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.ID, b.ID)) })
}

// isPausedAt reports whether the job's pause lasts beyond a time.
func (j *job) isPausedAt(at time.Time) bool {
	return j.Paused && (j.PausedUntil.IsZero() || at.Before(j.PausedUntil))
}

// runUnscheduled simulates all that no schedule causes, in order: triggers, the turns of their groups, and jobs
// that follow others. It handles what comes before the given time, or all for the zero Time.
func (s *simulation) runUnscheduled(before time.Time) {
	for {
		var step func()
		at := before
		offer := func(when time.Time, do func()) {
			if at.IsZero() || when.Before(at) {
				at = when
				step = do
			}
		}
		if len(s.triggers) > 0 {
			offer(later(s.triggers[0].At, s.from), s.addNextTrigger)
		}
		if s.turns.Len() > 0 {
			offer(s.turns.First().at, s.takeNextTurn)
		}
		if s.parentEnds.Len() > 0 {
			offer(s.parentEnds.First().at, func() { s.follow(s.parentEnds.Pop()) })
		}
		if step == nil {
			return
		}
		s.addStarts(at) // the load per minute is counted in order of time
		step()
	}
}

// addNextTrigger simulates the trigger whose time comes next.
func (s *simulation) addNextTrigger() {
	t := s.triggers[0]
	s.triggers = s.triggers[1:]
	j := s.jobs[t.Job]
	due := later(t.At, s.from)
	fire := Fire{Job: j.ID, Due: due.UTC(), Execution: t.ID, Group: t.Group}
	earliest := due
	j.countDueTime(&fire)
	if t.Held && j.isPausedAt(due) {
		earliest = j.PausedUntil
	}
	switch {
	case earliest.IsZero(), t.GroupPaused:
		fire.Status = store.Status_STATUS_PENDING
		fire.Reason = store.Reason_REASON_PAUSED
		s.addExecution(fire, time.Time{})
	case t.Group != "" || j.Parallel > 0:
		s.joinGroup(j, fire, earliest, t.IsWork)
	default:
		policy := store.Overlap_OVERLAP_QUEUE
		if j.TriggersOverlap {
			policy = store.Overlap_OVERLAP_ALLOW_ALL
		}
		j.decideStart(&fire, policy, due, earliest, s.limits, t.IsWork)
		end := fire.Start.Add(j.Typical)
		s.addExecution(fire, end)
		s.queueFirstFollowers(j, fire.Start, end)
	}
}

// joinGroup puts a trigger at the end of its group. takeNextTurn sets its start.
func (s *simulation) joinGroup(j *job, fire Fire, earliest time.Time, isWork bool) {
	g := j.groupNamed(fire.Group)
	limit := j.PerGroup
	if fire.Group == "" {
		limit = j.Parallel
	}
	unfinished, _ := g.unfinishedAt(fire.Due)
	fire.Overlap = limit > 0 && unfinished >= limit
	listedAt := s.addDueTimes(fire, 1)
	if isWork {
		g.workWaits++
	}
	s.waitIn(g, member{listedAt: listedAt, limit: limit, earliest: earliest, isWork: isWork})
}

func (j *job) groupNamed(name string) *group {
	if j.groups == nil {
		j.groups = map[string]*group{}
	}
	if j.groups[name] == nil {
		j.groups[name] = &group{job: j}
		if name != "" {
			j.groups[name].rate = j.RatePerGroup
		}
	}
	return j.groups[name]
}

func (s *simulation) waitIn(g *group, m member) {
	g.waiting = append(g.waiting, m)
	if len(g.waiting) == 1 {
		s.queueTurn(g)
	}
}

// unfinishedAt counts the group's members that wait, or end after a time, and how many of them are work.
func (g *group) unfinishedAt(at time.Time) (all, work int) {
	countAfter := func(ends []time.Time) int {
		ended, _ := slices.BinarySearchFunc(ends, at.Add(1), time.Time.Compare)
		return len(ends) - ended
	}
	return len(g.waiting) + countAfter(g.ends), g.workWaits + countAfter(g.workEnds)
}

// queueTurn gives a group its next turn as soon as it has room, and its rate allows a start.
func (s *simulation) queueTurn(g *group) {
	first := g.waiting[0]
	at := later(first.earliest, g.lastStart)
	if first.limit > 0 && len(g.ends) >= first.limit {
		at = later(at, g.ends[len(g.ends)-first.limit])
	}
	if g.rate > 0 && len(g.ends) >= g.rate {
		oldestStart := g.ends[len(g.ends)-g.rate].Add(-g.job.Typical)
		at = later(at, oldestStart.Add(g.job.Per))
	}
	s.turnsQueued++
	s.turns.Push(turn{at, s.turnsQueued, g})
}

// takeNextTurn starts the first member of the group whose turn comes next.
func (s *simulation) takeNextTurn() {
	next := s.turns.Pop()
	g := next.group
	j := next.group.job
	first := g.waiting[0]
	var x execution
	if first.series != nil {
		x = s.startGroupRun(g, first, next.at)
	} else {
		start := next.at.Add(s.limits.delay(j, next.at))
		x = singleExecution(start, start.Add(j.Typical))
	}
	if first.listedAt >= 0 {
		s.out.Fires[first.listedAt].Start = x.at.UTC()
	}
	g.waiting = g.waiting[1:]
	g.ends = append(g.ends, x.end)
	if first.isWork {
		g.workWaits--
		g.workEnds = append(g.workEnds, x.end)
	}
	g.lastStart = x.at
	s.starts.Push(x)
	s.queueFirstFollowers(j, x.at, x.end)
	if len(g.waiting) > 0 {
		s.queueTurn(g)
	}
}
