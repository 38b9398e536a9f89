// Package kinds reads what the state says about the kinds of work: their names, their backlog, what they have done, and
// the lines in which executions wait for each other. The state machine writes all of that (package tally there).
package kinds

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// ErrNotCounted says that the state has no complete counts by kind yet.
var ErrNotCounted = errors.New("work is not counted by kind yet")

// Table has the kinds of work.
type Table []*store.Kind

// Read returns the kinds, sorted by name. While some jobs or executions are not counted under a kind yet, it
// also returns ErrNotCounted.
func Read(r *store.Reader) (Table, error) {
	rec, err := r.Kinds()
	if err != nil {
		return nil, err
	}
	table := slices.DeleteFunc(rec.GetList(), func(k *store.Kind) bool { return k.Name == "" })
	table = append(table, &store.Kind{Name: store.OtherKindName, Number: store.OtherKind})
	slices.SortFunc(table, func(a, b *store.Kind) int { return strings.Compare(a.Name, b.Name) })
	if !rec.GetComplete() {
		err = fmt.Errorf("%w: the jobs from before an upgrade or a restore are still being counted", ErrNotCounted)
	}
	return table, err
}

// ReadSoFar returns the kinds that are known so far, even if the counts are incomplete.
func ReadSoFar(r *store.Reader) (Table, error) {
	table, err := Read(r)
	if errors.Is(err, ErrNotCounted) {
		return table, nil
	}
	return table, err
}

// Number returns the number of a kind, 0 if there is none with the name.
func (t Table) Number(name string) uint32 {
	if i := slices.IndexFunc(t, func(k *store.Kind) bool { return k.Name == name }); i >= 0 {
		return t[i].Number
	}
	return 0
}

// Name returns the name of a kind, "" if there is none with the number.
func (t Table) Name(number uint32) string {
	if i := slices.IndexFunc(t, func(k *store.Kind) bool { return k.Number == number }); i >= 0 {
		return t[i].Name
	}
	return ""
}
