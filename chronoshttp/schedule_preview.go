package chronoshttp

import (
	"cmp"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// scheduleJSON is the body of a preview.
type scheduleJSON struct {
	Schedule string `json:"schedule" doc:"in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md"`
}

// schedulePreviewJSON is what a schedule means.
type schedulePreviewJSON struct {
	Schedule  string      `json:"schedule" doc:"as it would be stored"`
	InWords   string      `json:"in_words" doc:"when it is due, in plain English"`
	Next      []time.Time `json:"next" doc:"the next due times; none: it has ended"`
	Estimated bool        `json:"estimated,omitempty" doc:"it counts from the end of each execution; next assumes that they take no time"`
	Warnings  []string    `json:"warnings,omitempty" doc:"what is valid, but probably not meant"`
	Refused   string      `json:"refused,omitempty" doc:"why only a job that has this schedule already can be put with it"`
	Dropped   []string    `json:"dropped,omitempty" doc:"with group: the options of its present schedule that this one lacks"`
	Kept      []string    `json:"kept,omitempty" doc:"with group: the options of its present schedule that were added to the text"`
}

// previewSchedule explains a schedule. It reads only the schedule of a group, in the job that Authorize has allowed.
func previewSchedule(c *call) error {
	n, err := c.number("limit", 5, 1, 1000)
	if err != nil {
		return err
	}
	var body scheduleJSON
	if err := c.readBody(&body); err != nil {
		return err
	}
	s, err := chronos.ParseSchedule(body.Schedule)
	if err != nil {
		return renameField(err, "Job.Schedule", "schedule")
	}
	if s.IsZero() {
		return invalid("schedule", "is required")
	}
	group := c.param("group")
	var dropped []string
	if group != "" {
		if s, dropped, err = c.previewEdit(c.param("job"), group, body.Schedule); err != nil {
			return err
		}
	}
	out := schedulePreviewJSON{Schedule: s.String(), Estimated: fixedDelay(chronos.Job{Schedule: s}), Dropped: dropped}
	out.Kept = bridge.KeptOptions(body.Schedule, out.Schedule)
	out.Warnings, out.Refused = bridge.ReviewSchedule(strings.Join(append([]string{body.Schedule}, out.Kept...), "; "))
	s = s.HashKey(store.SeriesID(cmp.Or(c.param("job"), "preview"), group))
	if err := s.Err(); err != nil {
		return renameField(err, "Job.Schedule", "schedule")
	}
	out.InWords = s.Describe()
	out.Next = append([]time.Time{}, s.NextN(time.Now(), n)...)
	return c.send(out)
}
