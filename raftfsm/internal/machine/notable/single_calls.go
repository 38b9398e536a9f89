package notable

import (
	"github.com/chronos-go/chronos/store"
)

// A series of calls ends after seriesGap without a call, and at the latest after seriesLength.
const (
	seriesGap    = minute
	seriesLength = 60 * minute

	minute = int64(60_000_000_000) // in nanoseconds; this package must not import time
)

// countInSeries counts one call in a recent series with the kind, actor, note, group and selection of like. If there is no such
// series, like becomes its record.
func (w Writer) countInSeries(like *store.Notable, job string) error {
	if !w.CountsSingleCalls {
		return nil
	}
	isOvertaken := false
	n, err := w.findJoinable(like.Kind, func(n *store.Notable) bool {
		fits := !isOvertaken && isAlike(n, like) && continuesAt(n, w.Now)
		isOvertaken = isOvertaken || w.hasLastWordOn(n, job, like.Group)
		return fits
	})
	if err != nil {
		return err
	}
	if n != nil {
		return w.addTo(n, job, 1)
	}
	if err := w.makeRoomFor(like, true); err != nil {
		return err
	}
	if err := w.addTo(like, job, 1); err != nil {
		return err
	}
	return w.mergeOldParts(like)
}

// isAlike reports whether a record may belong to the same series as another.
func isAlike(n, like *store.Notable) bool {
	return !n.Erased && n.Actor == like.Actor && n.Note == like.Note && n.Group == like.Group && n.Selection == like.Selection
}

// continuesAt reports whether a series still lasts at a time.
func continuesAt(n *store.Notable, at int64) bool {
	return n.At-seriesGap <= at && at <= min(n.LastAt+seriesGap, n.At+seriesLength) // the clocks of nodes differ
}
