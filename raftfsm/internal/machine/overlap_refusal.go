package machine

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// OverlapSkip and the policies with a buffer refuse a new execution because others do its work. The counts of a job or a
// group cannot tell whether they do. So before a refusal, the machine looks at them.

// refuseOrWait ends a new execution for which its overlap policy has no room. If that room is taken by executions that do
// not stand in its way, it waits behind them instead.
func (e *entry) refuseOrWait(job *jobState, exec string, x *store.Execution, policy store.Overlap) (err error) {
	var waits bool
	switch {
	case x.Origin == store.Origin_ORIGIN_SCHEDULE && e.follows(runsWaitBehindOtherWork):
		waits, err = e.runFits(job, x, policy)
	case policy != store.Overlap_OVERLAP_BUFFER_ALL:
		waits, err = e.fitsBehindExpired(job, x, allowedAhead(job.definition(), policy))
	}
	catchesUp := waits && x.Obligation == owed && job.definition().QueueLateRuns && e.follows(runsWaitBehindOtherWork)
	if catchesUp { // like a late run, so that the planner also queues the runs that come due behind it
		queueUnlessOverlapping(job, x)
	}
	switch {
	case err != nil:
		return err
	case waits && isGrouped(x):
		return e.joinGroup(job, exec, x)
	case catchesUp:
		return e.waitInJobQueue(job, exec, x)
	case waits:
		return e.waitInBuffer(job, exec, x)
	case policy == store.Overlap_OVERLAP_BUFFER_ALL:
		return e.writeEnd(job, exec, x, store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER)
	}
	return e.writeEnd(job, exec, x, store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP)
}

// allowedAhead returns behind how many unfinished executions a policy still accepts a new one.
func allowedAhead(def *store.Definition, policy store.Overlap) int {
	switch policy {
	case store.Overlap_OVERLAP_BUFFER_ONE:
		return 1
	case store.Overlap_OVERLAP_BUFFER_ALL:
		return int(cmp.Or(def.BufferMax, bufferDefault))
	}
	return 0
}

// fitsBehindExpired reports whether at most limit executions stand in the way of a new one, if expired ones do not
// count.
func (e *entry) fitsBehindExpired(job *jobState, x *store.Execution, limit int) (fits bool, err error) {
	if job.definition().Expires == 0 || (!isGrouped(x) && len(job.state.Buffer) >= bufferDefault) {
		return false, nil
	}
	var inWay, passed int
	count := func(older ledgerRecord) bool {
		if e.mayStillRun(job, older.x, x) {
			inWay++
		} else {
			passed++
		}
		return inWay <= limit
	}
	if isGrouped(x) {
		err = e.eachOfFirstMembers(groupOf(job, x), count, store.ActiveList, store.LineList)
	} else {
		err = e.eachActiveOrBuffered(job, passedMax, func(exec string, older *store.Execution) bool {
			return isGrouped(older) || older.GaveUpTurn || !mayShareNode(x.Target, older.Target) || count(ledgerRecord{exec, older})
		})
	}
	return inWay <= limit && passed > 0, err
}

// mayStillRun reports whether an older execution counts against a new one despite Job.Expires. A running attempt counts
// although it has expired. But a late run follows an outage, which the attempt's node may not have survived.
func (e *entry) mayStillRun(job *jobState, older, x *store.Execution) bool {
	return !e.isAboutToExpire(job, older) || (older.Wait == onNode && !e.isLateRun(x))
}

func (e *entry) isLateRun(x *store.Execution) bool {
	return x.Origin == store.Origin_ORIGIN_SCHEDULE && e.now > x.Due+second
}

// runFits reports whether a policy has room for the run of a due time, if only the executions count that stand in for it.
func (e *entry) runFits(job *jobState, x *store.Execution, policy store.Overlap) (bool, error) {
	def := job.definition()
	limit := allowedAhead(def, policy)
	var inWay, runsSeen int
	var isBehindWork bool
	count := func(older ledgerRecord) bool {
		if older.x.Origin == store.Origin_ORIGIN_SCHEDULE {
			runsSeen++
		}
		switch {
		case !standsInForRun(def, older.x):
			isBehindWork = isBehindWork || isActive(older.x)
		case e.mayStillRun(job, older.x, x) && !e.outageHeldUp(older.x, x):
			inWay++
		}
		return true
	}
	if isGrouped(x) {
		s, err := e.loadSeriesOfRun(job, x)
		if err == nil {
			err = e.eachOfFirstMembers(groupOf(job, x), count, store.ActiveList, store.LineList)
		}
		if err != nil {
			return false, err
		}
		if !boundToNode(x) { // a run may wait far back in a long line; the schedule also counts x
			inWay += max(int(s.state.Active)-1-runsSeen, 0)
		}
	} else if len(job.state.Buffer) >= bufferMax {
		return false, nil
	} else if err := e.eachOverlapping(job, x, count); err != nil {
		return false, err
	}
	// No other run makes up for an owed one, so it does not matter how many the work keeps waiting.
	return inWay <= limit || (isBehindWork && x.Obligation == owed && policy == store.Overlap_OVERLAP_SKIP), nil
}

// eachOverlapping calls fn with the executions without a group that x would overlap with: with the buffered runs, and with
// the first passedMax active ones. Those on nodes come first, because the others may be lost among many with a group.
func (e *entry) eachOverlapping(job *jobState, x *store.Execution, fn func(ledgerRecord) bool) error {
	var keys []string
	for exec, a := range e.m.attempts[job.id] {
		if !a.listing.GetGrouped() && mayShareNode(x.Target, boundNodeOf(exec)) {
			keys = append(keys, exec)
		}
	}
	slices.Sort(keys)
	keys = keys[:min(len(keys), passedMax)]
	if wanted := min(int(e.countOverlapping(job, x.Target)), passedMax); len(keys) < wanted {
		read := 0
		err := e.tx.ActiveWithoutLock(job.id, "", "", func(_, exec string, a *store.Active) (bool, error) {
			if a.Node == "" && !a.Grouped && mayShareNode(x.Target, boundNodeOf(exec)) && !slices.Contains(job.state.Buffer, exec) {
				keys = append(keys, exec)
			}
			read++
			return len(keys) < wanted && read < indexReadMax, nil
		})
		if err != nil {
			return err
		}
	}
	for i, exec := range job.state.Buffer {
		isScheduled := store.KeyGeneration(exec) != 0
		if (isScheduled || i < passedMax) && mayShareNode(x.Target, boundNodeOf(exec)) {
			keys = append(keys, exec)
		}
	}
	return e.eachOf(job, keys, func(exec string, older *store.Execution) bool {
		return isGrouped(older) || fn(ledgerRecord{exec, older})
	})
}

// electionMax is how late the loss of only the leader can make a run.
const electionMax = 10 * second

// outageHeldUp reports whether an older execution has begun, and might have ended before the due time of x, but for the
// outage that makes x late. An attempt that has run all the while is not held up.
func (e *entry) outageHeldUp(older, x *store.Execution) bool {
	if !e.isLateRun(x) || older.CreatedAt > x.Due {
		return false
	}
	switch last := store.NewestAttempt(older); {
	case last.GetStatus() == store.Status_STATUS_LOST, last.GetReason() == store.Reason_REASON_SHUTDOWN:
		return true
	case older.ReadyAt > x.Due:
		return false
	case older.Wait != onNode || e.beganAfterRestart(older, x.Due): // the time of its retry has passed in the outage
		return last != nil
	}
	for node, sess := range e.m.sessions {
		// After an outage of all nodes, the leader may plan before it has heard that the attempt's node has restarted, too.
		if sess.At > x.Due+electionMax || (node == older.Node && (sess.Held || sess.Incarnation != older.Incarnation)) {
			return true
		}
	}
	return false
}

// beganAfterRestart reports whether the process that has an attempt has started after a time.
func (e *entry) beganAfterRestart(x *store.Execution, after int64) bool {
	sess := e.m.sessions[x.Node]
	return sess != nil && sess.Incarnation == x.Incarnation && sess.At > after
}
