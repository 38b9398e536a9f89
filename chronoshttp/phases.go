package chronoshttp

import (
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

var paramPhase = param{name: "phase", kind: "string", doc: "only unfinished ones that are due, booked, sleeping, retrying or running, as executions:unfinished counts them. " +
	"With due, the parameter to also leaves out those whose time has come later"}

// countUnfinished answers with the number of executions in each phase.
func countUnfinished(c *call) error {
	began := time.Now().UTC()
	q, err := c.executionQuery()
	if err != nil {
		return err
	}
	if q.Limit, err = c.number(paramNewest.name, 0, 1, math.MaxInt32); err != nil {
		return err
	}
	phases, err := bridge.CallsOf(c.sched()).CountPhases(c.onlyReadable(), q)
	if err != nil {
		return err
	}
	total := 0
	for _, n := range phases {
		total += n
	}
	return c.send(apijson.Unfinished{
		Count: total, Due: phases[ledger.PhaseDue], Booked: phases[ledger.PhaseBooked], Sleeping: phases[ledger.PhaseSleeping],
		Retrying: phases[ledger.PhaseRetrying], Running: phases[ledger.PhaseRunning], At: began, PayloadsHidden: c.payloadsHidden,
	})
}
