package apijson

import (
	"encoding/json"
	"time"
)

// GroupSchedule is the schedule of a group as it is shown.
type GroupSchedule struct {
	Group         string     `json:"group" doc:"its name"`
	Schedule      string     `json:"schedule" doc:"in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md"`
	InWords       string     `json:"schedule_in_words" doc:"when it is due, in plain English"`
	NextDue       time.Time  `json:"next_due,omitzero" doc:"absent during a pause, after the end of the schedule, and while @after waits for the end of a run"`
	Paused        bool       `json:"paused" doc:"the group or its job is paused"`
	Last          *Execution `json:"last,omitempty" doc:"the execution of the group that has run and ended last; in a list without its output"`
	Payload       *string    `json:"payload,omitempty" doc:"if it is text"`
	PayloadBase64 string     `json:"payload_base64,omitempty" doc:"if it is no text"`
	PayloadHidden bool       `json:"payload_hidden,omitempty" doc:"it has a payload, which the caller has not asked for or may not read"`
}

// GroupSchedules is a page of schedules.
type GroupSchedules struct {
	Items      []GroupSchedule `json:"items" doc:"by group"`
	NextCursor string          `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

// ScheduleGroup is the schedule that a group is to have.
type ScheduleGroup struct {
	Group         string          `json:"group" doc:"its name; not empty, at most 256 bytes"`
	Schedule      string          `json:"schedule" doc:"in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md"`
	Payload       *string         `json:"payload,omitempty" doc:"if it is text; default: the job's, also for a schedule that has had its own"`
	PayloadJSON   json.RawMessage `json:"payload_json,omitempty" doc:"the same as any JSON value: what a function of chronos.Define decodes"`
	PayloadBase64 string          `json:"payload_base64,omitempty" doc:"the same if it is no text"`
}

// Scheduled is the answer to a new schedule. It has no result, because the caller need not be allowed to read.
type Scheduled struct {
	Group   string    `json:"group" doc:"its name"`
	NextDue time.Time `json:"next_due,omitzero" doc:"absent: nothing is due at present, as during a pause"`
}

// ScheduleAll is the body of a request to store many schedules.
type ScheduleAll struct {
	Schedules []ScheduleGroup `json:"schedules" doc:"one for each group; at most 10,000 for each MiB of Config.MaxBody"`
}

// ScheduledAll is the answer to a request to store many schedules.
type ScheduledAll struct {
	Changed int `json:"changed" doc:"how many were new or changed; a repeat does not count what an earlier request has stored"`
}

// Reschedule is an edit of a group's schedule.
type Reschedule struct {
	Group         string          `json:"group" doc:"its name"`
	Schedule      string          `json:"schedule" doc:"in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md; a text that names no time zone keeps that of the group, and gets 400 if the group's schedule has several"`
	Payload       *string         `json:"payload,omitempty" doc:"a new payload, if it is text; empty: the job's; default: the group keeps its payload"`
	PayloadJSON   json.RawMessage `json:"payload_json,omitempty" doc:"the same as any JSON value: what a function of chronos.Define decodes"`
	PayloadBase64 string          `json:"payload_base64,omitempty" doc:"the same if it is no text"`
	Drop          []string        `json:"drop,omitempty" doc:"the options to remove. Unless the text has other values, the group keeps from, until and except, and with a cron expression also short, every, business-day, roll, holidays and not. 400 if it cannot keep one"`
}

// Rescheduled is the answer to an edit.
type Rescheduled struct {
	Group    string    `json:"group" doc:"its name"`
	NextDue  time.Time `json:"next_due,omitzero" doc:"absent: nothing is due at present, as during a pause"`
	Schedule string    `json:"schedule,omitempty" doc:"as it is stored; only a caller who may read the job gets more than group and next_due"`
	InWords  string    `json:"schedule_in_words,omitempty" doc:"when it is due, in plain English"`
	Former   string    `json:"former,omitempty" doc:"the schedule before the edit; absent in the answer to a repeat"`
	Dropped  []string  `json:"dropped,omitempty" doc:"the options of the former schedule that this one lacks, such as jitter=30s"`
	Kept     []string  `json:"kept,omitempty" doc:"the options of the former schedule that were added to the text"`
}
