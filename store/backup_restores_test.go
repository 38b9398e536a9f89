package store

import (
	"errors"
	"testing"
)

// A state keeps its newest restores beside the time of the last one that carried on, and shows none while it is loaded.
func TestRestores(t *testing.T) {
	t.Parallel()
	st, err := Open(Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	tx := st.Begin()
	defer tx.Discard()
	for at := int64(1); at <= 25; at++ {
		if err := errors.Join(tx.PutCarriedOn(at), tx.AddRestore(&Restored{At: at})); err != nil {
			t.Fatal(err)
		}
	}
	if all, err := tx.Restores(); err != nil || len(all) != 20 || all[0].At != 6 || all[19].At != 25 {
		t.Errorf("%v: %v", all, err)
	}
	if at, err := tx.CarriedOnAt(); err != nil || at != 25 {
		t.Errorf("carried on at %d: %v", at, err)
	}
	if err := tx.PutLoading(&Loading{Node: "a"}); err != nil {
		t.Fatal(err)
	}
	if all, err := tx.Restores(); err != nil || all != nil {
		t.Errorf("during a restore: %v: %v", all, err)
	}
}
