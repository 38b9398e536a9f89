package machine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// A node gets a scheduled run before its time, so that no disk write delays the start. Such an early run counts
// against all limits, so it gives way to any execution that waits for one of them and can start earlier. It does not
// take the last place while such an execution waits, and is recalled if one comes later. It then waits for its time,
// and holds nothing meanwhile.

const (
	// earlyMin is from when on it pays to give way, which takes a commit.
	earlyMin = second / 50
	// giveWayMax is how many early runs one entry recalls for a queue. Their return leads to the next entry.
	giveWayMax = 64
)

// isEarlyFor reports whether a run that starts at a time would keep an execution waiting that is ready at another.
// A start far ahead is from a wrong clock, and the node does not wait for it.
func (e *entry) isEarlyFor(startsAt, readyAt int64) bool {
	return startsAt > max(readyAt, e.now)+earlyMin && startsAt <= e.now+aheadMax
}

// mustGiveWay reports whether an execution that is about to get a node has to wait for its time instead.
func (e *entry) mustGiveWay(job *jobState, x *store.Execution, node string) (bool, error) {
	if !isOwnRun(x) || wasAttempted(x) || !e.isEarlyFor(x.ReadyAt, e.now) || !e.follows(earlyRunsGiveWay) {
		return false, nil
	}
	queues := slices.Clone(e.m.queuesAtKey[keyOfSlot(x)])
	sess := e.m.sessions[node]
	fillsNode := sess.load+1 >= sess.Capacity
	if fillsNode || (job.countUnfinished() > 1 && e.roomOn(node, e.within(job, nodeNeeds{})) == 1) {
		for queue := range e.m.nodeQueuesToCheck {
			needs, _, err := e.needsOfQueue(queue)
			if err != nil {
				return false, err
			}
			if (fillsNode || needs.job == job.id) && sess.canRun(node, needs) && e.roomOn(node, needs) > 0 {
				queues = append(queues, queue)
			}
		}
	}
	for _, queue := range queues {
		_, first, err := e.firstQueued(queue)
		if err != nil {
			return false, err
		}
		if first != nil && e.isEarlyFor(x.ReadyAt, first.ReadyAt) {
			return true, nil
		}
	}
	return false, nil
}

// giveWay has an early run wait for its time, without a slot.
func (e *entry) giveWay(job *jobState, exec string, x *store.Execution) error {
	x.NotAhead = true
	clearQueuePosition(x)
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	e.checkQueuesAgain = true // another execution can have its place
	return e.waitForReadyTime(job, exec, x, x.ReadyAt)
}

// noteChangedQueue has recallEarlyRuns look at a queue for a slot or a node.
func (e *entry) noteChangedQueue(queue string) {
	if e.changedQueues == nil {
		e.changedQueues = map[string]bool{}
	}
	e.changedQueues[queue] = true
}

// recallEarlyRuns asks nodes for the early runs that are in the way of the queues which this entry has changed.
func (e *entry) recallEarlyRuns() error {
	if !e.follows(earlyRunsGiveWay) || e.m.latestStart <= e.now+earlyMin {
		return nil
	}
	early := earlyRuns{e: e}
	for _, queue := range slices.Sorted(maps.Keys(e.changedQueues)) {
		runs, err := early.inWayOf(queue)
		if err != nil {
			return err
		}
		for _, run := range runs {
			if e.atWorkLimit() {
				return nil
			}
			x, err := e.loadWaiting(run.job, run.exec, onNode)
			if err == nil {
				e.countWork(x)
				err = e.recallUntilItCanStart(run.job, run.exec, x)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// earlyRuns finds the early runs that nodes have. It looks through all attempts at most once.
type earlyRuns struct {
	e             *entry
	byKey, byNode map[string][]earlyRun
}

type earlyRun struct {
	ledgerKey
	*store.Active
}

// inWayOf lists the early runs that have what a queue waits for, the latest first. It lists no more than there are
// executions to take their places.
func (all *earlyRuns) inWayOf(queue string) (runs []earlyRun, _ error) {
	e := all.e
	w, first, err := e.firstQueued(queue)
	if first == nil || err != nil || e.m.latestStart <= first.ReadyAt+earlyMin {
		return nil, err
	}
	job, err := e.loadJob(w.Job)
	if err != nil || !job.exists() {
		return nil, err
	}
	lengths, name := e.m.lengthsOf(queue)
	wanted := min(lengths[name]+int(job.state.Queued), giveWayMax)
	for _, list := range all.rivalsOf(job, first) {
		for _, run := range list {
			if len(runs) == wanted || !e.isEarlyFor(run.RunStartsAt, first.ReadyAt) {
				break
			}
			runs = append(runs, run)
		}
	}
	return runs, nil
}

// rivalsOf returns the early runs under each limit that keeps a queued execution waiting.
func (all *earlyRuns) rivalsOf(job *jobState, x *store.Execution) (lists [][]earlyRun) {
	e := all.e
	if x.Wait == waitsAtKey {
		if e.m.latestStartWithSlot > e.now+earlyMin {
			all.index()
		}
		return append(lists, all.byKey[keyOfQueue(unhashedQueueName(x))])
	}
	needs := e.queuedNodeNeeds(job, x)
	for _, node := range slices.Sorted(maps.Keys(e.m.sessions)) {
		switch sess := e.m.sessions[node]; {
		case !runsJobs(sess.Session) || !sess.canRun(node, needs):
		case e.roomOn(node, needs) <= 0:
			ofJob := e.listEarly(attemptsByJob{job.id: e.m.attempts[job.id]})
			lists = append(lists, slices.DeleteFunc(ofJob, func(run earlyRun) bool { return run.Node != node }))
		case sess.load >= sess.Capacity:
			all.index()
			lists = append(lists, all.byNode[node])
		}
	}
	return lists
}

func (all *earlyRuns) index() {
	if all.byKey != nil {
		return
	}
	all.byKey = map[string][]earlyRun{}
	all.byNode = map[string][]earlyRun{}
	for _, run := range all.e.listEarly(all.e.m.attempts) {
		all.byKey[run.Slot] = append(all.byKey[run.Slot], run)
		all.byNode[run.Node] = append(all.byNode[run.Node], run)
	}
}

// listEarly lists the early runs among some attempts, the latest first.
func (e *entry) listEarly(among attemptsByJob) (runs []earlyRun) {
	for job, ofJob := range among {
		for exec, a := range ofJob {
			if e.isEarlyFor(a.listing.GetRunStartsAt(), e.now) {
				runs = append(runs, earlyRun{ledgerKey{job, exec}, a.listing})
			}
		}
	}
	slices.SortFunc(runs, func(a, b earlyRun) int {
		return cmp.Or(cmp.Compare(b.RunStartsAt, a.RunStartsAt), cmp.Compare(b.Token, a.Token))
	})
	return runs
}

// startBounds has times after which no run on a node starts. They only save searches, so they never fall, and need not
// be the same on all nodes.
type startBounds struct{ latestStart, latestStartWithSlot int64 }

func (b *startBounds) noteStart(a *store.Active) {
	b.latestStart = max(b.latestStart, a.RunStartsAt)
	if a.Slot != "" {
		b.latestStartWithSlot = max(b.latestStartWithSlot, a.RunStartsAt)
	}
}
