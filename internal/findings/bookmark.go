package findings

// A list has entries that may be in trouble, such as the paused jobs.
type list struct {
	name string
	// each calls visit with the keys from a key on, or with all if that is "", while visit returns true. isHarmless says
	// that the index alone clears an entry.
	each func(from string, visit visitor) error
	// check applies the rules to an entry, which may have left the list.
	check func(key string)
}

type visitor func(key string, isHarmless bool) bool

// A bookmark lets successive looks share a list that is too long for one. Each look checks the beginning of the list,
// the entries that were in trouble, and a further part. So harmless entries can delay a finding, but not hide it.
type bookmark struct {
	next     string // where the further part begins; "" is right after the beginning
	troubled []string
}

// walk checks a list, or three bounded parts of it.
func (l *look) walk(all list) {
	w := &walker{look: l, list: all}
	endOfBeginning := w.checkFrom("")
	mark := l.finder.bookmarkOf(all.name)
	if endOfBeginning == "" {
		*mark = bookmark{troubled: w.remembered()} // the list may be long at the next look
		return
	}
	l.isCut = true
	for _, key := range mark.troubled {
		w.checkEntry(key)
	}
	if mark.next == "" {
		mark.next = endOfBeginning
	}
	mark.next = w.checkFrom(mark.next)
	mark.troubled = w.remembered()
	l.hasOverflowed = l.hasOverflowed || len(w.troubled) > rememberedMax
}

func (f *Finder) bookmarkOf(name string) *bookmark {
	if f.bookmarks == nil {
		f.bookmarks = map[string]*bookmark{}
	}
	if f.bookmarks[name] == nil {
		f.bookmarks[name] = &bookmark{}
	}
	return f.bookmarks[name]
}

// A walker is one look's way through one list.
type walker struct {
	look     *look
	list     list
	troubled []string
}

// checkFrom checks entries until the budget is spent. It returns the first key that it has left, "" at the end of the list.
func (w *walker) checkFrom(from string) (next string) {
	l := w.look
	limit := l.cost + listBudget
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
	leads := w.look.leads
	w.list.check(key)
	if w.look.leads > leads {
		w.troubled = append(w.troubled, key)
	}
}

func (w *walker) remembered() []string { return w.troubled[:min(len(w.troubled), rememberedMax)] }
