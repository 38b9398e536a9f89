package chronos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// retireObsolete retires the jobs that are no longer declared: they start nothing new, and are
// removed when their last execution has ended. A job that was changed meanwhile stays.
func (d *declaration) retireObsolete(ctx context.Context) error {
	if d.removed == nil {
		d.removed = make(map[string]bool, len(d.obsolete))
	}
	anyPaused := false
	var failed []error
	id := func(i int) string { return d.obsolete[i].id }
	err := d.commitEach(ctx, changes{
		count: len(d.obsolete), job: id,
		command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			if old.Job == nil || old.Job.Version != d.obsolete[i].version {
				return nil, nil // somebody has removed it, or declared it again
			}
			anyPaused = anyPaused || old.State.Paused
			if old.State.Paused || store.Unfinished(old.State) > 0 {
				d.s.watchRetiring(id(i)) // it may get stuck, so check on it in the background
			}
			if raftfsm.Retired(old.Job.Definition) { // by an earlier call or try
				return nil, nil
			}
			d.removed[id(i)] = false // planned; true once it is committed
			return d.retire(id(i), old), nil
		},
		done: func(i int, o outcome) error {
			if o.err != nil {
				failed = append(failed, fmt.Errorf("job %q: %w", id(i), o.err))
			} else if _, planned := d.removed[id(i)]; planned {
				d.removed[id(i)] = true
			}
			return nil
		},
	})
	if err = errors.Join(err, errors.Join(failed...)); err != nil || !anyPaused {
		return err
	}
	return d.resumeRetired(ctx) // a paused job would never be removed
}

// resumeRetired resumes the retired jobs that are paused, because a paused job is never removed. It
// ignores the result for each job: watchAllRetiring tries again.
func (d *declaration) resumeRetired(ctx context.Context) error {
	id := func(i int) string { return d.obsolete[i].id }
	return d.commitEach(ctx, changes{
		count: len(d.obsolete), job: id,
		command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			return raftfsm.Unpause(id(i), old.Job, old.State, d.s.now().UnixNano()), nil
		},
		done: func(int, outcome) error { return nil },
	})
}

// retire returns the command that retires a job which is no longer declared: it starts nothing new, and is
// removed when its executions have ended.
func (d *declaration) retire(id string, stored planner.StoredJob) *raftfsm.Command {
	now := d.s.now()
	put := &raftfsm.Put{
		Job: id, Definition: raftfsm.Retire(stored.Job.Definition),
		// The command is rejected as stale if these three values have changed since they were read.
		BaseVersion: stored.Job.Version, BaseDue: stored.Due(), BaseWithdrawn: stored.State.Withdrawn,
		// Due times that have passed without an execution still get a record in the history.
		Overdue: d.s.dueTimes.UnrecordedUpTo(id, stored, now, store.Reason_REASON_DELETED),
	}
	note := fmt.Sprintf("%s no longer declares it", d.owner)
	return &raftfsm.Command{Now: now.UnixNano(), Note: note, Body: &raftfsm.Command_Put{Put: put}}
}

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
func (s *Scheduler) watchRetiring(job string) {
	watched := &s.retiring
	watched.mu.Lock()
	defer watched.mu.Unlock()
	if watched.jobs == nil { // no goroutine runs
		watched.jobs = map[string]bool{}
		s.background.Go(s.watchAllRetiring)
	}
	watched.jobs[job] = true
}

// watchAllRetiring removes retired jobs that the state machine cannot remove by itself, because
// they are paused, or because no node can run what is left of them. It looks every retiringEvery,
// until none is left.
func (s *Scheduler) watchAllRetiring() {
	for {
		select {
		case <-time.After(retiringEvery):
		case <-s.node.Stopped():
			return
		}
		for _, job := range s.retiring.list() {
			removed, err := s.finishRetiring(job)
			if err != nil && !s.closed() {
				s.log.Debug("chronos: a job that is no longer declared could not be removed yet", "job", job, "error", err)
			}
			if removed {
				s.retiring.forgetJob(job)
			}
		}
		if s.retiring.stopIfEmpty() {
			return
		}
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
func (s *Scheduler) finishRetiring(id string) (done bool, err error) {
	var stored planner.StoredJob
	nodes, hasTriggers := map[string]*store.Session{}, false
	err = s.view(func(r *store.Reader) (err error) {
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
	if stored.State.Paused {
		_, err := (&call{s: s}).commit(context.Background(), change{job: id, command: func(old planner.StoredJob) (*raftfsm.Command, error) {
			return raftfsm.Unpause(id, old.Job, old.State, s.now().UnixNano()), nil
		}})
		return false, err
	}
	if hasTriggers { // a trigger for a set time keeps the job, even if no node has the handler now
		return false, nil
	}
	return s.deleteIfNoNodeCanRun(id, stored.Job, nodes)
}

// deleteIfNoNodeCanRun deletes a job that is no longer declared, if none of the nodes can run its
// remaining executions. It does nothing while a node may still be registering its handlers.
func (s *Scheduler) deleteIfNoNodeCanRun(id string, job *store.Job, nodes map[string]*store.Session) (removed bool, err error) {
	def := job.Definition
	for _, node := range nodes {
		mayStillRegister := s.now().Sub(time.Unix(0, node.At)) < registrationGrace
		if mayStillRegister || canRun(node, def) {
			return false, nil
		}
	}
	removed, err = s.deleteAtVersion(id, job.Version)
	if removed {
		s.log.Warn("chronos: no node has the handler of a job that is no longer declared; canceled its executions", "job", id, "handler", def.Handler)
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

// deleteAtVersion deletes a retired job, and reports whether it did. It is not an error if
// another node has deleted or changed the job first.
func (s *Scheduler) deleteAtVersion(job string, version uint64) (bool, error) {
	err := s.delete(WithActor(context.Background(), "chronos"), job, DeleteOptions{Version: version})
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) {
		return false, nil
	}
	return err == nil, err
}

// refuseRetired refuses to run a job that is no longer declared and only waits for its
// executions to end.
func (s *Scheduler) refuseRetired(id string) error {
	var job *store.Job
	err := s.node.Store().View(func(r *store.Reader) error {
		st, err := r.Schedule(id)
		if err != nil || !st.GetExhausted() { // with due times left it is not retired: skip the job's large record
			return err
		}
		job, err = r.Job(id)
		return err
	})
	if err != nil || !raftfsm.Retired(job.GetDefinition()) {
		return translate(err)
	}
	return fmt.Errorf("%w: job %q is no longer declared by %q, and is removed when its executions have ended; declare it again to run it", ErrConflict, id, ownerOf(job.Definition))
}
