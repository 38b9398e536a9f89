package findings

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// checkUngrouped checks the oldest executions of a job, and the queue or the buffer behind them.
func (l *look) checkUngrouped(j *job) {
	if j.state.Active == 0 || l.node.standsStill() {
		return
	}
	read := 0
	l.noteRead(l.r.Active(j.id, "", "", func(_, key string, a *store.Active) (bool, error) {
		read++
		if a.Grouped {
			l.cost++
			return read < rememberedMax, nil
		}
		if x := l.execution(j, key); x != nil && x.Wait != store.Wait_WAIT_OVERLAP {
			l.checkExecution(x)
			l.checkLine(x, l.firstBehind(x))
		}
		return read < neighborsRead, nil
	}))
}

// firstBehind returns the first execution in the buffer or the queue of the job of x, nil if there is none.
func (l *look) firstBehind(x *execution) *execution {
	j := x.job
	if i := slices.IndexFunc(j.state.Buffer, func(key string) bool { return store.KeyTarget(key) == x.Target }); i >= 0 {
		return l.execution(j, j.state.Buffer[i])
	}
	if j.state.Queued == 0 {
		return nil
	}
	first, _, err := l.r.FirstWaiting(raftfsm.JobQueueName(j.id, x.Target))
	l.noteRead(err)
	return l.execution(j, first.Exec)
}

// isCalm reports whether a group needs no closer look. That spares most reads in a backlog of many groups.
func (l *look) isCalm(id store.GroupID, g *store.Group) bool {
	j := l.job(id.Job)
	switch {
	case j == nil || j.state.Paused || l.node.standsStill():
		return true
	case g.Contender != "":
		return j.contendersWaiting >= neighborsRead
	}
	sleepsOrRetries := g.Active > g.Running
	return g.InLine == 0 && !(sleepsOrRetries && j.state.GroupSchedules > 0)
}

// checkGroup checks the execution at the head of a group, and the line behind it.
func (l *look) checkGroup(id store.GroupID) {
	g, err := l.r.Group(id)
	l.noteRead(err)
	if g == nil || l.isCalm(id, g) {
		return
	}
	j := l.job(id.Job)
	line := kinds.LineOfGroup(id, g)
	switch {
	case l.groupPause(j, id.Name) != nil:
	case g.Contender != "":
		if x := l.execution(j, g.Contender); x != nil { // it may be a young retry ahead of an old line
			l.checkSlotWait(x, min(x.ReadyAt, cmp.Or(l.lineSince(id, g), x.ReadyAt)))
		}
	case g.RateAllowsAt != 0:
		j.kind.isExplained = true
	default:
		head, first, err := line.Heads(l.r)
		l.noteRead(err)
		if x := l.execution(j, head); x != nil {
			l.checkExecution(x)
			l.checkLine(x, l.execution(j, first))
		}
	}
}

// lineSince returns when the first in the line of a group was due, 0 if the line is empty. g may be nil.
func (l *look) lineSince(id store.GroupID, g *store.Group) int64 {
	if g.GetInLine() == 0 {
		return 0
	}
	line := kinds.LineOfGroup(id, g)
	_, err := line.ReadSince(l.r)
	l.noteRead(err)
	return line.Since
}

// checkLine reports a line that has waited long. x is the active execution ahead of it. first is nil if the line is empty.
func (l *look) checkLine(x, first *execution) {
	if first == nil || x.awaitsSlot() || !l.hasLasted(first.ReadyAt, longWait) {
		return
	}
	if x.InPlainGroup { // its items need no order, only slots
		l.checkSlotWait(x, first.ReadyAt)
		return
	}
	j := x.job
	j.kind.isExplained = true
	waited := fmt.Sprintf("executions of %s have waited for %s", x.owner(), span(l.age(first.ReadyAt)))
	if x.isFailing() && l.hasLasted(cmp.Or(x.FirstStart, x.ReadyAt), outageAfter) {
		f := &Finding{
			Code: Blocked, Subject: x.subject(), Since: timeOf(first.ReadyAt), heldKey: x.Slot,
			Text: sentence("%s behind one that fails", waited), Repair: x.retryAdvice(), isRetried: true,
			holdsSince: cmp.Or(x.FirstStart, x.ReadyAt),
		}
		f.setFailure(x)
		l.add(f)
		return
	}
	due := l.callDueTime(x, first.ReadyAt)
	if x.Awaited != store.Awaited_AWAITED_NONE || !l.isBehind(x, due) || l.isPacedByRate(j, x) {
		return
	}
	group := x.Group
	if named, hangs := j.hungCalls[x.Call]; hangs { // the finding about the call stands for all the lines behind it
		group = named
	}
	if x.Sleeping {
		waited += " behind one that sleeps"
	}
	l.add(&Finding{
		Code: GroupBehind, Subject: j.subject(group), Since: timeOf(due), mayBeIntended: x.Sleeping,
		Text: sentence("%s", waited), Repair: "to see the one ahead: chronos why " + x.id(),
	})
}

// isBehind reports whether work like x that is due since a time has waited long, and will not be done soon.
func (l *look) isBehind(x *execution, since int64) bool {
	return l.hasHeldUp(x, since) && !l.endsSoon(x.job.kind) && !l.wasJustResumed(x.job) && !l.wasGroupJustResumed(x)
}

// wasJustResumed reports whether the backlog that a pause has left has no pace yet.
func (l *look) wasJustResumed(j *job) bool { return !l.hasLasted(l.resumedAt(j), paceKnownAfter) }

// wasGroupJustResumed is wasJustResumed for the group of an execution. Only the audit log has the time of that resume.
func (l *look) wasGroupJustResumed(x *execution) (was bool) {
	if x.Group == "" {
		return false
	}
	read := 0
	l.noteRead(l.r.NotableReverse(store.NotableKind_NOTABLE_GROUP_RESUMED, store.NotableIDAbove(math.MaxInt64), func(n *store.Notable) bool {
		isRecent := !l.hasLasted(n.LastAt, paceKnownAfter)
		was = isRecent && n.Group == x.Group && (n.MoreJobs || n.Selection == store.InAllJobs || slices.Contains(n.Jobs, x.job.id))
		read++
		return isRecent && !was && read < neighborsRead
	}))
	return was
}

// resumedAt returns the time of a resume among the newest changes of a job, 0 if there is none.
func (l *look) resumedAt(j *job) (at int64) {
	read := 0
	l.noteRead(l.r.ChangesReverse(j.id, nil, func(_ string, _ store.ChangeID, c *store.JobChange) (bool, error) {
		if c.Changed == store.Changed_CHANGED_RESUMED {
			at = c.At
		}
		read++
		return at == 0 && l.age(c.At) < longPatience && read < neighborsRead, nil
	}))
	return at
}

// isPacedByRate reports whether a line moves, and has a rate that may be what slows it. x is the execution ahead of it.
func (l *look) isPacedByRate(j *job, x *execution) bool {
	hasRate := j.def.RateLimit > 0 || (j.def.RatePerGroup > 0 && x.Group != "")
	return hasRate && x.Wait == store.Wait_WAIT_ASSIGNED && !l.hasLasted(l.finder.starts.of(x.Execution), longWait)
}

func (x *execution) awaitsSlot() bool {
	return x.Wait == store.Wait_WAIT_ROOM || x.Wait == store.Wait_WAIT_KEY || x.Wait == store.Wait_WAIT_CALL || x.Standby > 0
}

// checkWaiting applies the rules about an active execution that does not run.
func (l *look) checkWaiting(x *execution) {
	switch {
	case x.job.state.Paused:
	case x.awaitsSlot():
		l.checkSlotWait(x, x.ReadyAt)
	case x.Wait == store.Wait_WAIT_INSTANT && store.HasStarted(x.Execution):
		l.checkRest(x)
	}
}

// checkRest reports an execution that keeps its schedule from running while it sleeps or waits for a retry.
func (l *look) checkRest(x *execution) {
	since := x.beginning()
	if !l.blocksSchedule(x, since) || !l.hasHeldUp(x, since) {
		return
	}
	f := &Finding{Code: ScheduleBlocked, Subject: x.subject(), Since: timeOf(since), heldKey: x.Slot, holdsSince: since}
	advice := "move the sleep into an item of another job, or set OverlapAllowAll"
	rest := "sleeps for another " + span(-l.age(x.ReadyAt))
	switch x.Awaited {
	case store.Awaited_AWAITED_SIGNAL:
		rest = "waits for a signal"
		advice = "move the wait into an item of another job, or set OverlapAllowAll"
	case store.Awaited_AWAITED_CHILDREN:
		rest = "waits for its children"
		advice = "let more of them run at once, or set OverlapAllowAll"
	}
	if x.Awaited != store.Awaited_AWAITED_NONE && l.fixedDelay(x) > 0 { // no due time is skipped
		return
	}
	if l.fixedDelay(x) > 0 && !x.isFailing() { // no due time is lost, and an overlap policy has no effect
		usual := l.usualFor(x).wholeRun
		if !l.hasLasted(since, longWaitFactor*usual) {
			return
		}
		f.mayBeIntended = usual == 0
		advice = "if it needs that long, wait"
	}
	if x.setbacks() > 0 {
		f.Code = AttemptsFailing
		f.setFailure(x)
		f.Text = sentence("an execution of %s has failed %s, and keeps its schedule from running while it waits for a retry", x.owner(), plural(x.setbacks(), "time"))
		f.Repair = x.retryAdvice()
	} else {
		f.Text = sentence("an execution of %s %s, and keeps its schedule from running", x.owner(), rest)
		f.Repair = advice + "; to end this one: chronos cancel " + x.id()
	}
	l.noteStuckSchedule(f, x, since)
	l.replace(f)
}

// checkSlotWait reports a job whose work has waited long for a node or a concurrency key. x is next in turn.
func (l *look) checkSlotWait(x *execution, since int64) {
	j := x.job
	if !l.hasLasted(since, nobodyAfter) {
		return
	}
	missing, err := l.missing.Of(j.id, x.Execution)
	l.noteRead(err)
	if missing == "" && j.def.Batch != nil {
		if x, since = l.callWait(x, since); x == nil {
			return
		}
	}
	if missing == "" && !l.hasLasted(since, longWait) {
		return
	}
	j.contendersWaiting++
	j.kind.isExplained = true
	if missing == "" && !l.isBehind(x, since) {
		return
	}
	f := &Finding{Subject: j.subject(""), Since: timeOf(since), ofWholeJob: true}
	var awaited string
	switch key := j.def.ConcurrencyKey; {
	case missing != "":
		f.Code = Nobody
		f.shared = missing
		f.Repair = "start a program that has it"
		awaited = "what no running node has: " + missing
	case l.isAtRate(j) && !l.outgrowsRate(j, since):
		return
	case x.Wait == store.Wait_WAIT_KEY:
		f.Code = ConcurrencyKey
		f.shared = key
		f.Repair = "wait, or raise the limit or rate of the key"
		awaited = fmt.Sprintf("the concurrency key %q", key)
	case slices.Contains(l.node.ShortOfMemory, j.id):
		f.Code = Memory
		f.Repair = "wait, or raise Options.PayloadMemory"
		awaited = "memory for payloads on node " + l.node.Name
	case j.def.Parallel > 0:
		f.Code = Capacity
		f.Repair = "wait, or raise Job.Parallel or Options.Concurrency"
	default:
		f.Code = Capacity
		f.shared = "nodes"
		f.Repair = "wait, or raise Options.Concurrency"
	}
	j.waits = true
	f.Text = sentence("job %s, with %s, has waited %s for %s", j.id, plural(j.unfinished(), "unfinished execution"), span(l.age(since)), cmp.Or(awaited, "capacity"))
	l.add(f)
}

// isAtRate reports whether a job starts about as many attempts as its rate allows. Its backlog is then intended.
func (l *look) isAtRate(j *job) bool {
	if j.def.ConcurrencyKey == "" {
		return false
	}
	places, err := l.r.Places(j.def.ConcurrencyKey)
	l.noteRead(err)
	var started uint64
	for _, window := range places.GetWindows() {
		for _, some := range window.Started {
			if window.Period == j.def.RatePeriod && some.Last > l.now-window.Period {
				started += some.Count
			}
		}
	}
	return places.GetRateExceeded() || (started > 0 && 2*started >= uint64(j.def.RateLimit))
}

// outgrowsRate reports whether work still comes faster than a rate allows, after hours.
func (l *look) outgrowsRate(j *job, since int64) bool {
	return l.hasLasted(since, longRateWait) && l.growth(j.kind) > 0
}
