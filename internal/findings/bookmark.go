package findings

import (
	"cmp"
	"slices"
)

// A list has entries that may be in trouble, such as the paused jobs.
type list struct {
	name string
	// each calls visit with the keys from a key on, or with all if that is "", while visit returns true. isHarmless says
	// that the index alone clears an entry.
	each func(from string, visit visitor) error
	// check applies the rules to an entry, which may have left the list.
	check func(key string)
	// standsApart says that the other findings are exact even if this list is cut.
	standsApart bool
}

type visitor func(key string, isHarmless bool) bool

// A bookmark lets successive looks share a list that is too long for one. Each look checks the beginning of the list,
// the entries that were in trouble, and a further part. So harmless entries can delay a finding, but not hide it.
type bookmark struct {
	next     string // where the further part begins; "" is right after the beginning
	troubled []lead
}

// A lead is an entry of a list that has begun a finding or a tally.
type lead struct {
	key     string
	subject Subject
}

// walk checks a list, or three bounded parts of it.
func (l *look) walk(all list) {
	w := &walker{look: l, list: all}
	mark := l.finder.bookmarks[all.name]
	beginning, further := l.budgets(mark)
	next := w.checkFrom("", beginning)
	if next != "" {
		for _, one := range mark.troubled {
			w.checkEntry(one.key)
		}
		next = w.checkFrom(cmp.Or(mark.next, next), further)
		l.isCut = l.isCut || !all.standsApart
		l.cutLists[all.name] = true
		l.hasOverflowed = l.hasOverflowed || len(w.troubled) >= rememberedMax
	}
	l.finder.bookmarks[all.name] = bookmark{next, w.troubled}
}

// budgets returns what a look spends on the beginning of a list, and on its further part.
func (l *look) budgets(mark bookmark) (beginning, further int) {
	switch {
	case mark.next == "":
		return listBudget, listBudget
	case l.followsFlood():
		return glanceBudget, glanceBudget
	}
	return glanceBudget, listBudget
}

// followsFlood reports whether a look has just found more troubles than it can remember. More of them tell a dashboard
// that polls nothing new.
func (l *look) followsFlood() bool { return l.age(l.finder.floodAt).Abs() < lookEvery }

// trimBookmarks bounds the troubles that the next look checks again. It keeps those that are shown, so that a flood of one
// trouble does not push out another.
func (l *look) trimBookmarks() {
	rank := map[Subject]int{}
	if l.hasOverflowed {
		copies := make([]*Finding, len(l.found)) // a verdict changes its findings, and a later caller may see fewer jobs
		for i, f := range l.found {
			one := *f
			copies[i] = &one
		}
		for _, f := range verdict(copies, l.isCut) {
			rank[Subject{Job: f.Subject.Job, Group: f.Subject.Group}] = -1
		}
	}
	for name, mark := range l.finder.bookmarks {
		if len(mark.troubled) > rememberedMax {
			slices.SortStableFunc(mark.troubled, func(a, b lead) int { return rank[a.subject] - rank[b.subject] })
			l.finder.bookmarks[name] = bookmark{mark.next, slices.Clone(mark.troubled[:rememberedMax])}
		}
	}
}

// A walker is one look's way through one list.
type walker struct {
	look     *look
	list     list
	troubled []lead
}

// checkFrom checks entries until the budget is spent. It returns the first key that it has left, "" at the end of the list.
func (w *walker) checkFrom(from string, budget int) (next string) {
	l := w.look
	limit := l.cost + budget
	l.noteRead(w.list.each(from, func(key string, isHarmless bool) bool {
		if l.cost >= limit {
			next = key
			return false
		}
		l.cost++
		if !isHarmless {
			w.checkEntry(key)
		}
		return l.err == nil
	}))
	return next
}

func (w *walker) checkEntry(key string) {
	known := len(w.look.leads)
	w.list.check(key)
	if leads := w.look.leads; len(leads) > known {
		w.troubled = append(w.troubled, lead{key, leads[len(leads)-1]})
	}
}
