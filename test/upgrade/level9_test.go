//go:build campaign

package upgrade

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// Older members would ignore the new limits, and refuse a large payload, so those wait for the end of the rollout.
// AfterFailure stores nothing new, so it works beside them, and leaves the way back open.
func TestLevel9ThroughARollout(t *testing.T) {
	programs(t) // for its check that the tests of upgrades are asked for
	older, newer := program(t, string(releaseOfLevel8)), program(t, "", "afterfailure")
	c := newCluster(t, "a", "b", "c")
	for _, n := range c.names {
		c.start(n, older)
	}
	for _, n := range c.names {
		c.awaitReady(n)
	}
	job := chronos.Job{ID: "job", Handler: "work", TriggerOverlap: chronos.OverlapQueue}
	c.put("a", job)
	c.restart("a", newer, syscall.SIGTERM)
	needLevel9 := map[string]order{
		"Job.Expires":                {Op: "put", Job: chronos.Job{ID: "code", Handler: "work", Expires: time.Hour}},
		"TriggerRequest.MaxAttempts": {Op: "trigger", Job: job, Trigger: chronos.TriggerRequest{Key: "1", MaxAttempts: 2}},
		"TriggerRequest.Timeout":     {Op: "trigger", Job: job, Trigger: chronos.TriggerRequest{Key: "2", Timeout: time.Hour}},
		"TriggerRequest.Payload":     {Op: "trigger", Job: job, Trigger: chronos.TriggerRequest{Key: "3", Payload: make([]byte, 1_000_000)}},
	}
	c.insist("b", order{Op: "trigger", Job: chronos.Job{ID: "mail"}, Trigger: chronos.TriggerRequest{Key: "once", Payload: []byte(`"ada"`)}})
	c.awaitLedger("b", "mail/AfterFailure", "the call", func(rows []chronos.Execution) bool {
		return len(successes(rows)) == 1 && string(rows[0].Output) == "ada bounced"
	})
	for field, o := range needLevel9 {
		if _, err := c.ask("a", o); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s beside older members: %v", field, err)
		}
	}
	c.restart("a", older, syscall.SIGKILL)

	for _, n := range c.names {
		c.restart(n, newer, syscall.SIGTERM)
	}
	for _, o := range needLevel9 {
		c.insist("a", o)
	}
	c.awaitLedger("b", job.ID, "three successes", func(rows []chronos.Execution) bool { return len(successes(rows)) == 3 })
}
