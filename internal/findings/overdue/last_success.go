package overdue

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// clockSkewMax is how far ahead of the clock a success may lie, because the clocks of two nodes
// differ. A later one was recorded by a clock that ran ahead.
const clockSkewMax = time.Minute

// futureSearchMax limits how many executions are read to find the newest success.
const futureSearchMax = 1_000

// scheduleIgnoringFutureSuccess reads a job's schedule state. The deadline for the job's next success
// counts from the later of LastSuccess and SucceedFrom (such as its creation). If a wrong clock has put
// either in the future, alerts would come late, so the result has a plausible time instead.
func (m *Monitor) scheduleIgnoringFutureSuccess(r *store.Reader, job string) (*store.Schedule, error) {
	state, err := r.Schedule(job)
	if err != nil || state == nil {
		return state, err
	}
	now := m.cfg.Now().UnixNano()
	latestPlausible := now + int64(clockSkewMax)
	finalRunSucceeded := state.Exhausted && state.LastSuccess >= state.LastDue && state.GroupSchedules == 0 // so it has no deadline
	if max(state.LastSuccess, state.SucceedFrom) <= latestPlausible || finalRunSucceeded {
		return state, nil
	}
	countFrom, err := withoutSuccessSince(r, job, latestPlausible)
	if countFrom == 0 { // the history has no usable time
		countFrom = m.substituteSuccessTime(now)
	}
	state.LastSuccess = countFrom
	state.SucceedFrom = min(state.SucceedFrom, countFrom)
	return state, err
}

// withoutSuccessSince searches a job's executions, newest first, for the time since which it has not
// succeeded. That is the end of its last success or, without one, the creation of the oldest execution
// searched; 0 if there is none. Times after latestPlausible come from a wrong clock and are ignored.
func withoutSuccessSince(r *store.Reader, job string, latestPlausible int64) (since int64, err error) {
	seen := 0
	err = r.ExecutionsReverse(job, store.KeyFloor(latestPlausible), func(_ string, x *store.Execution) (bool, error) {
		seen++
		if x.Status == store.Status_STATUS_SUCCEEDED && x.EndedAt <= latestPlausible {
			since = x.EndedAt
			return false, nil
		}
		if x.CreatedAt <= latestPlausible {
			since = x.CreatedAt
		}
		return seen < futureSearchMax, nil
	})
	return since, err
}

// substituteSuccessTime returns the time to use as a job's last success when the recorded one lies in the
// future, because a clock was wrong. The first call stores now, and later calls return that same time. If
// it moved along with now, the job would never become overdue.
func (m *Monitor) substituteSuccessTime(now int64) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	isFirstCall := m.substituteSuccess == 0
	clockWasSetBack := m.substituteSuccess > now
	if isFirstCall || clockWasSetBack {
		m.substituteSuccess = now
	}
	return m.substituteSuccess
}
