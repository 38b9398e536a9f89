// Package fakeclock detects the clock of testing/synctest, on which programs test their jobs. That clock stands
// still while a goroutine works, so whatever reacts to the speed of the machine has to be off there.
package fakeclock

import "time"

// InUse reports whether the calling goroutine runs on a fake clock.
func InUse() bool {
	now := time.Now()
	return now == now.Round(0) //nolint:staticcheck // only == sees that a fake clock has no monotonic reading
}
