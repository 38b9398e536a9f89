package schedule

import (
	"math/bits"
	"time"
)

// Offset returns how long the execution of a job at due is delayed: a stable pseudo-random duration
// in [0, Jitter). Due plus the offset stays before next (the zero Time if nothing follows), and
// does not pass the end of the schedule. The offset depends on the job and due only, so that every
// node and every version of this package gives the same answer. A test pins some of them.
func (s *Schedule) Offset(job string, due, next time.Time) time.Duration {
	limit := s.jitter(due)
	if !next.IsZero() {
		limit = min(limit, next.Sub(due))
	}
	if limit <= 0 {
		return 0
	}
	scaled, _ := bits.Mul64(hash(job, due.UnixNano()), uint64(limit))
	return time.Duration(scaled)
}

// jitter returns the longest delay allowed for a start at due. Of several rules, the first
// one decides that has jitter and is due at that time. The delay never reaches beyond that rule's
// end (until).
func (s *Schedule) jitter(due time.Time) time.Duration {
	for i := range s.rules {
		r := &s.rules[i]
		if len(s.rules) == 1 || (r.spec.Jitter != 0 && r.next(due.UnixNano()-1) == due.UnixNano()) {
			return min(r.spec.Jitter, time.Duration(r.until-due.UnixNano()))
		}
	}
	return 0
}

// hash returns a number that depends on the job and the due time, for jitter. It is FNV-1a. The
// finalizer of MurmurHash3 follows, because FNV alone leaves the high bits of short inputs alike.
func hash(job string, due int64) uint64 {
	const offset, prime = 14695981039346656037, 1099511628211
	h := uint64(offset)
	for i := range len(job) {
		h = (h ^ uint64(job[i])) * prime
	}
	for shift := 0; shift < 64; shift += 8 {
		h = (h ^ uint64(due)>>shift&0xff) * prime
	}
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}
