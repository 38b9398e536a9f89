package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/commit/groupschedules"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/store"
)

// GroupSchedule is the schedule that one group, such as a customer, has in a job. T is the type of a [TypedJob]'s
// payload, and []byte for the methods of [Scheduler].
type GroupSchedule[T any] struct {
	Group    string
	Schedule Schedule
	Payload  T

	// The other fields are set by reads, and ignored by ScheduleAll.

	// NextDue is the next due time. It is zero during a pause, after the end of the schedule, and while After waits
	// for the end of a run.
	NextDue time.Time
	// Paused reports whether the group or its job is paused.
	Paused bool
	// Last is the execution of the group, scheduled or enqueued, that has run and ended last, nil if there is none.
	// Retention keeps it as long as the schedule exists.
	Last *Execution
}

// Schedule gives a group its own schedule in a job, or changes the group's schedule or payload. It returns the next due
// time (GroupSchedule.NextDue), and writes nothing if nothing differs. With an empty payload, the group uses the job's
// payload.
//
// Each due time is an execution of the job in that group. It has the policies that the job has then, and each attempt
// gets the newest payload. Once the execution has stored a step or a checkpoint, only a retry or a redrive does.
// Overlap, Misfire, MaxRuns, jitter and H apply to each group by itself. Edits follow the rules of [Scheduler.Put], and a
// schedule that Until has ended is accepted. While the group is paused, due times are skipped. A pause of the job treats
// them like the job's own; see [Scheduler.Pause]. Resuming the job does not end the pause of a group.
//
// The group's scheduled executions and its items share one queue. A new item waits for a scheduled execution that is
// due, and ends the jitter of that execution. TriggerRequest.Unique ends the jitter too, and returns the execution.
// TriggerRequest.Replace leaves it alone.
//
// The schedule stays until Unschedule or Erase, even after its last due time. It keeps its job from being removed,
// unless DeleteOptions.DropTriggers is set. Some calls and options of the job, such as SkipRun and RunAtStart,
// [do not apply to it].
//
// [do not apply to it]: https://github.com/chronos-go/chronos/blob/main/docs/customers.md#what-applies-to-a-customers-schedule
func (s *Scheduler) Schedule(ctx context.Context, job, group string, schedule Schedule, payload []byte) (next time.Time, err error) {
	if _, err := s.ScheduleAll(ctx, job, []GroupSchedule[[]byte]{{Group: group, Schedule: schedule, Payload: payload}}); err != nil {
		return time.Time{}, err
	}
	stored, err := s.ScheduleOf(context.WithoutCancel(ctx), job, group)
	if err != nil && !errors.Is(err, ErrNotFound) { // somebody may have removed it since
		return time.Time{}, fmt.Errorf("%w; the schedule is stored, but its next due time is not known", err)
	}
	return stored.NextDue, nil
}

// ScheduleAll is Schedule for many groups, and returns how many schedules were new or changed. It checks all of them
// before it writes anything, and leaves other groups as they are. After an error, some may be stored; calling
// it again is safe.
func (s *Scheduler) ScheduleAll(ctx context.Context, job string, schedules []GroupSchedule[[]byte]) (changed int, err error) {
	return scheduleAll(ctx, s, job, schedules, func(i int) []byte { return schedules[i].Payload })
}

// Unschedule removes the schedule of a group, if it has one, and cancels its due times that have not started. A run
// that has started continues, also with its retries, and the group's items and its pause stay. Redrive still takes a run
// that has failed, but RedriveAll does not. For a customer who leaves, call [Scheduler.EndGroup].
func (s *Scheduler) Unschedule(ctx context.Context, job, group string) error {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group))
	if err != nil {
		return err
	}
	return s.schedulesOf(job).Remove(ctx, c, group)
}

// ScheduleOf returns the schedule of a group, or ErrNotFound.
func (s *Scheduler) ScheduleOf(ctx context.Context, job, group string) (found GroupSchedule[[]byte], err error) {
	if err := cmp.Or(s.begin(ctx), checkID("job", job), checkGroup(group)); err != nil {
		return found, err
	}
	err = s.view(func(r *store.Reader) error {
		row, err := s.schedulesOf(job).Read(r, group)
		if err == nil {
			found, err = s.groupScheduleFrom(r, row)
		}
		return err
	})
	return found, err
}

// Schedules lists the schedules of a job's groups, sorted by group. It begins after a group, or with the first if
// after is empty. JobState.Schedules counts them. If the job does not exist, the list ends with ErrNotFound.
func (s *Scheduler) Schedules(ctx context.Context, job, after string) iter.Seq2[GroupSchedule[[]byte], error] {
	return func(yield func(GroupSchedule[[]byte], error) bool) {
		if err := cmp.Or(checkID("job", job), checkText("after", after, maxKey)); err != nil {
			yield(GroupSchedule[[]byte]{}, err)
			return
		}
		position := after
		ledger.Pages(ctx, s.source(), func(r *store.Reader) ([]GroupSchedule[[]byte], bool, error) {
			r.InOrder()
			rows, next, err := s.schedulesOf(job).Page(r, position)
			position = next
			page := make([]GroupSchedule[[]byte], len(rows))
			for i := 0; i < len(rows) && err == nil; i++ {
				page[i], err = s.groupScheduleFrom(r, rows[i])
			}
			return page, next != "", err
		})(yield)
	}
}

// Schedule gives a group, such as a customer, its own schedule and payload in this job, and returns the next due time.
// See [Scheduler.Schedule].
//
//	next, err := digest.Schedule(ctx, "customer/4711", chronos.Cron("0 9 * * MON").In(zone), Digest{To: address})
func (j *TypedJob[T]) Schedule(ctx context.Context, group string, schedule Schedule, payload T) (next time.Time, err error) {
	data, err := marshalPayload(payload)
	if err != nil {
		return time.Time{}, err
	}
	err = j.s.triggerDefined(ctx, j.defined, func() (_ bool, err error) {
		next, err = j.s.Schedule(ctx, j.defined.job.ID, group, schedule, data)
		return err == nil, err
	})
	return next, err
}

// ScheduleAll is [Scheduler.ScheduleAll] with typed payloads.
func (j *TypedJob[T]) ScheduleAll(ctx context.Context, schedules []GroupSchedule[T]) (changed int, err error) {
	payloads := make([][]byte, len(schedules))
	for i := range schedules {
		if payloads[i], err = marshalPayload(schedules[i].Payload); err != nil {
			return 0, fmt.Errorf("schedule %d: %w", i, err)
		}
	}
	err = j.s.triggerDefined(ctx, j.defined, func() (_ bool, err error) {
		changed, err = scheduleAll(ctx, j.s, j.defined.job.ID, schedules, func(i int) []byte { return payloads[i] })
		return changed > 0, err
	})
	return changed, err
}

// Unschedule is [Scheduler.Unschedule] for this job. Retries and items go on; [TypedJob.EndGroup] ends those, too.
func (j *TypedJob[T]) Unschedule(ctx context.Context, group string) error {
	return j.s.triggerDefined(ctx, j.defined, func() (bool, error) {
		err := j.s.Unschedule(ctx, j.defined.job.ID, group)
		return err == nil, err
	})
}

// ScheduleOf is [Scheduler.ScheduleOf] with a typed payload. If the payload cannot be decoded as a T, it returns the
// other fields with ErrInvalid.
func (j *TypedJob[T]) ScheduleOf(ctx context.Context, group string) (GroupSchedule[T], error) {
	return j.typed(j.s.ScheduleOf(ctx, j.defined.job.ID, group))
}

// Schedules is [Scheduler.Schedules] with typed payloads. A schedule whose payload cannot be decoded as a T comes with
// ErrInvalid, and the list goes on. The list is empty until the job is stored.
func (j *TypedJob[T]) Schedules(ctx context.Context, after string) iter.Seq2[GroupSchedule[T], error] {
	return func(yield func(GroupSchedule[T], error) bool) {
		for stored, err := range j.s.Schedules(ctx, j.defined.job.ID, after) {
			if errors.Is(err, ErrNotFound) || !yield(j.typed(stored, err)) {
				return
			}
		}
	}
}

// typed decodes the result of a read.
func (j *TypedJob[T]) typed(stored GroupSchedule[[]byte], err error) (GroupSchedule[T], error) {
	out := GroupSchedule[T]{Group: stored.Group, Schedule: stored.Schedule, NextDue: stored.NextDue, Paused: stored.Paused, Last: stored.Last}
	if err != nil {
		return out, err
	}
	if len(stored.Payload) == 0 {
		stored.Payload = j.defined.job.Payload
	}
	if out.Payload, err = typedjson.Decode[T](stored.Payload); err != nil {
		return out, invalid("payload", "%v", err)
	}
	return out, nil
}

func (s *Scheduler) schedulesOf(job string) groupschedules.OfJob {
	return groupschedules.OfJob{Job: job, Log: s.commits, Schedules: &s.schedules, WarnOnce: s.eventLog.WarnOnce}
}

// reschedule is bridge.Bridge.Reschedule.
func (s *Scheduler) reschedule(ctx context.Context, job, group, text string, payload []byte, drop ...string) (former string, err error) {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group))
	if err != nil {
		return "", err
	}
	former, err = s.schedulesOf(job).Edit(ctx, c, group, func(old string) (groupschedules.Request, error) {
		builder, err := bridge.EditedScheduleOf(job, group, old, text, drop, s.now())
		if err != nil {
			return groupschedules.Request{}, invalid("schedule", "%v", err)
		}
		edited := Schedule{builder.AllowingEarlyEnd()}
		req := groupschedules.Request{Group: group, Timing: edited.timing(), Payload: payload}
		return req, s.checkGroupSchedule(job, edited, req)
	})
	if errors.Is(err, planner.ErrPassed) {
		err = invalid("schedule", "%s has no due time after now (%s)", text, s.now().UTC().Format(time.RFC3339))
	}
	return former, err
}

// withSchedulePayloads returns triggers with the payloads of their groups' schedules, unless they have their own. It
// leaves out the rest once these payloads fill a log entry.
func (s *Scheduler) withSchedulePayloads(ctx context.Context, c *commit.Call, job string, requests ...TriggerRequest) (_ []TriggerRequest, err error) {
	lacksPayload := func(req TriggerRequest) bool { return req.Group != "" && req.Payload == nil }
	if !slices.ContainsFunc(requests, lacksPayload) {
		return requests, nil
	}
	if has, err := s.schedulesOf(job).HasAny(); !has || err != nil {
		return requests, err
	}
	if err := c.MakeCurrent(ctx); err != nil { // another node may have just stored the payload
		return nil, err
	}
	var out []TriggerRequest
	for size := 0; len(out) < len(requests) && size < partMaxBytes && err == nil; {
		req := requests[len(out)]
		if lacksPayload(req) {
			req.Payload, err = s.schedulesOf(job).Payload(req.Group)
		}
		size += len(req.Payload)
		out = append(out, req)
	}
	return out, err
}

// scheduleAll checks and stores schedules. payload returns the encoded payload of one of them.
func scheduleAll[T any](ctx context.Context, s *Scheduler, job string, all []GroupSchedule[T], payload func(i int) []byte) (int, error) {
	c, err := s.beginCall(ctx, checkID("job", job))
	if err != nil {
		return 0, err
	}
	schedule := func(i int) Schedule { return Schedule{all[i].Schedule.builder.AllowingEarlyEnd()} }
	request := func(i int) groupschedules.Request {
		return groupschedules.Request{Group: all[i].Group, Timing: schedule(i).timing(), Payload: payload(i)}
	}
	explain := func(i int, err error) error {
		if errors.Is(err, planner.ErrPassed) {
			err = invalid("schedule", "%s has no due time after now (%s)", all[i].Schedule, s.now().UTC().Format(time.RFC3339))
		}
		if len(all) > 1 {
			err = fmt.Errorf("schedule %d: %w", i, err)
		}
		return err
	}
	listed := make(map[string]bool, len(all))
	for i := range all {
		if listed[all[i].Group] {
			return 0, explain(i, invalid("group", "is in the list twice"))
		}
		listed[all[i].Group] = true
		if err := s.checkGroupSchedule(job, schedule(i), request(i)); err != nil {
			return 0, explain(i, err)
		}
	}
	return s.schedulesOf(job).PutAll(ctx, c, len(all), request, explain)
}

// checkGroupSchedule checks a schedule as Put does, and the request that has it.
func (s *Scheduler) checkGroupSchedule(job string, schedule Schedule, req groupschedules.Request) error {
	if err := checkGroup(req.Group); err != nil {
		return err
	}
	if len(req.Payload) > maxPayload {
		return invalid("payload", "has %d bytes; at most %d are allowed", len(req.Payload), maxPayload)
	}
	if schedule.IsZero() {
		return invalid("schedule", "is empty; Unschedule removes a schedule")
	}
	asJob := Job{ID: job, Schedule: schedule}
	err := cmp.Or(s.checkScheduleCompiles(&asJob), s.checkScheduleDialect(&asJob, planner.StoredJob{}))
	if bad := (*FieldError)(nil); errors.As(err, &bad) {
		bad.Field = "schedule"
	}
	if err != nil {
		return err
	}
	return s.schedulesOf(job).Check(req)
}

func (s *Scheduler) groupScheduleFrom(r *store.Reader, row groupschedules.Row) (GroupSchedule[[]byte], error) {
	last, err := s.executionIn(r, row.Job, row.Record.LastResult)
	out := GroupSchedule[[]byte]{
		Group: row.Group, Schedule: s.scheduleFrom(row.ID(), row.Record.Timing.Schedule), Payload: row.Payload,
		NextDue: timeFrom(row.NextDue), Paused: row.Paused(),
	}
	if last.ID != "" {
		out.Last = &last
	}
	return out, err
}
