package chronosclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"time"
)

// GroupSchedule is the schedule that one group, such as a customer, has in a job. Its fields mean the same as those of
// chronos.GroupSchedule. T is the type of a [TypedJob]'s payload, and []byte for the methods of [Client].
type GroupSchedule[T any] struct {
	Group string
	// Schedule is a text such as "CRON_TZ=Europe/Berlin 0 9 * * MON"; see
	// https://github.com/chronos-go/chronos/blob/main/docs/schedules.md.
	Schedule string
	// Payload is zero after a read if the schedule uses the job's payload, or if PayloadHidden is set.
	Payload T

	// The other fields are set by reads.

	// PayloadHidden reports whether the schedule has a payload that the caller may not read. Reading it needs
	// chronoshttp.Config.AllowPayloads and the action payload. ScheduleAll refuses such a schedule, which would lose its payload.
	PayloadHidden bool
	NextDue       time.Time  // zero if nothing is due at present
	Paused        bool       // the group or its job is paused
	Last          *Execution // the last run that has ended, nil if there is none; Schedules leaves out its Output
}

// Schedule gives a group its own schedule in a job, or replaces the schedule and its payload, as
// chronos.Scheduler.Schedule does. An empty payload stands for the job's. It returns the next due time, and needs the
// action trigger.
func (c *Client) Schedule(ctx context.Context, job, group, schedule string, payload []byte) (next time.Time, err error) {
	g := GroupSchedule[[]byte]{Group: group, Schedule: schedule, Payload: payload}
	if err := cmp.Or(checkJob("job", job), checkSchedule(g)); err != nil {
		return time.Time{}, err
	}
	var stored groupScheduleJSON
	err = c.newCall().post(ctx, jobPath(job)+":schedule", encodeSchedule(g), http.StatusOK, &stored)
	return stored.NextDue, err
}

// ScheduleAll is Schedule for any number of groups. It returns how many schedules were new or changed, which is too low
// if an answer was lost.
//
// It first checks all names and sizes, and then sends up to 400 schedules at a time. So after an error, some may be
// stored; calling it again is safe.
func (c *Client) ScheduleAll(ctx context.Context, job string, schedules []GroupSchedule[[]byte]) (changed int, err error) {
	if err := checkJob("job", job); err != nil {
		return 0, err
	}
	encoded := make([][]byte, len(schedules))
	listed := make(map[string]bool, len(schedules))
	for i, g := range schedules {
		err := checkSchedule(g)
		if listed[g.Group] {
			err = invalid("group", "is in the list twice")
		}
		if err != nil {
			return 0, fmt.Errorf("schedule %d: %w", i, err)
		}
		listed[g.Group] = true
		encoded[i] = encodeSchedule(g)
	}
	call := c.newCall()
	most := partMaxTriggers
	for sent := 0; sent < len(encoded); {
		part := firstPart(encoded[sent:], most)
		body := slices.Concat([]byte(`{"schedules":[`), bytes.Join(part, []byte(",")), []byte("]}"))
		var stored scheduledAllJSON
		err := call.post(ctx, jobPath(job)+":schedule-all", body, http.StatusOK, &stored)
		if refusal(err, http.StatusRequestEntityTooLarge) != nil && len(part) > 1 { // the server has a lower limit
			most = len(part) / 2
			continue
		}
		if err != nil {
			return changed, fmt.Errorf("after %d of %d schedules: %w", sent, len(encoded), err)
		}
		sent += len(part)
		changed += *stored.Changed
	}
	return changed, nil
}

// Unschedule removes the schedule of a group, if it has one, and cancels its due times that have not started. It needs
// the action cancel. For a customer who leaves, call [Client.EndGroup].
func (c *Client) Unschedule(ctx context.Context, job, group string) error {
	if err := cmp.Or(checkJob("job", job), checkName("group", group)); err != nil {
		return err
	}
	return c.newCall().post(ctx, jobPath(job)+":unschedule", groupBody(group), http.StatusNoContent, nil)
}

// ScheduleOf returns the schedule of a group, with all changes that any node has acknowledged, or ErrNotFound. It needs
// the action read. Check PayloadHidden before you use the payload.
func (c *Client) ScheduleOf(ctx context.Context, job, group string) (GroupSchedule[[]byte], error) {
	if err := cmp.Or(checkJob("job", job), checkName("group", group)); err != nil {
		return GroupSchedule[[]byte]{}, err
	}
	var found groupScheduleJSON
	query := url.Values{"group": {group}, "payloads": {"true"}, "sync": {"true"}}
	err := c.newCall().do(ctx, get(jobPath(job)+":schedule", query), &found)
	return found.schedule(), err
}

// Schedules lists the schedules of a job's groups, sorted by group, and reads them in pages. It begins after a group, or
// with the first if after is empty. It needs the action read.
func (c *Client) Schedules(ctx context.Context, job, after string) iter.Seq2[GroupSchedule[[]byte], error] {
	return func(yield func(GroupSchedule[[]byte], error) bool) {
		for cursor := after; ; {
			page, err := c.readSchedules(ctx, job, cursor)
			if err != nil {
				yield(GroupSchedule[[]byte]{}, err)
				return
			}
			for _, g := range page.Items {
				if !yield(g.schedule(), nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			cursor = page.Next
		}
	}
}

// Schedule is [Client.Schedule] with a typed payload.
func (j *TypedJob[T]) Schedule(ctx context.Context, group, schedule string, payload T) (next time.Time, err error) {
	data, err := marshalPayload(payload)
	if err != nil {
		return time.Time{}, err
	}
	return j.client.Schedule(ctx, j.id, group, schedule, data)
}

// ScheduleAll is [Client.ScheduleAll] with typed payloads.
func (j *TypedJob[T]) ScheduleAll(ctx context.Context, schedules []GroupSchedule[T]) (changed int, err error) {
	encoded := make([]GroupSchedule[[]byte], len(schedules))
	for i, g := range schedules {
		data, err := marshalPayload(g.Payload)
		if err != nil {
			return 0, fmt.Errorf("schedule %d: %w", i, err)
		}
		encoded[i] = withPayload(g, data)
	}
	return j.client.ScheduleAll(ctx, j.id, encoded)
}

// Unschedule is [Client.Unschedule] for this job.
func (j *TypedJob[T]) Unschedule(ctx context.Context, group string) error {
	return j.client.Unschedule(ctx, j.id, group)
}

// ScheduleOf is [Client.ScheduleOf] with a typed payload. If the payload does not decode as a T, it returns the other
// fields with ErrInvalid.
func (j *TypedJob[T]) ScheduleOf(ctx context.Context, group string) (GroupSchedule[T], error) {
	return typedSchedule[T](j.client.ScheduleOf(ctx, j.id, group))
}

// Schedules is [Client.Schedules] with typed payloads. A schedule whose payload does not decode as a T comes with
// ErrInvalid, and the list goes on.
func (j *TypedJob[T]) Schedules(ctx context.Context, after string) iter.Seq2[GroupSchedule[T], error] {
	return func(yield func(GroupSchedule[T], error) bool) {
		for stored, err := range j.client.Schedules(ctx, j.id, after) {
			if !yield(typedSchedule[T](stored, err)) {
				return
			}
		}
	}
}

// typedSchedule decodes the result of a read.
func typedSchedule[T any](stored GroupSchedule[[]byte], err error) (GroupSchedule[T], error) {
	out := withPayload(stored, *new(T))
	if err != nil || len(stored.Payload) == 0 {
		return out, err
	}
	if err := json.Unmarshal(stored.Payload, &out.Payload); err != nil {
		return out, invalid("payload", "cannot be decoded: "+withoutValues(reflect.TypeFor[T](), err))
	}
	return out, nil
}

func withPayload[From, To any](g GroupSchedule[From], payload To) GroupSchedule[To] {
	return GroupSchedule[To]{g.Group, g.Schedule, payload, g.PayloadHidden, g.NextDue, g.Paused, g.Last}
}

func (c *Client) readSchedules(ctx context.Context, job, after string) (page groupSchedulesJSON, err error) {
	if err := checkJob("job", job); err != nil {
		return page, err
	}
	query := url.Values{"cursor": {after}, "limit": {"1000"}, "payloads": {"true"}, "sync": {"true"}}
	err = c.newCall().do(ctx, get(jobPath(job)+":schedules", query), &page)
	return page, err
}

func checkSchedule(g GroupSchedule[[]byte]) error {
	if g.PayloadHidden {
		return invalid("GroupSchedule.PayloadHidden", "is set, so the stored payload would be lost; set Payload, and clear this field")
	}
	return cmp.Or(
		checkName("group", g.Group), checkSize("group", len(g.Group), 256),
		checkName("schedule", g.Schedule), checkSize("payload", len(g.Payload), 256<<10),
	)
}

func encodeSchedule(g GroupSchedule[[]byte]) []byte {
	body, _ := json.Marshal(scheduleGroupJSON{g.Group, g.Schedule, payloadFor(g.Payload)}) // encoding strings cannot fail
	return body
}

// scheduleGroupJSON is a schedule in a request.
type scheduleGroupJSON struct {
	Group    string `json:"group"`
	Schedule string `json:"schedule"`
	payloadJSON
}

// scheduledAllJSON is the answer to a part of a list.
type scheduledAllJSON struct{ Changed *int }

func (n scheduledAllJSON) isComplete() bool { return n.Changed != nil }

// groupScheduleJSON is a schedule in an answer.
type groupScheduleJSON struct {
	scheduleGroupJSON
	PayloadHidden bool      `json:"payload_hidden"`
	NextDue       time.Time `json:"next_due"`
	Paused        bool
	Last          *executionJSON
}

func (g groupScheduleJSON) isComplete() bool { return g.Group != "" }

func (g groupScheduleJSON) schedule() GroupSchedule[[]byte] {
	out := GroupSchedule[[]byte]{Group: g.Group, Schedule: g.Schedule, Payload: g.data(), PayloadHidden: g.PayloadHidden, NextDue: g.NextDue, Paused: g.Paused}
	if g.Last != nil {
		last := g.Last.execution()
		out.Last = &last
	}
	return out
}

// groupSchedulesJSON is a page of schedules.
type groupSchedulesJSON struct {
	Items []groupScheduleJSON
	Next  string `json:"next_cursor"`
}

func (p groupSchedulesJSON) isComplete() bool { return p.Items != nil }
