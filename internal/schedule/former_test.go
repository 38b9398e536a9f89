package schedule

import (
	"testing"
	"time"
)

// After two edits, a missed due time counts only if all three schedules have it. A time after the edits
// needs only the newest schedule.
func TestDueTimeCountsThroughTwoEdits(t *testing.T) {
	hour := func(n int) time.Time { return time.Date(2026, 3, 2, n, 0, 0, 0, time.UTC) }
	first := mustCompile(t, "0 * * * *")
	second := mustCompile(t, "0 */2 * * *").WithFormer(first, hour(20))
	third := mustCompile(t, "0 */3 * * *").WithFormer(second, hour(20).Add(time.Minute))
	for n, want := range map[int]bool{1: false, 2: false, 3: false, 6: true, 21: true} {
		if got := third.Counts(hour(n)); got != want {
			t.Errorf("%02d:00 counts: %v", n, got)
		}
	}
}
