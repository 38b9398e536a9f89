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
	// stemsPerLength is how many stems (see stemOf) a search tries among the names of one length. It bounds the
	// effort for random names, which have very many stems.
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

// Names lists the groups whose names contain g.Text, and may repeat a name. It first seeks the names in which
// the text directly follows the stem, as "4711" does in "customer-4711", which works among any number of
// groups. Then it scans all names until the budget is spent.
func (g *GroupSearch) Names(ctx context.Context, s Source) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, find := range []func(*store.Reader, int) ([]string, error){g.afterStems, g.anywhere} {
			length := len(g.Text) - 1
			nextPage := func(r *store.Reader) (names []string, more bool, err error) {
				if index, err := r.QueryIndex(); !index.GetComplete() {
					g.Incomplete = true
					return nil, false, err
				}
				for length < groupMax && len(names) == 0 && err == nil {
					length++
					names, err = find(r, length)
				}
				return names, length < groupMax, err
			}
			for name, err := range Pages(ctx, s, nextPage) {
				if !yield(name, err) || err != nil {
					return
				}
			}
		}
	}
}

// afterStems returns names of one length in which the text follows the stem, directly or after leading zeros.
// It seeks from stem to stem, and does not read the names between them.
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

// stemOf returns the stem of a name: the part before its first digit, or else its first word with the
// separator. next is where the search for another stem continues: it sorts after the names with this stem.
func stemOf(name string) (stem, next string) {
	if i := strings.IndexAny(name, "0123456789"); i >= 0 {
		return name[:i], name[:i] + string('9'+1)
	}
	if i := strings.IndexAny(name, "-_/:. "); i >= 0 {
		return name[:i+1], name[:i+1] + "\xff"
	}
	return "", name + "\xff"
}

// firstGroup returns the first group name of a length that does not sort before from, "" if there is none.
func firstGroup(r *store.Reader, length int, from string) (found string, err error) {
	err = r.GroupNames(length, from, func(name []byte) bool {
		found = string(name)
		return false
	})
	return found, err
}

// anywhere scans the names of one length, and returns up to PageSize names that contain the text, ignoring
// case.
func (g *GroupSearch) anywhere(r *store.Reader, length int) (names []string, err error) {
	wanted := []byte(strings.ToLower(g.Text))
	var last, lower []byte
	from := ""
	for {
		repeats := 0
		seek := false
		err = r.GroupNames(length, from, func(name []byte) bool {
			g.Budget--
			if g.Budget < 0 || len(names) == PageSize {
				g.Incomplete = true
				return false
			}
			if bytes.Equal(name, last) { // a group has an entry for each of its triggers
				repeats++
				if repeats == seekCost { // skip the rest of a large group
					g.Budget -= seekCost
					seek = true
				}
				return !seek
			}
			repeats = 0
			last = append(last[:0], name...)
			lower = append(lower[:0], name...)
			if containsInAnyCase(lower, wanted) {
				names = append(names, string(name))
			}
			return true
		})
		if err != nil || !seek {
			return names, err
		}
		from = string(last) + "\xff"
	}
}
