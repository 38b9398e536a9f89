package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A node gets attempts on standby only in the entry with the results that ask for them. So the supply ends by itself
// when handlers become slow or the node falls silent, and nothing about it is stored. It also ends as soon as another
// execution waits for the same slots.

const (
	// standbyMax is how many attempts of a job a node may have on standby.
	standbyMax = 256
	// standbyPerResult lets their number grow in steps, so that one quick attempt among slow ones fetches only a few.
	standbyPerResult = 3
)

// standbyRequest sums up results of a job that ask for attempts on standby.
type standbyRequest struct {
	jobOnNode
	results  int64
	duration int64 // of all their attempts
	lasting  int64 // Finish.StandbyFor
}

// noteStandbyRequest notes what a result asks for. x still names its node.
func (e *entry) noteStandbyRequest(job *jobState, c *command.Finish, x *store.Execution) {
	if c.StandbyFor > 0 && isGrouped(x) {
		duration := min(max(c.Ended-c.Started, 1), second)
		e.requests = append(e.requests, standbyRequest{jobOnNode{job.id, x.Node}, 1, duration, min(c.StandbyFor, second)})
	}
}

// assignStandbys answers the requests of this entry.
func (e *entry) assignStandbys() error {
	var sums []standbyRequest
	indexOf := map[jobOnNode]int{}
	for _, r := range e.requests {
		if i, known := indexOf[r.jobOnNode]; known {
			sums[i].results++
			sums[i].duration += r.duration
		} else {
			indexOf[r.jobOnNode] = len(sums)
			sums = append(sums, r)
		}
	}
	e.requests = nil
	for _, r := range sums {
		if err := e.answerRequest(r); err != nil {
			return err
		}
	}
	return nil
}

// answerRequest gives a node as many attempts on standby as the job's slots there get through in the requested time.
func (e *entry) answerRequest(r standbyRequest) error {
	job, err := e.loadJob(r.job)
	if err != nil || !e.allowsStandby(job) {
		return err
	}
	slots, err := e.slotsForStandby(job, r.node)
	if err != nil || slots == 0 {
		return err
	}
	wanted := min(slots*r.lasting/(r.duration/r.results)+1, standbyMax)
	s := &supply{node: r.node, slots: slots, left: min(wanted-int64(e.m.standbys[r.jobOnNode]), r.results*standbyPerResult)}
	for s.left > 0 && !e.atWorkLimit() && !e.hasLeftWork() { // with work left, a node may be free for the next one
		next, waiting, err := e.nextForStandby(job, r.node)
		if err != nil || waiting == 0 {
			return err
		}
		before := s.left
		_, err = e.tryOrPostponeIfTooBig(next, func() error { return e.supplyFromQueue(s, next, waiting == 1) })
		if err != nil || s.left == before {
			return err
		}
	}
	return nil
}

// A supply is what a node is about to get on standby.
type supply struct {
	node  string
	slots int64 // that the job has there
	left  int64
}

// allowsStandby reports whether a job's attempts may start before the state knows how earlier ones have ended, and
// without counting as lost if their node crashes.
func (e *entry) allowsStandby(job *jobState) bool {
	if !job.exists() || job.state.Paused || e.m.limitingNodes[job.id] > 0 || e.m.sweeps[job.id] != nil {
		return false
	}
	def := job.definition()
	pausesItself := def.PauseOnFailure || def.PauseAfterFailures > 0 || def.Webhook.GetPauseOnGone()
	mustKnowOfStarts := runsAtMostOnce(job) || def.Retry.GetMaxLost() > 0 || def.Retry.GetMaxElapsed() > 0 || def.StartDeadline > 0 || def.Expires > 0
	return !pausesItself && !mustKnowOfStarts && def.Batch == nil && e.follows(attemptsHaveLockModes)
}

// slotsForStandby returns how many slots a job has on a node, 0 if attempts on standby cannot count on them. The job
// must have all slots of some limit. Otherwise it could get more of them, or would keep a share that is not its due.
func (e *entry) slotsForStandby(job *jobState, node string) (int64, error) {
	def := job.definition()
	sess := e.m.sessions[node]
	keyRecord, err := e.keyStateOrEmpty(def.ConcurrencyKey)
	// A key with a rate has windows, which need the time of each start.
	if err != nil || len(keyRecord.Windows) > 0 || sess == nil || !runsJobs(sess.Session) || sess.Held || sess.DiskFull {
		return 0, err
	}
	var slots, ofKey int64
	var newest string
	var newestToken uint64
	for exec, a := range e.m.attempts[job.id] {
		hasSlot := !a.listing.GetStandby() && a.listing.GetSlot() == def.ConcurrencyKey
		if hasSlot {
			ofKey++
		}
		switch {
		case a.call != 0: // an edit has removed the job's Batch
			return 0, nil
		case a.node != node:
		case a.incarnation != sess.Incarnation || !a.listing.GetGrouped():
			return 0, nil
		case hasSlot:
			slots++
		case !a.listing.Standby: // an edit has changed the key
			return 0, nil
		}
		if a.node == node && a.listing.Token > newestToken {
			newestToken = a.listing.Token
			newest = exec
		}
	}
	room := sess.Capacity - slots
	if def.Parallel > 0 {
		room = min(room, def.Parallel-slots)
	}
	if def.ConcurrencyKey != "" {
		room = min(room, def.ConcurrencyLimit-ofKey)
		if keyRecord.Taken > uint64(def.ConcurrencyLimit) {
			return 0, nil
		}
	}
	if room != 0 || slots == 0 { // it is negative after an edit has lowered a limit
		return 0, nil
	}
	x, err := e.loadWaiting(job.id, newest, onNode)
	if err != nil || wasRecalled(x) { // later items must not overtake those that are on their way back
		return 0, err
	}
	return slots, nil
}

// nextForStandby returns the execution that would get the next slot which a job frees on a node, and how many wait
// for it. That is 0 if one of them is of another job, or cannot go on standby.
func (e *entry) nextForStandby(job *jobState, node string) (next store.WaitingEntry, waiting int, _ error) {
	def := job.definition()
	sess := e.m.sessions[node]
	queues := slices.Clone(e.m.queuesAtKey[def.ConcurrencyKey]) // first, because these have passed Job.Parallel
	forNodes := slices.AppendSeq(slices.Clone(e.m.queuesAtLimit[job.id]), maps.Keys(e.m.nodeQueuesToCheck))
	slices.Sort(forNodes)
	for _, queue := range slices.Compact(forNodes) {
		if e.m.waitingForNode[queue] == 0 {
			continue
		}
		needs, _, err := e.needsOfQueue(queue)
		if err != nil {
			return next, 0, err
		}
		isOfOtherJob := needs.job != "" && needs.job != job.id
		waitsForMore := isOfOtherJob && (sess.hasCapacity() || e.roomOn(node, needs) <= 0)
		if sess.canRun(node, needs) && !waitsForMore {
			queues = append(queues, queue)
		}
	}
	var first *store.Execution
	for _, queue := range queues {
		w, x, err := e.firstQueued(queue)
		if err != nil || w.Job != job.id || !e.mayGoOnStandby(job, x, node) {
			return next, 0, err
		}
		if first == nil || (x.Wait == first.Wait && w.Rank < next.Rank) {
			next = w
			first = x
		}
		lengths, name := e.m.lengthsOf(queue)
		waiting += lengths[name]
	}
	return next, waiting, nil
}

// mayGoOnStandby reports whether a queued execution may wait on a node.
func (e *entry) mayGoOnStandby(job *jobState, x *store.Execution, node string) bool {
	def := job.definition()
	switch {
	case !isGrouped(x) || x.NotAhead || boundToNode(x) || x.ReadyAt > e.now+earlyMin || e.obstacleTo(job, x, noObstacle) != noObstacle:
		return false
	case x.MayHaveRun, isSuspect(x): // if it crashes its nodes, the next loss has to count
		return false
	case hasGroupRate(def, x): // the rate needs the time of each start
		return false
	case x.IsReplacement: // the next replacement would recall it, and a stream of them would never run
		return false
	case !x.InPlainGroup && hasRoomFor(def, x, 1): // the next of its group could start first, on another node
		return false
	}
	sess := e.m.sessions[node]
	needs := parseNodeNeeds(encodeNodeNeeds(def, x))
	return sess.canRun(node, needs) && !e.rests(sess, needs) && !sess.hasDeclined(needs)
}

// supplyFromQueue puts a queued execution on standby, unless its group keeps it. If it has waited alone, the next of its
// group have nobody to take turns with, and follow without entering the queue (queueForTurn).
func (e *entry) supplyFromQueue(s *supply, w store.WaitingEntry, isAlone bool) error {
	job, x, err := e.loadExecution(w.Job, w.Exec)
	if err != nil {
		return err
	}
	g, err := e.loadGroup(groupOf(job, x))
	if err != nil || !e.groupLetsStart(job, g, x, g.Active-1) {
		return err
	}
	if err := e.stopWaiting(job, w.Exec, x); err != nil {
		return err
	}
	if err := e.putOnStandby(s, job, w.Exec, x); err != nil {
		return err
	}
	if isAlone {
		job.supply = s
	}
	return e.saveAndReleaseJob(job)
}

// followsOnStandby reports whether a group's new contender joins the supply that is under way.
func (e *entry) followsOnStandby(job *jobState, x *store.Execution) bool {
	s := job.supply
	return s != nil && s.left > 0 && !e.atWorkLimit() && e.mayGoOnStandby(job, x, s.node)
}

// putOnStandby gives a contender to the node of a supply.
func (e *entry) putOnStandby(s *supply, job *jobState, exec string, x *store.Execution) error {
	if err := e.releaseSlot(x); err != nil {
		return err
	}
	s.left--
	x.Standby = uint32(s.slots)
	e.countWorkOf(job, x)
	return e.assign(job, exec, x, s.node)
}
