package overdue

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// watchedJob is a job that has to succeed in time.
type watchedJob struct {
	id             string
	version        uint64
	deadline       int64 // by when it has to succeed; 0: it does not have to at the moment
	reported       int64 // the missed deadline that listeners know of
	reportedBefore int64 // the one that an earlier process has reported
	logged         int64 // the missed deadline that is in the log; 0: the log does not call the job overdue
	queued         bool  // in Monitor.unreported
	index          int   // in Monitor.queue, -1 outside
}

const (
	pageSize  = 1_000            // jobs that are read at a time
	pagePause = time.Millisecond // between two pages, to let due jobs start
	// overdueShown is how many jobs NodeStatus names.
	overdueShown = 100
)

func hasLimit(rec *store.Job) bool {
	return rec != nil && !rec.Deleted && rec.Definition.GetSucceedWithin() > 0
}

// check reads a job's deadline and updates whether the job is overdue. It reads without the lock, so Observe
// may see the job change meanwhile. The job is then queued to be read again.
func (m *Monitor) check(job string) error {
	m.mu.Lock()
	m.reading, m.changedDuringRead = job, false
	m.mu.Unlock()
	var rec *store.Job
	var st *store.Schedule
	err := m.cfg.View(func(r *store.Reader) (err error) {
		if rec, err = r.Job(job); err == nil && hasLimit(rec) {
			st, err = m.scheduleIgnoringFutureSuccess(r, job)
		}
		return err
	})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reading = ""
	if err != nil {
		return err
	}
	if m.changedDuringRead {
		m.changed[job] = true
		return nil
	}
	if w := m.update(job, rec, st); w != nil {
		m.setOverdue(w, m.isOverdue(w))
		m.logOverdue(w)
	}
	return nil
}

// isOverdue reports whether a job has missed its deadline, and this node can be sure of that.
func (m *Monitor) isOverdue(w *watchedJob) bool {
	if missed := w.deadline != 0 && w.deadline < m.cfg.Now().UnixNano(); !missed {
		return false
	}
	if !w.isReported() && !m.clock.settled() {
		return false // the clock has just jumped ahead, so the job gets time to run
	}
	return m.isCurrent()
}

// setOverdue notes whether a job is overdue. Each missed deadline is queued once for the listeners.
func (m *Monitor) setOverdue(w *watchedJob, overdue bool) {
	if !overdue {
		delete(m.overdue, w.id)
		return
	}
	m.overdue[w.id] = true
	m.queue.Remove(w.index) // it has no deadline to wait for until it succeeds or is changed
	if !w.isReported() && !w.queued {
		w.queued = true
		m.unreported = append(m.unreported, w)
	}
}

// isReported reports whether listeners know that the job has missed its present deadline.
func (w *watchedJob) isReported() bool { return w.reported == w.deadline }

// update stores by when a job has to succeed. It returns nil if the job has no such limit.
func (m *Monitor) update(job string, rec *store.Job, st *store.Schedule) *watchedJob {
	w := m.jobs[job]
	if !hasLimit(rec) {
		if w != nil && w.index >= 0 {
			m.queue.Remove(w.index)
		}
		delete(m.jobs, job)
		delete(m.overdue, job)
		return nil
	}
	if w == nil {
		before := m.reportedBefore[job]
		w = &watchedJob{id: job, reported: before, reportedBefore: before, logged: m.loggedBefore[job], index: -1}
		m.jobs[job] = w
	}
	w.version, w.deadline = rec.Version, raftfsm.SucceedBy(rec.Definition, st)
	switch {
	case w.deadline == 0 && w.index >= 0:
		m.queue.Remove(w.index)
	case w.deadline != 0 && w.index >= 0:
		m.queue.Fix(w.index)
	case w.deadline != 0:
		m.queue.Push(w)
	}
	return w
}

// readAll reads all jobs when the monitor starts, and whenever this node has received the state as
// a whole. Otherwise it does nothing.
func (m *Monitor) readAll() error {
	m.mu.Lock()
	all := m.mustReadAll
	if all {
		m.mustReadAll = false
		for job := range m.jobs {
			m.changed[job] = true
		}
	}
	m.mu.Unlock()
	if !all {
		return nil
	}
	err := m.readPages()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.mustReadAll = true
		return err
	}
	m.hasReadAll, m.reportedBefore, m.loggedBefore = true, nil, nil
	return nil
}

// readPages reads all jobs in pages, with pauses that let due jobs start.
func (m *Monitor) readPages() error {
	from := ""
	for {
		next, err := m.readPage(from)
		if err != nil || next == "" {
			return err
		}
		from = next
		select {
		case <-m.ctx.Done():
			return m.ctx.Err()
		case <-time.After(pagePause):
		}
	}
}

// readPage reads some jobs, starting at the ID from, and returns where the next page starts. A job
// that changes meanwhile may be stored as it was: it is read again before it is reported.
func (m *Monitor) readPage(from string) (next string, err error) {
	n := 0
	err = m.cfg.View(func(r *store.Reader) error {
		return r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
			if n == pageSize {
				next = id
				return false, nil
			}
			n++
			rec, err := decode()
			if err != nil || !hasLimit(rec) {
				return true, err
			}
			st, err := m.scheduleIgnoringFutureSuccess(r, id)
			if err != nil {
				return false, err
			}
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.jobs[id] == nil {
				m.update(id, rec, st)
			}
			return true, nil
		})
	})
	return next, err
}

// Overdue returns how many jobs are overdue, and the IDs of those that have been so the longest.
func (m *Monitor) Overdue() (count int, first []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var top []*watchedJob
	now := m.cfg.Now().UnixNano()
	for job := range m.overdue {
		w := m.jobs[job]
		if w.deadline >= now { // the clock was set back
			continue
		}
		count++
		if len(top) == overdueShown && byDeadline(w, top[overdueShown-1]) > 0 {
			continue
		}
		at, _ := slices.BinarySearchFunc(top, w, byDeadline)
		top = slices.Insert(top, at, w)
		top = top[:min(len(top), overdueShown)]
	}
	for _, w := range top {
		first = append(first, w.id)
	}
	return count, first
}

// byDeadline compares two jobs: the one whose deadline is earlier comes first.
func byDeadline(a, b *watchedJob) int {
	return cmp.Or(cmp.Compare(a.deadline, b.deadline), cmp.Compare(a.id, b.id))
}
