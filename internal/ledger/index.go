package ledger

import (
	"cmp"
	"context"
	"iter"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/store"
)

// indexList is a list of executions that comes from the store's query index.
type indexList struct {
	Source
	Query
	below   store.Position // where the next opening of the index continues
	steps   int            // how many it has read so far
	ahead   []step         // those above below that no page has taken
	isAtEnd bool           // nothing follows ahead
	left    int            // how many more rows the caller reads; negative if there is no limit

	labels     *selection
	ofOthers   *PassedEntries
	shortcut   *shortcut // nil unless the list is one; it replaces ofOthers
	incomplete bool      // the index is not complete, so the list has ended early

	successes []*store.Cursor // those of the open cursors that have successes
}

func newIndexList(s Source, q Query) *indexList {
	list := &indexList{Source: s, Query: q, below: store.PositionAfter(q.Due.To), left: -1, labels: newSelection(q)}
	list.ofOthers = cmp.Or(q.Passed, &PassedEntries{})
	if job, exec, ok := store.SplitID(q.After); ok {
		list.below = min(list.below, store.PositionOf(q.AfterDue, job, exec))
	}
	if q.Limit > 0 {
		list.left = q.Limit
	}
	return list
}

// fromIndex lists the executions that a query selects from the query index. While that is incomplete, it
// lists them without it.
func fromIndex(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		list := newIndexList(s, q)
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

// page reads the next page, from the steps that an earlier page has read ahead, or else from the index.
func (l *indexList) page(r *store.Reader) (rows []Row, more bool, err error) {
	if index, err := r.QueryIndex(); err != nil || !index.GetComplete() {
		l.incomplete = true
		return nil, false, err
	}
	defer r.Descend()()
	page := indexPage{indexList: l, now: l.Now(), missingFinder: MissingFinder{Reader: r}, refusedBefore: l.labels.refused}
	page.patience = max(PageSize, l.steps)
	if len(l.ahead) > 0 {
		more, err = page.takeAhead()
	} else {
		more, err = page.takeFromIndex(r)
	}
	return l.markEnd(page.rows), more, err
}

// open returns the parts of the index that each have all executions of the query.
func (l *indexList) open(r *store.Reader) (all intersection, err error) {
	l.successes = nil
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
		if status == store.Status_STATUS_SUCCEEDED {
			l.successes = more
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

// lastCursor returns the cursor of the entry that next has found in all unions.
func (all intersection) lastCursor() *store.Cursor { return all[len(all)-1].heads.First().cursor }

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
