package overdue

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// futureMax is how far ahead of the clock a success may lie, because the clocks of two nodes
// differ. A later one was recorded by a clock that ran ahead.
const futureMax = time.Minute

// futureSearchMax limits how many executions are read to find the newest success.
const futureSearchMax = 1_000

// scheduleIgnoringFutureSuccess reads the state of a job's schedule, from which the job's deadline
// counts. A clock that ran ahead may have recorded a success at a time that is still to come, and
// that would suppress the alert until then. Such a success is replaced by the newest one up to now in
// the ledger. Without one, the deadline counts from the oldest execution, or from when such a job was
// first found.
func (m *Monitor) scheduleIgnoringFutureSuccess(r *store.Reader, job string) (*store.Schedule, error) {
	st, err := r.Schedule(job)
	if err != nil || st == nil {
		return st, err
	}
	now := m.cfg.Now().UnixNano()
	latest := now + int64(futureMax)
	if max(st.LastSuccess, st.SucceedFrom) <= latest || st.Exhausted && st.LastSuccess >= st.LastDue {
		return st, nil
	}
	from, seen := int64(0), 0
	err = r.ExecutionsReverse(job, store.KeyFloor(latest), func(_ string, x *store.Execution) (bool, error) {
		seen++
		if x.Status == store.Status_STATUS_SUCCEEDED && x.EndedAt <= latest {
			from = x.EndedAt
			return false, nil
		}
		if x.CreatedAt <= latest {
			from = x.CreatedAt
		}
		return seen < futureSearchMax, nil
	})
	if from == 0 {
		from = m.futureSuccess(now)
	}
	st.LastSuccess, st.SucceedFrom = from, min(st.SucceedFrom, from)
	return st, err
}

// futureSuccess returns when a job was first found whose success lies ahead of the clock.
func (m *Monitor) futureSuccess(now int64) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.firstFuture == 0 || m.firstFuture > now {
		m.firstFuture = now
	}
	return m.firstFuture
}
