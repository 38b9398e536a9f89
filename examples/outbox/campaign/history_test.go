//go:build campaign

package campaign

import (
	"fmt"
	"slices"

	"github.com/chronos-go/chronos"
)

// history is all that a campaign has seen.
type history struct {
	transactions []*transaction
	committed    map[int]bool // by the program's own table
	removals     []*removal
	items        []item
	calls        []call
}

// item is an execution in the scheduler's history.
type item struct {
	ID, Job, Group, Note string
	Status               chronos.Status
	Token                uint64 // of the newest attempt that a node was assigned
	Created              int64  // by the machine's clock, in nanoseconds
}

// call is one call of a handler. After a kill, an item may have several.
type call struct {
	item, payload string
	token         uint64 // of the attempt
	created       int64  // of the item
}

// The ways in which a history can be wrong.
const (
	lost        = "lost"
	doubled     = "doubled"
	outOfOrder  = "out of order"
	invented    = "not committed, but an item"
	altered     = "altered, or not run"
	unsound     = "the database contradicts its answer"
	begunLate   = "begun after its removal"
	notVoid     = "an item only after its removal"
	notCanceled = "still waiting after its removal"
	notErased   = "in the history after its erasure"
	overreached = "removed, although no removal was meant for it"
)

type violations map[string][]string

func (v violations) add(way, format string, args ...any) {
	v[way] = append(v[way], fmt.Sprintf(format, args...))
}

// A committedRow is a row, and its place in its transaction.
type committedRow struct {
	row
	tx    *transaction
	index int
	fate
}

func (h history) violations() violations {
	v := violations{}
	for _, tx := range h.transactions {
		if mayHaveCommitted := tx.wrote > 0 && !tx.rollsBack; (tx.committed > 0 && !h.committed[tx.id]) || (h.committed[tx.id] && !mayHaveCommitted) {
			v.add(unsound, "transaction %d", tx.id)
		}
	}
	rows, _ := h.committedRows()
	h.checkItems(rows, v)
	h.checkOrder(rows, v)
	h.checkRemovals(rows, v)
	return v
}

// committedRows returns the rows for items by their names, and the cancel rows.
func (h history) committedRows() (rows map[string]*committedRow, cancels []committedRow) {
	rows = map[string]*committedRow{}
	for _, tx := range h.transactions {
		for i, r := range tx.rows {
			switch {
			case !h.committed[tx.id]:
			case r.cancels:
				cancels = append(cancels, committedRow{row: r, tx: tx, index: i})
			default:
				rows[r.name] = &committedRow{row: r, tx: tx, index: i}
			}
		}
	}
	h.setFates(rows, cancels)
	return rows, cancels
}

// checkItems demands one item for each committed row, which has run with the row's payload or still waits for its time,
// and no other item. Only a row that may have been taken back can lack its item, or have a canceled one.
func (h history) checkItems(rows map[string]*committedRow, v violations) {
	type run struct{ item, payload string }
	called := map[run]bool{}
	for _, c := range h.calls {
		called[run{c.item, c.payload}] = true
	}
	ids := map[string][]string{} // by row
	for _, x := range h.items {
		ids[x.Note] = append(ids[x.Note], x.ID)
		switch r, isCommitted := rows[x.Note]; {
		case !isCommitted:
			v.add(invented, "row %s is %s", x.Note, x.ID)
		case x.Status == chronos.StatusCanceled && r.by == "":
			v.add(overreached, "row %+v is %+v", r.row, x)
		case x.Job != r.job || x.Group != r.group || !r.allows(x.Status, called[run{x.ID, r.name}]):
			v.add(altered, "row %+v is %+v", r.row, x)
		}
	}
	for _, c := range h.calls { // an item counts even if the scheduler has forgotten it
		if !slices.Contains(ids[c.payload], c.item) {
			ids[c.payload] = append(ids[c.payload], c.item)
			if r, isCommitted := rows[c.payload]; !isCommitted {
				v.add(invented, "row %s has run as %s", c.payload, c.item)
			} else if r.by != byErase && len(ids[c.payload]) == 1 {
				v.add(overreached, "row %+v has run as %s, which is not in the history", r.row, c.item)
			}
		}
	}
	for name, r := range rows {
		switch {
		case len(ids[name]) == 0 && r.by == "":
			v.add(lost, "row %+v", r.row)
		case len(ids[name]) > 1 && !r.mayDouble:
			v.add(doubled, "row %s is %v", name, ids[name])
		}
	}
}

// allows reports whether the item of a row may have a status in the end.
func (r committedRow) allows(status chronos.Status, hasRun bool) bool {
	if r.isDelayed {
		return !hasRun && (status == chronos.StatusPending || status == chronos.StatusCanceled)
	}
	return status == chronos.StatusCanceled || (hasRun && status == chronos.StatusSucceeded)
}

// checkOrder compares the first calls for the rows of each group of a job. Erase does not wait for the attempts that it
// revokes, so their calls have no place in the order.
func (h history) checkOrder(rows map[string]*committedRow, v violations) {
	type line struct{ job, group string }
	earlier := map[line][]committedRow{}
	hasRun := map[string]bool{}
	for _, c := range h.calls {
		r, isCommitted := rows[c.payload]
		if !isCommitted || r.group == "" || r.by == byErase || hasRun[r.name] {
			continue
		}
		hasRun[r.name] = true
		l := line{r.job, r.group}
		if i := slices.IndexFunc(earlier[l], r.mustPrecede); i >= 0 {
			v.add(outOfOrder, "in %v, row %s has run before %s", l, earlier[l][i].name, r.name)
		}
		earlier[l] = append(earlier[l], *r)
	}
}

// mustPrecede knows no moment for a commit without an answer, so that has no claim to go first.
func (r committedRow) mustPrecede(other committedRow) bool {
	if r.tx == other.tx {
		return r.index < other.index
	}
	return r.tx.committed > 0 && r.tx.committed < other.tx.began
}

// counts says how many transactions and removals of each kind there were.
type counts struct {
	rolledBack, broken             int
	unanswered, unansweredInEffect int
	overtaken                      int // slow ones: after they had written, another began and committed before them
	repeated, notBinding           int // removals
}

func (h history) count() (n counts) {
	for _, tx := range h.transactions {
		switch {
		case tx.wrote == 0:
			n.broken++
		case tx.rollsBack:
			n.rolledBack++
		case tx.committed == 0:
			n.unanswered++
			if h.committed[tx.id] {
				n.unansweredInEffect++
			}
		case tx.isSlow && slices.ContainsFunc(h.transactions, tx.isOvertakenBy):
			n.overtaken++
		}
	}
	for _, r := range h.removals {
		if r.tries > 1 {
			n.repeated++
		}
		if !r.isBinding {
			n.notBinding++
		}
	}
	return n
}

func (tx *transaction) isOvertakenBy(other *transaction) bool {
	return other.began > tx.wrote && other.committed > 0 && other.committed < tx.committed
}
