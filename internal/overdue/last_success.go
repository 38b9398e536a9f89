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

// scheduleIgnoringFutureSuccess reads the state from which a job's deadline is computed. If a fast clock has
// dated the last success tomorrow, no alert would come until then, so the result has an earlier time instead.
func (m *Monitor) scheduleIgnoringFutureSuccess(r *store.Reader, job string) (*store.Schedule, error) {
	st, err := r.Schedule(job)
	if err != nil || st == nil {
		return st, err
	}
	now := m.cfg.Now().UnixNano()
	latest := now + int64(futureMax)
	finalRunSucceeded := st.Exhausted && st.LastSuccess >= st.LastDue
	if max(st.LastSuccess, st.SucceedFrom) <= latest || finalRunSucceeded {
		return st, nil
	}
	from, err := withoutSuccessSince(r, job, latest)
	if from == 0 {
		from = m.fastClockNoticedAt(now)
	}
	st.LastSuccess, st.SucceedFrom = from, min(st.SucceedFrom, from)
	return st, err
}

// withoutSuccessSince returns when a job last succeeded, ignoring times after latest. If it finds no success,
// it returns when the oldest execution that it has read was created, 0 if there is none.
func withoutSuccessSince(r *store.Reader, job string, latest int64) (from int64, err error) {
	seen := 0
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
	return from, err
}

// fastClockNoticedAt returns when the monitor first found a success that is dated in the future: now, at
// the first call. Deadlines count from it, so it stays fixed unless the clock is set back before it.
func (m *Monitor) fastClockNoticedAt(now int64) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.firstFuture == 0 || m.firstFuture > now {
		m.firstFuture = now
	}
	return m.firstFuture
}
