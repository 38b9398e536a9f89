//go:build campaign

package campaign

import (
	"slices"

	"github.com/chronos-go/chronos"
)

// A fate is what the removals and cancel rows of a history mean for a committed row. With the zero fate, it must
// become one item that nothing disturbs.
type fate struct {
	by        way  // may take it back; a group meets only one way
	mustEnd   bool // it is earlier than a cancel row, or than a binding call
	mayDouble bool // an erasure may have removed its key while it was still in the table
	isLater   bool // than all that has taken back work of its group
}

// reaches reports whether a row is of the group and job that a removal names.
func (r *removal) reaches(other row) bool {
	return other.group == r.Group && (r.Way == byErase || other.job == r.Job)
}

func (r *removal) isAfter(tx *transaction) bool { return tx.committed > 0 && tx.committed < r.began }

func (r *removal) isBefore(tx *transaction) bool { return r.returned > 0 && r.returned < tx.committing }

// setFates gives each row its fate.
func (h history) setFates(rows map[string]*committedRow, cancels []committedRow) {
	for _, r := range rows {
		for _, removal := range h.removals {
			switch {
			case !removal.reaches(r.row):
			case removal.isBefore(r.tx):
				r.isLater = true
			default:
				r.by = removal.Way
				r.mustEnd = removal.isBinding && removal.isAfter(r.tx)
				r.mayDouble = r.by == byErase && (!r.mustEnd || removal.tries > 1)
			}
		}
		for _, cancel := range cancels {
			switch {
			case cancel.job != r.job || cancel.group != r.group:
			case cancel.mustPrecede(*r):
				r.isLater = true
			default:
				r.by = byRow
				r.mustEnd = r.mustEnd || r.mustPrecede(cancel)
			}
		}
		r.isLater = r.isLater && r.by == ""
	}
}

// checkRemovals looks for what is left of the rows that must end.
//
// An attempt begins when a node is assigned it, which may enter its handler much later. So an attempt is too late if its
// item did not exist when the call returned, or if its token is newer than the one that the item had right afterwards.
func (h history) checkRemovals(rows map[string]*committedRow, v violations) {
	byGroup := map[string]*removal{}
	for _, r := range h.removals {
		byGroup[r.Group] = r
	}
	// ended returns the binding call that has ended a row, and otherwise nil.
	ended := func(name string) *removal {
		if r := rows[name]; r != nil && r.mustEnd {
			return byGroup[r.group]
		}
		return nil
	}
	for _, c := range h.calls {
		r := ended(c.payload)
		if r == nil {
			continue
		}
		then, existed := r.find(c.item)
		if c.created > r.Returned.UnixNano() || (r.Way != byErase && (!existed || c.token > then.Token)) {
			v.add(begunLate, "row %s has run as %s after %s of %s", c.payload, c.item, r.Way, r.Group)
		}
	}
	for _, x := range h.items {
		r := ended(x.Note)
		if r != nil && r.Way != byErase {
			if _, existed := r.find(x.ID); !existed || x.Created > r.Returned.UnixNano() {
				v.add(notVoid, "row %s has become %s after %s of %s", x.Note, x.ID, r.Way, r.Group)
			}
		}
		if row := rows[x.Note]; row != nil && row.mustEnd && row.by != byErase && x.Status == chronos.StatusPending {
			v.add(notCanceled, "row %s waits as %s after %s of %s", x.Note, x.ID, row.by, row.group)
		}
	}
	left := slices.Clone(h.items)
	for _, r := range h.removals {
		left = append(left, r.Items...)
	}
	for _, x := range left {
		if r := ended(x.Note); r != nil && r.Way == byErase {
			v.add(notErased, "row %s is %s after Erase of %s", x.Note, x.ID, r.Group)
		}
	}
}

func (o outcome) find(id string) (item, bool) {
	if i := slices.IndexFunc(o.Items, func(x item) bool { return x.ID == id }); i >= 0 {
		return o.Items[i], true
	}
	return item{}, false
}

// effects says what one way has done to the rows that had to end.
type effects struct {
	void    int // rows that have never become items
	stopped int // items that were canceled or erased
	later   int // rows that it had to spare
}

func (e effects) plus(other effects) effects {
	return effects{e.void + other.void, e.stopped + other.stopped, e.later + other.later}
}

func (h history) effects() map[way]effects {
	rows, cancels := h.committedRows()
	statuses := map[string]chronos.Status{}
	for _, x := range h.items {
		statuses[x.Note] = x.Status
	}
	byGroup := map[string]effects{}
	for _, r := range rows {
		e := byGroup[r.group]
		switch {
		case r.isLater:
			e.later++
		case !r.mustEnd:
		case statuses[r.name] == "":
			e.void++
		case statuses[r.name] == chronos.StatusCanceled:
			e.stopped++
		}
		byGroup[r.group] = e
	}
	byWay := map[way]effects{}
	for _, r := range h.removals {
		e := byGroup[r.Group]
		if r.Way == byErase { // an erased item leaves no more trace than a void row, and a failed try may have erased some
			e.void, e.stopped = max(0, e.void-r.Erased), r.Erased
			if r.tries > 1 {
				e.void = 0
			}
		}
		byWay[r.Way] = byWay[r.Way].plus(e)
	}
	for _, cancel := range cancels {
		byWay[byRow] = byWay[byRow].plus(byGroup[cancel.group])
		delete(byGroup, cancel.group) // it may have two
	}
	return byWay
}

// provesEnough reports whether each way has made a row void, stopped an item, and had a row to spare.
func provesEnough(byWay map[way]effects) bool {
	return !slices.ContainsFunc(ways[:], func(w way) bool { return min(byWay[w].void, byWay[w].stopped, byWay[w].later) == 0 })
}
