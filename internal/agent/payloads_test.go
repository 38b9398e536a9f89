package agent

import (
	"errors"
	"testing"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// The state can change between an assignment and its start.
func TestPayloadAfterAChange(t *testing.T) {
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	tx := st.Begin()
	err = errors.Join(
		tx.PutJob("j", &store.Job{Version: 4, Definition: &store.Definition{Payload: []byte("new")}}),
		tx.PutVersion("j", 3, &store.Version{Definition: &store.Definition{Payload: []byte("old")}}),
		tx.PutExecution("j", "x", &store.Execution{Wait: store.Wait_WAIT_ASSIGNED, Token: 2}), tx.Commit())
	if err != nil {
		t.Fatal(err)
	}
	err = st.View(func(r *store.Reader) error {
		for version, want := range map[uint64]string{4: "new", 3: "old", 2: ""} {
			if got, err := readJobPayload(r, "j", version); string(got) != want || errors.Is(err, errOutdated) != (want == "") {
				t.Errorf("version %d: %q, %v", version, got, err)
			}
		}
		for token, isOutdated := range map[uint64]bool{1: true, 2: false} {
			_, err := readOwnPayload(r, &dispatch.Attempt{ID: store.JoinID("j", "x"), Token: token})
			if err == nil || errors.Is(err, errOutdated) != isOutdated {
				t.Errorf("a missing payload with token %d: %v", token, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
