package overdue

import (
	"testing"
	"testing/synctest"
	"time"
)

// A node that may have missed successes waits for a lease, each time anew.
func TestStaleNodeWaitsForALease(t *testing.T) {
	const lease = 5 * time.Second
	synctest.Test(t, func(t *testing.T) {
		var s staleness
		last := time.Now()
		check := func(alive, behind, want bool) {
			t.Helper()
			if alive {
				last = time.Now()
			}
			if got := s.isTrusted(Contact{Alive: alive, Behind: behind, Last: last}, lease); got != want {
				t.Errorf("at %s, alive %v, behind %v: %v", time.Now().Format(time.TimeOnly), alive, behind, got)
			}
		}
		check(true, false, true)
		time.Sleep(time.Hour)
		check(false, false, false) // cut off
		for range 9 {
			time.Sleep(lease / 10)
			check(false, false, false)
		}
		time.Sleep(lease / 10)
		check(false, false, true)
		time.Sleep(10 * time.Minute)
		check(false, false, true) // the same outage

		// It was back for an hour, in which there was nothing to ask.
		time.Sleep(time.Hour)
		last = time.Now()
		time.Sleep(lease)
		check(true, true, false) // it is in touch again, and has not caught up
		for range 9 {
			time.Sleep(lease / 10)
			check(true, true, false) // as one that is asked because of that
		}
		time.Sleep(lease / 10)
		check(true, true, true)
		check(true, false, true)
		check(true, true, false)
	})
}
