package schedule

import "time"

// Prev returns the last due time strictly before the given time, in UTC, or false if there is none.
// It calls next, so the two cannot disagree, and does not allocate. KindAfter has no previous due
// time, because its due times depend on executions.
func (s *Schedule) Prev(before time.Time) (time.Time, bool) {
	if s.Is(KindAfter) {
		return time.Time{}, false
	}
	found := s.prev(unixNano(before))
	if found == never {
		return time.Time{}, false
	}
	return time.Unix(0, found).UTC(), true
}

// prev returns the last due time before high, or never. Schedules can only compute the next due
// time, so prev narrows down where the last one is.
func (s *Schedule) prev(high int64) int64 {
	found := s.someBefore(high)
	if found == never {
		return never
	}
	for none := high; ; { // nothing is due from none up to high
		next := s.next(found)
		if next == never || next >= high {
			return found
		}
		found = next
		if middle := found + (none-found)/2; middle > found {
			if next = s.next(middle); next == never || next >= high {
				none = middle + 1
			} else {
				found = next
			}
		}
	}
}

// someBefore returns a due time before high, or never. The distance between the next two is a good
// guess of how far back to look; from there it doubles.
func (s *Schedule) someBefore(high int64) int64 {
	const shortest = int64(time.Minute)
	back := int64(24 * time.Hour)
	if next := s.next(high - 1); next != never {
		if after := s.next(next); after != never {
			back = max(after-next, shortest)
		}
	}
	for low := high; low > 0; {
		low = max(low-back, 0)
		if next := s.next(low - 1); next != never && next < high {
			return next
		}
		if back < lastNano/4 {
			back *= 2
		}
	}
	return never
}
