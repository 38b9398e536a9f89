package notable

import (
	"slices"

	"github.com/chronos-go/chronos/store"
)

// A series is listed at the time of its first call. So a call must not join a series that is older than another change of
// the same thing: after pause, resume and pause, the resume would come last.

// undoneBy has pairs of kinds of which each can undo the other.
var undoneBy = [][2]store.NotableKind{
	{store.NotableKind_NOTABLE_JOBS_PAUSED, store.NotableKind_NOTABLE_JOBS_RESUMED},
	{store.NotableKind_NOTABLE_JOBS_PAUSED, store.NotableKind_NOTABLE_JOBS_DELETED},
	{store.NotableKind_NOTABLE_JOBS_EDITED, store.NotableKind_NOTABLE_JOBS_DELETED},
	{store.NotableKind_NOTABLE_JOBS_EDITED, store.NotableKind_NOTABLE_DECLARED},
	{store.NotableKind_NOTABLE_JOBS_DELETED, store.NotableKind_NOTABLE_DECLARED},
	{store.NotableKind_NOTABLE_SKIPPED, store.NotableKind_NOTABLE_UNSKIPPED},
	{store.NotableKind_NOTABLE_GROUP_PAUSED, store.NotableKind_NOTABLE_GROUP_RESUMED},
	{store.NotableKind_NOTABLE_GROUP_SCHEDULED, store.NotableKind_NOTABLE_GROUP_UNSCHEDULED},
	{store.NotableKind_NOTABLE_CANCELED, store.NotableKind_NOTABLE_REDRIVEN},
	{store.NotableKind_NOTABLE_CANCELED, store.NotableKind_NOTABLE_TRIGGERED},
	{store.NotableKind_NOTABLE_DISMISSED, store.NotableKind_NOTABLE_REDRIVEN},
}

// endUndoneSeries ends the series that a new record of a kind may undo. It ends those about other jobs, too, because a
// record does not name all its jobs.
func (w Writer) endUndoneSeries(kind store.NotableKind) error {
	if !w.HasLastWord {
		return nil
	}
	for _, pair := range undoneBy {
		i := slices.Index(pair[:], kind)
		if i < 0 {
			continue
		}
		other := pair[1-i]
		list, err := w.Tx.NotableList(other)
		if err == nil && len(list.Joinable) > 0 {
			list.Joinable = nil
			err = w.Tx.PutNotableList(other, list)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceEachOther has the kinds in which a call replaces the effect of an earlier call.
var replaceEachOther = []store.NotableKind{
	store.NotableKind_NOTABLE_JOBS_EDITED, store.NotableKind_NOTABLE_JOBS_PAUSED, store.NotableKind_NOTABLE_GROUP_SCHEDULED,
}

// hasLastWordOn reports whether a series has set the state of a job or of its group, so that no older one may do that again.
func (w Writer) hasLastWordOn(series *store.Notable, job, group string) bool {
	return w.HasLastWord && slices.Contains(replaceEachOther, series.Kind) && series.Group == group && slices.Contains(series.Jobs, job)
}
