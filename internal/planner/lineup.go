package planner

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/store"
)

// A task is an entry of the due index, and its place in the lineup.
type task struct {
	store.DueEntry
	rank rank
}

// A rank says whose turn it is when more is due than one pass can plan.
type rank struct {
	priority int32
	// period is the binary logarithm of the seconds until the job is due again. A job that is due each second
	// loses a run if it waits for two, and a daily one loses nothing.
	period uint8
}

// compare puts the higher priority first, and then the shorter period.
func (r rank) compare(other rank) int {
	return cmp.Or(cmp.Compare(other.priority, r.priority), cmp.Compare(r.period, other.period))
}

// lineup holds the tasks of the next seconds, each until the time from which it can be planned. It may hold
// a task twice, or one that is outdated: planning checks each against the state.
type lineup struct {
	queues []*rankQueue // by rank; none is empty
}

// A rankQueue holds the tasks of one rank, ordered by time. Tasks with the same time keep the order in which
// they were added.
type rankQueue struct {
	rank  rank
	pages heap.Heap[*page]
	open  *page // takes further tasks; nil if there is none
	count uint64
}

// A page holds tasks in ascending order of time. It encodes them, so that a crowd of a million takes little
// more memory than its IDs, and has no pointers for the garbage collector to follow.
type page struct {
	number      uint64 // orders pages that begin at the same time
	first, last int64  // from when its first and its last task can be planned
	data        []byte
}

// pageSize is the size from which a page takes no further task, so that the memory of a crowd is freed as
// it is planned.
const pageSize = 32 << 10

// add lines up a task that can be planned from a time on.
func (l *lineup) add(t task, from int64) {
	i, found := slices.BinarySearchFunc(l.queues, t.rank, func(n *rankQueue, r rank) int { return n.rank.compare(r) })
	if !found {
		n := &rankQueue{rank: t.rank}
		n.pages.Less = func(a, b *page) bool { return a.first < b.first || (a.first == b.first && a.number < b.number) }
		l.queues = slices.Insert(l.queues, i, n)
	}
	l.queues[i].add(t.DueEntry, from)
}

func (n *rankQueue) add(e store.DueEntry, from int64) {
	if n.open == nil || from < n.open.last || len(n.open.data) >= pageSize {
		n.count++
		n.open = &page{number: n.count, first: from, last: from}
		n.pages.Push(n.open)
	}
	n.open.add(e, from)
}

// add appends a task. Differences of times may overflow, which decoding undoes.
func (p *page) add(e store.DueEntry, from int64) {
	if len(p.data) > 0 {
		p.data = binary.AppendVarint(p.data, from-p.last)
	}
	p.last = from
	p.data = append(binary.AppendVarint(p.data, e.At-from), byte(e.Kind))
	p.data = append(binary.AppendUvarint(p.data, uint64(len(e.Job))), e.Job...)
	p.data = append(binary.AppendUvarint(p.data, uint64(len(e.Exec))), e.Exec...)
}

// take removes the first task.
func (p *page) take() (e store.DueEntry) {
	e.At = p.first + p.takeNumber()
	e.Kind = store.DueKind(p.data[0])
	p.data = p.data[1:]
	e.Job = p.takeText()
	e.Exec = p.takeText()
	if len(p.data) > 0 {
		p.first += p.takeNumber()
	}
	return e
}

func (p *page) takeNumber() int64 {
	number, size := binary.Varint(p.data)
	p.data = p.data[size:]
	return number
}

func (p *page) takeText() string {
	length, size := binary.Uvarint(p.data)
	text := string(p.data[size:][:length])
	p.data = p.data[size:][length:]
	return text
}

// oldestShare is the part of each pass, as a divisor, that goes to the tasks that have waited longest. So
// higher ranks cannot keep them waiting for ever.
const oldestShare = 8

// take removes at most limit tasks that can be planned by now: the best ranks first.
func (l *lineup) take(now int64, limit int) (tasks []task) {
	if len(l.queues) == 0 {
		return nil
	}
	oldest := slices.MinFunc(l.queues, func(a, b *rankQueue) int { return cmp.Compare(a.firstTime(), b.firstTime()) })
	tasks = oldest.take(tasks, now, limit/oldestShare)
	for _, n := range l.queues {
		tasks = n.take(tasks, now, limit)
	}
	l.queues = slices.DeleteFunc(l.queues, func(n *rankQueue) bool { return n.pages.Len() == 0 })
	return tasks
}

// take appends to tasks what can be planned by now, until there are limit of them.
func (n *rankQueue) take(tasks []task, now int64, limit int) []task {
	for len(tasks) < limit && n.firstTime() <= now {
		p := n.pages.First()
		tasks = append(tasks, task{p.take(), n.rank})
		if len(p.data) > 0 {
			n.pages.Fix(0)
		} else if n.pages.Pop() == n.open {
			n.open = nil
		}
	}
	return tasks
}

// firstTime returns from when the first task of a rankQueue can be planned, noneKnown if it has none.
func (n *rankQueue) firstTime() int64 {
	if n.pages.Len() == 0 {
		return noneKnown
	}
	return n.pages.First().first
}

// firstTime returns from when the first task can be planned, noneKnown if there is none.
func (l *lineup) firstTime() int64 {
	first := int64(noneKnown)
	for _, n := range l.queues {
		first = min(first, n.firstTime())
	}
	return first
}

// dueSince returns the earliest due time of the tasks that come first in their ranks, noneKnown if there is none.
// A task that is put aside beyond its due time counts from the end of that wait.
func (l *lineup) dueSince() int64 {
	since := int64(noneKnown)
	for _, n := range l.queues {
		p := *n.pages.First() // a copy, because takeNumber consumes the page's data
		since = min(since, p.first+max(p.takeNumber(), 0))
	}
	return since
}
