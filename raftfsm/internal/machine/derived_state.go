package machine

import (
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// derived is the part of the state that is kept in memory, because Apply needs it often.
// All of it can be read from the store.
type derived struct {
	sessions       map[string]*session
	waiting        map[string]int                // executions that wait for capacity, by queue
	queued         int                           // sum of waiting
	waitingForKey  map[string]int                // executions that wait for a slot, by concurrency key
	waitingForRate map[string]int                // executions that have one, and wait for the key's rate
	waitingForTurn map[string]int                // executions in the queues of their jobs, by queue
	laterFronts    map[string]store.TriggerEntry // where the waiting triggers of a job begin, as far as known
	nextTurns      map[string]bool               // jobs whose queues startQueued has to look at
	fronts         fronts                        // of the queues for capacity and for slots
	longQueues     map[string]string             // classes of the queues that are named by a hash
	recheck        map[string]bool               // concurrency keys whose queues startQueued has to look at
	references     map[ledgerKey]int             // unfinished executions that refer to a previous success
	answers        answers
	loading        *store.Loading // nil unless a restore is under way
	followers      followerIndex
	firstEnd       uint64 // sequence number of the first end in the store, 0 if there is none
}

// records reads a store, or a store as a transaction sees it.
type records interface {
	Loading() (*store.Loading, error)
	Sessions(fn func(node string, s *store.Session) (bool, error)) error
	Active(job, afterJob, afterExec string, fn func(job, exec string, a *store.Active) (bool, error)) error
	Waiting(queue string, fn func(store.WaitingEntry) (bool, error)) error
	Execution(job, exec string) (*store.Execution, error)
	Followers(fn func(job string, since uint64, f *store.Follower) (bool, error)) error
	Ends(from uint64, fn func(*store.End) (bool, error)) error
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
		sessions:       map[string]*session{},
		waiting:        map[string]int{},
		waitingForKey:  map[string]int{},
		waitingForRate: map[string]int{},
		waitingForTurn: map[string]int{},
		laterFronts:    map[string]store.TriggerEntry{},
		nextTurns:      map[string]bool{},
		fronts:         fronts{},
		longQueues:     map[string]string{},
		recheck:        map[string]bool{},
		references:     map[ledgerKey]int{},
		answers:        newAnswers(),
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
		if a.Previous != "" {
			d.references[ledgerKey{job, a.Previous}]++
		}
		if s := d.sessions[a.Node]; s != nil && s.Incarnation == a.Incarnation {
			s.load++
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

// readQueues counts the queued executions.
func (d *derived) readQueues(r records) error {
	err := r.Waiting("", func(w store.WaitingEntry) (bool, error) {
		d.fronts.join(w)
		if strings.HasPrefix(w.Class, turnQueuePrefix) {
			d.waitingForTurn[w.Class]++
			d.nextTurns[w.Job] = true
			return true, nil
		}
		if key, ok := strings.CutPrefix(w.Class, rateQueuePrefix); ok {
			d.waitingForRate[key]++
			d.recheck[key] = true
			return true, nil
		}
		if key, ok := strings.CutPrefix(w.Class, keyQueuePrefix); ok {
			d.waitingForKey[key]++
			d.recheck[key] = true
			return true, nil
		}
		d.waiting[w.Class]++
		d.queued++
		return true, nil
	})
	if err != nil {
		return err
	}
	for queue := range d.waiting {
		if !store.IsLongQueue(queue) {
			continue
		}
		first := d.fronts[queue]
		x, err := r.Execution(first.Job, first.Exec)
		if err != nil {
			return err
		}
		if x == nil {
			return fmt.Errorf("queued execution %s:%s %w", first.Job, first.Exec, errNoRecord)
		}
		d.longQueues[queue] = x.Class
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
