package chronoshttp

import (
	"cmp"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// The name of a group is any text, so it is never a part of a path, which clients and proxies clean.

// groupJSON is the body of a call for one group.
type groupJSON struct {
	Group string `json:"group" doc:"its name; not empty"`
}

// pauseGroupJSON is the body of a request to pause a group.
type pauseGroupJSON struct {
	Group string `json:"group" doc:"its name; not empty. It need not have executions yet"`
	Note  string `json:"note,omitempty" doc:"why; at most 1 KiB"`
}

func pauseGroup(c *call) error {
	var body pauseGroupJSON
	if err := c.readBody(&body); err != nil {
		return err
	}
	// A pause without an actor counts as the program's own, so no finding would report it if it is forgotten.
	ctx := chronos.WithActor(c.ctx, cmp.Or(c.actor, "anonymous"))
	return c.sendJobAfter(c.sched().PauseGroup(ctx, c.id, body.Group, body.Note))
}

func cancelGroup(c *call) error {
	var body groupJSON
	if err := c.readBody(&body); err != nil {
		return err
	}
	n, err := c.sched().CancelGroup(c.ctx, c.id, body.Group)
	if err != nil {
		return err
	}
	return c.send(changedJSON{Count: n})
}

// endGroup needs the actions of all its parts, whatever the group has. So a missing right shows at the first customer.
func endGroup(c *call) error {
	var body groupJSON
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

// pausedGroupJSON describes the pause of a group.
type pausedGroupJSON struct {
	Group     string         `json:"group" doc:"its name"`
	PausedAt  time.Time      `json:"paused_at" doc:"since when it is paused"`
	PausedBy  string         `json:"paused_by,omitempty" doc:"who paused it"`
	PauseNote string         `json:"pause_note,omitempty" doc:"and why"`
	Failed    string         `json:"failed,omitempty" doc:"the ID of the execution whose failure has paused it, or of the first of several; absent: somebody has paused it"`
	Failure   *executionJSON `json:"failure,omitempty" doc:"that execution, while it is kept and not repaired"`
}

// pausedGroupsJSON is a page of paused groups.
type pausedGroupsJSON struct {
	Items      []pausedGroupJSON `json:"items" doc:"by name"`
	NextCursor string            `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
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
	out := pausedGroupsJSON{Items: []pausedGroupJSON{}}
	ctx := bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.FirstGroup = max(only, c.param("cursor")) })
	for g, err := range c.sched().PausedGroups(ctx, c.id) {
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

func (c *call) showPausedGroup(g chronos.PausedGroup) (pausedGroupJSON, error) {
	out := pausedGroupJSON{Group: g.Group, PausedAt: g.PausedAt, PausedBy: g.PausedBy, PauseNote: g.PauseNote, Failed: g.Failed}
	if g.Failed == "" {
		return out, nil
	}
	x, err := c.sched().Execution(c.ctx, g.Failed)
	if err != nil && !errors.Is(err, chronos.ErrNotFound) {
		return out, err
	}
	if failed(x.Status) && x.Reason != chronos.ReasonReplaced {
		shown := showExecution(x, false)
		out.Failure = &shown
	}
	return out, nil
}
