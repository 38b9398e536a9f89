package planner

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// fullDiskDelay is how long the planner puts a job aside that cannot start because the disk is full. Once
// there is free space, it looks at the job immediately.
const fullDiskDelay = int64(10 * time.Second)

// refreshDiskFull notes whether the disk is full. Once it has free space again, the planner rereads the
// whole due index, so that the jobs which it has put aside start at once.
func (p *Planner) refreshDiskFull() {
	full := p.cfg.DiskFull != nil && p.cfg.DiskFull()
	stateFull := p.cfg.StateFull != nil && p.cfg.StateFull()
	if (p.diskFull && !full) || (p.stateFull && !stateFull) {
		p.agenda.reset()
	}
	p.diskFull = full
	p.stateFull = stateFull
}

// runsOnFullDisk reports whether a job may start although the disk is full.
func runsOnFullDisk(r *store.Reader, id string) bool {
	job, err := r.Job(id)
	if err != nil {
		return true // planning the job reports the error
	}
	return job.GetDefinition().GetRunOnFullDisk()
}
