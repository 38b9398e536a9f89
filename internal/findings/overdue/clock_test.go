package overdue

import (
	"testing"
	"testing/synctest"
	"time"
)

// A clock that steps all the time does not silence reports: half of the time it is settled.
func TestClockThatKeepsStepping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := wallClock{now: time.Now}
		c.isSteady()
		settled := 0
		for range 60 { // ten minutes
			time.Sleep(10 * time.Second)
			c.lastWallNanos -= int64(2 * time.Second)
			if c.isSteady() {
				settled++
			}
		}
		if settled < 20 || settled > 40 {
			t.Errorf("settled %d times of 60", settled)
		}
	})
}
