package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// Load returns how many attempts are assigned to an incarnation of a node.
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
	return derived{waiting: maps.Clone(m.waiting), waitingForKey: maps.Clone(m.waitingForKey), waitingForRate: maps.Clone(m.waitingForRate), longQueues: maps.Clone(m.longQueues)}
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

// Backlog lists the queued executions, given the sessions of the nodes: first by concurrency
// key, then by what a node needs to run them. After an error, only Since is missing.
func (m *Machine) Backlog(sessions map[string]*store.Session) (out []Backlog, err error) {
	now := m.queues()
	var queues []string
	for _, key := range now.awaitedKeys() {
		out = append(out, Backlog{Key: key, Count: now.waitingForKey[key] + now.waitingForRate[key]})
		if now.waitingForKey[key] > 0 {
			queues = append(queues, keyQueue(key))
		} else {
			queues = append(queues, rateQueue(key))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(now.waiting)) {
		c := now.classOfQueue(name)
		b := Backlog{Node: c.node, Count: now.waiting[name], Nobody: true}
		if !c.webhook {
			b.Handler = c.handler
		}
		for _, l := range c.labels {
			b.Labels = append(b.Labels, &store.Label{Key: l.key, Value: l.value})
		}
		for node, sess := range sessions {
			if sess.Capacity > 0 && !sess.Expired && newSession(sess).canRun(node, c) {
				b.Nobody = false
			}
		}
		out = append(out, b)
		queues = append(queues, name)
	}
	return out, m.st.View(func(r *store.Reader) error { return since(r, queues, out) })
}

// since adds to each Backlog when its first execution could have started.
func since(r *store.Reader, queues []string, out []Backlog) error {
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
