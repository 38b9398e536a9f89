//go:build campaign

package upgrade

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/chronos-go/chronos"
)

// releaseOfLevel5 is the last release without steps, and without the records of feature level 6.
const releaseOfLevel5 = "9f600b2"

// A release that brings steps is rolled out to one node, taken back, and then rolled out to all. No step runs while
// a member could not store it, so the way back stays open. Afterwards each runs once.
func TestStepsThroughRollouts(t *testing.T) {
	programs(t) // for its check that the tests of upgrades are asked for
	older, newer := program(t, releaseOfLevel5), program(t, "", "steps")
	c := newCluster(t, "a", "b", "c")
	for _, n := range c.names {
		c.start(n, older)
	}
	for _, n := range c.names {
		c.awaitReady(n)
	}
	c.restart("a", newer, syscall.SIGTERM)
	var drips []string
	for i := range 5 {
		job := chronos.Job{ID: fmt.Sprint("drip-", i), Handler: "drip"}
		drips = append(drips, job.ID)
		c.put("a", job)
		c.insist("a", order{Op: "trigger", Job: job, Trigger: chronos.TriggerRequest{Key: "once"}})
	}
	checkRuns := func(want int) {
		t.Helper()
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, id := range drips {
			for _, step := range []string{id + "/first", id + "/second"} {
				if runs := len(c.events[step]) / 2; runs != want { // a start and an end
					t.Errorf("%s ran %d times, not %d", step, runs, want)
				}
			}
		}
	}
	for _, id := range drips {
		c.awaitLedger("b", id, "an attempt that was put off", func(rows []chronos.Execution) bool {
			return slices.ContainsFunc(rows, func(x chronos.Execution) bool { return x.Error != "" && x.EndedAt.IsZero() })
		})
	}
	c.restart("a", older, syscall.SIGKILL)
	checkRuns(0)

	for _, n := range c.names {
		c.restart(n, newer, syscall.SIGTERM)
	}
	for _, id := range drips {
		c.awaitLedger("b", id, "a success", func(rows []chronos.Execution) bool { return len(successes(rows)) == 1 })
	}
	checkRuns(1)
}
