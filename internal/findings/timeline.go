package findings

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

// results counts executions by what has become of them.
type results struct{ succeeded, harmed, mayRecover int }

func (r results) decided() int { return r.succeeded + r.harmed }

// A timeline has the results of some jobs by the minute, and the older ones by the hour.
type timeline struct {
	minutesFrom int64
	periods     map[int64]*results // by their beginning
	newest      casualty           // of the harmed ones, the last to begin
}

func (l *look) newTimeline() *timeline {
	return &timeline{minutesFrom: floor(l.now-int64(recentFor-time.Hour), store.ByHour), periods: map[int64]*results{}}
}

func floor(at int64, res store.Resolution) int64 { return res.Period(at) * int64(res) }

func (t *timeline) periodOf(at int64) int64 {
	if at < t.minutesFrom {
		return floor(at, store.ByHour)
	}
	return floor(at, store.ByMinute)
}

func (t *timeline) at(at int64) *results {
	period := t.periodOf(at)
	if t.periods[period] == nil {
		t.periods[period] = &results{}
	}
	return t.periods[period]
}

// add counts n executions like c.
func (t *timeline) add(c casualty, n int) {
	switch {
	case n <= 0:
	case c.mayRecover:
		t.at(c.began).mayRecover += n
	default:
		t.at(c.began).harmed += n
		if cmp.Or(cmp.Compare(c.began, t.newest.began), cmp.Compare(c.ended, t.newest.ended)) > 0 {
			t.newest = c
		}
	}
}

// recent sums up the hour before the newest result, and the time of the retries. It goes further back until it has
// enough results. from is the beginning of the oldest period that it has taken.
func (t *timeline) recent(enough int) (sum results, from int64) {
	periods := slices.Sorted(maps.Keys(t.periods))
	end := periods[len(periods)-1]
	retryTime := min(t.newest.ended, end) - t.newest.began // as far as it lies before the end
	start := t.periodOf(end - retryTime - int64(weighedSpan))
	isOfRuns := t.newest.isOwnRun || t.newest.isGroupRun
	inRow := 0 // successes
	for _, at := range slices.Backward(periods) {
		one := *t.periods[at]
		hasRecovered := isOfRuns && inRow >= runsWeighed // so the older failures were another incident
		lacking := enough - sum.decided()
		if at < start && (lacking <= 0 || hasRecovered) {
			break
		}
		inRow += one.succeeded
		if one.harmed > 0 {
			inRow = 0
		}
		if at < start && one.decided() > lacking { // yesterday's large batch must not outweigh today's small one
			one.harmed = one.harmed * lacking / one.decided()
			one.succeeded = lacking - one.harmed
		}
		sum.succeeded += one.succeeded
		sum.harmed += one.harmed
		sum.mayRecover += one.mayRecover
		from = at
	}
	return sum, from
}
