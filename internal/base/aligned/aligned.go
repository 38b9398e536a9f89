// Package aligned lets the periodic checks of a node happen together. Waking an idle process costs more than most checks
// do, and tickers that began at different moments each wake it.
package aligned

import "time"

// offset keeps the checks away from the full seconds, at which jobs are due.
const offset = 37 * time.Millisecond

// Until returns the time until the next check with the given interval, which is never longer than the interval. The
// checks are aligned to the wall clock, so the nodes of a cluster make them together.
func Until(interval time.Duration) time.Duration {
	now := time.Now().Add(-offset)
	return now.Truncate(interval).Add(interval).Sub(now)
}

// Next returns a channel that fires at the next check; see [Until].
func Next(interval time.Duration) <-chan time.Time { return time.After(Until(interval)) }
