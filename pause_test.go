package chronos

import (
	"errors"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// PauseAll keeps one page of jobs in memory, however many it selects.
func TestSelectionEndsAfterOnePage(t *testing.T) {
	st, err := store.Open(store.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	name := func(n int) string { return fmt.Sprintf("job-%06d", n) }
	tx := st.Begin()
	for n := range ledger.PageSize + 1 {
		err = errors.Join(err, tx.PutJob(name(n), &store.Job{Definition: &store.Definition{}}))
	}
	if err := errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
	err = st.View(func(r *store.Reader) error {
		next, more, err := eachSelected(r, Selector{}, "", func(string, *store.Job) error { return nil })
		if !more || next != name(ledger.PageSize) {
			t.Errorf("more: %v, from %q", more, next)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
