package agent

import (
	"cmp"

	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/raftfsm"
)

// dataBytes returns the size of what handlers have put into commands.
func dataBytes(cmds ...*raftfsm.Command) (n int64) {
	for _, c := range cmds {
		f := c.GetFinish()
		back := c.GetHandBack()
		n += int64(len(f.GetOutput()) + len(f.GetLog()) + len(f.GetError()) + len(f.GetStack()) + len(back.GetOutput()) + len(back.GetLog()))
	}
	return n
}

// noteJob remembers the size of a large job until the queue is empty, because the state machine has the jobs of a
// batch in memory. tag is that of an attempt whose result is about to be queued.
func (r *results) noteJob(job string, tag any) {
	state, ok := tag.(*attemptState)
	if !ok || state.jobBytes <= payloadmem.Small {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.largeJobs == nil {
		r.largeJobs = map[string]int{}
	}
	r.largeJobs[job] = state.jobBytes
}

// batchLength returns how many results from the front of the queue fit into a batch. The caller holds r.mu.
func (r *results) batchLength() (n int) {
	counted := map[string]bool{}
	for size := int64(0); n < min(len(r.queue), batchMax) && size < batchBytesMax; n++ {
		c := r.queue[n]
		size += dataBytes(c)
		if job := cmp.Or(c.GetFinish().GetJob(), c.GetHandBack().GetJob()); r.largeJobs[job] > 0 && !counted[job] {
			counted[job] = true
			size += int64(r.largeJobs[job])
		}
	}
	return n
}
