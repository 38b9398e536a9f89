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
		isRecent := n.At-seriesGap <= w.Now && w.Now <= min(n.LastAt+seriesGap, n.At+seriesLength) // the clocks of nodes differ
		fits := !isOvertaken && isRecent && !n.Erased && n.Actor == like.Actor && n.Note == like.Note && n.Group == like.Group && n.Selection == like.Selection
		isOvertaken = isOvertaken || w.hasLastWordOn(n, job, like.Group)
		return fits
	})
	if err != nil {
		return err
	}
	if n == nil {
		n = like
		if err := w.makeRoomFor(n, true); err != nil {
			return err
		}
	}
	return w.addTo(n, job, 1)
}
