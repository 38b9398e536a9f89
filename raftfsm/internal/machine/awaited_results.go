package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// NothingWaitsFor reports whether all commands report successes of current attempts, and nothing in the state waits
// for these attempts. Committing the commands a moment later then delays no other execution, as long as no other
// command overtakes them. It reports false if the state cannot be read.
func (m *Machine) NothingWaitsFor(cmds []*command.Command) bool {
	awaited := false
	err := m.st.View(func(r *store.Reader) (err error) {
		for _, c := range cmds {
			awaited, err = m.isAwaited(r, c.GetFinish(), c.Now)
			if awaited || err != nil {
				return err
			}
		}
		return nil
	})
	return !awaited && err == nil
}

// isAwaited reports whether another execution may wait for the result c. In doubt, and if c is nil, it reports true.
func (m *Machine) isAwaited(r *store.Reader, c *command.Finish, now int64) (bool, error) {
	if c.GetStatus() != store.Status_STATUS_SUCCEEDED { // its retry may be due at once
		return true, nil
	}
	x, err := r.Execution(c.Job, c.Execution)
	if err != nil || !isCurrentAttempt(x, c.Token) || x.Watcher != 0 {
		return true, err
	}
	job := &jobState{id: c.Job}
	job.record, err = r.Job(c.Job)
	if err != nil || job.deletedSince(x) {
		return true, err
	}
	job.state, err = r.Schedule(c.Job)
	if err != nil || job.waitsForAnyEnd(now) {
		return true, err
	}
	inLine := len(job.state.Buffer) > 0 || job.state.Queued > 0
	if isGrouped(x) {
		g, err := r.Group(groupOf(job, x))
		if err != nil {
			return true, err
		}
		inLine = g.GetInLine()+g.GetRetries() > 0
	}
	return inLine || m.otherJobsMayWaitFor(job, x), nil
}

// waitsForAnyEnd reports whether the job's next start may be waiting for any of its attempts to end. That includes a
// job that is due soon, because the planner commits a run ahead of its time only if the job is idle.
func (job *jobState) waitsForAnyEnd(now int64) bool {
	def := job.definition()
	st := job.state
	isDueSoon := st.NextDue != 0 && st.NextDue < now+aheadMax
	exceedsParallel := def.Parallel > 0 && st.Active+st.ActiveGrouped > uint64(def.Parallel)
	return def.FixedDelay > 0 || isDueSoon || exceedsParallel
}

// otherJobsMayWaitFor reports whether x takes the last of its node's capacity, has a slot that others wait for, or has
// a follower. A node that stops has no capacity.
func (m *Machine) otherJobsMayWaitFor(job *jobState, x *store.Execution) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	sess := m.sessions[x.Node]
	if sess == nil || !sess.hasCapacity() || m.limitingNodes[job.id] > 0 || m.hasWaiters(keyOfSlot(x)) {
		return true
	}
	if m.standbys[jobOnNode{job.id, x.Node}] > 0 {
		return true
	}
	if len(m.followers.lists[jobOrLabel{job: job.id}]) > 0 {
		return true
	}
	return slices.ContainsFunc(job.definition().Labels, func(l *store.Label) bool {
		return len(m.followers.lists[jobOrLabel{label: l.Key, value: l.Value}]) > 0
	})
}
