package notable

import (
	"cmp"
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
		if err == nil && len(list.Joinable) > 0 && list.Ended < list.Added {
			list.Ended = list.Added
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

// partsApart is how many parts of an interrupted series stay apart. A program that keeps pausing and resuming would
// otherwise push all other records out of the log.
const partsApart = 3

// mergeOldParts joins the two records that precede the newest parts of a series, if only an interruption has parted them.
// A later part must name the same jobs, or the later of the two might have the last word on one.
func (w Writer) mergeOldParts(newest *store.Notable) error {
	if !w.HasLastWord {
		return nil
	}
	list, err := w.Tx.NotableList(newest.Kind)
	if err != nil {
		return err
	}
	var parts []*store.Notable
	older, err := w.findIn(list, func(n *store.Notable) bool {
		// The newest part names only its first job so far.
		if isAlike(n, newest) && slices.Equal(n.Jobs[:min(1, len(n.Jobs))], newest.Jobs) {
			parts = append(parts, n)
		}
		return len(parts) > partsApart
	})
	if older == nil {
		return err
	}
	newer, later := parts[partsApart-1], parts[partsApart-2]
	if !continuesAt(older, newer.At) || newer.MoreJobs || !slices.Equal(older.Jobs, newer.Jobs) || !slices.Equal(newer.Jobs, later.Jobs) {
		return nil
	}
	older.Count += newer.Count
	older.LastAt = max(older.LastAt, newer.LastAt)
	id := store.NotableIDOf(newer)
	list.Removed++
	list.Joinable = slices.DeleteFunc(list.Joinable, func(raw []byte) bool { return store.NotableID(raw) == id })
	return cmp.Or(w.Tx.PutNotable(older), w.Tx.DeleteNotable(id), w.Tx.PutNotableList(newest.Kind, list))
}
