package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// In random states, a report ends its execution as a failure exactly if the forecast says so.
func TestForecastAgrees(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	for seed := range uint64(16) {
		v := newVaried(t, seed, level5+uint32(min(seed%3, 1)), 0)
		for range 40 {
			v.steps(3)
			v.commit(v.trigger())
			if keys := sortedKeys(v.live); len(keys) > 0 {
				key := oneOf(v, keys...)
				seen[v.checkForecast(t, seed, v.live[key])]++
				delete(v.live, key)
			}
		}
	}
	for _, kind := range []string{"plain", "postponed", "declined", "handed back"} {
		if seen[kind+" true"] == 0 || seen[kind+" false"] == 0 {
			t.Errorf("the scenarios do not reach both ends of a report that is %s: %v", kind, seen)
		}
	}
}

// checkForecast commits a random report of an attempt. It returns its kind, and whether the execution has failed.
func (v *varied) checkForecast(t *testing.T, seed uint64, a command.Assignment) string {
	finish := &command.Finish{
		Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Started: v.now, Ended: v.now, RetryAt: v.now + int64(v.pick(9))*second,
		Status: oneOf(v, store.Status_STATUS_FAILED, store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT, store.Status_STATUS_CANCELED),
	}
	c := &command.Command{Now: v.now, Body: &command.Command_Finish{Finish: finish}}
	if v.level() >= level6 && !v.oneIn(3) {
		finish.Retry = &store.Retry{MaxAttempts: int32(v.pick(4)), MaxElapsed: oneOf(v, 0, 4*second)}
	}
	kind := oneOf(v, "plain", "plain", "permanent", "postponed", "declined", "handed back")
	switch kind {
	case "permanent":
		finish.Permanent = true
	case "postponed":
		finish.Status, finish.Snooze, finish.Sleep = store.Status_STATUS_FAILED, true, v.level() >= level6 && finish.Token%3 == 0
	case "declined":
		finish.Status, finish.Permanent, finish.Declined = store.Status_STATUS_FAILED, true, v.level() >= level6
	case "handed back":
		c.Body = &command.Command_HandBack{HandBack: &command.HandBack{Job: a.Job, Execution: a.Exec, Token: finish.Token, Started: true}}
	}
	var forecast Forecast
	err := v.f.st.View(func(r *store.Reader) (err error) {
		forecast, err = ForecastReport(r, v.level(), c)
		return err
	})
	res := v.entry(c)[0]
	failed := res.Changed && (isFailure(res.Status) || res.Status == store.Status_STATUS_LOST)
	if err != nil || forecast.Fails != failed {
		t.Errorf("seed %d: %v has the forecast %+v (%v), and the result %v", seed, c, forecast, err, res)
	}
	return fmt.Sprint(kind, " ", failed)
}
