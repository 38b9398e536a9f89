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
	id                    string
	version               uint64
	deadline              int64 // by when it has to succeed; 0: it does not have to at the moment
	reportedDeadline      int64 // the missed deadline that listeners know of
	reportedBeforeRestart int64 // the one that an earlier process has reported
	loggedDeadline        int64 // the missed deadline that is in the log; 0: the log does not call the job overdue
	alertPending          bool  // in Monitor.unreported
	heapIndex             int   // in Monitor.deadlines, or notInHeap
}

const (
	pageSize  = 1_000            // jobs that are read at a time
	pagePause = time.Millisecond // between two pages, to let due jobs start
	// notInHeap is the heapIndex of a job that is not in Monitor.deadlines.
	notInHeap = -1
	// overdueShown is how many jobs NodeStatus names.
	overdueShown = 100
)

func hasSucceedWithin(rec *store.Job) bool {
	return rec != nil && !rec.Deleted && rec.Definition.GetSucceedWithin() > 0
}

// check reads a job's deadline and updates whether the job is overdue. It reads without the lock, so Observe
// may see the job change meanwhile. The job is then queued to be read again.
func (m *Monitor) check(job string) error {
	m.mu.Lock()
	m.jobBeingRead = job
	m.changedDuringRead = false
	m.mu.Unlock()
	var rec *store.Job
	var state *store.Schedule
	err := m.cfg.View(func(r *store.Reader) (err error) {
		if rec, err = r.Job(job); err == nil && hasSucceedWithin(rec) {
			state, err = m.scheduleIgnoringFutureSuccess(r, job)
		}
		return err
	})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.jobBeingRead = ""
	if err != nil {
		return err
	}
	if m.changedDuringRead {
		m.toReread[job] = true
		return nil
	}
	if watched := m.update(job, rec, state); watched != nil {
		m.setOverdue(watched, m.isOverdue(watched))
		m.logOverdue(watched)
	}
	return nil
}

// isOverdue reports whether a job has missed its deadline, and this node can be sure of that.
func (m *Monitor) isOverdue(job *watchedJob) bool {
	if missed := job.deadline != 0 && job.deadline < m.cfg.Now().UnixNano(); !missed {
		return false
	}
	if !job.isReported() && !m.clock.isSteady() {
		return false // the clock has just jumped ahead, so the job gets time to run
	}
	return m.isCurrent() // a node that lags behind the cluster may not know of a success
}

// setOverdue notes whether a job is overdue. Each missed deadline is queued once for the listeners.
func (m *Monitor) setOverdue(w *watchedJob, overdue bool) {
	if !overdue {
		delete(m.overdue, w.id)
		return
	}
	m.overdue[w.id] = true
	m.deadlines.Remove(w.heapIndex) // it has no deadline to wait for until it succeeds or is changed
	if !w.isReported() && !w.alertPending {
		w.alertPending = true
		m.unreported = append(m.unreported, w)
	}
}

// isReported reports whether listeners know that the job has missed its present deadline.
func (w *watchedJob) isReported() bool { return w.reportedDeadline == w.deadline }

// update computes the deadline for a job's next success (0: none at present), and keeps the job's place in
// the heap of deadlines in step. If the job is deleted or has no SucceedWithin, it stops watching the job
// and returns nil.
func (m *Monitor) update(job string, rec *store.Job, state *store.Schedule) *watchedJob {
	watched := m.jobs[job]
	if !hasSucceedWithin(rec) {
		if watched != nil && watched.heapIndex >= 0 {
			m.deadlines.Remove(watched.heapIndex)
		}
		delete(m.jobs, job)
		delete(m.overdue, job)
		return nil
	}
	if watched == nil {
		// Take over the alerts of the previous process, so that they are not repeated.
		before := m.reportedBeforeRestart[job]
		watched = &watchedJob{id: job, reportedDeadline: before, reportedBeforeRestart: before, loggedDeadline: m.loggedBeforeRestart[job], heapIndex: notInHeap}
		m.jobs[job] = watched
	}
	watched.version = rec.Version
	watched.deadline = raftfsm.SucceedBy(rec.Definition, state)
	inHeap := watched.heapIndex >= 0
	switch {
	case watched.deadline == 0 && inHeap:
		m.deadlines.Remove(watched.heapIndex)
	case watched.deadline != 0 && inHeap:
		m.deadlines.Fix(watched.heapIndex)
	case watched.deadline != 0:
		m.deadlines.Push(watched)
	}
	return watched
}

// readAllIfNeeded scans the store for all jobs that must succeed by a deadline, if m.mustReadAll asks for that. It
// is set at the start, after a snapshot or backup has replaced the state, and after the clock was set
// back.
func (m *Monitor) readAllIfNeeded() error {
	m.mu.Lock()
	needed := m.mustReadAll
	if needed {
		m.mustReadAll = false
		// The scan only adds unknown jobs. Known ones may have changed or gone, so each is read again later.
		for job := range m.jobs {
			m.toReread[job] = true
		}
	}
	m.mu.Unlock()
	if !needed {
		return nil
	}
	err := m.readPages()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.mustReadAll = true // try again at the next call
		return err
	}
	m.hasReadAll = true
	// The scan has copied the alerts of the previous process into m.jobs, so these maps can be freed.
	m.reportedBeforeRestart = nil
	m.loggedBeforeRestart = nil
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

// readPage reads up to pageSize jobs, starting at the ID from, and begins to watch those that must succeed
// by a deadline. It returns the ID at which the next page starts, "" at the end. An outdated deadline does
// no harm, because a job is read again before it is reported as overdue.
func (m *Monitor) readPage(from string) (next string, err error) {
	read := 0
	err = m.cfg.View(func(r *store.Reader) error {
		return r.Jobs(from, func(id string, decode func() (*store.Job, error)) (bool, error) {
			if read == pageSize {
				next = id
				return false, nil
			}
			read++
			rec, err := decode()
			if err != nil || !hasSucceedWithin(rec) {
				return true, err
			}
			state, err := m.scheduleIgnoringFutureSuccess(r, id)
			if err != nil {
				return false, err
			}
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.jobs[id] == nil {
				m.update(id, rec, state)
			}
			return true, nil
		})
	})
	return next, err
}

// Overdue returns how many jobs are overdue, and the IDs of those that have been so the longest.
func (m *Monitor) Overdue() (count int, ids []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var oldest []*watchedJob // sorted by deadline; at most overdueShown
	now := m.cfg.Now().UnixNano()
	for job := range m.overdue {
		w := m.jobs[job]
		if w.deadline >= now { // the clock was set back
			continue
		}
		count++
		if len(oldest) == overdueShown && byDeadline(w, oldest[overdueShown-1]) > 0 {
			continue
		}
		at, _ := slices.BinarySearchFunc(oldest, w, byDeadline)
		oldest = slices.Insert(oldest, at, w)
		oldest = oldest[:min(len(oldest), overdueShown)]
	}
	for _, w := range oldest {
		ids = append(ids, w.id)
	}
	return count, ids
}

// byDeadline compares two jobs: the one whose deadline is earlier comes first.
func byDeadline(a, b *watchedJob) int {
	return cmp.Or(cmp.Compare(a.deadline, b.deadline), cmp.Compare(a.id, b.id))
}
