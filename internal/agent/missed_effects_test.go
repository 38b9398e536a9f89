package agent

import (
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
