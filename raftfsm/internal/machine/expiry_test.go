package machine

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Whatever else happens, no expired execution gets a node, and the due index stays true, also through a restore.
func TestExpiryInRandomLogs(t *testing.T) {
	t.Parallel()
	first := testseed.Seed(t) * 1_000
	expired := 0
	for n := range uint64(*replayEntries / 100) {
		seed := first + n
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			v := newVaried(t, seed, command.Level, 0)
			if v.isCramped { // the audit does not expect a contender that is postponed
				return
			}
			v.expires = true
			v.withGroupSchedules()
			for range 150 {
				v.steps(1)
				if err := v.audit(); err != nil {
					t.Fatalf("after entry %d: %v", len(v.logs), err)
				}
				expired += v.checkExpiries(t)
				if keys := sortedKeys(v.live); len(keys) > 0 && v.oneIn(5) {
					key := oneOf(v, keys...)
					v.checkForecast(t, seed, v.live[key])
					delete(v.live, key)
				}
			}
			for _, carriesOn := range []bool{false, true} {
				restored, err := v.prepared(Preparation{CarryOn: carriesOn})
				if err := cmp.Or(err, restored.audit()); err != nil {
					t.Fatalf("restored (carrying on: %v): %v", carriesOn, err)
				}
			}
			sameState(t, "restarts", dump(t, v.f.st), dump(t, replayRestarting(t, memoryStore(t), v.logs)))
		})
	}
	if expired == 0 {
		t.Error("nothing has expired")
	}
}

// checkExpiries checks the assignments of the last entry, and returns how many executions have expired in it.
func (v *varied) checkExpiries(t *testing.T) (expired int) {
	assigned := v.last.Assigned
	for _, c := range v.last.Changes {
		if c.Kind == command.ExecutionEnded && c.Execution.Reason == store.Reason_REASON_EXPIRED {
			expired++
		}
		if c.Kind == command.ExecutionAssigned {
			if expiry := store.ExpiryOf(assigned[0].Record.Definition, c.Execution); isPast(expiry, c.At) {
				t.Errorf("entry %d assigns %s:%s at %d, after its expiry at %d", len(v.logs), c.Job, c.Exec, c.At, expiry)
			}
			assigned = assigned[1:]
		}
	}
	return expired
}
