package store

import "math/bits"

// A Histogram has four buckets for each power of two, so the durations in a bucket exceed its lower bound by at
// most a quarter. It uses integers only, because all nodes must compute the same bytes.

const microsecond = 1_000

// bucketsMax is greater than the number of any bucket.
const bucketsMax = 256

// bucketOf returns the bucket of a duration in microseconds.
func bucketOf(micros uint64) uint32 {
	shift := max(bits.Len64(micros)-3, 0)
	return uint32(4*shift) + uint32(micros>>shift)
}

// lowerBound returns the shortest duration of a bucket, in microseconds.
func lowerBound(bucket uint32) uint64 {
	shift := max(bucket/4, 1) - 1
	return uint64(bucket-4*shift) << shift
}

// AddAt adds n to list[place], and returns the list. It extends a list that is too short with zeros.
func AddAt(list []uint64, place int, n uint64) []uint64 {
	if missing := place + 1 - len(list); missing > 0 {
		list = append(list, make([]uint64, missing)...)
	}
	list[place] += n
	return list
}

func addToBucket(h *Histogram, bucket uint32, n uint64) {
	if len(h.Counts) == 0 {
		h.First = bucket
	}
	if bucket < h.First { // prepend empty buckets
		h.Counts = append(make([]uint64, h.First-bucket, int(h.First-bucket)+len(h.Counts)), h.Counts...)
		h.First = bucket
	}
	h.Counts = AddAt(h.Counts, int(bucket-h.First), n)
}

// Observe adds a duration in nanoseconds to a histogram. A negative duration, from clocks that differ, counts
// as 0.
func Observe(h *Histogram, d int64) {
	micros := uint64(max(d, 0) / microsecond)
	addToBucket(h, bucketOf(micros), 1)
	h.Sum += micros
	h.Max = max(h.Max, micros)
}

// merged adds h to into, and returns into, which it allocates if needed. Both may be nil.
func merged(into, h *Histogram) *Histogram {
	if len(h.GetCounts()) == 0 {
		return into
	}
	if into == nil {
		into = &Histogram{}
	}
	for i, n := range h.Counts {
		if n > 0 {
			addToBucket(into, h.First+uint32(i), n)
		}
	}
	into.Sum += h.Sum
	into.Max = max(into.Max, h.Max)
	return into
}

// Quantile estimates the duration in nanoseconds that a share of a histogram's durations does not exceed.
func Quantile(h *Histogram, share float64) int64 {
	rank := share * float64(Observations(h))
	for i, n := range h.GetCounts() {
		if n > 0 && rank <= float64(n) {
			bucket := h.First + uint32(i)
			low := float64(lowerBound(bucket))
			high := float64(min(lowerBound(bucket+1)-1, h.Max))
			return int64((low + (high-low)*rank/float64(n)) * microsecond)
		}
		rank -= float64(n)
	}
	return 0
}

// Observations returns how many durations a histogram has.
func Observations(h *Histogram) (n uint64) {
	for _, one := range h.GetCounts() {
		n += one
	}
	return n
}

// isPlausibleHistogram reports whether a histogram, which may be nil, has only buckets that exist.
func isPlausibleHistogram(h *Histogram) bool {
	return uint64(h.GetFirst())+uint64(len(h.GetCounts())) <= bucketsMax
}
