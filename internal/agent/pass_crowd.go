package agent

import "github.com/chronos-go/chronos/raftfsm"

// addResult queues the result of an attempt. A job is busy until its result is committed, so one that is due
// each second would skip a run behind 10,000 results of a crowd. Some results of other lanes go first.
func (r *results) addResult(c *raftfsm.Command, lane uint32) {
	r.bytes.Add(dataBytes(c))
	r.mu.Lock()
	hasRoom := len(r.passing) < splitMin && len(r.passing)*r.largeJobs[c.GetFinish().GetJob()] < batchBytesMax
	if len(r.queue) >= splitMin && lane != r.crowd.lane && hasRoom {
		r.passing = append(r.passing, c)
	} else {
		r.queue = append(r.queue, c)
		r.crowd.count(lane)
	}
	r.mu.Unlock()
	signal(r.wake)
}

// majority finds the lane that most of the recent results have, if there is one.
type majority struct {
	lane uint32
	lead int
}

func (m *majority) count(lane uint32) {
	switch {
	case m.lead == 0:
		m.lane = lane
		m.lead = 1
	case m.lane == lane:
		m.lead = min(m.lead+1, splitMin) // so that the next crowd soon takes over
	default:
		m.lead--
	}
}
