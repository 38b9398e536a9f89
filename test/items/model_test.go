package items

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// All jobs have the same Retry, and those with a key share it.
const (
	maxAttempts = 3
	retryDelay  = 20 * time.Second
	keySlots    = 3
	// After suspectAfter losses in a row, an item may wait for others that have as many. After one more, it does.
	suspectAfter = 2
	// suspectWait is how long a suspect may take to notice that it can run: its delay, and the turns of the others.
	suspectWait = 3 * time.Minute
)

// model says what the manual promises. It does not choose which item starts next: it hears of each
// start and judges it (start), and it knows when an item has been left waiting (idle).
type model struct {
	jobs   map[string]job
	pauses map[lane]groupPause
	starts map[lane][]time.Time // of attempts, oldest first
	items  []*item              // oldest first
	nodes  map[string]bool      // that run
	places int                  // how many have been given out
	now    time.Time            // up to which pauses have moved the deadlines
}

type job struct {
	parallel, perGroup     int
	ratePerGroup           int
	hasKey, pauseOnFailure bool
	paused, holdsAll       bool
	limits
}

// limits are what may end an item without an attempt. Zero is no limit.
type limits struct {
	startDeadline, maxElapsed time.Duration
	maxLost                   int
}

// A lane is a group of a job. The plain items of the job are the lane without a group.
type lane struct{ job, group string }

type groupPause struct {
	byPerson bool
	failed   []*item // that keep the group paused
}

type state string

const (
	timed   state = "timed"   // its At has not come
	ready   state = "ready"   // it waits in its lane
	running state = "running" // a handler has it
	delayed state = "delayed" // it waits for the time of a retry, or sleeps
	ended   state = "ended"
)

type item struct {
	lane
	id, payload string
	state       state
	at          time.Time // TriggerRequest.At
	until       time.Time // the end of the state timed or delayed
	place       int       // in its lane
	node        string    // while it runs
	status      chronos.Status
	reason      chronos.Reason

	failures        int  // since its last redrive
	started         bool // since its last redrive
	attempted       bool // ever
	losses          int  // since its last redrive or sleep
	lostInRow       int
	suspect         bool
	runsApart       bool      // it is a suspect that does not give up waiting
	idleSince       time.Time // from when on it could have run, while it is a suspect
	deadline        time.Time // for the start of its next attempt
	began           time.Time // its newest attempt
	cutShort        bool      // a stop or a crash has ended that
	steps           []error   // the results of those that it has finished
	inBacklog       bool      // it is plain, and Parallel applies or has applied to it
	hadJoined       bool      // when it ended
	overdue         bool      // it is ready, but joins its lane only when its job's pause or the outage is over
	checkpoint      bool      // of its own
	sleeps          int       // how many it has begun
	slept           bool      // its newest attempt has ended in a sleep, and no redrive has followed
	outOfTurn       bool      // it has no group, and has given up its turn for a sleep or a pause
	passesRetries   bool      // its last redrive came in a pause, while its lane had only retries in their delay
	isByID          bool      // its last redrive has named it
	pausedInAttempt time.Duration
	superseded      bool     // a trigger with Replace has followed it
	mayPass         []string // the IDs of earlier items whose order with it is left open
	inTurn          bool     // at the last quiet moment, it waited only for a node or a slot
	passedBy        []string // the groups that have started an item since then
}

func (x *item) String() string { return fmt.Sprintf("%s(%s/%s)", x.payload, x.job, x.group) }

func (x *item) failed() bool {
	return x.state == ended && (x.status == chronos.StatusFailed || x.status == chronos.StatusLost)
}

func (x *item) asleep() bool { return x.state == delayed && x.slept }

// mayAwaitRetry includes suspects, whose times the model does not know.
func (x *item) mayAwaitRetry() bool {
	return x.state == delayed && !x.slept || x.state == ready && x.suspect
}

// obsolete reports whether the item must get no further attempt because of a Replace.
func (x *item) obsolete() bool { return x.superseded && !x.checkpoint && len(x.steps) == 0 }

func (x *item) end(status chronos.Status, reason chronos.Reason) {
	x.hadJoined = x.state != timed && !x.overdue
	x.state, x.status, x.reason = ended, status, reason
}

func (m *model) item(id string) *item {
	for _, x := range m.items {
		if x.id == id {
			return x
		}
	}
	return nil
}

func (m *model) where(is func(*item) bool) []*item {
	return slices.DeleteFunc(slices.Clone(m.items), func(x *item) bool { return !is(x) })
}

func (m *model) count(is func(*item) bool) (n int) {
	for _, x := range m.items {
		if is(x) {
			n++
		}
	}
	return n
}

// What calls do.

// put stores a job. Parallel also applies to the plain items that wait.
func (m *model) put(id string, j job) {
	m.jobs[id] = j
	for _, x := range m.items {
		x.inBacklog = x.inBacklog || j.parallel > 0 && x.lane == lane{id, ""} && !x.started
	}
}

// join puts an item at the end of its lane, or lets it wait for its time.
func (m *model) join(x *item, now time.Time) {
	m.places++
	x.inBacklog = m.joinsBacklog(x)
	x.state, x.place, x.overdue, x.mayPass, x.inTurn, x.passedBy = ready, m.places, false, nil, false, nil
	if x.at.After(now) {
		x.state, x.until = timed, x.at
	}
}

// joinsBacklog reports whether an item that joins now is plain, and has Parallel or waits behind what that has left.
func (m *model) joinsBacklog(x *item) bool {
	return x.group == "" && (m.jobs[x.job].parallel > 0 || slices.ContainsFunc(m.items, func(y *item) bool {
		return y != x && y.lane == x.lane && y.inBacklog && !y.overdue && y.state != timed && y.state != ended
	}))
}

// passOverdue notes that an item has joined before the overdue ones of its lane. A plain one without Parallel may
// still start after them, because those are in the order of their times.
func (m *model) passOverdue(x *item) {
	for _, y := range m.overdue() {
		switch {
		case y.lane != x.lane || x.state != ready:
		case x.group == "" && !x.inBacklog:
			x.mayPass = append(x.mayPass, y.id)
		default:
			m.places++
			y.place = m.places
		}
	}
}

// timers lists the items that wait for a time, the earliest first.
func (m *model) timers() []*item {
	all := m.where(func(x *item) bool { return x.state == timed || x.state == delayed })
	slices.SortStableFunc(all, func(a, b *item) int { return a.until.Compare(b.until) })
	return all
}

// advance lets time pass. An item gets its place at its time, even if its job is paused or no node runs then.
func (m *model) advance(now time.Time) {
	m.stopDeadlines(now)
	mayJoin := func(x *item) bool { return len(m.nodes) > 0 && !m.jobs[x.job].paused }
	for _, x := range m.overdue() {
		if mayJoin(x) && x.isTooLate(now) { // it never joins, so a redrive has no place to return it to
			x.end(chronos.StatusMissed, chronos.ReasonDeadline)
		}
	}
	for _, x := range m.timers() {
		switch {
		case x.until.After(now):
		case x.state == timed:
			m.join(x, now)
			x.overdue = true
		default:
			x.state = ready
		}
	}
	for _, x := range m.overdue() {
		if mayJoin(x) {
			x.overdue, x.inBacklog = false, m.joinsBacklog(x)
		}
	}
	for _, x := range m.items {
		if x.state == ready && x.started && m.jobs[x.job].paused && x.group == "" && !x.inBacklog {
			x.outOfTurn = true
		}
		if x.state == ready && x.outOfTurn && !m.jobs[x.job].paused && m.joinsBacklog(x) {
			x.inBacklog = true
		}
	}
	m.expire(now)
}

// stopDeadlines leaves the time up to now out of MaxElapsed for the items that wait in a paused job.
func (m *model) stopDeadlines(now time.Time) {
	if !now.After(m.now) {
		return
	}
	passed := now.Sub(m.now)
	m.now = now
	for _, x := range m.where(func(x *item) bool { return m.jobs[x.job].paused && x.started && !x.deadline.IsZero() }) {
		if x.state == running {
			x.pausedInAttempt += passed
		} else {
			x.deadline = x.deadline.Add(passed)
		}
	}
}

// overdueBefore reports whether a new item of a lane waits among overdue ones. A plain item waits for those of its
// whole job.
func (m *model) overdueBefore(l lane) bool {
	return slices.ContainsFunc(m.overdue(), func(x *item) bool { return x.job == l.job && (l.group == "" || x.group == l.group) })
}

// overdue lists the items that have yet to join, in order.
func (m *model) overdue() []*item {
	all := m.where(func(x *item) bool { return x.overdue && x.state == ready })
	slices.SortFunc(all, byPlace)
	return all
}

func byPlace(a, b *item) int { return cmp.Compare(a.place, b.place) }

// next returns the first item of a lane that has not started, or nil.
func (m *model) next(l lane) *item {
	for _, s := range []state{ready, timed} {
		if all := m.where(func(x *item) bool { return x.lane == l && x.state == s && !x.started }); len(all) > 0 {
			return slices.MinFunc(all, byPlace)
		}
	}
	return nil
}

// trigger adds an item. With Replace, it reuses one that has had no attempt: the ID from the call says which.
// It must do so if such an item is next.
func (m *model) trigger(job string, req chronos.TriggerRequest, id string, now time.Time) error {
	l, x := lane{job, req.Group}, m.item(id)
	reusable := func(y *item) bool { return req.Replace && y.lane == l && y.state != ended && !y.attempted }
	switch next := m.next(l); {
	case x == nil && next != nil && reusable(next):
		return fmt.Errorf("%s has a new ID, not that of %v", req.Payload, next)
	case x == nil:
		x = &item{lane: l, id: id}
		m.items = append(m.items, x)
	case !reusable(x):
		return fmt.Errorf("%s has the ID of %v", req.Payload, x)
	}
	x.payload, x.at, x.status = string(req.Payload), req.At, chronos.StatusPending
	m.setStartDeadline(x, now)
	behind, waited := m.overdueBefore(l) && !req.Replace, *x
	m.join(x, now)
	if x.overdue = behind; !behind {
		m.passOverdue(x)
	}
	if req.Replace {
		m.replace(x)
	}
	if waited.state == ready && x.state == ready { // it may have kept its place, which shows if a replaced item returns to its own
		for _, y := range m.where(func(y *item) bool { return y.lane == l && y.state == ended }) {
			if y.place > waited.place || slices.Contains(waited.mayPass, y.id) {
				x.mayPass = append(x.mayPass, y.id)
			}
		}
	}
	return nil
}

// replace supersedes the other items of a group.
func (m *model) replace(kept *item) {
	for _, x := range m.where(func(x *item) bool { return x.lane == kept.lane }) {
		x.superseded = x != kept
		switch {
		case x.failed():
			x.reason = cmp.Or(x.reason, chronos.ReasonReplaced)
			m.repaired(x)
		case x.state != ended && x.state != running && x.obsolete():
			x.end(chronos.StatusCanceled, chronos.ReasonReplaced)
		}
	}
}

// again gives an item a further attempt after a delay, unless it has been replaced.
func (m *model) again(x *item, at time.Time) {
	x.state, x.until = delayed, at
	if x.obsolete() {
		x.end(chronos.StatusCanceled, chronos.ReasonReplaced)
	}
}

// sleep records an attempt that has ended in a sleep.
func (m *model) sleep(x *item, until time.Time) {
	x.sleeps++
	x.outOfTurn = x.group == "" && !x.inBacklog
	x.slept, x.failures, x.losses, x.deadline = true, 0, 0, time.Time{}
	x.clearSuspicion()
	m.again(x, until)
}

// fail records a failed attempt.
func (m *model) fail(x *item, permanent bool, retryAt time.Time) {
	x.failures++
	x.clearSuspicion()
	if permanent || x.failures >= maxAttempts {
		m.giveUp(x, chronos.StatusFailed, chronos.ReasonNone)
	} else {
		m.postpone(x, retryAt)
	}
}

// postpone records an attempt that asks for another.
func (m *model) postpone(x *item, until time.Time) {
	x.clearSuspicion()
	x.deadline = m.deadlineAfterFailure(x)
	if x.isTooLate(until) {
		m.giveUp(x, chronos.StatusFailed, chronos.ReasonNone)
	} else {
		m.again(x, until)
	}
}

// giveUp ends an item as a failure, which may pause its group.
func (m *model) giveUp(x *item, status chronos.Status, reason chronos.Reason) {
	if x.superseded {
		x.end(status, cmp.Or(reason, chronos.ReasonReplaced))
		return
	}
	x.end(status, reason)
	if p := m.pauses[x.lane]; x.group != "" && m.jobs[x.job].pauseOnFailure {
		p.failed = append(slices.Clone(p.failed), x)
		m.pauses[x.lane] = p
	}
}

func (x *item) isTooLate(at time.Time) bool { return !x.deadline.IsZero() && at.After(x.deadline) }

// deadlineAfterFailure returns the deadline that an item has if its running attempt fails or postpones.
func (m *model) deadlineAfterFailure(x *item) time.Time {
	if d := m.jobs[x.job].maxElapsed; d > 0 && x.deadline.IsZero() {
		return x.began.Add(d)
	}
	return x.deadline
}

func (x *item) clearSuspicion() { x.lostInRow, x.suspect, x.runsApart = 0, false, false }

// setStartDeadline gives an item that has never run its time to start.
func (m *model) setStartDeadline(x *item, now time.Time) {
	x.deadline = time.Time{}
	if d := m.jobs[x.job].startDeadline; d > 0 && !x.attempted && x.status != chronos.StatusMissed {
		x.deadline = now.Add(max(x.at.Sub(now), 0) + d)
	}
}

// expire ends the items whose deadlines have passed. While no node runs, nobody looks.
func (m *model) expire(now time.Time) {
	late := m.where(func(x *item) bool {
		return len(m.nodes) > 0 && x.state == ready && !x.overdue && x.isTooLate(now) && (!x.started || !m.jobs[x.job].paused)
	})
	slices.SortStableFunc(late, func(a, b *item) int { return a.deadline.Compare(b.deadline) })
	for _, x := range late {
		switch {
		case !x.started:
			x.end(chronos.StatusMissed, chronos.ReasonDeadline)
		case x.cutShort:
			m.giveUp(x, chronos.StatusLost, chronos.ReasonDeadline)
		default:
			m.giveUp(x, chronos.StatusFailed, chronos.ReasonDeadline)
		}
	}
}

// erase removes the items and pauses of a group in all jobs, and returns the items.
func (m *model) erase(group string) []*item {
	erased := m.where(func(x *item) bool { return x.group == group })
	m.items = m.where(func(x *item) bool { return x.group != group })
	maps.DeleteFunc(m.pauses, func(l lane, _ groupPause) bool { return l.group == group })
	maps.DeleteFunc(m.starts, func(l lane, _ []time.Time) bool { return l.group == group })
	return erased
}

// repaired ends the pause of a group if it has no other cause than this item.
func (m *model) repaired(x *item) {
	p := m.pauses[x.lane]
	p.failed = slices.DeleteFunc(slices.Clone(p.failed), func(y *item) bool { return y.id == x.id })
	m.pauses[x.lane] = p
	if !p.byPerson && len(p.failed) == 0 {
		delete(m.pauses, x.lane)
	}
}

func (m *model) redrive(x *item, byID bool, now time.Time) {
	x.isByID, x.outOfTurn = byID, false
	_, paused := m.pauses[x.lane]
	if x.group != "" && x.hadJoined && (paused || m.jobs[x.job].pauseOnFailure) {
		x.state = ready // at its old place
	} else {
		m.join(x, now)
		m.passOverdue(x)
	}
	x.failures, x.started, x.superseded, x.slept, x.losses = 0, false, false, false, 0
	isDelayed := func(y *item) bool { return y.lane == x.lane && y.state == delayed && !y.outOfTurn && !y.inBacklog }
	delays := m.count(isDelayed)
	x.passesRetries = m.jobs[x.job].paused && !m.held(x) && delays > 0 && delays == m.begun(x)
	x.clearSuspicion()
	m.setStartDeadline(x, now)
	m.repaired(x)
}

// stop takes a node away. Its attempts are no failures, and are repeated.
func (m *model) stop(node string, crash bool, now time.Time) {
	delete(m.nodes, node)
	for _, x := range m.where(func(x *item) bool { return x.state == running && x.node == node }) {
		m.interrupt(x, crash, now)
	}
}

// interrupt ends an attempt whose node has stopped or crashed.
func (m *model) interrupt(x *item, crash bool, now time.Time) {
	m.stopDeadlines(now)
	x.cutShort = true
	if crash {
		x.losses++
		x.lostInRow++
		x.runsApart = x.lostInRow > suspectAfter || x.losses+1 == m.jobs[x.job].maxLost
		x.suspect = x.runsApart || x.losses >= suspectAfter // any repeated loss delays it
		if !x.deadline.IsZero() {
			x.deadline = x.deadline.Add(x.pausedInAttempt)
		}
	} else if !x.deadline.IsZero() {
		x.deadline = x.deadline.Add(now.Sub(x.began))
	}
	if crash && x.losses == m.jobs[x.job].maxLost {
		m.giveUp(x, chronos.StatusLost, chronos.ReasonMaxLost)
	} else {
		m.again(x, now)
	}
}

// backup returns a copy that later changes do not reach.
func (m *model) backup() *model {
	c := &model{jobs: maps.Clone(m.jobs), pauses: maps.Clone(m.pauses), starts: maps.Clone(m.starts), nodes: maps.Clone(m.nodes), places: m.places, now: m.now}
	for _, x := range m.items {
		y := *x
		y.inTurn, y.passedBy, y.steps = false, nil, slices.Clone(x.steps)
		c.items = append(c.items, &y)
	}
	return c
}

// restore turns a backup into what a new scheduler has. An item that has not started may be lost or missed:
// that depends on whether it had joined its lane in the backup.
func (m *model) restore(o chronos.RestoreOptions, now time.Time, isMissed func(*item) bool) {
	m.stopDeadlines(now)
	if !o.CarryOn {
		clear(m.starts)
	}
	for _, x := range m.items {
		switch {
		case o.CarryOn, x.state == ended, x.state == timed && x.at.After(now), x.asleep() && x.until.After(now):
		case x.state == timed, !x.started && isMissed(x):
			x.end(chronos.StatusMissed, chronos.ReasonRestore)
		default:
			x.end(chronos.StatusLost, chronos.ReasonRestore)
		}
	}
	for node := range m.nodes {
		m.stop(node, true, now)
	}
	for id, j := range m.jobs {
		j.paused, j.holdsAll = j.paused || o.Hold, j.holdsAll || o.Hold
		m.jobs[id] = j
	}
}

// What may run.

// held reports whether a pause holds an item.
func (m *model) held(x *item) bool {
	j := m.jobs[x.job]
	_, groupPaused := m.pauses[x.lane]
	passes := x.isByID && !x.started && x.group == "" && x.at.IsZero() && !x.inBacklog
	return groupPaused || j.holdsAll || j.paused && !passes
}

// obstacle says why it is not an item's turn in its lane, or "" if it is.
func (m *model) obstacle(x *item) string {
	switch {
	case x.state != ready:
		return "it is " + string(x.state)
	case m.held(x):
		return "a pause holds it"
	case x.started && !x.outOfTurn && !m.countsOnlyRunning(x.lane):
		return ""
	case x.passesRetries && m.count(func(y *item) bool { return y.lane == x.lane && y.state == running && !y.inBacklog }) == 0:
		return ""
	case x.started && x.inBacklog && m.count(func(y *item) bool { return y.lane == x.lane && y.state == running }) == 0:
		return "" // after Parallel is removed, the sleepers of its backlog still go on in any order
	case m.begun(x) >= m.width(x.lane):
		return "its lane is full"
	case x.started:
		return ""
	}
	for _, y := range m.items {
		if y.lane == x.lane && y.state == ready && !y.started && y.place < x.place && !m.held(y) && !slices.Contains(x.mayPass, y.id) {
			return fmt.Sprint(y, " is before it")
		}
	}
	return ""
}

// begun counts the items in the lane of x that run or wait for a retry, and width is how many may. The backlog of
// Parallel does not wait for an item that started before it.
func (m *model) begun(x *item) int {
	return m.count(func(y *item) bool {
		counts := y.state == running || y.started && !y.outOfTurn && y.state != ended && !m.countsOnlyRunning(x.lane)
		return y.lane == x.lane && counts && (y.inBacklog == x.inBacklog || y.inBacklog && !x.outOfTurn)
	})
}

// countsOnlyRunning reports whether an item that waits for a retry leaves its place in a group to others.
func (m *model) countsOnlyRunning(l lane) bool { return l.group != "" && m.width(l) > 1 }

func (m *model) width(l lane) int {
	switch j := m.jobs[l.job]; {
	case l.group != "":
		return j.perGroup
	case j.parallel > 0:
		return math.MaxInt
	}
	return 1
}

// hasRoom reports whether a node may start an attempt of a job.
func (m *model) hasRoom(node, job string) bool {
	limit := m.jobs[job].parallel
	return m.nodes[node] && (limit == 0 || m.count(func(x *item) bool { return x.state == running && x.job == job && x.node == node }) < limit)
}

func (m *model) anyRoom(job string) bool {
	for node := range m.nodes {
		if m.hasRoom(node, job) {
			return true
		}
	}
	return false
}

// start judges the start of an attempt.
func (m *model) start(x *item, node string, now time.Time) error {
	withKey := func(y *item) bool { return y.state == running && m.jobs[y.job].hasKey }
	switch why := m.obstacle(x); {
	case why != "":
		return fmt.Errorf("%v starts, but %s", x, why)
	case !m.hasRoom(node, x.job):
		return fmt.Errorf("%v starts on %s, which has no room", x, node)
	case m.jobs[x.job].hasKey && m.count(withKey) >= keySlots:
		return fmt.Errorf("%v starts without a slot", x)
	case m.usedRateSince(x.lane, now.Add(-ratePeriod)):
		return fmt.Errorf("%v starts beyond the rate of its group", x)
	case x.runsApart && m.count(func(y *item) bool { return y.runsApart && y.state == running && y.node == node }) > 0:
		return fmt.Errorf("%v starts beside another suspect", x)
	}
	for _, y := range m.items { // lanes take turns: none starts two items while another waits with one
		switch {
		case y.lane == x.lane:
			y.passedBy = nil
		case y.job != x.job || x.started || y.started || !y.inTurn || m.obstacle(y) != "" || m.usedRateSince(y.lane, now.Add(-ratePeriod)):
		case m.count(func(z *item) bool { return z.lane == y.lane && z.suspect && z.state == ready }) > 0:
			y.passedBy = nil // a suspect uses its lane's turn even if the node turns it away
		case slices.Contains(y.passedBy, x.group):
			return fmt.Errorf("%v is the second of its lane to pass %v", x, y)
		default:
			y.passedBy = append(y.passedBy, x.group)
		}
	}
	if !x.started || x.slept {
		x.deadline = time.Time{}
	}
	x.state, x.node, x.started, x.attempted, x.slept = running, node, true, true, false
	x.began, x.cutShort, x.outOfTurn, x.pausedInAttempt = now, false, false, 0
	x.passesRetries = false
	m.starts[x.lane] = append(slices.Clip(m.starts[x.lane]), now)
	return nil
}

func (m *model) triesSuspect(node string) bool {
	return m.count(func(x *item) bool { return x.suspect && x.state == running && x.node == node }) > 0
}

// useTurnsOfEnded lets a lane queue anew if the item that waited for its turn has ended, as by Cancel.
func (m *model) useTurnsOfEnded() {
	for _, x := range m.where(func(x *item) bool { return x.inTurn && x.state == ended }) {
		for _, y := range m.where(func(y *item) bool { return y.lane == x.lane }) {
			y.passedBy = nil
		}
	}
}

// idle judges a moment at which nothing more starts: a ready item waits only if one of its limits has no room.
func (m *model) idle() error {
	m.useTurnsOfEnded()
	slots := m.count(m.mayHaveSlot)
	for _, x := range m.items {
		idleSince := cmp.Or(x.idleSince, time.Now())
		x.idleSince = time.Time{}
		switch x.inTurn = len(m.nodes) > 0 && m.obstacle(x) == "" && !m.overLimit(x) && !m.mayAwaitOldTurn(x) && !m.mayAwaitRate(x); {
		case !x.inTurn:
			x.passedBy = nil
		case !m.anyRoom(x.job), m.jobs[x.job].hasKey && slots >= keySlots, x.runsApart && m.triesSuspect(x.node):
		case x.suspect && time.Since(idleSince) < suspectWait:
			x.idleSince = idleSince
		default:
			return fmt.Errorf("%v waits, but could run", x)
		}
	}
	return nil
}

// overLimit reports whether more items of a lane have started than an edit has left room for. Their retries may
// wait for each other.
func (m *model) overLimit(x *item) bool {
	return m.begun(x) > m.width(x.lane)
}

// mayAwaitOldTurn reports whether an item that gave up its turn, and has no share in Parallel, may wait for another such one.
func (m *model) mayAwaitOldTurn(x *item) bool {
	hasTurn := func(y *item) bool {
		return y != x && y.lane == x.lane && y.started && !y.inBacklog && !y.outOfTurn && y.state != ended
	}
	isQueued := func(y *item) bool { return y.lane == x.lane && y.state == ready && y.outOfTurn }
	return slices.ContainsFunc(m.items, isQueued) && slices.ContainsFunc(m.items, hasTurn)
}

// mayHaveSlot reports whether an item may keep others from a slot of the key: while it runs, and between
// its attempts if it has neither a group nor Parallel, and does not sleep.
func (m *model) mayHaveSlot(x *item) bool {
	j := m.jobs[x.job]
	return j.hasKey && (x.state == running || x.mayAwaitRetry() && x.group == "" && j.parallel == 0 && !x.inBacklog)
}

// What reads return.

// record returns the status and reason of an item.
func (x *item) record() (chronos.Status, chronos.Reason) {
	switch x.state {
	case ended:
		return x.status, x.reason
	case running:
		return chronos.StatusRunning, chronos.ReasonNone
	}
	return chronos.StatusPending, chronos.ReasonNone
}

func (m *model) unrepaired(job string) int {
	return m.count(func(x *item) bool { return x.job == job && x.failed() && !x.superseded })
}

// pausedGroups returns PausedGroup.Failed by group.
func (m *model) pausedGroups(job string) map[string]string {
	out := map[string]string{}
	for l, p := range m.pauses {
		if l.job == job {
			out[l.group] = ""
			if !p.byPerson {
				out[l.group] = p.failed[0].id
			}
		}
	}
	return out
}
