package overdue

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// unreportedSlack is how many jobs in Monitor.unreported need not be overdue any more before report
// removes them.
const unreportedSlack = 100

// report sends listeners the alerts about overdue jobs that they have not received yet.
func (m *Monitor) report() {
	m.mu.Lock()
	defer m.mu.Unlock()
	// While nobody listens, pending alerts pile up. Prune them when most are obsolete.
	if mostHaveRecovered := len(m.unreported) > 2*len(m.overdue)+unreportedSlack; mostHaveRecovered {
		m.dropRecovered()
	}
	if m.mustReadAll { // the list of overdue jobs may be outdated
		return
	}
	m.reportToNewListeners()
	m.reportQueued()
}

// reportQueued sends the pending alerts about overdue jobs to the listeners, if there are any. It drops
// the alerts of jobs that have recovered.
func (m *Monitor) reportQueued() {
	if len(m.unreported) == 0 || !m.cfg.Listeners.Any() {
		return
	}
	stillPending := m.unreported[:0]
	for _, watched := range m.unreported {
		switch {
		case m.jobs[watched.id] != watched: // the job was deleted, or no longer has SucceedWithin
		case m.toReread[watched.id]: // it may have recovered: keep the alert until the job is read
			stillPending = append(stillPending, watched)
			continue
		case m.overdue[watched.id] && !watched.isReported():
			watched.reportedDeadline = watched.deadline
			m.cfg.Listeners.Report(watched.job())
		}
		watched.alertPending = false
	}
	clear(m.unreported[len(stillPending):])
	m.unreported = stillPending
}

// reportToNewListeners gives listeners that have just subscribed the alerts that they have missed: those
// which this process has sent about jobs that are still overdue, oldest first.
func (m *Monitor) reportToNewListeners() {
	if !m.cfg.Listeners.AnyNew() {
		return
	}
	var known []*watchedJob
	for id := range m.overdue {
		if m.toReread[id] {
			return // it may have recovered; the next round reads it, and calls this again
		}
		w := m.jobs[id]
		if sentBeforeRestart := w.reportedBeforeRestart == w.deadline; w.isReported() && !sentBeforeRestart {
			known = append(known, w)
		}
	}
	slices.SortFunc(known, byDeadline)
	jobs := make([]Job, len(known))
	for i, w := range known {
		jobs[i] = w.job()
	}
	m.cfg.Listeners.ReportToNew(jobs)
}

func (w *watchedJob) job() Job {
	return Job{ID: w.id, Version: w.version, Since: time.Unix(0, w.deadline).UTC()}
}

// dropRecovered removes jobs from unreported that are no longer overdue. Without a listener they
// would accumulate.
func (m *Monitor) dropRecovered() {
	m.unreported = slices.DeleteFunc(m.unreported, func(w *watchedJob) bool {
		w.alertPending = m.jobs[w.id] == w && m.overdue[w.id]
		return !w.alertPending
	})
}

// reportedFile lists the overdue jobs that were reported before an orderly stop, so that
// the next start does not report them again. After a crash it does: an alert that comes
// twice is better than none, and its time shows that it is the same one.
const reportedFile = "overdue"

// reportedMax limits that list. Jobs beyond it are reported again.
const reportedMax = 10_000

// reportedOverdue returns the overdue jobs that listeners have been alerted to, each with its missed
// deadline. They are saved so that a restart does not repeat the alerts. ok is false if the list is
// incomplete, because not all jobs have been read yet.
func (m *Monitor) reportedOverdue() (reported map[string]int64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	reported = map[string]int64{}
	for job := range m.overdue {
		if watched := m.jobs[job]; watched.isReported() && len(reported) < reportedMax {
			reported[job] = watched.reportedDeadline
		}
	}
	return reported, m.hasReadAll
}

// loadReportedOverdue reads which jobs an earlier process has reported as overdue, with the
// deadlines that they missed. It returns none if there is no such file, or if it cannot be read.
func (m *Monitor) loadReportedOverdue(file string) map[string]int64 {
	out := map[string]int64{}
	if m.cfg.Dir == "" {
		return out
	}
	f, err := os.Open(filepath.Join(m.cfg.Dir, file))
	if err != nil {
		if !os.IsNotExist(err) {
			m.cfg.Logger.Warn("chronos: cannot read reported overdue jobs; alerts may repeat", "error", err)
		}
		return out
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); len(out) < reportedMax && lines.Scan(); {
		at, job, _ := strings.Cut(lines.Text(), " ")
		if deadline, err := strconv.ParseInt(at, 10, 64); err == nil && job != "" {
			out[job] = deadline
		}
	}
	return out
}

// saveReportedOverdue writes which jobs were reported as overdue, for the next process
// (loadReportedOverdue).
func (m *Monitor) saveReportedOverdue(file string, reported map[string]int64) {
	if m.cfg.Dir == "" {
		return
	}
	path := filepath.Join(m.cfg.Dir, file)
	err := disk.Remove(path)
	if os.IsNotExist(err) {
		err = nil
	}
	if len(reported) > 0 && err == nil {
		var b bytes.Buffer
		for job, deadline := range reported {
			fmt.Fprintf(&b, "%d %s\n", deadline, job)
		}
		err = store.WriteDurably(path, b.Bytes())
	}
	if err != nil {
		m.cfg.Logger.Warn("chronos: cannot save reported overdue jobs; alerts may repeat", "error", err)
	}
}
