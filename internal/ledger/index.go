package ledger

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/store"
)

// entriesPerPage is how many entries of the index one page looks at. An entry that the query does not select is
// passed without reading its record, which costs about a hundredth.
const entriesPerPage = 64 * PageSize

// indexList is a list of executions that comes from the store's query index.
type indexList struct {
	Source
	Query
	below store.Position // where the next page continues
	left  int            // how many more rows the caller reads; negative if there is no limit

	labels     *selection
	ofOthers   *PassedEntries
	incomplete bool // the index is not complete, so the list has ended early
}

// fromIndex lists the executions that a query selects from the query index. While that is incomplete, it
// lists them without it.
func fromIndex(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		list := &indexList{Source: s, Query: q, below: store.PositionAfter(q.Due.To), left: -1, labels: newSelection(q)}
		list.ofOthers = cmp.Or(q.Passed, &PassedEntries{})
		if job, exec, ok := store.SplitID(q.After); ok {
			list.below = min(list.below, store.PositionOf(q.AfterDue, job, exec))
		}
		if q.Limit > 0 {
			list.left = q.Limit
		}
		for row, err := range Pages(ctx, s, list.page) {
			if !yield(row, err) || err != nil {
				return
			}
			q.After = row.ID
			q.AfterDue = row.Due
		}
		if list.incomplete {
			withoutIndex(ctx, s, q)(yield)
		}
	}
}

// page reads the next page. It opens its cursors anew: executions move between the sets of the index, and one
// would be missed if the sets were read at different times.
func (l *indexList) page(r *store.Reader) (rows []Row, more bool, err error) {
	if index, err := r.QueryIndex(); err != nil || !index.GetComplete() {
		l.incomplete = true
		return nil, false, err
	}
	entries, err := l.open(r)
	if err != nil {
		return nil, false, err
	}
	page := indexPage{indexList: l, now: l.Now(), missingFinder: MissingFinder{Reader: r}}
	for seen := 0; seen < entriesPerPage && page.read < PageSize && page.bytes < PageBytes; seen++ {
		entry, inAll, ok, err := entries.next(&l.below)
		if err != nil || !ok {
			return rows, false, err
		}
		if l.Job != "" && entry.Position.Job() != l.Job {
			l.ofOthers.Passed++
			if l.ofOthers.TooLong() {
				return rows, false, nil
			}
			continue
		}
		if !inAll || !l.maySelect(entry) {
			continue
		}
		row, selected, err := page.rowOf(entry)
		if err != nil {
			return nil, false, err
		}
		if !selected {
			continue
		}
		rows = append(rows, row)
		l.left--
		if l.left == 0 {
			return rows, false, nil
		}
	}
	return rows, !l.labels.selectsNone(), nil
}

// indexPage reads the rows of one page of an indexList.
type indexPage struct {
	*indexList
	now           time.Time
	missingFinder MissingFinder
	read, bytes   int // records, and their outputs
}

// rowOf returns the row of an entry, and whether the query selects it.
func (p *indexPage) rowOf(entry store.IndexEntry) (row Row, selected bool, err error) {
	r := p.missingFinder.Reader
	job := entry.Position.Job()
	exec := entry.Position.Exec()
	if selected, err := p.labels.matches(r, job); err != nil || !selected {
		return row, false, err
	}
	// Whether an execution that a node has is running depends on the time in its record.
	if p.WithoutRecords && !entry.Assigned && p.Origin == nil && !p.selectsByError() {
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
	row, err = p.newRow(&p.missingFinder, job, exec, x, p.now)
	return row, true, err
}

// maySelect reports whether the query may select an execution, apart from its job, as far as its entry in the index shows.
func (l *indexList) maySelect(entry store.IndexEntry) bool {
	return (l.Ended == store.Always || l.Ended.Has(entry.EndedAt)) && (l.Origin == nil || entry.Position.MayHaveOrigin(*l.Origin))
}

// indexedExecution reads an execution that an index names.
func indexedExecution(r *store.Reader, job, exec string) (*store.Execution, error) {
	x, err := r.Execution(job, exec)
	if err == nil && x == nil {
		err = fmt.Errorf("%w: an index has execution %s, and the ledger does not", store.ErrCorrupt, store.JoinID(job, exec))
	}
	return x, err
}

// open returns the parts of the index that each have all executions of the query.
func (l *indexList) open(r *store.Reader) (all intersection, err error) {
	if l.Key != "" {
		replaced, err := r.FormerKeyCursor(l.Job, l.Key, l.Due)
		if err != nil {
			return nil, err
		}
		all = append(all, newUnion(r.NamedCursor(store.ByKey, l.Key, l.Due), replaced))
	}
	if l.Group != "" {
		all = append(all, newUnion(r.NamedCursor(store.ByGroup, l.Group, l.Due)))
	}
	if len(all) > 0 && l.Statuses == nil && l.Ended == store.Always && l.Narrowing.Dismissed == nil {
		return all, nil
	}
	cursors, err := l.statusCursors(r)
	return append(all, newUnion(cursors...)), err
}

// statusCursors returns the cursors that together have the executions with the statuses and ends of the query.
func (l *indexList) statusCursors(r *store.Reader) (cursors []*store.Cursor, err error) {
	wanted := l.Statuses
	if wanted == nil {
		wanted = AnyStatus()
	}
	if dismissed := l.Narrowing.Dismissed; dismissed != nil && *dismissed {
		wanted = &Statuses{Final: wanted.Final}
	}
	if wanted.Waiting && l.Ended == store.Always {
		cursors = append(cursors, r.WaitingCursor(l.Due))
	}
	if wanted.Retrying && l.Ended == store.Always {
		cursors = append(cursors, r.RetryingCursor(l.Due))
	}
	if wanted.hasUnfinished() && l.Ended == store.Always { // a node gets an execution before it is due
		cursors = append(cursors, r.AssignedCursor(l.Due))
	}
	for _, status := range wanted.Final {
		more, err := l.endedCursors(r, status)
		if err != nil {
			return nil, err
		}
		cursors = append(cursors, more...)
	}
	return cursors, nil
}

// endedCursors returns the cursors of the query for one final status.
func (l *indexList) endedCursors(r *store.Reader, status store.Status) ([]*store.Cursor, error) {
	if dismissed := l.Narrowing.Dismissed; dismissed != nil {
		return r.EndedCursorsByDismissal(status, *dismissed, l.Due, l.Ended)
	}
	return r.EndedCursors(status, l.Due, l.Ended)
}

// union merges cursors, from the highest position down.
type union struct {
	unread []*store.Cursor
	heads  heap.Heap[*head]
}

// head is a cursor with the entry at which it stands.
type head struct {
	cursor *store.Cursor
	entry  store.IndexEntry
}

func newUnion(cursors ...*store.Cursor) *union {
	return &union{unread: cursors, heads: heap.Heap[*head]{Less: func(a, b *head) bool { return a.entry.Position > b.entry.Position }}}
}

// below is Cursor.Below for all cursors together.
func (u *union) below(p store.Position) (store.IndexEntry, bool, error) {
	for _, c := range u.unread {
		u.heads.Push(&head{c, store.IndexEntry{Position: p}}) // the loop below reads its first entry
	}
	u.unread = nil
	for u.heads.Len() > 0 {
		first := u.heads.First()
		if first.entry.Position < p {
			return first.entry, true, nil
		}
		entry, ok, err := first.cursor.Below(p)
		if err != nil {
			return entry, false, err
		}
		first.entry = entry
		if ok {
			u.heads.Fix(0)
		} else {
			u.heads.Pop()
		}
	}
	return store.IndexEntry{}, false, nil
}

// intersection finds the executions that each of several unions has. Each jumps to where another one stands, so
// the work depends on the smallest.
type intersection []*union

// next makes one step from a position down, and moves that position. inAll reports whether the step has found an
// entry that all unions have; it is that of the last one. ok is false at the end.
func (all intersection) next(below *store.Position) (entry store.IndexEntry, inAll, ok bool, err error) {
	if entry, ok, err = all[0].below(*below); !ok {
		return entry, false, false, err
	}
	candidate := entry.Position
	for _, u := range all[1:] {
		if entry, ok, err = u.below(candidate.Next()); !ok {
			return entry, false, false, err
		}
		if entry.Position != candidate {
			*below = entry.Position.Next()
			return entry, false, true, nil
		}
	}
	*below = candidate
	return entry, true, true, nil
}

// EachBelow calls fn with the entries that some cursors have below a position, highest first, until it returns false.
func EachBelow(cursors []*store.Cursor, below store.Position, fn func(store.IndexEntry) bool) error {
	all := newUnion(cursors...)
	for {
		entry, ok, err := all.below(below)
		if !ok || !fn(entry) {
			return err
		}
		below = entry.Position
	}
}
