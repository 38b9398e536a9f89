package store

import (
	"cmp"
	"math"
	"time"
)

// ExpiryOf returns the last time at which Job.Expires lets an attempt of an unfinished execution start, 0 if there is
// none. A redrive and a backfill ask for late work, so theirs never expires. def may be nil.
func ExpiryOf(def *Definition, x *Execution) int64 {
	if x.IgnoresExpiry || x.KeptForRedrive || x.AttemptsBeforeRedrive > 0 {
		return 0
	}
	return FirstExpiryOf(def, x)
}

// FirstExpiryOf is ExpiryOf as if nobody had redriven the execution.
func FirstExpiryOf(def *Definition, x *Execution) int64 {
	within := def.GetExpires()
	if within == 0 || x.Origin == Origin_ORIGIN_BACKFILL {
		return 0
	}
	from := cmp.Or(x.TriggerTime, x.ReplacedAt, x.Due)
	if from >= math.MaxInt64-within {
		return 0
	}
	return from + within
}

// TimeoutOf returns how long an attempt of an execution may take, 0 if neither its trigger nor its job says so.
func TimeoutOf(def *Definition, x *Execution) time.Duration {
	return time.Duration(cmp.Or(x.Timeout, def.Timeout))
}
