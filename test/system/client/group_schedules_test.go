package client

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestScheduleOfAGroup(t *testing.T) {
	alone(t, func(r *rig.Node, _ *balancer, c *chronosclient.Client) {
		const group = "../ann+100%@example.com"
		job := chronosclient.For[int](c, "job")
		next := must(job.Schedule(r.Ctx, group, "* * * * *", 17))
		time.Sleep(time.Until(next) + time.Second)
		got := must(job.ScheduleOf(r.Ctx, group))
		equal(t, "output", string(got.Last.Output), "17")
		equal(t, "next", got.NextDue, next.Add(time.Minute))
		equal(t, "count", must(c.Get(r.Ctx, "job")).State.Schedules, 1)

		got.PayloadHidden = true
		rig.WantError(t, errOf(job.ScheduleAll(r.Ctx, []chronosclient.GroupSchedule[int]{got})), chronosclient.ErrInvalid)
		rig.WantError(t, errOf(job.Schedule(r.Ctx, group, "soon", 1)), chronosclient.ErrInvalid)
		equal(t, "removal", job.Unschedule(r.Ctx, group), nil)
		rig.WantError(t, errOf(job.ScheduleOf(r.Ctx, group)), chronosclient.ErrNotFound)
	})
}

func TestManySchedules(t *testing.T) {
	alone(t, func(r *rig.Node, b *balancer, c *chronosclient.Client) {
		b.maxBody = 16 << 10
		b.add("one", r.Scheduler)
		job := chronosclient.For[int](c, "job")
		var all []chronosclient.GroupSchedule[int]
		for i := range 1010 {
			all = append(all, chronosclient.GroupSchedule[int]{Group: fmt.Sprintf("%04d", i), Schedule: "@daily", Payload: i})
		}
		rig.WantError(t, errOf(job.ScheduleAll(r.Ctx, append(all, all[0]))), chronosclient.ErrInvalid)
		equal(t, "new", must(job.ScheduleAll(r.Ctx, all)), len(all))
		equal(t, "unchanged", must(job.ScheduleAll(r.Ctx, all[:3])), 0)
		next := 1
		for g, err := range job.Schedules(r.Ctx, all[0].Group) {
			equal(t, "group", must(g, err).Group, all[next].Group)
			next++
		}
		equal(t, "listed", next, len(all))
	})
}
