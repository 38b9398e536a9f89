package machine

import "github.com/chronos-go/chronos/store"

// MayOverfillBuffer reports whether an edit below feature level 5 can make NeedsLevel5 true: it forbids
// overlaps for a job with more active executions than the buffer of an older release can take.
func MayOverfillBuffer(before, after *store.Definition, st *store.Schedule) bool {
	if before == nil || int(st.GetActive())+len(st.GetBuffer()) <= overfullBuffer {
		return false
	}
	for _, origin := range []store.Origin{store.Origin_ORIGIN_SCHEDULE, store.Origin_ORIGIN_TRIGGER} {
		x := &store.Execution{Origin: origin}
		if overlapOf(before, x) == store.Overlap_OVERLAP_ALLOW_ALL && overlapOf(after, x) != store.Overlap_OVERLAP_ALLOW_ALL {
			return true
		}
	}
	return false
}
