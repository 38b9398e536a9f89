package machine

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// derived is the part of the state that is kept in memory, because Apply needs it often.
// All of it can be read from the store.
type derived struct {
	sessions            map[string]*session
	waiting             map[string]int                // executions that wait for capacity, by queue
	queued              int                           // sum of waiting
	waitingForKey       map[string]int                // executions that wait for a slot, by concurrency key
	waitingForRate      map[string]int                // executions that have one, and wait for the key's rate
	waitingInJobQueue   map[string]int                // executions in the queues of their jobs, by queue
	triggerSearchStarts map[string]store.TriggerEntry // where the waiting triggers of a job begin, as far as known
	recheckJobs         map[string]bool               // jobs whose queues startQueued has to look at
	searchStarts        searchStarts                  // of the queues for capacity and for slots
	hashedQueues        map[string]string             // classes of the queues that are named by a hash
	recheckKeys         map[string]bool               // concurrency keys whose queues startQueued has to look at
	references          map[ledgerKey]int             // unfinished executions that refer to a previous success
	answers             answers
	loading             *store.Loading // nil unless a restore is under way
	followers           followerIndex
	firstPendingEnd     uint64 // sequence number of the first end in the store, 0 if there is none
}

// records reads a store, or a store as a transaction sees it.
type records interface {
	Loading() (*store.Loading, error)
	Sessions(fn func(node string, s *store.Session) (bool, error)) error
	Active(job, afterJob, afterExec string, fn func(job, exec string, a *store.Active) (bool, error)) error
	Waiting(queue string, fn func(store.WaitingEntry) (bool, error)) error
	Execution(job, exec string) (*store.Execution, error)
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
	return nil
}

// derive computes from the store what the machine keeps in memory, except the answers to recent
// commands.
func derive(r records) (d derived, err error) {
	d = derived{
		sessions:            map[string]*session{},
		waiting:             map[string]int{},
		waitingForKey:       map[string]int{},
		waitingForRate:      map[string]int{},
		waitingInJobQueue:   map[string]int{},
		triggerSearchStarts: map[string]store.TriggerEntry{},
		recheckJobs:         map[string]bool{},
		searchStarts:        searchStarts{},
		hashedQueues:        map[string]string{},
		recheckKeys:         map[string]bool{},
		references:          map[ledgerKey]int{},
		answers:             newAnswers(),
	}
	if d.loading, err = r.Loading(); err != nil {
		return d, err
	}
	err = r.Sessions(func(node string, s *store.Session) (bool, error) {
		d.sessions[node] = newSession(s)
		return true, nil
	})
	if err != nil {
		return d, err
	}
	err = r.Active("", "", "", func(job, _ string, a *store.Active) (bool, error) {
		if a.PreviousSuccessUpTo != "" { // retention must keep the previous success of this execution
			d.references[ledgerKey{job, a.PreviousSuccessUpTo}]++
		}
		if s := d.sessions[a.Node]; s != nil && s.Incarnation == a.Incarnation {
			s.load++ // the node holds this attempt
		}
		return true, nil
	})
	if err != nil {
		return d, err
	}
	if err := d.readFollowers(r); err != nil {
		return d, err
	}
	return d, d.readQueues(r)
}

// readQueues rebuilds what is kept in memory about the queues: how many executions wait in each, and
// where it begins. The prefix of its name (w.Class) says what they wait for. It also has the next log
// entry check whether they can start.
func (d *derived) readQueues(r records) error {
	err := r.Waiting("", func(w store.WaitingEntry) (bool, error) {
		d.searchStarts.include(w)
		if strings.HasPrefix(w.Class, jobQueuePrefix) {
			d.waitingInJobQueue[w.Class]++
			d.recheckJobs[w.Job] = true
			return true, nil
		}
		if key, ok := strings.CutPrefix(w.Class, rateQueuePrefix); ok {
			d.waitingForRate[key]++
			d.recheckKeys[key] = true
			return true, nil
		}
		if key, ok := strings.CutPrefix(w.Class, keyQueuePrefix); ok {
			d.waitingForKey[key]++
			d.recheckKeys[key] = true
			return true, nil
		}
		d.waiting[w.Class]++ // it waits for a node with free capacity
		d.queued++
		return true, nil
	})
	if err != nil {
		return err
	}
	// A queue is named by what its executions ask of a node (their class), or by a hash if that is too
	// long. Then the class is read from the first execution.
	for queue := range d.waiting {
		if !store.IsLongQueue(queue) {
			continue
		}
		first := d.searchStarts[queue]
		x, err := r.Execution(first.Job, first.Exec)
		if err != nil {
			return err
		}
		if x == nil {
			return fmt.Errorf("queued execution %s:%s %w", first.Job, first.Exec, errNoRecord)
		}
		d.hashedQueues[queue] = x.Class
	}
	return nil
}

// session is a node as it last announced itself.
type session struct {
	*store.Session
	handlers map[string]bool
	load     int64 // attempts this incarnation holds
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
	return derived{waiting: maps.Clone(m.waiting), waitingForKey: maps.Clone(m.waitingForKey), waitingForRate: maps.Clone(m.waitingForRate), hashedQueues: maps.Clone(m.hashedQueues)}
}

// awaitedKeys lists the concurrency keys at which executions wait, sorted.
func (d *derived) awaitedKeys() []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(d.waitingForKey)), maps.Keys(d.waitingForRate))
	slices.Sort(keys)
	return slices.Compact(keys)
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
// each kind of node that they need. It sets Nobody if no node in sessions could run them. After an error,
// the counts are valid; only the time since when they wait may be missing.
func (m *Machine) Backlog(sessions map[string]*store.Session) (out []Backlog, err error) {
	counts := m.queues()
	var queues []string // for each element of out, the queue that gives its Since
	for _, key := range counts.awaitedKeys() {
		out = append(out, Backlog{Key: key, Count: counts.waitingForKey[key] + counts.waitingForRate[key]})
		if counts.waitingForKey[key] > 0 {
			queues = append(queues, keyQueue(key))
		} else {
			queues = append(queues, rateQueue(key))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts.waiting)) {
		needs := counts.nodeNeedsOfQueue(name)
		b := Backlog{Node: needs.node, Count: counts.waiting[name], Nobody: true}
		if !needs.webhook {
			b.Handler = needs.handler
		}
		for _, l := range needs.labels {
			b.Labels = append(b.Labels, &store.Label{Key: l.key, Value: l.value})
		}
		for node, sess := range sessions {
			if sess.Capacity > 0 && !sess.Expired && newSession(sess).canRun(node, needs) {
				b.Nobody = false
			}
		}
		out = append(out, b)
		queues = append(queues, name)
	}
	return out, m.st.View(func(r *store.Reader) error { return setWaitingSince(r, queues, out) })
}

// setWaitingSince adds to each Backlog when its first execution could have started.
func setWaitingSince(r *store.Reader, queues []string, out []Backlog) error {
	for i, queue := range queues {
		var head *store.WaitingEntry
		err := r.Waiting(queue, func(w store.WaitingEntry) (bool, error) {
			head = &w
			return false, nil
		})
		if err != nil {
			return err
		}
		if head == nil {
			continue // it has just left the queue
		}
		x, err := r.Execution(head.Job, head.Exec)
		if err != nil {
			return err
		}
		out[i].Since = x.GetReadyAt()
	}
	return nil
}
