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
	// settledAfter is how long a node must have reported the same handlers before an execution is
	// canceled for lack of one. A program that starts registers its handlers one by one.
	settledAfter = time.Minute
)

// retiring are jobs that are no longer declared, and that had executions.
type retiring struct {
	mu   sync.Mutex
	jobs map[string]bool // nil: nobody watches
}

// watchRetiring hands a retired job to the goroutine that helps to remove it, and starts that
// goroutine if none runs. A job needs this help if it is paused, or if its executions wait for a
// handler that the program no longer has.
func (d *Declarer) watchRetiring(job string) {
	l := &d.retiring
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.jobs == nil {
		l.jobs = map[string]bool{}
		d.Go(d.watchAllRetiring)
	}
	l.jobs[job] = true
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
				d.retiring.forget(job)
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

func (l *retiring) forget(job string) {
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

// finishRetiring removes what keeps a retired job: it resumes a paused one, and deletes one whose
// executions no node can run. It reports whether the watch can end, because the job was removed or
// is declared again.
func (d *Declarer) finishRetiring(id string) (removed bool, err error) {
	var old planner.StoredJob
	nodes, timed := map[string]*store.Session{}, false
	err = d.View(func(r *store.Reader) (err error) {
		if old, err = planner.ReadStoredJob(r, id); err != nil {
			return err
		}
		if timed, err = hasTimedTriggers(r, id, old.State); err != nil {
			return err
		}
		return r.Sessions(func(node string, sess *store.Session) (bool, error) {
			nodes[node] = sess
			return true, nil
		})
	})
	if err != nil || !raftfsm.Retired(old.Job.GetDefinition()) {
		return err == nil, err
	}
	if cmd := raftfsm.Unpause(id, old.Job, old.State, d.Now().UnixNano()); cmd != nil {
		_, err := d.Propose(context.Background(), []*raftfsm.Command{cmd})
		return false, err
	}
	if timed { // a trigger for a set time keeps the job, even if no node has the handler now
		return false, nil
	}
	return d.deleteIfNoNodeCanRun(id, old.Job, nodes)
}

// deleteIfNoNodeCanRun deletes a retired job with its executions if none of the nodes can run them.
// It does nothing while a node may still be registering its handlers.
func (d *Declarer) deleteIfNoNodeCanRun(id string, job *store.Job, nodes map[string]*store.Session) (removed bool, err error) {
	def := job.Definition
	for _, node := range nodes {
		mayStillRegister := d.Now().Sub(time.Unix(0, node.At)) < settledAfter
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

// hasTimedTriggers reports whether a job has triggers with a time of their own that have not ended.
func hasTimedTriggers(r *store.Reader, id string, st *store.Schedule) (found bool, err error) {
	if st.WaitingTriggers > 0 || st.Queued > 0 {
		return true, nil
	}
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
