package chronoshttp

import (
	"cmp"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// previewSchedule explains a schedule. It reads only the schedule of a group, in the job that Authorize has allowed.
func previewSchedule(c *call) error {
	n, err := c.number("limit", 5, 1, 1000)
	if err != nil {
		return err
	}
	var body apijson.Schedule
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
	out := apijson.SchedulePreview{Schedule: s.String(), Estimated: fixedDelay(chronos.Job{Schedule: s}), Dropped: dropped}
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
