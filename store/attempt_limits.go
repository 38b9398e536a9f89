package store

import (
	"cmp"
	"math"
)

// ExpiryOf returns the last time at which Job.Expires lets an attempt of an unfinished execution start, 0 if there is
// none. A redrive and a backfill ask for late work, so theirs never expires. def may be nil.
func ExpiryOf(def *Definition, x *Execution) int64 {
	within := def.GetExpires()
	isRedriven := x.IgnoresExpiry || x.KeptForRedrive || x.AttemptsBeforeRedrive > 0
	if within == 0 || isRedriven || x.Origin == Origin_ORIGIN_BACKFILL {
		return 0
	}
	from := cmp.Or(x.TriggerTime, x.ReplacedAt, x.Due)
	if from >= math.MaxInt64-within {
		return 0
	}
	return from + within
}
