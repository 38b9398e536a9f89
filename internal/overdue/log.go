package overdue

import (
	"log/slog"
	"time"
)

// loggedFile lists the jobs that the log calls overdue, so that neither a start nor a crash
// logs them again. Each node keeps it, whichever node has written the line.
const loggedFile = "overdue.logged"

// logOverdue logs once that a job is overdue, and once that it no longer is. All nodes keep track
// of that, but only the leader writes the line, or a node that has lost its leader.
func (m *Monitor) logOverdue(w *watchedJob) {
	var missedDeadline int64 // 0 if the job is not overdue, as in w.logged
	if m.overdue[w.id] {
		missedDeadline = w.deadline
	}
	previous := w.logged
	if missedDeadline == previous {
		return
	}
	writes := m.cfg.Leads() || m.cfg.Contact != nil && !m.cfg.Contact().Alive
	w.logged, m.unsaved = missedDeadline, true
	switch {
	case missedDeadline == 0:
		lasted := time.Since(time.Unix(0, previous)).Round(time.Second)
		m.cfg.EventLog.Say(writes, slog.LevelInfo, "chronos: job is no longer overdue", "job", w.id, "duration", lasted)
	case previous == 0:
		m.cfg.EventLog.Say(writes, slog.LevelWarn, "chronos: job is overdue; it has not succeeded within Job.SucceedWithin", "job", w.id, "since", w.job().Since)
	}
}

// saveLogged saves which jobs the log calls overdue, if that has changed. So a restart does not log
// them again.
func (m *Monitor) saveLogged() {
	m.mu.Lock()
	if !m.unsaved || !m.hasReadAll {
		m.mu.Unlock()
		return
	}
	m.unsaved = false
	logged := map[string]int64{}
	for job, w := range m.jobs {
		if w.logged != 0 && len(logged) < reportedMax {
			logged[job] = w.logged
		}
	}
	m.mu.Unlock()
	m.saveReportedOverdue(loggedFile, logged)
}
