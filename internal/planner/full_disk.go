package planner

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// fullDelay is how long the planner holds a job that cannot start because the disk is full. Once
// there is free space, it looks at the job immediately.
const fullDelay = int64(10 * time.Second)

// lookAtDisk notes whether the disk is full. Once it has free space again, the planner rereads the
// whole due index, so that the jobs which it has put aside start at once.
func (p *Planner) lookAtDisk() {
	full := p.cfg.DiskFull != nil && p.cfg.DiskFull()
	if p.diskFull && !full {
		p.agenda.reset()
	}
	p.diskFull = full
}

// runsOnFullDisk reports whether the job of a due entry starts on a full disk. If not, it holds the
// entry, so that it does not block jobs that do.
func (p *Planner) runsOnFullDisk(r *store.Reader, e store.DueEntry, now int64) bool {
	job, err := r.Job(e.Job)
	if err != nil {
		return true // planning the entry reports the error
	}
	if job.GetDefinition().GetRunOnFullDisk() {
		return true
	}
	p.agenda.hold(e, now+fullDelay)
	return false
}
