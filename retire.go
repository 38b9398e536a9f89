package chronos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/commit/roster"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/ledger"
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
	kept := map[string]bool{} // the state machine does not remove these
	var failed []error
	id := func(i int) string { return d.obsolete[i].id }
	err := d.CommitEach(ctx, commit.Changes{
		Count: len(d.obsolete), Job: id,
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			if old.Job == nil || old.Job.Version != d.obsolete[i].version {
				return nil, nil // somebody has removed it, or declared it again
			}
			if old.State.Paused || old.State.PausedGroups > 0 || old.State.GroupSchedules > 0 {
				kept[id(i)] = true
			}
			if kept[id(i)] || store.Unfinished(old.State) > 0 {
				d.s.watchRetiring(id(i)) // it may get stuck, so check on it in the background
			}
			if raftfsm.Retired(old.Job.Definition) { // by an earlier call or try
				return nil, nil
			}
			d.removed[id(i)] = false // planned; true once it is committed
			return d.retire(id(i), old), nil
		},
		Done: func(i int, o commit.Outcome) error {
			if o.Err != nil {
				failed = append(failed, fmt.Errorf("job %q: %w", id(i), o.Err))
			} else if _, planned := d.removed[id(i)]; planned {
				d.removed[id(i)] = true
			}
			return nil
		},
	})
	if err = errors.Join(err, errors.Join(failed...)); err != nil {
		return err
	}
	return d.removeKept(ctx, slices.Sorted(maps.Keys(kept)))
}

// removeKept removes the retired jobs that only a pause has kept, and reports the others as
// stuck. It ignores the result for each job: watchAllRetiring tries again.
func (d *declaration) removeKept(ctx context.Context, jobs []string) error {
	err := d.CommitEach(ctx, commit.Changes{
		Count: len(jobs), Job: func(i int) string { return jobs[i] },
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) {
			if !raftfsm.Retired(old.Job.GetDefinition()) || store.Unfinished(old.State)+old.State.GroupSchedules > 0 {
				return nil, nil
			}
			return d.s.removalCommand(jobs[i], old.Job.Version, old), nil
		},
		Done: func(int, commit.Outcome) error { return nil },
	})
	for i := 0; i < len(jobs) && err == nil; i++ {
		d.s.checkRetiring(ctx, jobs[i])
	}
	return err
}

// removalCommand makes the command that deletes a version of a retired job, so that a redrive can bring
// it back.
func (s *Scheduler) removalCommand(id string, version uint64, old planner.StoredJob) *raftfsm.Command {
	cmd := s.deleteCommand(id, DeleteOptions{Version: version}, old)
	cmd.Actor = "chronos"
	cmd.GetDelete().Retired = true
	return cmd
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
	jobs map[string]bool // whether each was stuck at its last check; nil: nobody watches
}

// watchRetiring adds a job that is no longer declared to those that a background goroutine checks, and
// starts that goroutine if none runs. Such a job is normally removed after its last execution. It gets
// stuck if it is paused, if its groups have schedules, or if the program lacks its handler.
func (s *Scheduler) watchRetiring(job string) {
	watched := &s.retiring
	watched.mu.Lock()
	defer watched.mu.Unlock()
	if watched.jobs == nil { // no goroutine runs
		watched.jobs = map[string]bool{}
		s.background.Go(s.watchAllRetiring)
	}
	if _, known := watched.jobs[job]; !known {
		watched.jobs[job] = false
	}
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
			s.checkRetiring(context.Background(), job)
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

func (l *retiring) listStuck() (stuck []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for job, isStuck := range l.jobs {
		if isStuck {
			stuck = append(stuck, job)
		}
	}
	return stuck
}

// setStuck notes whether a watched job is stuck, and reports whether it has just become so.
func (l *retiring) setStuck(job string, stuck bool) (isNew bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, watched := l.jobs[job]
	if watched {
		l.jobs[job] = stuck
	}
	return watched && stuck && !was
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

// checkRetiring removes a watched job if it can, and notes what has become of it.
func (s *Scheduler) checkRetiring(ctx context.Context, id string) {
	job, err := s.readRetired(id)
	if err == nil && job.removable {
		job.gone, err = s.removeRetired(ctx, id, job)
	}
	switch {
	case err != nil && !s.closed():
		s.log.Debug("chronos: a job that is no longer declared could not be removed yet", "job", id, "error", err)
	case job.gone:
		s.retiring.forgetJob(id)
	case s.retiring.setStuck(id, job.stuck != ""):
		s.log.Warn("chronos: a job that is no longer declared cannot finish", "job", id, "reason", job.stuck,
			"advice", "finish or drop its work, as reason says")
	}
}

// retiredJob says what keeps a job that is no longer declared from being removed after its last execution.
type retiredJob struct {
	planner.StoredJob
	gone      bool   // it is removed, or declared again
	removable bool   // nothing is left for which it has to stay
	stuck     string // why a person has to act; "" if nobody has to
}

// readRetired reads a retired job, and decides whether it can be removed or is stuck. If the job or one of its
// groups is paused, the job stays as long as it has unfinished executions.
func (s *Scheduler) readRetired(id string) (job retiredJob, err error) {
	lacksOnlyHandler := false
	err = s.view(func(r *store.Reader) (err error) {
		if job.StoredJob, err = planner.ReadStoredJob(r, id); err != nil {
			return err
		}
		job.gone = !raftfsm.Retired(job.Job.GetDefinition())
		if job.gone {
			return nil
		}
		st := job.State
		unfinished := store.Unfinished(st)
		if st.GroupSchedules > 0 {
			job.stuck = fmt.Sprintf("it is no longer declared, so the schedules of %d groups do not run; declare it again, move them to another job, or drop them with DeleteOptions.DropTriggers", st.GroupSchedules)
			return nil
		}
		if st.Paused {
			job.removable = unfinished == 0
			if unfinished > 0 && st.PauseUntil == 0 {
				job.stuck = fmt.Sprintf("it is no longer declared, and is paused with %d unfinished executions; call Resume to run them, or DeleteWith to drop them", unfinished)
			}
			return nil
		}
		if st.PausedGroups > 0 {
			job.removable = unfinished == 0
			if !job.removable {
				job.stuck = fmt.Sprintf("it is no longer declared, and has %d paused groups and %d unfinished executions; call ResumeGroup to run them, or DeleteWith to drop them", st.PausedGroups, unfinished)
			}
			return nil
		}
		if runnable, err := s.someNodeMayRun(r, job.Job.Definition); runnable || err != nil {
			return err
		}
		hasWork, err := hasWorkToKeep(r, id, job.StoredJob, s.isOfCode(job.Job.Definition))
		if err != nil {
			return err
		}
		if hasWork {
			job.stuck = fmt.Sprintf("it is no longer declared, and no node can run its %d unfinished executions; deploy a node that can, or call DeleteWith to drop them", unfinished)
		}
		lacksOnlyHandler = !hasWork
		return nil
	})
	if lacksOnlyHandler {
		mayReturn, err := s.handlerMayReturn(id)
		job.removable = !mayReturn
		return job, err
	}
	return job, err
}

// someNodeMayRun reports whether a node can run a job, or may still be registering its handlers.
func (s *Scheduler) someNodeMayRun(r *store.Reader, def *store.Definition) (found bool, err error) {
	err = r.Sessions(func(_ string, node *store.Session) (bool, error) {
		mayStillRegister := s.now().Sub(time.Unix(0, node.At)) < registrationGrace
		found = canRun(node, def) || mayStillRegister
		return !found, nil
	})
	return found, err
}

// handlerMayReturn reports whether a node is down that lists no handlers, but may have that of a job. A start that ends
// before Run leaves such a session. So does a member that only enqueues, which must not keep the job. Unless the node is known
// to have had the job, only work that nothing replaces waits for it.
func (s *Scheduler) handlerMayReturn(id string) (found bool, err error) {
	sessions, err := s.agent.ReadSessions()
	maps.DeleteFunc(sessions, func(_ string, node *store.Session) bool { return !node.Expired || len(node.Handlers) > 0 })
	if err != nil || len(sessions) == 0 {
		return false, err
	}
	isDown := func(node string) bool { return sessions[node] != nil }
	rosters, err := s.rollout.readRosters()
	if found = slices.ContainsFunc(rosters.RanWith(roster.NewEntry(id, nil)), isDown); found || err != nil {
		return found, err
	}
	err = s.view(func(r *store.Reader) error { // the jobs of Declare are in no roster
		err := r.Active(id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
			x, err := r.Execution(id, exec)
			found = isIrreplaceable(x)
			return !found, err
		})
		if found || err != nil {
			return err
		}
		read := 0
		return r.ExecutionsReverse(id, "", func(_ string, x *store.Execution) (bool, error) {
			found = slices.ContainsFunc(x.History, func(a *store.Attempt) bool { return isDown(a.Node) })
			read++
			return !found && read < ledger.PageSize, nil
		})
	})
	return found, err
}

// hasWorkToKeep reports whether a retired job has executions that must wait for a node with their handler: those
// that were triggered for a set time, are queued, have a group, or sleep or have just woken up. A job of the code may only be
// rolled back, so it also keeps all work that no later run would do.
func hasWorkToKeep(r *store.Reader, id string, job planner.StoredJob, isOfCode bool) (found bool, err error) {
	state := job.State
	if state.WaitingTriggers > 0 || state.Queued > 0 || state.ActiveGrouped > 0 {
		return true, nil
	}
	if store.Unfinished(state) == 0 {
		return false, nil
	}
	// A trigger whose time has come is among the job's active executions, and so is the first item of a queue.
	err = r.Active(id, "", "", func(_, exec string, _ *store.Active) (bool, error) {
		x, err := r.Execution(id, exec)
		found = x != nil && (x.TriggerTime != 0 || store.WokenFrom(x) != 0 || isItemOfQueue(job.Job.Definition, x))
		found = found || (isOfCode && isIrreplaceable(x))
		return !found, err
	})
	return found, err
}

// isIrreplaceable reports whether no other execution of its job does the work of x, which may be nil.
func isIrreplaceable(x *store.Execution) bool {
	return x.GetHasPayload() || x.GetKey() != "" || x.GetObligation() == store.Obligation_OBLIGATION_OWED
}

// isItemOfQueue reports whether an execution has its own payload, and waits for its turn if its job is busy.
func isItemOfQueue(def *store.Definition, x *store.Execution) bool {
	policy := def.Overlap
	switch {
	case x.HasOverlap:
		policy = x.Overlap
	case def.HasTriggerOverlap:
		policy = def.TriggerOverlap
	}
	return x.HasPayload && (x.WaitsForTurn || policy == store.Overlap_OVERLAP_QUEUE)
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

// removeRetired deletes a retired job, and reports whether it did. It is not an error if another node has
// deleted or changed the job first.
func (s *Scheduler) removeRetired(ctx context.Context, id string, job retiredJob) (bool, error) {
	c := s.commits.Call("chronos")
	err := c.DeleteInSteps(ctx, id, func(old planner.StoredJob) (*raftfsm.Command, error) {
		return s.removalCommand(id, job.Job.Version, old), nil
	})
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) {
		return false, nil
	}
	if err == nil && store.Unfinished(job.State) > 0 {
		s.log.Warn("chronos: no node has the handler of a job that is no longer declared; canceled its executions", "job", id, "handler", job.Job.Definition.Handler,
			"advice", "to run them, bring the job back with Func or Define, or register its handler with Handle, and redrive those that are not past Job.Expires")
	}
	return err == nil, err
}

// watchIfRetired watches a job that has got another execution, in case it is retired.
func (s *Scheduler) watchIfRetired(id string) {
	if errors.Is(s.refuseRetired(id), ErrConflict) {
		s.watchRetiring(id)
	}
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
		return errs.Translate(err)
	}
	return fmt.Errorf("%w: job %q is no longer declared by %q, and is removed when its executions have ended; declare it again to run it", ErrConflict, id, ownerOf(job.Definition))
}
