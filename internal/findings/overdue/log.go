package overdue

import (
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/internal/findings"
)

// loggedFile lists the jobs that the log calls overdue, so that neither a start nor a crash
// logs them again. Each node keeps it, whichever node has written the line.
const loggedFile = "overdue.logged"

// logOverdue logs once that a job is overdue, and once that it no longer is. All nodes keep track
// of that, but only the leader writes the line, or a node that has lost its leader.
func (m *Monitor) logOverdue(w *watchedJob) {
	var missedDeadline int64 // 0 if the job is not overdue, as in w.loggedDeadline
	if m.overdue[w.id] {
		missedDeadline = w.deadline
	}
	previous := w.loggedDeadline
	if missedDeadline == previous {
		return
	}
	writes := m.cfg.Leads() || (m.cfg.Contact != nil && !m.cfg.Contact().Alive)
	w.loggedDeadline = missedDeadline
	m.loggedListChanged = true
	switch {
	case missedDeadline == 0:
		lasted := time.Since(time.Unix(0, previous)).Round(time.Second)
		m.cfg.EventLog.Say(writes, slog.LevelInfo, "chronos: job is no longer overdue", "code", string(findings.Overdue), "job", w.id, "duration", lasted)
	case previous == 0:
		m.cfg.EventLog.Say(writes, slog.LevelWarn, "chronos: job is overdue; it has not succeeded within Job.SucceedWithin", "code", string(findings.Overdue), "job", w.id, "since", w.job().Since,
			"advice", "run chronos why JOB to find the cause")
	}
}

// saveLogged writes to a file which jobs have been logged as overdue, so that a restart does not log them
// again. It does nothing if that list is unchanged, or is incomplete because not all jobs have been read.
func (m *Monitor) saveLogged() {
	m.mu.Lock()
	if !m.loggedListChanged || !m.hasReadAll {
		m.mu.Unlock()
		return
	}
	m.loggedListChanged = false
	logged := map[string]int64{}
	for job, watched := range m.jobs {
		if watched.loggedDeadline != 0 && len(logged) < reportedMax {
			logged[job] = watched.loggedDeadline
		}
	}
	m.mu.Unlock()
	m.saveReportedOverdue(loggedFile, logged)
}
