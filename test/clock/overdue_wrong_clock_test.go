package clock

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// When the clock that has made a job overdue is set back, it is not overdue: Status and
// the job's state agree.
func TestOverdueAfterClockIsSetBack(t *testing.T) {
	withClock(t, func(r *wrongClock) {
		r.Set(time.Hour)
		r.MustPut(chronos.Job{SucceedWithin: time.Minute})
		time.Sleep(2 * time.Minute)
		wantOverdue(r.Node, "job", true)
		r.Set(time.Hour - 2*time.Minute)
		wantOverdue(r.Node, "job", false)
		time.Sleep(2 * time.Minute)
		wantOverdue(r.Node, "job", true)
	})
}

// After the clock was set forward no job is reported before it had the chance to run.
func TestOverdueAfterClockIsSetForward(t *testing.T) {
	t.Parallel()
	const limit = 3 * time.Hour
	for _, step := range []time.Duration{0, 500 * time.Millisecond, 2 * time.Hour} {
		for _, runs := range []bool{false, true} {
			waits := step > time.Second
			t.Run(fmt.Sprintf("%v, runs %v", step, runs), func(t *testing.T) {
				withClock(t, func(r *wrongClock) {
					r.MustHandle(rig.Succeed)
					r.MustPut(chronos.Job{SucceedWithin: limit})
					r.Start()
					book := listenTo(r.Scheduler)
					reports := func(after time.Duration) int {
						time.Sleep(after)
						synctest.Wait()
						book.mu.Lock()
						defer book.mu.Unlock()
						return len(book.lines)
					}
					time.Sleep(limit - step - time.Millisecond)
					r.Set(step)
					if n := reports(600 * time.Millisecond); (n == 0) != waits {
						t.Errorf("%d reports right after the deadline", n)
					}
					if runs {
						r.MustTrigger("job", chronos.TriggerRequest{})
					}
					if n := reports(58 * time.Second); (n == 0) != waits {
						t.Errorf("%d reports within the grace", n)
					}
					want := 1
					if waits && runs {
						want = 0
					}
					if n := reports(5 * time.Minute); n != want {
						t.Errorf("%d reports in the end, want %d", n, want)
					}
				})
			})
		}
	}
}
