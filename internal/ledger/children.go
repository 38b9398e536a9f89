package ledger

import (
	"context"
	"iter"
	"slices"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// awaitedBy lists the children of Query.AwaitedBy that meet the other conditions. It merges the parent's lists, newest first.
func awaitedBy(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		m := &childMerge{Source: s, Query: q}
		m.cursors.Less = func(a, b *childCursor) bool { return a.position() > b.position() }
		Pages(ctx, s, m.page)(yield)
	}
}

// A childMerge is one run of awaitedBy.
type childMerge struct {
	Source
	Query
	isOpen  bool
	cursors heap.Heap[*childCursor]
	last    store.Position // of the newest row that was read; two lists may share an item
}

// A childCursor is where a merge stands in one list.
type childCursor struct {
	list uint64
	job  string
	keys []string // the next members, newest first
}

// keysAhead is how many members a cursor reads at a time.
const keysAhead = 64

func (c *childCursor) position() store.Position {
	due, _ := store.KeyDue(c.keys[0])
	return store.PositionOf(due, c.job, c.keys[0])
}

// fill reads the members below a key.
func (c *childCursor) fill(r *store.Reader, below string) error {
	c.keys = nil
	return r.ChildrenReverse(c.list, below, func(exec string, _ *store.Child) (bool, error) {
		if exec != below {
			c.keys = append(c.keys, exec)
		}
		return len(c.keys) < keysAhead, nil
	})
}

// open gives a cursor to each list that may have rows.
func (m *childMerge) open(r *store.Reader) error {
	m.isOpen = true
	job, exec, _ := store.SplitID(m.AwaitedBy)
	a, err := r.Awaits(job, exec)
	if err != nil {
		return err
	}
	afterJob, afterExec, continues := store.SplitID(m.After)
	selection := newSelection(m.Query)
	for _, named := range a.GetLists() {
		l, err := r.ChildList(named.Number)
		if err != nil {
			return err
		}
		if l == nil || named.Name == "" || (m.Job != "" && m.Job != l.Job) {
			continue
		}
		if selected, err := selection.matches(r, l.Job); err != nil {
			return err
		} else if !selected {
			continue
		}
		below := "\xff"
		if afterJob == l.Job {
			below = afterExec
		} else if continues {
			below = store.KeyFloor(m.AfterDue) + "\xff"
		}
		c := &childCursor{list: named.Number, job: l.Job}
		if err := c.fill(r, below); err != nil {
			return err
		}
		if len(c.keys) > 0 {
			m.cursors.Push(c)
		}
	}
	return nil
}

func (m *childMerge) page(r *store.Reader) (rows []Row, more bool, err error) {
	if !m.isOpen {
		err = m.open(r)
	}
	finder := &MissingFinder{Reader: r}
	bytes := 0
	for read := 0; err == nil && m.cursors.Len() > 0; read++ {
		if read == PageSize || bytes >= PageBytes || (m.Limit > 0 && len(rows) == m.Limit) {
			return m.markEnd(rows), true, nil
		}
		c := m.cursors.Pop()
		var row Row
		if position := c.position(); position != m.last {
			m.last = position
			row, err = m.rowOf(finder, c.job, c.keys[0])
		}
		if row.Record != nil {
			rows = append(rows, row)
			bytes += len(row.Record.Output)
		}
		if exec := c.keys[0]; len(c.keys) == 1 && err == nil {
			err = c.fill(r, exec)
		} else {
			c.keys = c.keys[1:]
		}
		if len(c.keys) > 0 {
			m.cursors.Push(c)
		}
	}
	return rows, false, err
}

// rowOf returns the row of a child, without a record if the query does not select it.
func (m *childMerge) rowOf(finder *MissingFinder, job, exec string) (Row, error) {
	x, err := finder.Reader.Execution(job, exec)
	if x == nil || !m.continuesWith(job, exec, x) || !m.selectsID(store.JoinID(job, exec)) {
		return Row{}, err
	}
	now := m.Now()
	if selected, err := m.selectsRecord(finder.Reader, job, exec, x, now); !selected {
		return Row{}, err
	}
	return m.newRow(finder, job, exec, x, now)
}

// ListsToErase returns, in batches, the numbers of the lists of children that descend from a job or a group, and of those that an
// erasure has marked and not yet emptied.
func ListsToErase(ctx context.Context, s Source, job, group string) iter.Seq2[[]uint64, error] {
	return listsWhere(ctx, s, func(l *store.ChildList) bool {
		return (l.Erased && (l.Own > 0 || store.HasUnborn(l))) || store.DescendsFrom(l, job, group)
	})
}

// listsWhere returns, in batches, the numbers of the lists of children that meet a condition.
func listsWhere(ctx context.Context, s Source, meets func(*store.ChildList) bool) iter.Seq2[[]uint64, error] {
	const listsPerPage = 10_000
	var from uint64
	return Pages(ctx, s, func(r *store.Reader) (batches [][]uint64, more bool, err error) {
		var found []uint64
		read := 0
		err = r.ChildLists(from, func(list uint64, l *store.ChildList) bool {
			if meets(l) {
				found = append(found, list)
			}
			from = list + 1
			read++
			return read < listsPerPage
		})
		if len(found) > 0 {
			batches = append(batches, found)
		}
		return batches, read == listsPerPage, err
	})
}

// UnbornErasures returns the commands that erase the children of a job, or else of a group, which are stored and not yet created.
func UnbornErasures(ctx context.Context, s Source, job, group string) (found []*raftfsm.Erase, _ error) {
	for lists, err := range listsWhere(ctx, s, func(l *store.ChildList) bool { return store.HasUnborn(l) && (job == "" || job == l.Job) }) {
		if err != nil {
			return nil, err
		}
		for _, list := range lists {
			for cmd, err := range unbornErasuresOf(ctx, s, list, group) {
				if err != nil {
					return nil, err
				}
				found = append(found, cmd)
			}
		}
	}
	return found, nil
}

// unbornErasuresOf reads a list part by part. group is "" for all of its children.
func unbornErasuresOf(ctx context.Context, s Source, list uint64, group string) iter.Seq2[*raftfsm.Erase, error] {
	var next uint32
	return Pages(ctx, s, func(r *store.Reader) (found []*raftfsm.Erase, more bool, err error) {
		l, err := r.ChildList(list)
		n := max(next, l.GetFirstPart())
		if n >= l.GetEndPart() {
			return nil, false, err
		}
		next = n + 1
		part, err := r.Unborn(list, n)
		if err != nil {
			return nil, false, err
		}
		triggers, err := raftfsm.DecodeTriggers(part.GetData(), l.Job)
		if slices.ContainsFunc(triggers, func(c *raftfsm.Command) bool { return group == "" || c.GetTrigger().Group == group }) {
			found = append(found, &raftfsm.Erase{What: &raftfsm.Erase_Unborn{Unborn: &raftfsm.ErasedUnborn{List: list, Part: n, Group: group}}})
		}
		return found, true, err
	})
}

// OwnChildren lists the IDs of the executions that some lists have created, oldest first in each.
func OwnChildren(ctx context.Context, s Source, lists []uint64) iter.Seq2[string, error] {
	from := ""
	return Pages(ctx, s, func(r *store.Reader) (ids []string, more bool, err error) {
		l, err := r.ChildList(lists[0])
		if err != nil {
			return nil, false, err
		}
		read := 0
		err = r.Children(lists[0], from, func(exec string, c *store.Child) (bool, error) {
			if c.Own {
				ids = append(ids, store.JoinID(l.GetJob(), exec))
			}
			from = exec + "\x00"
			read++
			return read < PageSize, nil
		})
		if read < PageSize {
			lists, from = lists[1:], ""
		}
		return ids, len(lists) > 0, err
	})
}
