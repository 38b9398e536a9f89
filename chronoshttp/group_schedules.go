package chronoshttp

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

var paramPayloads = param{name: "payloads", kind: "boolean", doc: "true: with payloads, if the program allows the caller to read those"}

// A group's schedule does what timed triggers can do, and changes no definition. So it needs the actions of triggers.
var groupScheduleRoutes = []route{
	{
		method: "GET", path: base + "/jobs/{id}:schedules", action: ActionRead, name: "listSchedules", doc: "List the schedules of a job's groups, by group",
		status: http.StatusOK, result: apijson.GroupSchedules{}, run: listSchedules,
		query: []param{paramPayloads, paramLimit, {name: "cursor", kind: "string", doc: "next_cursor of the page before, or any group after which to begin"}, paramSync},
	},
	{
		method: "GET", path: base + "/jobs/{id}:schedule", action: ActionRead, name: "getSchedule", doc: "Read the schedule of one group, with its next due time and last result",
		status: http.StatusOK, result: apijson.GroupSchedule{}, run: getSchedule,
		query: []param{{name: "group", kind: "string", doc: "its name; required"}, paramPayloads, paramSync},
	},
	{
		method: "POST", path: base + "/jobs/{id}:schedule", action: ActionTrigger, name: "scheduleGroup", doc: "Give a group its own schedule, or replace that and its payload; a text that names no time zone uses UTC",
		header: []param{headerRequestID}, body: apijson.ScheduleGroup{}, status: http.StatusOK, result: apijson.Scheduled{}, run: scheduleGroup,
	},
	{
		method: "POST", path: base + "/jobs/{id}:reschedule", action: ActionTrigger, name: "rescheduleGroup", doc: "Change the schedule of a group, and keep its payload, its time zone and the options that choose its days, unless the body has others; 404 if it has no schedule",
		query: []param{paramNote}, header: []param{headerRequestID}, body: apijson.Reschedule{}, status: http.StatusOK, result: apijson.Rescheduled{}, run: rescheduleGroup,
	},
	{
		method: "POST", path: base + "/jobs/{id}:schedule-all", action: ActionTrigger, name: "scheduleAll", doc: "Store the schedules of many groups, and none if one is invalid; other groups keep theirs",
		header: []param{headerRequestID}, body: apijson.ScheduleAll{}, status: http.StatusOK, result: apijson.ScheduledAll{}, run: scheduleAll,
	},
	{
		method: "POST", path: base + "/jobs/{id}:unschedule", action: ActionCancel, name: "unscheduleGroup", doc: "Remove the schedule of a group, if it has one, and cancel its due times that have not started",
		header: []param{headerRequestID}, body: apijson.Group{}, status: http.StatusNoContent, run: unscheduleGroup,
	},
}

func (c *call) showGroupSchedule(job string, g chronos.GroupSchedule[[]byte], withPayload, withOutput bool) apijson.GroupSchedule {
	out := apijson.GroupSchedule{
		Group: g.Group, Schedule: g.Schedule.String(), InWords: c.inWords(g.Schedule, store.SeriesID(job, g.Group)),
		NextDue: g.NextDue, Paused: g.Paused,
	}
	if g.Last != nil {
		last := showExecution(*g.Last, withOutput)
		out.Last = &last
	}
	if withPayload {
		out.Payload, out.PayloadBase64 = asText(g.Payload)
	} else {
		out.PayloadHidden = len(g.Payload) > 0
	}
	return out
}

// showsPayloads reports whether the caller asks for the payloads of a job's schedules, and may read them.
func (c *call) showsPayloads(job string) (bool, error) {
	asked, err := c.isTrue(paramPayloads.name)
	return asked && c.h.config.AllowPayloads && c.ask(Access{Action: ActionPayload, Job: job}) == nil, err
}

func getSchedule(c *call) error {
	withPayload, err := c.showsPayloads(c.id)
	if err != nil {
		return err
	}
	g, err := c.sched().ScheduleOf(c.ctx, c.id, c.param("group"))
	if err != nil {
		return err
	}
	return c.send(c.showGroupSchedule(c.id, g, withPayload, true))
}

func listSchedules(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	withPayload, err := c.showsPayloads(c.id)
	if err != nil {
		return err
	}
	out := apijson.GroupSchedules{Items: []apijson.GroupSchedule{}}
	size := 0
	for g, err := range c.sched().Schedules(c.ctx, c.id, c.param("cursor")) {
		if err != nil {
			return renameField(err, "after", "cursor")
		}
		if len(out.Items) == limit || size >= pageBytes {
			out.NextCursor = out.Items[len(out.Items)-1].Group
			break
		}
		if withPayload {
			size += len(g.Payload)
		}
		out.Items = append(out.Items, c.showGroupSchedule(c.id, g, withPayload, false))
	}
	return c.send(out)
}

// parsedSchedules has the schedules of one request by their texts. Most groups share a text, and parsing it loads its time zone.
type parsedSchedules map[string]chronos.Schedule

// toGroupSchedule converts the body. path precedes the fields in errors.
func (p parsedSchedules) toGroupSchedule(b apijson.ScheduleGroup, path string) (g chronos.GroupSchedule[[]byte], err error) {
	if _, isKnown := p[b.Schedule]; !isKnown {
		parsed, err := chronos.ParseSchedule(b.Schedule)
		if err != nil && !bridge.SuitsGroup(b.Schedule) {
			return g, renameField(err, "Job.Schedule", path+"schedule")
		}
		p[b.Schedule] = parsed
	}
	g.Group, g.Schedule = b.Group, p[b.Schedule]
	g.Payload, err = payloadFrom(path+"payload", b.Payload, b.PayloadJSON, b.PayloadBase64)
	return g, err
}

func scheduleGroup(c *call) error {
	var body apijson.ScheduleGroup
	if err := c.readBody(&body); err != nil {
		return err
	}
	g, err := parsedSchedules{}.toGroupSchedule(body, "")
	if err != nil {
		return err
	}
	if _, err := c.storeSchedules(g); err != nil {
		return err
	}
	stored, err := c.sched().ScheduleOf(c.ctx, c.id, g.Group)
	if err != nil && !errors.Is(err, chronos.ErrNotFound) { // somebody may have removed it since
		return err
	}
	return c.send(apijson.Scheduled{Group: g.Group, NextDue: stored.NextDue})
}

func scheduleAll(c *call) (err error) {
	var body apijson.ScheduleAll
	if err := c.readBody(&body); err != nil {
		return err
	}
	all := make([]chronos.GroupSchedule[[]byte], len(body.Schedules))
	parsed := parsedSchedules{}
	for i, one := range body.Schedules {
		if all[i], err = parsed.toGroupSchedule(one, fmt.Sprintf("schedules[%d].", i)); err != nil {
			return err
		}
	}
	changed, err := c.storeSchedules(all...)
	if err != nil {
		p := problemOf(err)
		p.Detail = err.Error() // the text has the index
		p.Uncertain = p.Uncertain || changed > 0
		return p
	}
	return c.send(apijson.ScheduledAll{Changed: changed})
}

func (c *call) storeSchedules(all ...chronos.GroupSchedule[[]byte]) (changed int, err error) {
	err = c.once(func() (err error) {
		changed, err = c.sched().ScheduleAll(c.ctx, c.id, all)
		return err
	})
	return changed, err
}

func unscheduleGroup(c *call) error {
	var body apijson.Group
	if err := c.readBody(&body); err != nil {
		return err
	}
	if err := c.once(func() error { return c.sched().Unschedule(c.ctx, c.id, body.Group) }); err != nil {
		return err
	}
	return c.done()
}
