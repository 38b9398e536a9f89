package overdue

import "maps"

// Suspects returns the jobs that are overdue, and others that the Monitor has yet to read to tell. No further job
// is overdue. known is false while it has not seen all jobs.
func (m *Monitor) Suspects() (overdue, unsure []string, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.hasReadAll || m.mustReadAll {
		return nil, nil, false
	}
	now := m.cfg.Now().UnixNano()
	toRead := maps.Clone(m.toReread)
	if m.jobBeingRead != "" {
		toRead[m.jobBeingRead] = true
	}
	// The children of a job in the heap have no earlier deadlines.
	deadlines := m.deadlines.All()
	for next := []int{0}; len(next) > 0; next = next[1:] {
		if i := next[0]; i < len(deadlines) && deadlines[i].deadline < now {
			toRead[deadlines[i].id] = true
			next = append(next, 2*i+1, 2*i+2)
		}
	}
	for job := range m.overdue {
		if !toRead[job] && m.jobs[job].deadline < now { // otherwise the clock was set back
			overdue = append(overdue, job)
		}
	}
	for job := range toRead {
		unsure = append(unsure, job)
	}
	return overdue, unsure, true
}
