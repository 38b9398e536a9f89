package planner

import "github.com/chronos-go/chronos/store"

// passBytesMax is the size of jobs' payloads at which a pass leaves its other tasks to the next. The commands are
// small, but the state machine has all jobs of a log entry in memory.
const passBytesMax = 2 << 20

// payloadCount sums the payloads of the jobs in a pass.
type payloadCount struct {
	bytes int
	last  string          // the job that was added last
	jobs  map[string]bool // those that have a payload
}

// add counts the payload of a job, once.
func (c *payloadCount) add(id string, job *store.Job) {
	c.last = id
	size := len(job.GetDefinition().GetPayload())
	if size == 0 || c.jobs[id] {
		return
	}
	if c.jobs == nil {
		c.jobs = map[string]bool{}
	}
	c.jobs[id] = true
	c.bytes += size
}

// readAndAdd is add for a job that may not have been read.
func (c *payloadCount) readAndAdd(r *store.Reader, id string) {
	if id != c.last && !c.jobs[id] {
		job, _ := r.Job(id) // the state machine reports what cannot be read
		c.add(id, job)
	}
}
