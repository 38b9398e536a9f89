package ledger

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

// A page of the index has at most PageSize rows with records. Opening the index costs as much as hundreds of records, so a
// page goes on for longer where it keeps less.
const (
	readsPerPage   = 16 * PageSize   // records
	entriesPerPage = 64 * PageSize   // rows without records, and lookups of jobs that are not selected
	stepsPerPage   = 1024 * PageSize // entries, with those that it passes unread, for a twentieth of a record's cost
)

// indexPage reads the rows of one page of an indexList.
type indexPage struct {
	*indexList
	now           time.Time
	missingFinder MissingFinder
	payloads      successPayloads
	rows          []Row
	read, kept    int // records
	bytes         int // of the outputs that were read
	refusedBefore int // labels.refused at its beginning
	taken         int // steps
	patience      int // with forPayloads, after how many steps a record ends the page
}

// A step is what one move through the index has found.
type step struct {
	store.IndexEntry
	inAll     bool // see intersection.next
	succeeded bool // it is known to be a success
}

func (p *indexPage) isFull() bool {
	// A search sees its matches only when the page ends, and its caller may need no more. The patience grows with the list, so
	// rare records cause few openings.
	if p.forPayloads && p.kept > 0 && p.taken >= p.patience {
		return true
	}
	entries := len(p.rows) + p.labels.refused - p.refusedBefore
	return entries >= entriesPerPage || p.read == readsPerPage || p.kept == PageSize || p.bytes >= PageBytes
}

// takeFromIndex opens the cursors anew: executions move between the sets of the index, and one would be missed if the sets
// were read at different times. An opening may pass all the deleted pages of a set, so a long list reads steps ahead for its
// next pages: the more, the further it has come.
func (p *indexPage) takeFromIndex(r *store.Reader) (more bool, err error) {
	entries, err := p.open(r)
	if err != nil {
		return false, err
	}
	aheadMax := min(4*p.steps, entriesPerPage)
	for seen := 0; seen < stepsPerPage && (!p.isFull() || len(p.ahead) < aheadMax); seen++ {
		entry, inAll, ok, err := entries.next(&p.below)
		if err != nil || !ok {
			p.isAtEnd = true
			return len(p.ahead) > 0, err
		}
		p.steps++
		next := step{entry, inAll, inAll && slices.Contains(p.successes, entries.lastCursor())}
		if p.isFull() {
			p.ahead = append(p.ahead, next)
		} else if more, err := p.take(next); !more {
			return false, err
		}
	}
	return true, nil
}

// takeAhead takes the steps that were read ahead. The query is applied to the records as they are at present.
func (p *indexPage) takeAhead() (more bool, err error) {
	for more = true; more && len(p.ahead) > 0 && !p.isFull(); p.ahead = p.ahead[1:] {
		next := p.ahead[0]
		if more, err = p.take(next); errors.Is(err, errNoRecord) { // the index will show whether it was removed meanwhile
			p.ahead, p.below, p.isAtEnd = nil, next.Position.Next(), false
			return true, nil
		}
	}
	return more && (len(p.ahead) > 0 || !p.isAtEnd), err
}

// take adds the row of a step if the query selects it, and reports whether the list goes on.
func (p *indexPage) take(next step) (more bool, _ error) {
	p.taken++
	if p.Job != "" && next.Position.Job() != p.Job {
		return p.passOther(), nil
	}
	if p.shortcut != nil {
		p.shortcut.passOwn(next.Position)
	}
	if !next.inAll || !p.maySelect(next.IndexEntry) {
		return true, nil
	}
	row, selected, err := p.rowOf(next)
	if err != nil || !selected {
		return err == nil && !p.labels.selectsNone(), err
	}
	p.rows = append(p.rows, row)
	p.left--
	return p.left != 0, nil
}

// passOther counts an entry of another job, and reports whether the list goes on.
func (l *indexList) passOther() bool {
	if l.shortcut != nil {
		l.shortcut.others++
		return !l.shortcut.isTooLong()
	}
	l.ofOthers.Passed++
	return !l.ofOthers.TooLong()
}

// rowOf returns the row of an entry, and whether the query selects it.
func (p *indexPage) rowOf(entry step) (row Row, selected bool, err error) {
	r := p.missingFinder.Reader
	job := entry.Position.Job()
	needsRecord := !p.WithoutRecords
	if p.forPayloads && entry.succeeded {
		// MayRead hears of a job even if that has no payloads. Otherwise its caller could tell whether it has.
		needsRow := p.MayRead != nil && (len(p.rows) == 0 || p.rows[len(p.rows)-1].Job != job)
		if needsRecord, err = p.payloads.mayExist(r, entry.Position); err != nil || (!needsRecord && !needsRow) {
			return row, false, err
		}
	}
	if selected, err := p.labels.matches(r, job); err != nil || !selected {
		return row, false, err
	}
	exec := entry.Position.Exec()
	// Whether an execution that a node has is running depends on the time in its record.
	if !needsRecord && !entry.Assigned && p.indexDecides() {
		return Row{ID: store.JoinID(job, exec), Job: job, Exec: exec, Due: entry.Position.Due(), EndedAt: entry.EndedAt}, true, nil
	}
	x, err := indexedExecution(r, job, exec)
	if err != nil {
		return row, false, err
	}
	p.read++
	p.bytes += len(x.Output)
	if selected, err := p.selectsRecord(r, job, exec, x, p.now); !selected {
		return row, false, err
	}
	p.kept++
	row, err = p.newRow(&p.missingFinder, job, exec, x, p.now)
	return row, true, err
}

// maySelect reports whether the query may select an execution, apart from its job, as far as its entry in the index shows.
func (l *indexList) maySelect(entry store.IndexEntry) bool {
	return (l.Ended == store.Always || l.Ended.Has(entry.EndedAt)) && (l.Origin == nil || entry.Position.MayHaveOrigin(*l.Origin))
}

var errNoRecord = errors.New("and the ledger does not")

// indexedExecution reads an execution that an index names.
func indexedExecution(r *store.Reader, job, exec string) (*store.Execution, error) {
	x, err := r.Execution(job, exec)
	if err == nil && x == nil {
		err = fmt.Errorf("%w: an index has execution %s, %w", store.ErrCorrupt, store.JoinID(job, exec), errNoRecord)
	}
	return x, err
}
