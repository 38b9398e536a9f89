package chronoshttp

import (
	"cmp"
	"context"
	"errors"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// The name of a group is any text, so it is never a part of a path, which clients and proxies clean.

func pauseGroup(c *call) error {
	var body apijson.PauseGroup
	if err := c.readBody(&body); err != nil {
		return err
	}
	return c.sendJobAfter(c.sched().PauseGroup(c.asPerson(), c.id, body.Group, body.Note))
}

// asPerson returns a context that has an actor. The pause of a group without one counts as the program's own, so no
// finding would report it if it is forgotten.
func (c *call) asPerson() context.Context {
	return chronos.WithActor(c.ctx, cmp.Or(c.actor, "anonymous"))
}

func cancelGroup(c *call) error {
	var body apijson.Group
	if err := cmp.Or(c.readBody(&body), c.recognizeRepeats()); err != nil {
		return err
	}
	if err := c.refuseIfForgotten(); err != nil {
		return err
	}
	var n int
	err := c.once(func() (err error) {
		n, err = c.sched().CancelGroup(c.ctx, c.id, body.Group)
		return err
	})
	if err != nil {
		return err
	}
	return c.send(apijson.Changed{Count: n})
}

// endGroup needs the actions of all its parts, whatever the group has. So a missing right shows at the first customer.
func endGroup(c *call) error {
	var body apijson.Group
	if err := c.readBody(&body); err != nil {
		return err
	}
	for _, action := range []Action{ActionRedrive, ActionResume} {
		if err := c.require(Access{Action: action, Job: c.id}); err != nil {
			return err
		}
	}
	if err := c.once(func() error { return c.sched().EndGroup(c.ctx, c.id, body.Group) }); err != nil {
		return err
	}
	return c.done()
}

// listPausedGroups answers with one page of a job's paused groups, or with the single group that the request names.
func listPausedGroups(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	only := c.param("group")
	if only == "" && c.params("group") != nil { // the pause of another group must not pass for that of an unset variable
		return invalid("group", "is empty; name a group, or leave it out")
	}
	if _, err := c.sched().Get(c.ctx, c.id); err != nil { // a mistyped job must not look like one without pauses
		return err
	}
	out := apijson.PausedGroups{Items: []apijson.PausedGroup{}}
	for g, err := range bridge.CallsOf(c.sched()).PausedGroups(c.ctx, c.id, max(only, c.param("cursor"))) {
		if err != nil {
			return err
		}
		if only != "" && g.Group != only {
			break
		}
		if len(out.Items) == limit {
			out.NextCursor = g.Group
			break
		}
		shown, err := c.showPausedGroup(g)
		if err != nil {
			return err
		}
		out.Items = append(out.Items, shown)
	}
	return c.send(out)
}

func (c *call) showPausedGroup(g chronos.PausedGroup) (apijson.PausedGroup, error) {
	out := apijson.PausedGroup{Group: g.Group, PausedAt: g.PausedAt, PausedBy: g.PausedBy, PauseNote: g.PauseNote, Failed: g.Failed, InAllJobs: g.InAllJobs}
	if g.Failed == "" {
		return out, nil
	}
	x, err := c.failureThatPauses(g)
	if err != nil && !errors.Is(err, chronos.ErrNotFound) {
		return out, err
	}
	if failed(x.Status) && x.Reason != chronos.ReasonReplaced {
		shown := showExecution(x, false)
		out.Failure = &shown
	}
	return out, nil
}

// failureThatPauses returns a failure that has paused a group. It is a dismissed one only if all are.
func (c *call) failureThatPauses(g chronos.PausedGroup) (chronos.Execution, error) {
	first, err := c.sched().Execution(c.ctx, g.Failed)
	if err != nil || !first.Dismissed {
		return first, err
	}
	open := chronos.Query{Job: first.Job, Group: g.Group, Stage: chronos.StageFailed, Dismissed: new(false), Replaced: new(false), EndedFrom: g.PausedAt, Limit: 1}
	for x, err := range c.sched().Executions(c.ctx, open) {
		return x, err
	}
	return first, nil
}
