package agent

import (
	"errors"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// An attempt that runs here already is not assigned again, but what was asked of it since is.
func TestAddMissed(t *testing.T) {
	running := map[string]uint64{store.JoinID("job", "a"): 1, store.JoinID("job", "b"): 2}
	var assigned []raftfsm.Assignment
	for exec, x := range map[string]*store.Execution{
		"a": {Token: 1, Cancel: true},   // runs
		"b": {Token: 3, RecallAt: 1000}, // an older attempt of it runs
		"c": {Token: 4},                 // is new
	} {
		assigned = append(assigned, raftfsm.Assignment{Job: "job", Exec: exec, Execution: x})
	}
	eff, revoked := compareAttempts(assigned, running)
	if len(eff.Assigned) != 2 || len(eff.Canceled) != 1 || eff.Canceled[0].Exec != "a" || len(eff.Recalled) != 1 || eff.Recalled[0].Exec != "b" {
		t.Errorf("%+v", eff)
	}
	if len(revoked) != 1 || revoked[store.JoinID("job", "b")] != 2 {
		t.Errorf("to be revoked: %v", revoked)
	}
}

func TestMissedAssignmentsKeepNoLargePayloads(t *testing.T) {
	st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	tx := st.Begin()
	for i, payload := range [][]byte{[]byte("small"), make([]byte, 1_000), make([]byte, 2_000)} {
		job := fmt.Sprint(i)
		err = errors.Join(err, tx.PutJob(job, &store.Job{Version: 1, Definition: &store.Definition{Payload: payload}}),
			tx.PutExecution(job, "x", &store.Execution{Wait: store.Wait_WAIT_ASSIGNED}), tx.PutActive(job, "x", &store.Active{Node: "a"}))
	}
	if err := errors.Join(err, tx.Commit()); err != nil {
		t.Fatal(err)
	}
	assigned, _, err := (&Agent{cfg: Config{Name: "a"}}).readAssignments(st)
	if err != nil || len(assigned) != 3 {
		t.Fatal(assigned, err)
	}
	small, large, larger := assigned[0].Record.Definition.Payload, assigned[1].Record.Definition.Payload, assigned[2].Record.Definition.Payload
	if string(small) != "small" || len(large) != 1_000 || len(larger) != 2_000 || &large[0] != &larger[0] {
		t.Errorf("the payloads are %q, %d bytes at %p and %d bytes at %p", small, len(large), large, len(larger), larger)
	}
}
