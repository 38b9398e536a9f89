package ledger

import (
	"bytes"
	"context"
	"iter"
	"strings"

	"github.com/chronos-go/chronos/store"
)

const (
	// groupMax is the longest name of a group, in bytes.
	groupMax = 256
	// stemsPerLength is how many stems a search tries among the names of one length. Random names have very many.
	stemsPerLength = 64
	// seekCost is how many entries of the index a scan passes in the time of one seek.
	seekCost = 32
)

// A GroupSearch finds groups by a part of their names, with a bounded effort.
type GroupSearch struct {
	Text string
	// Budget is how many entries of the index the search may still pass.
	Budget int
	// Incomplete reports, after the end of Names, whether the search has left out some names.
	Incomplete bool
}

// Names lists groups that contain the text, perhaps repeatedly. First come those that have it right after their stem, as
// "customer-4711" has "4711". These are found among any number of groups. Then it reads names until the budget is spent.
func (g *GroupSearch) Names(ctx context.Context, s Source) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, find := range []func(*store.Reader, int) ([]string, error){g.afterStems, g.anywhere} {
			length := len(g.Text) - 1
			for name, err := range Pages(ctx, s, func(r *store.Reader) (names []string, more bool, err error) {
				if index, err := r.QueryIndex(); !index.GetComplete() {
					g.Incomplete = true
					return nil, false, err
				}
				for length < groupMax && len(names) == 0 && err == nil {
					length++
					names, err = find(r, length)
				}
				return names, length < groupMax, err
			}) {
				if !yield(name, err) || err != nil {
					return
				}
			}
		}
	}
}

// afterStems jumps from stem to stem among the names of one length, and looks behind each for the text.
func (g *GroupSearch) afterStems(r *store.Reader, length int) (names []string, _ error) {
	from := ""
	for range stemsPerLength {
		name, err := firstGroup(r, length, from)
		if name == "" {
			return names, err
		}
		var stem string
		stem, from = stemOf(name)
		zeros := strings.Repeat("0", max(0, length-len(stem)-len(g.Text)))
		for _, start := range []string{stem + g.Text, stem + zeros + g.Text} {
			found, err := firstGroup(r, length, start)
			if err != nil {
				return nil, err
			}
			if strings.HasPrefix(found, start) {
				names = append(names, found)
			}
		}
	}
	return names, nil
}

// stemOf returns what comes before the number in a name, or else its first word with the separator. next is above all
// names that go on in the same way.
func stemOf(name string) (stem, next string) {
	if i := strings.IndexAny(name, "0123456789"); i >= 0 {
		return name[:i], name[:i] + string('9'+1)
	}
	if i := strings.IndexAny(name, "-_/:. "); i >= 0 {
		return name[:i+1], name[:i+1] + "\xff"
	}
	return "", name + "\xff"
}

// firstGroup returns the first name of a length from a text on, "" if there is none.
func firstGroup(r *store.Reader, length int, from string) (found string, err error) {
	err = r.GroupNames(length, from, func(name []byte) bool {
		found = string(name)
		return false
	})
	return found, err
}

// anywhere reads the names of one length, and returns up to a page of those that contain the text, in any case.
func (g *GroupSearch) anywhere(r *store.Reader, length int) (names []string, err error) {
	wanted := []byte(strings.ToLower(g.Text))
	var last, lower []byte
	for from, jumps := "", true; jumps && err == nil; from = string(last) + "\xff" {
		repeats := 0
		jumps = false
		err = r.GroupNames(length, from, func(name []byte) bool {
			if g.Budget--; g.Budget < 0 || len(names) == PageSize {
				g.Incomplete = true
				return false
			}
			if bytes.Equal(name, last) { // a group has an entry for each of its triggers
				if repeats++; repeats == seekCost {
					g.Budget, jumps = g.Budget-seekCost, true
				}
				return !jumps
			}
			last, lower, repeats = append(last[:0], name...), append(lower[:0], name...), 0
			if containsInAnyCase(lower, wanted) {
				names = append(names, string(name))
			}
			return true
		})
	}
	return names, err
}
