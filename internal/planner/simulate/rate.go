package simulate

import (
	"slices"
	"time"
)

// rates has, for each concurrency key with a rate, when attempts start, in order.
type rates map[string][]time.Time

// delay returns how long the job's rate limit makes an attempt wait, and records its start. With 3
// per minute, it starts at least a minute after the third latest start with the same key.
func (r rates) delay(j *job, start time.Time) time.Duration {
	if j.Rate == 0 {
		return 0
	}
	starts := r[j.Key]
	at := start
	if n := len(starts); n >= j.Rate {
		at = later(at, starts[n-j.Rate].Add(j.Per))
	}
	i, _ := slices.BinarySearchFunc(starts, at, time.Time.Compare)
	r[j.Key] = slices.Insert(starts, i, at)
	return at.Sub(start)
}
