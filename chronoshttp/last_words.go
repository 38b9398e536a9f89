package chronoshttp

import (
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// switches has the kinds of changes that turn something on or off, each with the kind that turns it on.
var switches = map[chronos.ChangeKind]chronos.ChangeKind{
	chronos.ChangeJobsPaused: chronos.ChangeJobsPaused, chronos.ChangeJobsResumed: chronos.ChangeJobsPaused,
	chronos.ChangeJobsSkipped: chronos.ChangeJobsSkipped, chronos.ChangeJobsUnskipped: chronos.ChangeJobsSkipped,
	chronos.ChangeGroupPaused: chronos.ChangeGroupPaused, chronos.ChangeGroupResumed: chronos.ChangeGroupPaused,
	chronos.ChangeGroupScheduled: chronos.ChangeGroupScheduled, chronos.ChangeGroupUnscheduled: chronos.ChangeGroupScheduled,
}

// A switchID names what such a change turns on or off.
type switchID struct {
	on         chronos.ChangeKind
	job, group string
}

func switchesOf(c *apijson.NotableChange) (ids []switchID) {
	on, is := switches[c.Kind]
	switch {
	case !is:
		return nil
	case len(c.Jobs) == 0 && c.Group != "":
		return []switchID{{on: on, group: c.Group}}
	}
	for _, job := range c.Jobs {
		ids = append(ids, switchID{on, job, c.Group})
	}
	return ids
}

// withLastWords removes the folded changes from a list, which is newest first. It keeps those that undo a listed change:
// a job that a routine has paused again must not look resumed.
func withLastWords(all []*apijson.NotableChange, foldedInto folds) []*apijson.NotableChange {
	newest := map[switchID]*apijson.NotableChange{}
	for _, c := range slices.Backward(all) {
		for _, id := range switchesOf(c) {
			newest[id] = c
		}
	}
	isNeeded := map[*apijson.NotableChange]bool{}
	isHidden := func(c *apijson.NotableChange) bool { return foldedInto[c] != nil && !isNeeded[c] }
	for _, c := range slices.Backward(all) {
		if isHidden(c) {
			continue
		}
		for _, id := range switchesOf(c) {
			if last := newest[id]; last.Kind != c.Kind && isHidden(last) {
				isNeeded[last] = true
				last.Folded = 0
				head := last
				for foldedInto[head] != nil {
					head = foldedInto[head]
				}
				head.Folded--
			}
		}
	}
	return slices.DeleteFunc(all, isHidden)
}
