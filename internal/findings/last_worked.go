package findings

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// lastWorkedAt returns when the newest successful work of a job began. Its end proves less, because a long item may have
// passed the broken stage before an outage.
//
// The state names only the success that was due last. So this reads back from there to the one that has ended last.
func (l *look) lastWorkedAt(j *job) (at int64) {
	hasMetLast := false
	if newest := j.state.NewestSuccesses; len(newest) > 0 {
		read := 0
		l.noteRead(l.r.ExecutionsReverse(j.id, slices.Max(newest)+"\x00", func(key string, record *store.Execution) (bool, error) {
			if x := l.executionFrom(j, key, record); x.Status == store.Status_STATUS_SUCCEEDED {
				at = max(at, x.workBegan())
				hasMetLast = x.EndedAt == j.state.LastSuccess
			}
			read++
			l.costOfSuccesses += recordCost
			return !hasMetLast && read < recordsWeighed && l.costOfSuccesses < listBudget, nil
		}))
	}
	if hasMetLast {
		return at
	}
	// Its attempt has taken at most as long as the longest that has ended in the same minute.
	end := j.state.LastSuccess
	return max(at, end-int64(quantile(sum(l.periods(j.kind, store.ByMinute, end, end)), 1)))
}

// workBegan returns when the newest attempt of an execution began, or the attempts that it continues after their sleeps.
func (x *execution) workBegan() (at int64) {
	for _, a := range slices.Backward(x.History) {
		if at != 0 && a.SleepUntil == 0 {
			break
		}
		at = a.Started
	}
	return at
}
