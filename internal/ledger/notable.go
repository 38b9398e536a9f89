package ledger

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// NotableList reads notable changes page by page, newest first.
type NotableList struct {
	Kinds  []store.NotableKind
	From   int64           // the list omits changes that began before this time
	Before store.NotableID // the next page begins below this ID
	// Unstored has changes without records, such as restores. Next filters them and merges them with the stored
	// changes.
	Unstored []*store.Notable
}

// Next returns up to n changes, newest first, and advances l.Before past them.
func (l *NotableList) Next(r *store.Reader, n int) (page []*store.Notable, err error) {
	for _, one := range l.Unstored {
		if slices.Contains(l.Kinds, one.Kind) && one.At >= l.From && store.NotableIDOf(one) < l.Before {
			page = append(page, one)
		}
	}
	for _, kind := range l.Kinds {
		end := len(page) + n
		err := r.NotableReverse(kind, l.Before, func(one *store.Notable) bool {
			if one.At < l.From {
				return false
			}
			page = append(page, one)
			return len(page) < end
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(page, func(a, b *store.Notable) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(store.NotableIDOf(b), store.NotableIDOf(a)))
	})
	page = page[:min(len(page), n)]
	if len(page) > 0 {
		l.Before = store.NotableIDOf(page[len(page)-1])
	}
	return page, nil
}
