package apijson

import "time"

// Schedule is the body of a preview.
type Schedule struct {
	Schedule string `json:"schedule" doc:"in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md"`
}

// SchedulePreview is what a schedule means.
type SchedulePreview struct {
	Schedule  string      `json:"schedule" doc:"as it would be stored"`
	InWords   string      `json:"in_words" doc:"when it is due, in plain English"`
	Next      []time.Time `json:"next" doc:"the next due times; none: it has ended"`
	Estimated bool        `json:"estimated,omitempty" doc:"it counts from the end of each execution; next assumes that they take no time"`
	Warnings  []string    `json:"warnings,omitempty" doc:"what is valid, but probably not meant"`
	Refused   string      `json:"refused,omitempty" doc:"why only a job that has this schedule already can be put with it"`
	Dropped   []string    `json:"dropped,omitempty" doc:"with group: the options of its present schedule that this one lacks"`
	Kept      []string    `json:"kept,omitempty" doc:"with group: the options of its present schedule that were added to the text"`
}
