package machine

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An entry that concerns none of the jobs at their limit costs the same, however many they are.
func TestJobsAtTheirLimitCostNothing(t *testing.T) {
	t.Parallel()
	steps := func(jobs int) int {
		b := newBacklog(t, level6, &store.Definition{Handler: "h"})
		b.commit(announced("b", 1_000, "limited"))
		for i := range jobs {
			job := fmt.Sprint("limited-", i)
			b.putNow(job, &store.Definition{Handler: "limited", Parallel: 1})
			b.add(2, func(exec string) *command.Command { return triggerCommand(&command.Trigger{Job: job, Execution: exec}) })
		}
		b.commit(barrierCommand())
		if len(b.live) != jobs {
			t.Fatalf("%d of %d jobs run", len(b.live), jobs)
		}
		tx := b.f.st.Begin()
		defer tx.Discard()
		b.applyBounded("barrier", tx, &command.Effects{}, []*command.Command{barrierCommand()})
		return tx.Steps()
	}
	if few, many := steps(5), steps(50); few != many {
		t.Errorf("%d steps with 5 jobs, %d with 50", few, many)
	}
}
