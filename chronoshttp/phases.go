package chronoshttp

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

var paramPhase = param{name: "phase", kind: "string", doc: "only unfinished ones that are due, booked, sleeping, retrying or running, as executions:unfinished counts them. " +
	"With due, the parameter to also leaves out those whose time has come later"}

var unfinishedStatuses = []chronos.Status{chronos.StatusPending, chronos.StatusRunning}

// phase reads the phase that a request selects, "" if it selects none.
func (c *call) phase() (bridge.Phase, error) {
	phase := bridge.Phase(c.param(paramPhase.name))
	switch phase {
	case "", bridge.PhaseDue, bridge.PhaseBooked, bridge.PhaseSleeping, bridge.PhaseRetrying, bridge.PhaseRunning:
		return phase, nil
	}
	return "", invalid(paramPhase.name, fmt.Sprintf("is %q; use due, booked, sleeping, retrying or running", phase))
}

// countUnfinished answers with the number of executions in each phase. It reads the record of each.
func countUnfinished(c *call) error {
	began := time.Now().UTC()
	q, err := c.executionQuery()
	if err != nil {
		return err
	}
	if q.Limit, err = c.number(paramNewest.name, 0, 1, math.MaxInt32); err != nil {
		return err
	}
	q.Status = unfinishedAmong(q.Status)
	if len(q.Status) == 0 {
		return c.send(apijson.Unfinished{At: began})
	}
	phases := bridge.PhaseCounts{}
	ctx := bridge.WithScope(c.onlyReadable(), func(s *bridge.Scope) { s.Phases = &phases })
	total, err := c.sched().CountExecutions(ctx, q)
	if err != nil {
		return err
	}
	return c.send(apijson.Unfinished{
		Count: total, Due: phases[bridge.PhaseDue], Booked: phases[bridge.PhaseBooked], Sleeping: phases[bridge.PhaseSleeping],
		Retrying: phases[bridge.PhaseRetrying], Running: phases[bridge.PhaseRunning], At: began, PayloadsHidden: c.payloadsHidden,
	})
}

// unfinishedAmong returns the statuses of a query that are not final. A query without statuses selects all.
func unfinishedAmong(selected []chronos.Status) (out []chronos.Status) {
	for _, status := range unfinishedStatuses {
		if len(selected) == 0 || slices.Contains(selected, status) {
			out = append(out, status)
		}
	}
	return out
}
