package machine

import (
	"testing"

	"github.com/chronos-go/chronos/store"
)

// A job whose schedule has ended can become overdue only if its last run has not succeeded.
func TestEndedScheduleIsOverdueWithoutItsLastSuccess(t *testing.T) {
	t.Parallel()
	for lastSuccess, want := range map[int64]int64{never: 11, 4: 14, 5: never} {
		st := &store.Schedule{Exhausted: true, SucceedFrom: 1, LastDue: 5, LastSuccess: lastSuccess}
		if got := SucceedBy(&store.Definition{SucceedWithin: 10}, st); got != want {
			t.Errorf("after a success at %d, it is overdue at %d, want %d", lastSuccess, got, want)
		}
	}
}
