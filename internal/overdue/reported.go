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

	"github.com/chronos-go/chronos/store"
)

// unreportedSlack is how many jobs in Monitor.unreported need not be overdue any more before report
// removes them.
const unreportedSlack = 100

// report brings all listeners up to date about overdue jobs, unless all jobs have to be read again first.
func (m *Monitor) report() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mostHaveRecovered := len(m.unreported) > 2*len(m.overdue)+unreportedSlack; mostHaveRecovered {
		m.dropRecovered()
	}
	if m.mustReadAll {
		return
	}
	m.reportToNewListeners()
	m.reportQueued()
}

// reportQueued reports the jobs in m.unreported that are still overdue, if anybody listens. Only jobs that
// have changed since they were read stay in the list.
func (m *Monitor) reportQueued() {
	if len(m.unreported) == 0 || !m.cfg.Listeners.Any() {
		return
	}
	rest := m.unreported[:0]
	for _, w := range m.unreported {
		switch {
		case m.jobs[w.id] != w: // the job was deleted, or lost its limit
		case m.changed[w.id]:
			rest = append(rest, w)
			continue
		case m.overdue[w.id] && !w.isReported():
			w.reported = w.deadline
			m.cfg.Listeners.Report(w.job())
		}
		w.queued = false
	}
	clear(m.unreported[len(rest):])
	m.unreported = rest
}

// reportToNewListeners gives listeners that have just subscribed the alerts that they have missed: those
// which this process has sent about jobs that are still overdue, oldest first.
func (m *Monitor) reportToNewListeners() {
	if !m.cfg.Listeners.New() {
		return
	}
	var known []*watchedJob
	for id := range m.overdue {
		if m.changed[id] {
			return // it may have recovered; the next round reads it, and calls this again
		}
		w := m.jobs[id]
		if sentBeforeRestart := w.reportedBefore == w.deadline; w.isReported() && !sentBeforeRestart {
			known = append(known, w)
		}
	}
	slices.SortFunc(known, byDeadline)
	jobs := make([]Job, len(known))
	for i, w := range known {
		jobs[i] = w.job()
	}
	m.cfg.Listeners.Greet(jobs)
}

func (w *watchedJob) job() Job {
	return Job{ID: w.id, Version: w.version, Since: time.Unix(0, w.deadline).UTC()}
}

// dropRecovered removes jobs from unreported that are no longer overdue. Without a listener they
// would accumulate.
func (m *Monitor) dropRecovered() {
	m.unreported = slices.DeleteFunc(m.unreported, func(w *watchedJob) bool {
		w.queued = m.jobs[w.id] == w && m.overdue[w.id]
		return !w.queued
	})
}

// reportedFile lists the overdue jobs that were reported before an orderly stop, so that
// the next start does not report them again. After a crash it does: an alert that comes
// twice is better than none, and its time shows that it is the same one.
const reportedFile = "overdue"

// reportedMax limits that list. Jobs beyond it are reported again.
const reportedMax = 10_000

// reportedOverdue returns the deadlines that were reported and are still missed, by job. It
// returns false if this process has not read all jobs yet.
func (m *Monitor) reportedOverdue() (reported map[string]int64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	reported = map[string]int64{}
	for job := range m.overdue {
		if w := m.jobs[job]; w.isReported() && len(reported) < reportedMax {
			reported[job] = w.reported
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
	err := os.Remove(path)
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
