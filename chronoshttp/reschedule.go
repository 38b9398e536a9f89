package chronoshttp

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// rescheduleJSON is an edit of a group's schedule.
type rescheduleJSON struct {
	Group         string          `json:"group" doc:"its name"`
	Schedule      string          `json:"schedule" doc:"in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md; a text that names no time zone keeps that of the group, and gets 400 if the group's schedule has several"`
	Payload       *string         `json:"payload,omitempty" doc:"a new payload, if it is text; empty: the job's; default: the group keeps its payload. Below feature level 8, the call writes that payload back, so it can overwrite one that the program stores at the same moment"`
	PayloadJSON   json.RawMessage `json:"payload_json,omitempty" doc:"the same as any JSON value: what a function of chronos.Define decodes"`
	PayloadBase64 string          `json:"payload_base64,omitempty" doc:"the same if it is no text"`
	Drop          []string        `json:"drop,omitempty" doc:"the options to remove. Unless the text has other values, the group keeps from, until and except, and with a cron expression also short, every, business-day, roll, holidays and not. 400 if it cannot keep one"`
}

// rescheduledJSON is the answer to an edit.
type rescheduledJSON struct {
	Group    string    `json:"group" doc:"its name"`
	NextDue  time.Time `json:"next_due,omitzero" doc:"absent: nothing is due at present, as during a pause"`
	Schedule string    `json:"schedule,omitempty" doc:"as it is stored; only a caller who may read the job gets more than group and next_due"`
	InWords  string    `json:"schedule_in_words,omitempty" doc:"when it is due, in plain English"`
	Former   string    `json:"former,omitempty" doc:"the schedule before the edit; absent in the answer to a repeat"`
	Dropped  []string  `json:"dropped,omitempty" doc:"the options of the former schedule that this one lacks, such as jitter=30s"`
	Kept     []string  `json:"kept,omitempty" doc:"the options of the former schedule that were added to the text"`
}

func rescheduleGroup(c *call) error {
	var body rescheduleJSON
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
	out := rescheduledJSON{Group: body.Group, NextDue: stored.NextDue}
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
