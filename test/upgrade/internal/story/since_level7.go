//go:build !level6

package story

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/lockstep"
	"github.com/chronos-go/chronos/internal/testhook"
)

// takeTurns gives simultaneous work a fixed order.
func takeTurns(hooks *testhook.Hooks) { hooks.Order = new(lockstep.Order) }

func setUnique(req *chronos.TriggerRequest, unique bool) { req.Unique = unique }

// changeSchedule stores or removes the schedule of a group, and returns its next due time.
func (p *player) changeSchedule(ctx context.Context, e Event) (time.Duration, error) {
	if e.Action == Unschedule {
		return 0, p.Unschedule(ctx, e.Job, e.Group)
	}
	schedule := scheduleOf(e)
	if e.StartsNow {
		schedule = schedule.StartingAt(time.Now())
	}
	next, err := p.Schedule(ctx, e.Job, e.Group, schedule, p.jobs[e.Job].payload(e.Payload))
	return offset(next), err
}

func (p *player) readSchedules(j *job) {
	for g, err := range p.Schedules(p.Ctx, j.Job.ID, "") {
		p.Must(err)
		j.States[g.Group] = State{Paused: g.Paused, Schedule: g.Schedule.String(), Payload: j.textOf(g.Payload), NextDue: offset(g.NextDue)}
	}
}
