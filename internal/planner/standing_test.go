package planner

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// TestPassedWithoutRecorded: what has a row of its own, because it was fired ahead of an
// edit, is not counted in the range that a later edit records.
func TestPassedWithoutRecorded(t *testing.T) {
	sec := int64(time.Second)
	for _, c := range []struct {
		ahead           recordedDueTimes
		from, to, count int64
	}{
		{nil, 10, 40, 4},
		{recordedDueTimes{20 * sec: mustNotRunAgain}, 10, 40, 3},
		{recordedDueTimes{10 * sec: mustNotRunAgain, 15 * sec: mustNotRunAgain}, 20, 40, 3},
		{recordedDueTimes{40 * sec: mustNotRunAgain, 30 * sec: mustNotRunAgain}, 10, 20, 2},
		{recordedDueTimes{10 * sec: mustNotRunAgain, 20 * sec: mustNotRunAgain, 30 * sec: mustNotRunAgain, 40 * sec: mustNotRunAgain}, 0, 0, 0},
	} {
		old := StoredJob{
			Job: &store.Job{Definition: &store.Definition{Schedule: "@every 10s"}}, State: &store.Schedule{NextDue: 10 * sec}, recorded: c.ahead,
		}
		due := DueTimes{Schedules: new(schedule.Cache)}
		span := due.UnrecordedUpTo("job", old, time.Unix(45, 0), store.Reason_REASON_EDIT)
		if span.GetFrom() != c.from*sec || span.GetTo() != c.to*sec || int64(span.GetCount()) != c.count {
			t.Errorf("ahead %v: got %v, want %d from %d to %d", c.ahead, span, c.count, c.from, c.to)
		}
	}
}
