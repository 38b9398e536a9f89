package chronoshttp

import (
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

func rescheduleGroup(c *call) error {
	var body apijson.Reschedule
	if err := c.readBody(&body); err != nil {
		return err
	}
	if err := bridge.CheckDrop(body.Drop); err != nil {
		return invalid("drop", err.Error())
	}
	if _, err := chronos.ParseSchedule(body.Schedule); err != nil { // a typed text that ends before its start is a mistake
		return renameField(err, "Job.Schedule", "schedule")
	}
	payload, err := payloadFrom("payload", body.Payload, body.PayloadJSON, body.PayloadBase64)
	if err != nil {
		return err
	}
	mayRead := c.canRead(c.id)
	former := ""
	err = c.once(func() (err error) {
		former, err = bridge.Of(c.sched()).Reschedule(c.ctx, c.id, body.Group, body.Schedule, payload, body.Drop...)
		return err
	})
	if err != nil {
		return err
	}
	stored, err := c.sched().ScheduleOf(c.ctx, c.id, body.Group)
	if err != nil && !errors.Is(err, chronos.ErrNotFound) { // somebody may have removed it since
		return err
	}
	out := apijson.Rescheduled{Group: body.Group, NextDue: stored.NextDue}
	if mayRead {
		out.Schedule = stored.Schedule.String()
		out.InWords = stored.Schedule.Describe()
		out.Former = former
		out.Dropped = bridge.DroppedOptions(former, out.Schedule)
		out.Kept = bridge.KeptOptions(body.Schedule, out.Schedule)
	}
	return c.send(out)
}

// previewEdit returns the schedule that rescheduleGroup would store for a valid text, and the options that it would drop.
func (c *call) previewEdit(job, group, text string) (s chronos.Schedule, dropped []string, err error) {
	stored, err := c.sched().ScheduleOf(c.ctx, job, group)
	if err != nil {
		return s, nil, err
	}
	drop := c.params("drop")
	if err := bridge.CheckDrop(drop); err != nil {
		return s, nil, invalid("drop", err.Error())
	}
	old := stored.Schedule.String()
	edited, err := bridge.EditedScheduleOf(job, group, old, text, drop, time.Now())
	if err != nil {
		return s, nil, invalid("schedule", err.Error())
	}
	edited = edited.AllowingEarlyEnd()
	return chronos.Cron(edited.String()), bridge.DroppedOptions(old, edited.String()), nil
}
