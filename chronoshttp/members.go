package chronoshttp

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

var memberRoutes = []route{
	{
		method: "POST", path: base + "/cluster:recover", action: ActionRecover, name: "recoverCluster", body: recoverJSON{}, empty: true,
		doc: "Continue a cluster that has lost its majority from its running nodes; without a confirmation, only show the plan. " +
			"It needs no leader, and answers 409 while a majority answers; only if the program allows that",
		status: http.StatusOK, result: recoveryJSON{}, run: recoverCluster,
	},
	{
		method: "DELETE", path: base + "/cluster/members/{id}", action: ActionRemoveMember, name: "removeMember",
		doc:    "Remove a node from the cluster for good; 409 if that would cost the majority; only if the program allows that",
		status: http.StatusNoContent, run: removeMember,
	},
}

// recoverJSON is a request for a recovery.
type recoverJSON struct {
	Confirmation string `json:"confirmation,omitempty" doc:"the confirmation of the plan to carry out; absent: nothing is changed"`
}

// recoveryJSON is the plan of a recovery.
type recoveryJSON struct {
	Confirmation string         `json:"confirmation" doc:"carries out this plan, and no other"`
	Done         bool           `json:"done" doc:"the plan was carried out; then lost is empty, and newest_write is absent"`
	Survivors    []string       `json:"survivors" doc:"the nodes that go on"`
	Leader       string         `json:"leader" doc:"the survivor with the most complete log"`
	Lost         []lostNodeJSON `json:"lost" doc:"the members that are given up"`
	NewestWrite  time.Time      `json:"newest_write,omitzero" doc:"later writes are lost if they have reached only the nodes that are given up"`
}

// lostNodeJSON is a member that a recovery gives up.
type lostNodeJSON struct {
	Node   string `json:"node" doc:"its name"`
	Reason string `json:"reason" doc:"why, for people"`
}

// recoverCluster plans a recovery, or carries one out.
func recoverCluster(c *call) error {
	var req recoverJSON
	if err := c.requireForCluster(); err != nil {
		return err
	}
	if err := c.readBody(&req); err != nil {
		return err
	}
	defer c.suspendWriteDeadline()()
	r, err := c.sched().Recover(c.ctx, chronos.RecoverRequest{Confirmation: req.Confirmation})
	if err != nil {
		return err
	}
	out := recoveryJSON{
		Confirmation: r.Confirmation, Done: r.Done, Survivors: r.Survivors, Leader: r.Leader, Lost: []lostNodeJSON{}, NewestWrite: r.NewestWrite,
	}
	for _, node := range slices.Sorted(maps.Keys(r.Lost)) {
		out.Lost = append(out.Lost, lostNodeJSON{node, r.Lost[node]})
	}
	return c.send(out)
}

// removeMember removes a node from the cluster.
func removeMember(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	defer c.suspendWriteDeadline()()
	if err := c.sched().RemoveMember(c.ctx, c.id); err != nil {
		return err
	}
	return c.done()
}

// suspendWriteDeadline lifts the WriteTimeout of the program's http.Server until resume is called. A call that waits for
// silent nodes or a slow store may take longer than that timeout.
func (c *call) suspendWriteDeadline() (resume func()) {
	control := http.NewResponseController(c.w)
	_ = control.SetWriteDeadline(time.Time{}) // not every writer can
	_, timeout := c.serverTimeouts()
	return func() { _ = control.SetWriteDeadline(time.Now().Add(max(timeout, writeTimeout))) }
}
