package simulate

import (
	"slices"
	"time"
)

// rates has, for each concurrency key with a rate, when attempts start, in order.
type rates map[string][]time.Time

// delay returns how much later an attempt starts than at the given time, because of its job's rate.
// It also counts the attempt for that rate.
func (r rates) delay(j *job, start time.Time) time.Duration {
	if j.Rate == 0 {
		return 0
	}
	all, at := r[j.Key], start
	if n := len(all); n >= j.Rate {
		at = later(at, all[n-j.Rate].Add(j.Per))
	}
	i, _ := slices.BinarySearchFunc(all, at, time.Time.Compare)
	r[j.Key] = slices.Insert(all, i, at)
	return at.Sub(start)
}
