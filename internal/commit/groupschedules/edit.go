package groupschedules

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// errEditedSince says that a request was made for a schedule that somebody has replaced.
var errEditedSince = errors.New("the schedule has changed")

// Edit changes the schedule of a group and returns its former text, or returns ErrNotFound. request makes the new
// schedule from the stored text, and is called again if that changes. With a nil Payload, the group keeps its payload.
func (o OfJob) Edit(ctx context.Context, c *commit.Call, group string, request func(old string) (Request, error)) (old string, err error) {
	if err := c.MakeCurrent(ctx); err != nil {
		return "", err
	}
	o = o.followingUsedUpRuns()
	command := func(planner.StoredJob) (cmd *raftfsm.Command, err error) {
		if old, err = o.textOf(group); err != nil {
			return nil, err
		}
		req, err := request(old) // outside a view, because its checks read the state
		if err != nil {
			return nil, err
		}
		c.PartOf = notableEdit(c, old, req)
		err = o.Log.View(func(r *store.Reader) (err error) {
			cmd, err = o.editCommand(r, old, req)
			return err
		})
		return cmd, err
	}
	for {
		// The change needs no feature level, because a stored schedule has raised it already.
		if out, err := c.Commit(ctx, commit.Change{Command: command}); !errors.Is(err, errEditedSince) {
			o.warnIfRunsUsedUp(out)
			return old, err
		}
	}
}

func (o OfJob) textOf(group string) (text string, err error) {
	err = o.Log.View(func(r *store.Reader) error {
		row, err := o.Read(r, group)
		text = row.Record.GetTiming().GetSchedule()
		return err
	})
	return text, err
}

// editCommand is putCommand for a group whose schedule is old. The command names the version that it replaces, so it
// cannot bring back a schedule that somebody removes meanwhile.
func (o OfJob) editCommand(r *store.Reader, old string, req Request) (*raftfsm.Command, error) {
	row, err := o.Read(r, req.Group)
	if err != nil {
		return nil, err
	}
	if row.Record.Timing.Schedule != old {
		return nil, errEditedSince
	}
	keepsPayload := req.Payload == nil
	if keepsPayload {
		req.Payload = row.Payload // putCommand compares it
	}
	cmd, err := o.putCommand(&planner.SeriesReader{Reader: r}, req)
	if cmd != nil && keepsPayload {
		body := cmd.GetScheduleGroup()
		body.KeepPayload = true
		body.Payload = nil
	}
	return cmd, err
}

// routineGap is the time after an edit in which a further one counts as a program's routine.
const routineGap = time.Minute

// notedPutCommand is freshPutCommand, and has the notable changes show the schedule that the command replaces. It
// leaves routine edits to the state machine, which counts them in one series.
func (o OfJob) notedPutCommand(c *commit.Call, req Request) (cmd *raftfsm.Command, err error) {
	err = o.Log.View(func(r *store.Reader) error {
		now := o.Log.Now().UnixNano()
		series := &planner.SeriesReader{Reader: r}
		s, err := series.Group(o.Job, req.Group, now)
		if err != nil {
			return err
		}
		isRoutine := s.Record.GetVersion() > 1 && now-s.Record.Timing.Since < int64(routineGap)
		c.PartOf = nil
		if s.Record != nil && !isRoutine {
			c.PartOf = notableEdit(c, s.Record.Timing.Schedule, req)
		}
		cmd, err = o.putCommand(series, req)
		return err
	})
	return cmd, err
}

// notableEdit returns the notable change for an edit, nil if the times stay. It names the group, so that an erasure
// finds it.
func notableEdit(c *commit.Call, old string, req Request) *store.Notable {
	if old == req.Timing.Schedule {
		return nil
	}
	return &store.Notable{
		Kind: store.NotableKind_NOTABLE_GROUP_SCHEDULED, Group: req.Group, Note: c.Note,
		Selection: fmt.Sprintf("was %q, set to %q", shortened(old, oldTextMax), shortened(req.Timing.Schedule, newTextMax)),
	}
}

// A notable change has at most so many bytes of each schedule. The old one gets more, because no other read shows it.
const (
	oldTextMax = 360
	newTextMax = 120
)

// shortened cuts the text of a schedule, which is ASCII.
func shortened(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return text[:limit] + "…"
}
