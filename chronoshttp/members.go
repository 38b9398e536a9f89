package chronoshttp

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

var memberRoutes = []route{
	{
		method: "POST", path: base + "/cluster:recover", action: ActionRecover, name: "recoverCluster", body: apijson.Recover{}, empty: true,
		doc: "Continue a cluster that has lost its majority from its running nodes; without a confirmation, only show the plan. " +
			"It needs no leader, and answers 409 while a majority answers; only if the program allows that",
		status: http.StatusOK, result: apijson.Recovery{}, run: recoverCluster,
	},
	{
		method: "DELETE", path: base + "/cluster/members/{id}", action: ActionRemoveMember, name: "removeMember",
		doc:    "Remove a node from the cluster for good; 409 if that would cost the majority; only if the program allows that",
		status: http.StatusNoContent, run: removeMember,
	},
}

// recoverCluster plans a recovery, or carries one out.
func recoverCluster(c *call) error {
	var req apijson.Recover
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
	out := apijson.Recovery{
		Confirmation: r.Confirmation, Done: r.Done, Survivors: r.Survivors, Leader: r.Leader, Lost: []apijson.LostNode{}, NewestWrite: r.NewestWrite,
	}
	for _, node := range slices.Sorted(maps.Keys(r.Lost)) {
		out.Lost = append(out.Lost, apijson.LostNode{Node: node, Reason: r.Lost[node]})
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
