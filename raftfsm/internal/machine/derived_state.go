package machine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// derived is the part of the state that is kept in memory, because Apply needs it often.
// All of it can be read from the store. Change it with the functions of undo.go.
type derived struct {
	sessions          map[string]*session
	limitingNodes     map[string]int              // how many sessions have a limit for each job
	waitingForNode    map[string]int              // executions that wait for capacity, by queue
	waitingForSlot    map[string]int              // executions that wait for a slot, by concurrency key and lane
	waitingForRate    map[string]int              // executions that have a slot, and wait for the key's rate
	queuesAtKey       map[string][]string         // the queues for slots and for the rate, by concurrency key; sorted
	waitingInJobQueue map[string]int              // executions in the queues of their jobs, by queue
	waitingForCall    map[string]int              // executions that wait for a call, by queue
	jobsToRecheck     map[string]bool             // jobs whose queues startQueued has to look at
	nodeQueuesToCheck map[string]bool             // the queues for a node that are not in queuesAtLimit; some may be empty
	queuesAtLimit     map[string][]string         // own queues of jobs that are at their limit on all nodes, by job
	groupSweeps       map[store.GroupSweepID]bool // that are under way
	hashedQueues      map[string]string           // full names of the queues that are stored under a hash
	keysToRecheck     map[string]bool             // concurrency keys whose queues startQueued has to look at
	held              map[string]int              // executions that a pause holds, by job
	successPins       map[ledgerKey]int           // unfinished executions that refer to a previous success
	sweeps            map[string]*store.Sweep     // by job
	allJobsPauses     int                         // how many groups are paused in all jobs
	activeIndex
	answers            answers
	loading            *store.Loading // nil unless a restore is under way
	incoming           *derived       // from the records of that restore so far; nil once it is given up
	followers          followerIndex
	firstPendingNotice uint64 // sequence number of the first end in the store, 0 if there is none
}

// records reads a store, or a store as a transaction sees it.
type records interface {
	Loading() (*store.Loading, error)
	Sessions(fn func(node string, s *store.Session) (bool, error)) error
	Active(job, afterJob, afterExec string, fn func(job, exec string, a *store.Active) (bool, error)) error
	ActiveWithoutLock(job, afterJob, afterExec string, fn func(job, exec string, a *store.Active) (bool, error)) error
	Waiting(queue string, fn func(store.WaitingEntry) (bool, error)) error
	Sweeps(fn func(job string, s *store.Sweep) (bool, error)) error
	Execution(job, exec string) (*store.Execution, error)
	GroupSweeps(fn func(store.GroupSweepID)) error
	AllJobsPauses(from string, fn func(group string, p *store.GroupPause) bool) error
	Followers(fn func(job string, since uint64, f *store.Follower) (bool, error)) error
	FollowNotices(from uint64, fn func(*store.FollowNotice) (bool, error)) error
}

// Reload reads what is kept in memory from the store, after opening and after a restore.
func (m *Machine) Reload() error {
	var d derived
	err := m.st.View(func(r *store.Reader) (err error) {
		if d, err = derive(r); err != nil {
			return err
		}
		return r.Results(func(index uint64, a *store.Answers) (bool, error) {
			d.answers.add(index, a)
			return true, nil
		})
	})
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.derived = d
	m.highestTriggerKey = store.KeyFloor(m.st.Applied().GetLogTime() + 1)
	return nil
}

// newDerived returns what the machine keeps in memory about an empty store.
func newDerived() derived {
	return derived{
		sessions:          map[string]*session{},
		limitingNodes:     map[string]int{},
		waitingForNode:    map[string]int{},
		waitingForSlot:    map[string]int{},
		waitingForRate:    map[string]int{},
		queuesAtKey:       map[string][]string{},
		waitingInJobQueue: map[string]int{},
		waitingForCall:    map[string]int{},
		jobsToRecheck:     map[string]bool{},
		nodeQueuesToCheck: map[string]bool{},
		queuesAtLimit:     map[string][]string{},
		groupSweeps:       map[store.GroupSweepID]bool{},
		hashedQueues:      map[string]string{},
		keysToRecheck:     map[string]bool{},
		successPins:       map[ledgerKey]int{},
		held:              map[string]int{},
		sweeps:            map[string]*store.Sweep{},
		activeIndex:       newActiveIndex(),
		answers:           newAnswers(),
		followers:         newFollowerIndex(),
	}
}

// derive computes from the store what the machine keeps in memory, except the answers to recent
// commands.
func derive(r records) (d derived, err error) {
	d = newDerived()
	if d.loading, err = r.Loading(); err != nil {
		return d, err
	}
	err = r.Sessions(func(node string, s *store.Session) (bool, error) {
		d.sessions[node] = newSession(s)
		for _, l := range s.Limits {
			d.limitingNodes[l.Job]++
		}
		return true, nil
	})
	if err != nil {
		return d, err
	}
	if d.loading != nil { // the records of a backup count only when all have come: see completeRestore
		if !d.loading.GivenUp {
			if d.incoming, err = deriveIncoming(r); err != nil {
				return d, err
			}
		}
		return d, d.readFollowRules(r)
	}
	if err := r.Active("", "", "", d.addActive); err != nil {
		return d, err
	}
	if err := d.addOtherWork(r); err != nil {
		return d, err
	}
	return d, d.readFirstNotice(r)
}

// addWork adds what follows from a backup's records of unfinished work and from its rules of followers. r may be a
// part of the backup, which must not have been added before. No node has an attempt of a backup.
func (d *derived) addWork(r records) error {
	if err := r.ActiveWithoutLock("", "", "", d.addActive); err != nil {
		return err
	}
	return d.addOtherWork(r)
}

// addActive adds what follows from an entry of the active index.
func (d *derived) addActive(job, exec string, a *store.Active) (more bool, _ error) {
	isLoad := d.standsForCall(a.Call) && !a.Standby
	d.activeIndex.read(job, exec, a)
	if a.PreviousSuccessUpTo != "" { // retention must keep the previous success of this execution
		d.successPins[ledgerKey{job, a.PreviousSuccessUpTo}]++
	}
	if s := d.sessions[a.Node]; s != nil && s.Incarnation == a.Incarnation && isLoad {
		s.load++ // the node has this attempt
	}
	return true, nil
}

// addOtherWork adds what follows from pauses in all jobs, sweeps, queues and the rules of followers.
func (d *derived) addOtherWork(r records) error {
	if err := r.AllJobsPauses("", func(string, *store.GroupPause) bool { d.allJobsPauses++; return true }); err != nil {
		return err
	}
	if err := r.GroupSweeps(func(id store.GroupSweepID) { d.groupSweeps[id] = true }); err != nil {
		return err
	}
	if err := d.readSweeps(r); err != nil {
		return err
	}
	if err := d.addFollowRules(r); err != nil {
		return err
	}
	return d.readQueues(r)
}

// readQueues counts the executions in each queue, and has the next log entry check whether they can start. If a
// queue is stored under a hash, its executions have the full name in their records.
func (d *derived) readQueues(r records) error {
	return r.Waiting("", func(w store.WaitingEntry) (bool, error) {
		queue := queueOf(w)
		lengths, key := d.lengthsOf(queue)
		concurrencyKey := keyOfQueue(queue)
		switch {
		case strings.HasPrefix(queue, jobQueuePrefix), strings.HasPrefix(queue, heldQueuePrefix):
			d.jobsToRecheck[w.Job] = true
		case strings.HasPrefix(queue, callQueuePrefix): // its job has a timer
		case concurrencyKey == "":
			d.nodeQueuesToCheck[queue] = true
		case lengths[key] == 0: // the first execution of this queue
			d.keysToRecheck[concurrencyKey] = true
			d.queuesAtKey[concurrencyKey] = withQueue(d.queuesAtKey[concurrencyKey], queue)
		}
		lengths[key]++
		if !store.IsLongQueue(queue) || d.hashedQueues[queue] != "" {
			return true, nil
		}
		x, err := r.Execution(w.Job, w.Exec)
		if err == nil && x == nil {
			err = fmt.Errorf("queued execution %s:%s %w", w.Job, w.Exec, errNoRecord)
		}
		d.hashedQueues[queue] = x.GetClass()
		return true, err
	})
}

// session is a node as it last announced itself.
type session struct {
	*store.Session
	handlers map[string]bool
	load     int64 // attempts this incarnation has, without those on standby; those of one call count as one
}

func newSession(s *store.Session) *session {
	out := &session{Session: s, handlers: map[string]bool{}}
	for _, h := range s.Handlers {
		out.handlers[h] = true
	}
	return out
}

// Load returns how many attempts are assigned to a node. incarnation changes when the node restarts; for
// any but the current one, Load returns 0.
func (m *Machine) Load(node string, incarnation uint64) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if sess := m.sessions[node]; sess != nil && sess.Incarnation == incarnation {
		return int(sess.load)
	}
	return 0
}

// queues copies the numbers of queued executions.
func (m *Machine) queues() derived {
	m.mu.Lock()
	defer m.mu.Unlock()
	return derived{
		waitingForNode: maps.Clone(m.waitingForNode), hashedQueues: maps.Clone(m.hashedQueues),
		waitingForSlot: maps.Clone(m.waitingForSlot), waitingForRate: maps.Clone(m.waitingForRate), queuesAtKey: maps.Clone(m.queuesAtKey),
	}
}

// Backlog counts executions that wait for the same thing: a slot of a concurrency key, or free
// capacity on a node that can run them.
type Backlog struct {
	Key     string // "" = they wait for capacity
	Handler string // "" = webhooks
	Node    string // the only one that may run them; "" = any
	Labels  []*store.Label
	Count   int
	Nobody  bool  // no running node can run them
	Since   int64 // when the first one could have started, 0 if that is not known
}

// Backlog counts the queued executions by what they wait for: first for each concurrency key, then for
// each kind of node that they need. After an error, the counts are valid; only Since may be missing.
func (m *Machine) Backlog(sessions map[string]*store.Session) (out []Backlog, err error) {
	counts := m.queues()
	var queues [][]string // of each Backlog
	for _, key := range slices.Sorted(maps.Keys(counts.queuesAtKey)) {
		queues = append(queues, counts.queuesAtKey[key])
		out = append(out, counts.keyBacklog(key))
	}
	indexByNeeds := map[string]int{}
	for _, queue := range slices.Sorted(maps.Keys(counts.waitingForNode)) {
		needs := cmp.Or(counts.hashedQueues[queue], queue)
		for _, kind := range []rune{demandJob, demandLane, demandAvoid} {
			needs = withoutDemand(needs, kind)
		}
		i, known := indexByNeeds[needs]
		if !known {
			i = len(out)
			indexByNeeds[needs] = len(out)
			queues = append(queues, nil)
			out = append(out, nodeBacklog(parseNodeNeeds(needs), sessions))
		}
		queues[i] = append(queues[i], queue)
		out[i].Count += counts.waitingForNode[queue]
	}
	return out, m.st.View(func(r *store.Reader) (err error) {
		for i := range out {
			out[i].Since, err = waitingSince(r, queues[i])
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// keyBacklog counts the executions that wait at a concurrency key, for a slot or for the rate limit.
func (d *derived) keyBacklog(key string) Backlog {
	b := Backlog{Key: key}
	for _, queue := range d.queuesAtKey[key] {
		lengths, name := d.lengthsOf(queue)
		b.Count += lengths[name]
	}
	return b
}

// nodeBacklog describes what a node must offer to executions that wait.
func nodeBacklog(needs nodeNeeds, sessions map[string]*store.Session) Backlog {
	b := Backlog{Node: needs.node, Nobody: !anyNodeCanRun(sessions, needs)}
	if !needs.webhook {
		b.Handler = needs.handler
	}
	for _, l := range needs.labels {
		b.Labels = append(b.Labels, &store.Label{Key: l.key, Value: l.value})
	}
	return b
}

// anyNodeCanRun reports whether some node, busy or not, meets the needs of an execution.
func anyNodeCanRun(sessions map[string]*store.Session, needs nodeNeeds) bool {
	for node, sess := range sessions {
		if runsJobs(sess) && newSession(sess).canRun(node, needs) {
			return true
		}
	}
	return false
}

// runsJobs reports whether a node offers to run attempts at all, and its lease has not expired.
func runsJobs(sess *store.Session) bool { return sess.Capacity > 0 && !sess.Expired }

// waitingSince returns when the first execution of some queues could have started, 0 if the queues are empty by now.
func waitingSince(r *store.Reader, queues []string) (int64, error) {
	var first *store.WaitingEntry
	for _, queue := range queues {
		w, ok, err := r.FirstWaiting(queue)
		if err != nil {
			return 0, err
		}
		if ok && (first == nil || w.Before(*first)) {
			first = &w
		}
	}
	if first == nil {
		return 0, nil
	}
	x, err := r.Execution(first.Job, first.Exec)
	return x.GetReadyAt(), err
}
