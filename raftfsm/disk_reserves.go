package raftfsm

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// The space that a single node sets aside for a full disk grows with its state. A job with RunOnFullDisk lives on
// that space for as long as the disk is full, so it gets all of it.

// fitReserves adapts the reserves to the state. The caller holds n.space.mu.
func (n *Node) fitReserves() {
	d := n.space
	if index := n.st.Index(); n.isOpen.Load() && index != d.fittedAt {
		d.fittedAt = index
		n.dir.FitReserves(d.needsReserves.Load())
	}
}

// findJobsForFullDisk looks at a start whether a job has RunOnFullDisk. Of many jobs, it assumes that.
func (n *Node) findJobsForFullDisk() {
	const jobsMax = 1000
	count := 0
	found := false
	err := n.st.View(func(r *store.Reader) error {
		return r.Jobs("", func(_ string, decode func() (*store.Job, error)) (bool, error) {
			job, err := decode()
			count++
			found = count > jobsMax || (job.GetDefinition().GetRunOnFullDisk() && !job.GetDeleted())
			return !found, err
		})
	})
	n.space.needsReserves.Store(found || err != nil)
}

// noteJobsForFullDisk completes the reserves if commands may bring the first job with RunOnFullDisk.
func (n *Node) noteJobsForFullDisk(cmds []*Command) {
	mayBring := func(c *Command) bool { return c.GetPut().GetDefinition().GetRunOnFullDisk() || c.GetLoad() != nil }
	d := n.space
	if n.cfg.InMemory || d.needsReserves.Load() || !slices.ContainsFunc(cmds, mayBring) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.needsReserves.Store(true)
	n.dir.FitReserves(true)
}
