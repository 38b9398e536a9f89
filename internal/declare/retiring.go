package declare

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// retiringEvery is how often retired jobs are looked at.
	retiringEvery = time.Minute
	// registrationGrace is how long a node must have reported the same handlers before an execution is
	// canceled for lack of one. A program that starts registers its handlers one by one.
	registrationGrace = time.Minute
)

// retiring are jobs that are no longer declared, and that had executions.
type retiring struct {
	mu   sync.Mutex
	jobs map[string]bool // nil: nobody watches
}

// watchRetiring adds a job that is no longer declared to those that a background goroutine checks, and
// starts that goroutine if none runs. Such a job is normally removed after its last execution. It gets
// stuck if it is paused, or if the program no longer has its handler.
func (d *Declarer) watchRetiring(job string) {
	watched := &d.retiring
	watched.mu.Lock()
	defer watched.mu.Unlock()
	if watched.jobs == nil { // no goroutine runs
		watched.jobs = map[string]bool{}
		d.Go(d.watchAllRetiring)
	}
	watched.jobs[job] = true
}

// watchAllRetiring removes retired jobs that the state machine cannot remove by itself, because
// they are paused, or because no node can run what is left of them. It looks every retiringEvery,
// until none is left.
func (d *Declarer) watchAllRetiring() {
	for {
		select {
		case <-time.After(retiringEvery):
		case <-d.Stopped():
			return
		}
		for _, job := range d.retiring.list() {
			removed, err := d.finishRetiring(job)
			if err != nil && !d.stopped() {
				d.Logger.Debug("chronos: a job that is no longer declared could not be removed yet", "job", job, "error", err)
			}
			if removed {
				d.retiring.forgetJob(job)
			}
		}
		if d.retiring.stopIfEmpty() {
			return
		}
	}
}

func (d *Declarer) stopped() bool {
	select {
	case <-d.Stopped():
		return true
	default:
		return false
	}
}

func (l *retiring) list() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.jobs))
}

func (l *retiring) forgetJob(job string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.jobs, job)
}

// stopIfEmpty reports whether no retired job is left to watch. The watching goroutine must then
// return: a nil map tells watchRetiring to start a new one.
func (l *retiring) stopIfEmpty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.jobs) > 0 {
		return false
	}
	l.jobs = nil
	return true
}

// finishRetiring unblocks the removal of a retired job, one that is no longer declared and is removed
// after its last execution. It resumes the job if it is paused, and deletes it if no node can run its
// executions. done is true if the job is gone or is declared again.
func (d *Declarer) finishRetiring(id string) (done bool, err error) {
	var stored planner.StoredJob
	nodes, hasTriggers := map[string]*store.Session{}, false
	err = d.View(func(r *store.Reader) (err error) {
		if stored, err = planner.ReadStoredJob(r, id); err != nil {
			return err
		}
		if hasTriggers, err = hasTimedTriggers(r, id, stored.State); err != nil {
			return err
		}
		return r.Sessions(func(node string, sess *store.Session) (bool, error) {
			nodes[node] = sess
			return true, nil
		})
	})
	if err != nil || !raftfsm.Retired(stored.Job.GetDefinition()) {
		return err == nil, err
	}
	if cmd := raftfsm.Unpause(id, stored.Job, stored.State, d.Now().UnixNano()); cmd != nil { // it is paused
		_, err := d.Propose(context.Background(), []*raftfsm.Command{cmd})
		return false, err
	}
	if hasTriggers { // a trigger for a set time keeps the job, even if no node has the handler now
		return false, nil
	}
	return d.deleteIfNoNodeCanRun(id, stored.Job, nodes)
}

// deleteIfNoNodeCanRun deletes a job that is no longer declared, if none of the nodes can run its
// remaining executions. It does nothing while a node may still be registering its handlers.
func (d *Declarer) deleteIfNoNodeCanRun(id string, job *store.Job, nodes map[string]*store.Session) (removed bool, err error) {
	def := job.Definition
	for _, node := range nodes {
		mayStillRegister := d.Now().Sub(time.Unix(0, node.At)) < registrationGrace
		if mayStillRegister || canRun(node, def) {
			return false, nil
		}
	}
	removed, err = d.Delete(id, job.Version)
	if removed {
		d.Logger.Warn("chronos: no node has the handler of a job that is no longer declared; canceled its executions", "job", id, "handler", def.Handler)
	}
	return removed, err
}

// hasTimedTriggers reports whether a job has unfinished executions that were triggered for a set time,
// such as "tomorrow at 9". Executions that wait in the job's queue count as well.
func hasTimedTriggers(r *store.Reader, id string, state *store.Schedule) (found bool, err error) {
	if state.WaitingTriggers > 0 || state.Queued > 0 {
		return true, nil
	}
	// A trigger whose time has come is among the job's active executions. Scan them from the start.
	err = r.Active(id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		x, err := r.Execution(id, exec)
		found = x.GetTriggerTime() != 0
		return !found, err
	})
	return found, err
}

// canRun reports whether a node has a job's handler, and the labels that the job asks for. A node
// that is down counts, too, because it may come back unchanged.
func canRun(node *store.Session, def *store.Definition) bool {
	for _, want := range def.NodeLabels {
		if !slices.ContainsFunc(node.Labels, func(l *store.Label) bool { return l.Key == want.Key && l.Value == want.Value }) {
			return false
		}
	}
	return def.Webhook != nil || slices.Contains(node.Handlers, def.Handler)
}
