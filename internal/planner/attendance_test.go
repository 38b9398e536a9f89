package planner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A node takes over five seconds after a due time. What it has seen of the leader says whether that was missed.
func TestTakeoverKnowsOutage(t *testing.T) {
	fired := raftfsm.Change{Kind: raftfsm.ExecutionCreated, Execution: &store.Execution{}}
	ended := raftfsm.Change{Kind: raftfsm.ExecutionEnded, Execution: &store.Execution{}}
	triggered := raftfsm.Change{Kind: raftfsm.ExecutionCreated, Execution: &store.Execution{Origin: store.Origin_ORIGIN_TRIGGER}}
	onFullDisk := fired
	onFullDisk.Definition = &store.Definition{RunOnFullDisk: true}
	for name, c := range map[string]struct {
		first, then raftfsm.Change
		missed      bool
	}{
		"fires":              {fired, fired, false},
		"a fire and results": {fired, ended, false},
		"only results":       {ended, ended, true},
		"a fire and silence": {fired, triggered, true},
		"a full disk":        {onFullDisk, onFullDisk, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var a attendance
			due := time.Now().UnixNano()
			for seen := c.first; time.Now().UnixNano() < due+5*sec; seen = c.then {
				a.observeLeader(&raftfsm.Effects{Changes: []raftfsm.Change{seen}}, time.Now().UnixNano())
				time.Sleep(500 * time.Millisecond)
			}
			now := time.Now().UnixNano()
			a.sign(now, pulse)
			if missed := a.at(now).missed(due); missed != c.missed {
				t.Errorf("%s: missed is %v", name, missed)
			}
		})
	}
}
